// Package nemesis executes a fault schedule on a lab. It injects and undoes each fault at its time, and heals the
// cluster before it returns. Start reading at [Nemesis.Run].
package nemesis

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"floe/scripts/suite/check"
	"floe/scripts/suite/history"
	"floe/scripts/suite/schedule"
)

// Nemesis executes fault schedules.
type Nemesis struct {
	Lab Lab
	Log *history.Log
	// Leader returns the leader's name, or "" if none is known.
	Leader func() string
	// NonVoters are partitioned together with the leader in a depose step.
	NonVoters []string
	Clients   Clients

	victims        map[int][]string // the victims of each active step
	down           map[string]int   // down, paused and frozen count the active steps with that effect on each node
	paused         map[string]int
	frozen         map[string]int
	full           map[string]bool // nodes that may have run out of disk space
	away           map[string]bool // nodes that may not be members
	gone           map[string]bool // removed nodes that have not been seen to rejoin
	unsure         map[string]bool // nodes whose removal had an unknown outcome
	unsureAt       time.Time       // the time of the latest such removal
	failed         map[string]bool // nodes whose disk may have failed
	slow           map[string]bool // nodes whose disk is slow
	damaged        map[string]bool // nodes with a corrupt file that have not started successfully since
	unrepaired     string          // a damaged node that could not be replaced when its step ended, or ""
	survivedDamage map[string]bool // nodes that started despite a corrupt file
	outcome        map[int]check.Damage
	faults         map[int]check.Fault
}

// action is the start or the end of a step.
type action struct {
	at    time.Duration
	step  schedule.Step
	begin bool
}

// Run executes the steps, whose times count from now, until all are over or ctx is done. It then heals the cluster and
// returns the faults with their actual start and end times. An error means that a lab operation failed, which
// invalidates the run.
func (n *Nemesis) Run(ctx context.Context, steps []schedule.Step) ([]check.Fault, error) {
	n.reset()
	start := time.Now()
	var errs []error
	for _, a := range actions(steps) {
		if !await(ctx, start.Add(a.at)) {
			break
		}
		if err := n.act(a); err != nil {
			errs = append(errs, fmt.Errorf("%s: %w", a.step.What(), err))
			break
		}
		if a.step.Kind.Sequence() {
			start = start.Add(max(0, time.Since(start)-a.step.End()))
		}
	}
	errs = append(errs, n.healAll())
	return n.list(), errors.Join(errs...)
}

// Hold injects one fault, calls during with its victims, and heals the cluster once ctx is done.
func (n *Nemesis) Hold(ctx context.Context, s schedule.Step, during func(victims []string)) ([]check.Fault, error) {
	n.reset()
	err := n.begin(s)
	if err == nil {
		during(n.victims[s.Number])
		<-ctx.Done()
	} else {
		err = fmt.Errorf("%s: %w", s.What(), err)
	}
	err = errors.Join(err, n.healAll())
	return n.list(), err
}

func (n *Nemesis) reset() {
	n.victims, n.faults = map[int][]string{}, map[int]check.Fault{}
	n.full, n.away, n.gone, n.unsure = map[string]bool{}, map[string]bool{}, map[string]bool{}, map[string]bool{}
	n.failed, n.slow, n.damaged, n.survivedDamage = map[string]bool{}, map[string]bool{}, map[string]bool{},
		map[string]bool{}
	n.outcome, n.unsureAt = map[int]check.Damage{}, time.Time{}
	n.down, n.paused, n.frozen = map[string]int{}, map[string]int{}, map[string]int{}
}

func actions(steps []schedule.Step) []action {
	var all []action
	for _, s := range steps {
		all = append(all, action{s.At, s, true})
		if !s.Kind.Sequence() {
			all = append(all, action{s.End(), s, false})
		}
	}
	slices.SortStableFunc(all, func(a, b action) int { return int(a.at - b.at) })
	return all
}

func await(ctx context.Context, at time.Time) bool {
	timer := time.NewTimer(time.Until(at))
	defer timer.Stop()
	select {
	case <-ctx.Done():
		return false
	case <-timer.C:
		return ctx.Err() == nil
	}
}

