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
	"floe/scripts/suite/history"
	"floe/scripts/suite/lab"
	"floe/scripts/suite/nemesis"
	"floe/scripts/suite/schedule"
)

// recorder is a fake lab that records each call and its time.
type recorder struct {
	start time.Time
	done  []string
}

func (r *recorder) note(format string, args ...any) error {
	r.done = append(r.done, fmt.Sprintf("%v ", time.Since(r.start))+fmt.Sprintf(format, args...))
	return nil
}

func (r *recorder) Names() []string            { return []string{"n1", "n2", "n3"} }
func (r *recorder) Kill(node string) error     { return r.note("kill %s", node) }
func (r *recorder) Start(node string) error    { return r.note("start %s", node) }
func (r *recorder) Pause(node string) error    { return r.note("pause %s", node) }
func (r *recorder) Resume(node string) error   { return r.note("resume %s", node) }
func (r *recorder) Heal(name string) error     { return r.note("heal %s", name) }
func (r *recorder) PowerCut(node string) error { return r.note("power %s", node) }
func (r *recorder) Fill(node string, leave int64) error {
	return r.note("fill %s %d", node, leave)
}
func (r *recorder) Unfill(node string) error         { return r.note("empty %s", node) }
func (r *recorder) Freeze(node string) error         { return r.note("freeze %s", node) }
func (r *recorder) Thaw(node string) error           { return r.note("thaw %s", node) }
func (r *recorder) ClearDiskFault(node string) error { return r.note("cleardisk %s", node) }
func (r *recorder) InjectDiskFault(node string, t lab.DiskFault) error {
	return r.note("diskfault %s %s", node, t)
}
func (r *recorder) Move(nodes ...string) error { return r.note("move %v", nodes) }
func (r *recorder) Damage(node, file string, place int) (string, error) {
	return "byte 5 of /" + node + "/" + file, r.note("damage %s %s %d", node, file, place)
}
func (r *recorder) StartAndWait(ctx context.Context, node string) error {
	err := r.note("await %s", node)
	switch node {
	case "n1": // n1 exits on a corrupt file
		err = &lab.StartError{Node: node, Output: "damaged"}
	case "n3": // n3 hangs
		<-ctx.Done()
		err = ctx.Err()
	}
	return err
}
func (r *recorder) SetClock(node string, offset time.Duration) error {
	return r.note("clock %s %s", node, offset)
}
func (r *recorder) SetDrift(node string, percent int) error {
	return r.note("drift %s %d", node, percent)
}
func (r *recorder) Bridge(name, over string) error         { return r.note("bridge %s %s", name, over) }
func (r *recorder) Halves(string) (first, second []string) { return nil, nil }
func (r *recorder) Spoil(name string, from, to []string, q lab.Quality) error {
	return r.note("spoil %s %v>%v %+v", name, from, to, q)
}
func (r *recorder) RemoveMember(_ context.Context, node string, exit schedule.Exit) error {
	err := r.note("go %s %s", node, exit)
	if node == "n2" && exit == schedule.Remove {
		err = errors.New("outcome unknown")
	}
	return err
}
func (r *recorder) Readmit(_ context.Context, node string) error {
	if node == "n3" {
		time.Sleep(20 * second)
	}
	return r.note("return %s", node)
}
func (r *recorder) Partition(name string, victims []string, apart bool) error {
	return r.note("partition %s %v %v", name, victims, apart)
}
func (r *recorder) Oneway(name string, from, to []string) error {
	return r.note("oneway %s %v>%v", name, from, to)
}

// simulate runs steps in virtual time. It returns the lab calls before the final healing, the number of faults, and the
// calls of the final healing.
func simulate(t *testing.T, limit time.Duration, steps ...schedule.Step) (done []string, faults int, healed []string) {
	t.Helper()
	virtual.Test(t, func(t *testing.T) {
		log := newLog(t)
		r := &recorder{start: time.Now()}
		n := nemesis.Nemesis{Lab: r, Clients: r, NonVoters: []string{"n3"}, Log: log, Leader: func() string { return "n2" }}
		ctx, cancel := context.WithTimeout(t.Context(), limit)
		defer cancel()
		outcome, err := n.Play(ctx, steps, nil, 0)
		all := outcome.Faults
		if err != nil || outcome.Stopped != nil {
			t.Error(err, outcome.Stopped)
		}
		healing := slices.IndexFunc(r.done, func(text string) bool { return strings.HasSuffix(text, " heal ") })
		end := strings.Join(r.done[healing:], "\n")
		for _, node := range r.Names() {
			for _, want := range []string{"thaw " + node, "resume " + node, "clock " + node + " 0s", "drift " + node + " 0", "start " + node} {
				if !strings.Contains(end, want) {
					t.Errorf("the final healing lacks %q:\n%s", want, end)
				}
			}
		}
		for _, f := range all {
			if f.End == history.Never {
				t.Errorf("fault %v has no end", f)
			}
		}
		done, faults, healed = r.done[:healing], len(all), r.done[healing:]
	})
	return done, faults, healed
}

