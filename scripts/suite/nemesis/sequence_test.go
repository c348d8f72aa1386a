package nemesis_test

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"floe/scripts/floetest/virtual"
	"floe/scripts/suite/check"
	"floe/scripts/suite/history"
	"floe/scripts/suite/lab"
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
			log := newLog(t)
			r := &recorder{start: time.Now()}
			n := nemesis.Nemesis{Lab: r, Clients: r, Log: log, Leader: func() string { return "n2" }}
			c.step.Number, c.step.Victims = 1, []int{3}
			outcome, err := n.Play(t.Context(), []schedule.Step{c.step}, nil, 0)
			if err != nil {
				t.Fatal(err)
			}
			var got []string
			for _, f := range outcome.Faults {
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
	got, _, _ := simulate(t, time.Minute,
		schedule.Step{Number: 1, At: second, Length: 2 * second, Kind: schedule.Mixed, Victims: []int{1}, Timing: "fast"},
		schedule.Step{Number: 2, At: 4 * second, Length: second, Kind: schedule.Pause, Victims: []int{2}},
	)
	want := []string{"1s kill n1", "1s start n1 --timing fast", "6s kill n1", "6s start n1", "7s pause n2", "8s resume n2"}
	checkCalls(t, got, want)
}

func (r *recorder) JoinSilent(node string, _ time.Duration) error { return r.note("silent %s", node) }

func (r *recorder) Stop(node string, _ time.Duration) (bool, error) {
	return true, r.note("stop %s", node)
}

func (r *recorder) Drain(_ context.Context, node string) error { return r.note("drain %s", node) }

func (r *recorder) LargeChange() { _ = r.note("large change") }

func (r *recorder) ReadAcross(node string, others []string, isolate, resume func() error) error {
	return errors.Join(isolate(), r.note("change at %v, read at %s", others, node), resume())
}

func TestFaultsWithOwnChecksRunTheirActionsInOrder(t *testing.T) {
	got, _, _ := simulate(t, time.Minute,
		schedule.Step{Number: 1, At: second, Length: second, Kind: schedule.Depose, Victims: []int{schedule.Leader}},
		schedule.Step{Number: 2, At: 3 * second, Length: second, Kind: schedule.Bandwidth, Victims: []int{schedule.Follower}, Mbit: 2},
		schedule.Step{Number: 3, At: 5 * second, Length: second, Kind: schedule.Silent, Victims: []int{3}},
	)
	want := []string{
		"1s pause n2", "1s partition step-1 [n2 n3] false", "1s change at [n1], read at n2", "1s resume n2", "2s heal step-1",
		fmt.Sprintf("3s spoil step-2 [n1 n2 n3]>[n1] %+v", lab.Quality{Mbit: 2}), "3s large change", "4s heal step-2",
		"5s kill n3", "5s partition step-3 [n3] false", "5s silent n3", "5s start n3",
		"6s stop n3", "6s kill n3", "6s heal step-3", "6s start n3",
	}
	checkCalls(t, got, want)
}

func (r *recorder) DrawBacklog(string)                     {}
func (r *recorder) Invite(context.Context, string) error   { return nil }
func (r *recorder) SetEmpty(node string, empty bool) error { return r.note("empty %s %t", node, empty) }
func (r *recorder) Bury(_ context.Context, node string, _ int) (func(context.Context) error, error) {
	return func(context.Context) error { return r.note("remove") }, r.note("bury %s", node)
}

func (r *recorder) StartJoining(node string, flags ...string) error {
	return r.StartWith(node, append(flags, "--join")...)
}

func (r *recorder) StartListing(node string, listed []string) error {
	return r.StartWith(node, "--join", strings.Join(listed, ","))
}

func (r *recorder) ClusterID(context.Context, string) (string, error) { return "first", nil }

// splitLab is a lab in which n1 and n3 have formed another cluster.
type splitLab struct{ *recorder }

func (splitLab) ClusterID(_ context.Context, node string) (string, error) {
	return map[string]string{"n1": "second", "n2": "first", "n3": "second"}[node], nil
}

func TestUnmountNamesASecondCluster(t *testing.T) {
	for _, split := range []bool{false, true} {
		virtual.Test(t, func(t *testing.T) {
			path := filepath.Join(t.TempDir(), "history.jsonl")
			log, err := history.Create(path, time.Now())
			if err != nil {
				t.Fatal(err)
			}
			r := &recorder{start: time.Now()}
			n := nemesis.Nemesis{Lab: r, Clients: r, Log: log, Leader: func() string { return "n2" }}
			if split {
				n.Lab = splitLab{r}
			}
			_, err = n.Play(t.Context(), []schedule.Step{{Number: 1, Kind: schedule.Unmount, Victims: []int{3}}}, nil, 0)
			err = errors.Join(err, log.Close())
			ops, _, readErr := history.Read(path)
			if err := errors.Join(err, readErr); err != nil {
				t.Fatal(err)
			}
			v := check.Sequences(ops, string(schedule.Unmount))
			named := strings.Contains(fmt.Sprint(v.Violations), "there is a second cluster: n1, n3 formed second")
			if v.IsKept() == split || named != split {
				t.Errorf("second cluster %t: verdict %+v", split, v)
			}
		})
	}
}

func (r *recorder) Recreate(follower, _ string, cut func()) (func(context.Context) error, error) {
	cut()
	return func(context.Context) error { return r.note("stays") }, r.note("recreate %s", follower)
}

func TestFaultsOfSeveralPartsRunThemInOrder(t *testing.T) {
	for text, want := range map[string][]string{
		"0s turnover n3": {"0s kill n3", "0s return n4", "0s go n1 leave", "0s lead n2", "0s kill n2", "0s start n3 --join",
			"1s change [n3]", "1s start n2", "1s return n1", "1s go n4 leave"},
		"0s rejoin n1": {"0s kill n1", "0s go n1 remove", "0s kill n2", "0s kill n3", "0s start n1 --rejoin --join",
			"3s start n2", "3s start n3", "3s return n1"},
		"0s rejoin n2":                          {"0s kill n2", "0s go n2 remove", "line 1: rejoin n2 could not run: outcome unknown"},
		"0s late n3":                            {"0s lead n1", "0s oneway step-1 [n3 n1]>[n3 n1]", "0s recreate n3", "0s bury n1", "0s heal step-1", "0s stays", "0s remove"},
		"0s empty n1 for 2s\n1s kill n1 for 2s": {"0s empty n1 true", "0s start n1", "1s kill n1", "2s empty n1 false", "3s start n1"},
	} {
		checkCalls(t, play(t, text), want)
	}
}