func (n *Nemesis) act(a action) error {
	if a.step.Kind.Sequence() {
		return n.runSequence(a.step)
	}
	if a.begin {
		return n.begin(a.step)
	}
	return n.end(a.step)
}

func (n *Nemesis) begin(s schedule.Step) error {
	victims := n.resolve(s.Victims)
	if s.Kind == schedule.Depose {
		victims = append(victims, n.NonVoters...)
	}
	n.victims[s.Number] = victims
	n.Log.Note("fault", strings.Join(victims, ","), "begin "+s.What(), nil)
	f := check.Fault{Kind: string(s.Kind), Nodes: victims, Apart: s.Apart, Mbit: s.Mbit, Start: n.Log.Now(),
		End: history.Never}
	err := n.do(s, victims)
	f.Held = check.Span{Start: n.Log.Now(), End: history.Never}
	if d, ok := n.outcome[s.Number]; ok {
		f.Damage = &d
	}
	n.faults[s.Number] = f
	return err
}

func (n *Nemesis) end(s schedule.Step) error {
	victims := n.victims[s.Number]
	f := n.faults[s.Number]
	f.Held.End = n.Log.Now()
	n.faults[s.Number] = f
	err := n.undo(s, victims)
	n.settle()
	if len(n.victims) == 1 && time.Since(n.unsureAt) > removalDecided {
		for _, name := range n.Lab.Names() {
			if n.prolong(name) {
				n.readmit(name, returnTimeout)
				n.unsure[name] = n.gone[name]
			}
		}
	}
	delete(n.victims, s.Number)
	n.Log.Note("fault", strings.Join(victims, ","), "end "+s.What(), nil)
	return err
}

// prolong reopens a node's last churn fault if the outcome of its removal was unknown: it may have taken effect after
// the node was last seen as a member.
func (n *Nemesis) prolong(name string) bool {
	for _, number := range slices.Backward(slices.Sorted(maps.Keys(n.faults))) {
		if f := n.faults[number]; n.unsure[name] && f.Kind == string(schedule.Churn) && slices.Contains(f.Nodes, name) {
			f.End = history.Never
			n.faults[number] = f
			return true
		}
	}
	return false
}

// settle sets the end time of each fault that has been undone, once all of its victims are members again.
func (n *Nemesis) settle() {
	for number, f := range n.faults {
		if f.Held.End != history.Never && f.End == history.Never &&
			!slices.ContainsFunc(f.Nodes, func(name string) bool { return n.gone[name] }) {
			f.End = n.Log.Now()
			n.faults[number] = f
		}
	}
}

// resolve converts victim numbers to node names. If no leader is known, schedule.Leader means the first node.
func (n *Nemesis) resolve(numbers []int) []string {
	var out []string
	for _, v := range numbers {
		name := fmt.Sprintf("n%d", v)
		if v == schedule.Leader {
			name = cmp.Or(n.Leader(), n.Lab.Names()[0])
		}
		if v == schedule.Follower {
			name = n.others([]string{n.Leader()})[0]
		}
		if !slices.Contains(out, name) {
			out = append(out, name)
		}
	}
	return out
}

// healAll undoes every fault and brings all nodes back.
func (n *Nemesis) healAll() error {
	clear(n.down)
	clear(n.paused)
	undoing := n.Log.Now()
	errs := []error{n.Lab.Heal("")}
	for _, name := range n.Lab.Names() {
		errs = append(errs, n.Lab.Thaw(name), n.freeDisk(name), n.Lab.Resume(name),
			n.Lab.SetClock(name, 0), n.Lab.SetDrift(name, 0), n.clearDiskFault(name), n.Lab.Start(name))
	}
	for _, name := range n.Lab.Names() {
		errs = append(errs, n.repair(name, finalReturnTimeout, finalReturnTimeout))
		n.prolong(name)
		n.readmit(name, finalReturnTimeout)
	}
	for number, f := range n.faults {
		if f.End == history.Never {
			f.Held.End, f.End = min(f.Held.End, undoing), n.Log.Now()
			n.faults[number] = f
		}
	}
	n.Log.Note("fault", "", "all healed", nil)
	return errors.Join(errs...)
}

func (n *Nemesis) list() []check.Fault {
	return slices.SortedFunc(maps.Values(n.faults), func(a, b check.Fault) int { return int(a.Start - b.Start) })
}