const second = time.Second

func newLog(t *testing.T) *history.Log {
	t.Helper()
	log, err := history.Create(filepath.Join(t.TempDir(), "h"), time.Now())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = log.Close() })
	return log
}

func checkCalls(t *testing.T, got, want []string) {
	t.Helper()
	if d := cmp.Diff(got, want); d != "" {
		t.Errorf("calls (-got +want):\n%s", d)
	}
}

func TestOverlappingKillsKeepANodeDown(t *testing.T) {
	got, _, _ := simulate(t, time.Minute,
		schedule.Step{Number: 1, At: second, Length: 3 * second, Kind: schedule.Kill, Victims: []int{schedule.Leader}},
		schedule.Step{Number: 2, At: 2 * second, Length: 5 * second, Kind: schedule.Kill, Victims: []int{2, 3}},
		schedule.Step{Number: 3, At: 3 * second, Length: 2 * second, Kind: schedule.Pause, Victims: []int{schedule.Leader, 2}},
	)
	want := []string{
		"1s kill n2",
		"2s kill n2", "2s kill n3",
		"3s pause n2",
		"5s resume n2",
		"7s start n2", "7s start n3",
	}
	checkCalls(t, got, want)
}

func TestOverlappingPausesKeepANodePaused(t *testing.T) {
	got, _, _ := simulate(t, time.Minute,
		schedule.Step{Number: 1, At: second, Length: 3 * second, Kind: schedule.Pause, Victims: []int{1}},
		schedule.Step{Number: 2, At: 2 * second, Length: 4 * second, Kind: schedule.Pause, Victims: []int{1}},
	)
	checkCalls(t, got, []string{"1s pause n1", "2s pause n1", "6s resume n1"})
}

// The checks assume that a node is paused for the whole pause step, even if another step restarts it.
func TestNodeRestartedDuringPauseIsPausedAgain(t *testing.T) {
	got, _, _ := simulate(t, time.Minute,
		schedule.Step{Number: 1, At: second, Length: 4 * second, Kind: schedule.Pause, Victims: []int{1}},
		schedule.Step{Number: 2, At: 2 * second, Length: second, Kind: schedule.Kill, Victims: []int{1}},
		schedule.Step{Number: 3, At: 6 * second, Length: 3 * second, Kind: schedule.Kill, Victims: []int{2}},
		schedule.Step{Number: 4, At: 7 * second, Length: 4 * second, Kind: schedule.Pause, Victims: []int{2}},
		schedule.Step{Number: 5, At: 12 * second, Length: 4 * second, Kind: schedule.Pause, Victims: []int{3}},
		schedule.Step{Number: 6, At: 13 * second, Length: second, Kind: schedule.DiskError, Victims: []int{3}},
	)
	want := []string{
		"1s pause n1", "2s kill n1", "3s start n1", "3s pause n1", "5s resume n1",
		"6s kill n2", "7s pause n2", "9s start n2", "9s pause n2", "11s resume n2",
		"12s pause n3", "13s diskfault n3 once", "14s cleardisk n3", "14s kill n3", "14s start n3", "14s pause n3", "16s resume n3",
	}
	checkCalls(t, got, want)
}

func TestNetworkCutsAreInjectedAndHealed(t *testing.T) {
	got, _, _ := simulate(t, time.Minute,
		schedule.Step{Number: 1, At: second, Length: second, Kind: schedule.Partition, Victims: []int{1, 2, 3}, Apart: true},
		schedule.Step{Number: 2, At: 3 * second, Length: second, Kind: schedule.Oneway, Victims: []int{1}},
		schedule.Step{Number: 3, At: 5 * second, Length: second, Kind: schedule.Oneway, Victims: []int{1}, Incoming: true},
		schedule.Step{Number: 4, At: 7 * second, Length: second, Kind: schedule.Bridge, Victims: []int{schedule.Leader}},
	)
	want := []string{
		"1s partition step-1 [n1 n2 n3] true", "2s heal step-1",
		"3s oneway step-2 [n1]>[n2 n3]", "4s heal step-2",
		"5s oneway step-3 [n2 n3]>[n1]", "6s heal step-3",
		"7s bridge step-4 n2", "8s heal step-4",
	}
	checkCalls(t, got, want)
}

