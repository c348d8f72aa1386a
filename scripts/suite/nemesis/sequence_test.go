package nemesis_test

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"floe/scripts/floetest/virtual"
	"floe/scripts/suite/history"
	"floe/scripts/suite/nemesis"
	"floe/scripts/suite/schedule"
)

func (r *recorder) Running(string) bool              { return true }
func (r *recorder) OtherRelease(string) bool         { return false }
func (r *recorder) Upgrade(node string) error        { return r.note("upgrade %s", node) }
func (r *recorder) MoveAside(node string) error      { return r.note("move aside %s", node) }
func (r *recorder) CopyAside(node string) error      { return r.note("copy aside %s", node) }
func (r *recorder) SwapData(node string) error       { return r.note("swap %s", node) }
func (r *recorder) DropAside(node string) error      { return r.note("drop aside %s", node) }
func (r *recorder) StartSuccessor(node string) error { return r.note("successor %s", node) }
func (r *recorder) AdoptSuccessor(node string) error { return r.note("adopt %s", node) }
func (r *recorder) Flood(node string, _ int)         { _ = r.note("flood %s", node) }
func (r *recorder) GatherLog(string)                 {}
func (r *recorder) Settle(context.Context) error     { return nil }
func (r *recorder) StayReady(context.Context) error  { return nil }

func (r *recorder) HoldMembers(context.Context) (func(), error) { return func() {}, nil }

func (r *recorder) Lead(_ context.Context, node string) error { return r.note("lead %s", node) }

func (r *recorder) StartWith(node string, flags ...string) error {
	return r.note("start %s", strings.Join(append([]string{node}, flags...), " "))
}

func (r *recorder) Set(_ context.Context, node, name, _ string) error {
	return r.note("set %s %s", node, name)
}

// Change and AwaitRefusal take a second each.
func (r *recorder) Change(_ context.Context, nodes []string) error {
	time.Sleep(second)
	return r.note("change %v", nodes)
}

func (r *recorder) AwaitRefusal(_ context.Context, node, _ string) error {
	time.Sleep(second)
	return r.note("refusal %s", node)
}

func TestSequencesReportEachNodesFaults(t *testing.T) {
	for _, c := range []struct {
		step schedule.Step
		want []string
	}{
		{schedule.Step{Kind: schedule.Rollback}, []string{"churn n3 0s-0s", "kill n1 1s-2s", "kill n2 2s-3s", "kill n3 2s-4s", "rollback n3 0s-4s"}},
		{schedule.Step{Kind: schedule.Rollback, Copy: true}, []string{"kill n3 0s-1s", "kill n3 2s-3s", "rollback n3 0s-3s"}},
		{schedule.Step{Kind: schedule.Zombie, Leaderless: true}, []string{"churn n3 0s-4s", "kill n1 0s-3s", "kill n2 0s-3s", "pause n3 0s-0s", "zombie n3 0s-4s"}},
		{schedule.Step{Kind: schedule.Mixed, Timing: "fast"}, []string{"kill n3 0s-0s", "kill n3 5s-5s", "mixed n3 0s-5s"}},
	} {
		virtual.Test(t, func(t *testing.T) {
			log, err := history.Create(filepath.Join(t.TempDir(), "h"), time.Now())
			if err != nil {
				t.Fatal(err)
			}
			defer log.Close()
			r := &recorder{start: time.Now()}
			n := nemesis.Nemesis{Lab: r, Clients: r, Log: log, Leader: func() string { return "n2" }}
			c.step.Number, c.step.Victims = 1, []int{3}
			faults, err := n.Run(t.Context(), []schedule.Step{c.step})
			if err != nil {
				t.Fatal(err)
			}
			var got []string
			for _, f := range faults {
				got = append(got, fmt.Sprintf("%s %s %v-%v", f.Kind, f.Nodes[0], time.Duration(f.Start), time.Duration(f.End)))
			}
			slices.Sort(got)
			if d := cmp.Diff(got, c.want); d != "" {
				t.Errorf("%s: faults (-got +want):\n%s", c.step.What(), d)
			}
		})
	}
}

func TestLongSequenceDelaysLaterSteps(t *testing.T) {
	got, _, _ := story(t, time.Minute,
		schedule.Step{Number: 1, At: second, Length: 2 * second, Kind: schedule.Mixed, Victims: []int{1}, Timing: "fast"},
		schedule.Step{Number: 2, At: 4 * second, Length: second, Kind: schedule.Pause, Victims: []int{2}},
	)
	want := []string{"1s kill n1", "1s start n1 --timing fast", "6s kill n1", "6s start n1", "7s pause n2", "8s resume n2"}
	if d := cmp.Diff(got, want); d != "" {
		t.Errorf("done (-got +want):\n%s", d)
	}
}

func TestSequenceIsSkippedWhileARemovalIsUndecided(t *testing.T) {
	got, _, _ := story(t, time.Minute,
		schedule.Step{Number: 1, At: second, Length: second, Kind: schedule.Churn, Victims: []int{2}, Exit: schedule.Remove},
		schedule.Step{Number: 2, At: 4 * second, Length: second, Kind: schedule.Rollback, Victims: []int{1}},
	)
	if d := cmp.Diff(got, []string{"1s go n2 remove", "2s return n2"}); d != "" {
		t.Errorf("done (-got +want):\n%s", d)
	}
}