func TestDegradedLinksAreInjectedAndHealed(t *testing.T) {
	got, _, _ := simulate(t, time.Minute,
		schedule.Step{Number: 1, At: second, Length: second, Kind: schedule.Delay, Victims: []int{1}, Delay: 300 * time.Millisecond},
		schedule.Step{Number: 2, At: 3 * second, Length: second, Kind: schedule.Loss, Victims: []int{2}, Percent: 20},
		schedule.Step{Number: 3, At: 5 * second, Length: second, Kind: schedule.Corrupt, Victims: []int{3}, Percent: 4},
	)
	all := "[n1 n2 n3]"
	want := []string{
		fmt.Sprintf("1s spoil step-1 %s>[n1] %+v", all, lab.Quality{Delay: 300 * time.Millisecond, Jitter: 150 * time.Millisecond}), "2s heal step-1",
		fmt.Sprintf("3s spoil step-2 %s>[n2] %+v", all, lab.Quality{Loss: 20, Duplicate: 10, Reorder: 20}), "4s heal step-2",
		fmt.Sprintf("5s spoil step-3 %s>[n3] %+v", all, lab.Quality{Corrupt: 4}), "6s heal step-3",
	}
	checkCalls(t, got, want)
}

func TestDiskAndClockFaultsAreInjectedAndUndone(t *testing.T) {
	got, _, _ := simulate(t, time.Minute,
		schedule.Step{Number: 1, At: second, Length: 3 * second, Kind: schedule.Power, Victims: []int{1}},
		schedule.Step{Number: 2, At: 2 * second, Length: second, Kind: schedule.DiskFull, Victims: []int{1, 2}, Room: 6},
		schedule.Step{Number: 3, At: 5 * second, Length: 2 * second, Kind: schedule.DiskHang, Victims: []int{3}},
		schedule.Step{Number: 4, At: 6 * second, Length: 2 * second, Kind: schedule.DiskHang, Victims: []int{3}},
		schedule.Step{Number: 5, At: 9 * second, Length: second, Kind: schedule.Clock, Victims: []int{1}, Offset: -time.Hour},
		schedule.Step{Number: 6, At: 11 * second, Length: second, Kind: schedule.Drift, Victims: []int{2}, Percent: -30},
	)
	want := []string{
		"1s power n1",
		"2s fill n1 6291456", "2s fill n2 6291456",
		"3s empty n1", "3s empty n2", "3s kill n2", "3s start n2", // n1 is without power
		"4s start n1",
		"5s freeze n3", "6s freeze n3",
		"8s thaw n3", "8s start n3",
		"9s clock n1 -1h0m0s", "10s clock n1 0s",
		"11s drift n2 -30", "12s drift n2 0",
	}
	checkCalls(t, got, want)
}

func TestDiskErrorRestartsNodeButSlowDiskDoesNot(t *testing.T) {
	got, _, _ := simulate(t, time.Minute,
		schedule.Step{Number: 1, At: second, Length: second, Kind: schedule.DiskError, Victims: []int{1, 2}},
		schedule.Step{Number: 2, At: 3 * second, Length: second, Kind: schedule.DiskError, Victims: []int{schedule.Leader}, Lasting: true},
		schedule.Step{Number: 3, At: 5 * second, Length: second, Kind: schedule.DiskSlow, Victims: []int{3}, Delay: 200 * time.Millisecond},
		schedule.Step{Number: 4, At: 7 * second, Length: 3 * second, Kind: schedule.Kill, Victims: []int{1}},
		schedule.Step{Number: 5, At: 8 * second, Length: second, Kind: schedule.DiskError, Victims: []int{1}},
	)
	want := []string{
		"1s diskfault n1 once", "1s diskfault n2 once", "2s cleardisk n1", "2s kill n1", "2s start n1", "2s cleardisk n2", "2s kill n2", "2s start n2",
		"3s diskfault n2 always", "4s cleardisk n2", "4s kill n2", "4s start n2",
		"5s diskfault n3 slow 200ms", "6s cleardisk n3",
		"7s kill n1", "8s diskfault n1 once", "9s cleardisk n1", "10s start n1", // n1 is still down when its disk fault ends
	}
	checkCalls(t, got, want)
}

// Moved nodes restart together, unless another fault keeps them down.
func TestMoveRestartsNodesUnlessKilled(t *testing.T) {
	got, _, _ := simulate(t, time.Minute,
		schedule.Step{Number: 1, At: second, Length: 2 * second, Kind: schedule.Move, Victims: []int{1, 3}},
		schedule.Step{Number: 2, At: 2 * second, Length: 3 * second, Kind: schedule.Kill, Victims: []int{1}},
	)
	checkCalls(t, got, []string{"1s move [n1 n3]", "2s kill n1", "3s start n3", "5s start n1"})
}

// A node that exits on a corrupt file is replaced. One that starts is kept, and checked again at the end.
func TestDamageReplacesOnlyNodesThatCannotStart(t *testing.T) {
	damage := func(number int, at time.Duration, victim int) schedule.Step {
		return schedule.Step{Number: number, At: at, Length: 2 * second, Kind: schedule.Damage, Victims: []int{victim}, File: "log", Place: 7}
	}
	got, _, healed := simulate(t, time.Minute,
		damage(1, second, 2),
		damage(2, 4*second, 1),
		damage(5, 8*second, 3),
	)
	want := []string{
		"1s kill n2", "1s damage n2 log 7", "1s await n2", "3s await n2",
		"4s kill n1", "4s damage n1 log 7", "4s await n1", "6s await n1", "6s go n1 replace", "6s return n1",
		"8s kill n3", "8s damage n3 log 7", "8s await n3", "25s await n3", "40s go n3 replace", "1m0s return n3",
	}
	checkCalls(t, got, want)
	text := strings.Join(healed, "\n")
	if !strings.Contains(text, "await n2") || strings.Contains(text, "return n1") {
		t.Errorf("at the end:\n%s", text)
	}
}

func TestInterruptedRunFreesFullDiskAndRestartsNode(t *testing.T) {
	_, _, healed := simulate(t, 2*second, schedule.Step{Number: 1, At: second, Length: 10 * second, Kind: schedule.DiskFull, Victims: []int{1}})
	text := strings.Join(healed, "\n")
	for _, want := range []string{"empty n1\n2s kill n1\n2s start n1", "start n3"} {
		if !strings.Contains(text, want) {
			t.Errorf("the final healing lacks %q:\n%s", want, text)
		}
	}
}

func TestHoldKeepsFaultForItsLength(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		log := newLog(t)
		r := &recorder{start: time.Now()}
		n := nemesis.Nemesis{Lab: r, Log: log, Leader: func() string { return "n2" }}
		outcome, err := n.Hold(t.Context(), schedule.Step{Number: 9, Length: 5 * second, Kind: schedule.Pause, Victims: []int{3}}, func(victims []string) { _ = r.note("held %v", victims) })
		if faults := outcome.Faults; err != nil || len(faults) != 1 || !faults[0].Lasting || faults[0].End-faults[0].Start != int64(5*second) {
			t.Errorf("faults %v, %v", faults, err)
		}
		checkCalls(t, r.done[:3], []string{"0s pause n3", "0s held [n3]", "5s heal "})
	})
}

func TestInterruptedRunStartsNoMoreFaults(t *testing.T) {
	got, faults, _ := simulate(t, 2*second,
		schedule.Step{Number: 1, At: second, Length: 10 * second, Kind: schedule.Pause, Victims: []int{1}},
		schedule.Step{Number: 2, At: 3 * second, Length: second, Kind: schedule.Kill, Victims: []int{1}},
	)
	if d := cmp.Diff(got, []string{"1s pause n1"}); d != "" || faults != 1 {
		t.Errorf("%d faults, want 1; calls (-got +want):\n%s", faults, d)
	}
}

func TestPlayEndsActiveFaultsButStartsNoneAfterTheDeadline(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		r := &recorder{start: time.Now()}
		n := nemesis.Nemesis{Lab: r, Clients: r, Log: newLog(t), Leader: func() string { return "n2" },
			Deadline: r.start.Add(3 * second)}
		outcome, err := n.Play(t.Context(), []schedule.Step{
			{Number: 1, Kind: schedule.Pause, Victims: []int{1}, At: second, Length: 5 * second},
			{Number: 2, Kind: schedule.Pause, Victims: []int{2}, At: 4 * second, Length: time.Minute},
		}, nil, time.Hour)
		if err != nil || len(outcome.Faults) != 1 || len(outcome.LeftOut) != 1 || outcome.LeftOut[0].Number != 2 {
			t.Errorf("got %+v, %v", outcome, err)
		}
		if took := time.Since(r.start); took != 6*second {
			t.Errorf("the play took %s, want it to end with the first fault", took)
		}
	})
}

func TestDrainPrecedesItsStop(t *testing.T) {
	got, _, _ := simulate(t, time.Minute,
		schedule.Step{Number: 1, At: second, Length: second, Kind: schedule.Kill, Verb: "drain", Victims: []int{1}})
	checkCalls(t, got, []string{"1s drain n1", "1s stop n1", "1s kill n1", "2s start n1"})
}
