// Package nemesis defines the faults and executes schedules of them, on a lab or through a user's hook. It injects and
// undoes each fault at its time, and heals the cluster before it returns. Start reading at the table in faults.go and
// at [Nemesis.Run].
package nemesis

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
	"time"

	"floe/scripts/suite/check"
	"floe/scripts/suite/history"
	"floe/scripts/suite/schedule"
)

// Nemesis executes fault schedules.
type Nemesis struct {
	// Either Lab or Hook injects the faults. A nemesis with a Hook takes only Overlapping faults, and none if the hook
	// has no command.
	Lab  Lab
	Hook *Hook
	Log  *history.Log
	// Progress, if not nil, is told what happens in human-readable form.
	Progress func(format string, args ...any)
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
	undoneBy       map[int]Remedy // the verb with which the hook ends each step
	// declined is the reason why the step that is being injected may have had no effect, or nil.
	declined error
	// latest describes the most recent line of a scenario that injected a fault.
	latest struct {
		line    int
		victims []string
		leader  string
	}
}

// Cue is a call at a given time of a scenario.
type Cue struct {
	At time.Duration
	// Line orders the cue among the steps at the same time.
	Line  int
	Nodes []int
	// Do must not block. It gets the names of Nodes, and of the node that led when the latest fault began.
	Do func(nodes []string, formerLeader string)
}

// action is the start or the end of a step, or a cue.
type action struct {
	at    time.Duration
	line  int
	step  schedule.Step
	begin bool
	cue   *Cue
}

// Run executes the steps, whose times count from now, until all are over or ctx is done. It then heals the cluster and
// returns the faults with their actual start and end times. An error means that a lab operation failed, which
// invalidates the run.
func (n *Nemesis) Run(ctx context.Context, steps []schedule.Step) ([]check.Fault, error) {
	return n.run(ctx, actions(steps, nil), false)
}

// Play is like Run for a scenario, which lasts until end. Its clock stops while a step is carried out, so that a slow
// step does not shorten the intervals between later ones.
func (n *Nemesis) Play(ctx context.Context, steps []schedule.Step, cues []Cue,
	end time.Duration) ([]check.Fault, error) {
	last := Cue{At: end, Line: math.MaxInt, Do: func([]string, string) {}}
	return n.run(ctx, actions(steps, append(slices.Clip(cues), last)), true)
}

func (n *Nemesis) run(ctx context.Context, all []action, keepIntervals bool) ([]check.Fault, error) {
	n.reset()
	start := time.Now()
	var errs []error
	for _, a := range all {
		if !await(ctx, start.Add(a.at)) {
			break
		}
		if err := n.act(a); err != nil {
			errs = append(errs, fmt.Errorf("%s: %w", a.step.What(), err))
			break
		}
		if Of(a.step.Kind).Mode == Sequence {
			start = start.Add(max(0, time.Since(start)-a.step.End()))
		} else if keepIntervals {
			start = time.Now().Add(-a.at)
		}
	}
	errs = append(errs, n.healAll())
	return n.list(), errors.Join(errs...)
}

// Inject begins a fault and leaves it in effect, unless it ends by itself.
func (n *Nemesis) Inject(s schedule.Step) error {
	n.reset()
	if err := cmp.Or(n.begin(s), n.declined); err != nil || !VerbOf(s).Timed {
		return err
	}
	return n.end(s)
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
	n.outcome, n.undoneBy, n.unsureAt = map[int]check.Damage{}, map[int]Remedy{}, time.Time{}
	n.latest.leader = n.Leader()
	n.down, n.paused, n.frozen = map[string]int{}, map[string]int{}, map[string]int{}
}

func actions(steps []schedule.Step, cues []Cue) []action {
	var all []action
	for _, s := range steps {
		all = append(all, action{at: s.At, line: s.Line, step: s, begin: true})
		if Of(s.Kind).Mode != Sequence {
			all = append(all, action{at: s.End(), line: s.EndLine, step: s})
		}
	}
	for _, c := range cues {
		all = append(all, action{at: c.At, line: c.Line, cue: &c})
	}
	slices.SortStableFunc(all, func(a, b action) int { return cmp.Or(cmp.Compare(a.at, b.at), a.line-b.line) })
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
	switch {
	case a.cue != nil:
		a.cue.Do(n.resolve(a.cue.Nodes, nil), n.latest.leader)
		return nil
	case Of(a.step.Kind).Mode == Sequence:
		return n.runSequence(a.step)
	case a.begin:
		return n.begin(a.step)
	}
	return n.end(a.step)
}

func (n *Nemesis) begin(s schedule.Step) error {
	victims := n.resolve(s.Victims, nil)
	if s.Kind == schedule.Depose {
		victims = append(victims, n.NonVoters...)
	}
	n.announce(s, victims)
	f := check.Fault{Kind: string(s.Kind), Nodes: victims, Apart: s.Apart, Mbit: s.Mbit, Start: n.Log.Now(),
		End: history.Never}
	inject := Of(s.Kind).inject
	if n.Hook != nil {
		inject = (*Nemesis).injectByHook
	}
	n.victims[s.Number], n.declined = victims, nil
	err := inject(n, s, victims)
	f.Held = check.Span{Start: n.Log.Now(), End: history.Never}
	if d, ok := n.outcome[s.Number]; ok {
		f.Damage = &d
	}
	if errors.Is(n.declined, errBusy) {
		f.Skipped = errBusy.Error()
	}
	if n.declined != nil {
		n.printf("%s: %v", s.What(), n.declined)
	}
	n.faults[s.Number] = f
	return err
}

// announce records that a step begins.
func (n *Nemesis) announce(s schedule.Step, victims []string) {
	if s.Line == 0 || s.Line != n.latest.line {
		n.latest.line, n.latest.victims, n.latest.leader = s.Line, nil, n.Leader()
	}
	n.latest.victims = append(n.latest.victims, victims...)
	n.Log.Note("fault", strings.Join(victims, ","), "begin "+s.What(), nil)
	n.printf("%s", describe(s, victims))
}

// describe returns the command of a step, followed by its victims if it names them by their roles.
func describe(s schedule.Step, victims []string) string {
	if slices.Min(s.Victims) > 0 {
		return s.What()
	}
	return fmt.Sprintf("%s (%s)", s.What(), strings.Join(victims, ", "))
}

func (n *Nemesis) end(s schedule.Step) error {
	victims, active := n.victims[s.Number]
	if !active {
		return nil // a hook's heal has ended it
	}
	f := n.faults[s.Number]
	f.Held.End = n.Log.Now()
	n.faults[s.Number] = f
	undo := Of(s.Kind).undo
	if n.Hook != nil {
		undo = (*Nemesis).undoByHook
	}
	if err := undo(n, s, victims); err != nil {
		return err
	}
	n.settle()
	if len(n.victims) == 1 && time.Since(n.unsureAt) > removalDecided {
		for _, name := range n.names() {
			if n.prolong(name) {
				n.readmit(name, returnTimeout)
				n.unsure[name] = n.gone[name]
			}
		}
	}
	delete(n.victims, s.Number)
	n.Log.Note("fault", strings.Join(victims, ","), "end "+s.What(), nil)
	n.printf("end of %s", describe(s, victims))
	return nil
}

func (n *Nemesis) printf(format string, args ...any) {
	if n.Progress != nil {
		n.Progress(format, args...)
	}
}

// names returns the nodes that faults may target, voters first.
func (n *Nemesis) names() []string {
	if n.Hook != nil {
		return n.Hook.Nodes
	}
	return n.Lab.Names()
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

// resolve converts node numbers to names. If no leader is known, schedule.Leader means the first node. A follower is
// none of the nodes in taken, if possible.
func (n *Nemesis) resolve(numbers []int, taken []string) []string {
	var out []string
	add := func(names ...string) {
		for _, name := range names {
			if !slices.Contains(out, name) {
				out = append(out, name)
			}
		}
	}
	leader := cmp.Or(n.Leader(), n.names()[0])
	taken = slices.Clone(taken)
	for _, number := range numbers {
		if number > 0 {
			taken = append(taken, n.names()[number-1])
		}
	}
	for _, number := range numbers {
		switch number {
		case schedule.Leader:
			add(leader)
		case schedule.Follower:
			add(n.follower(leader, slices.Concat(taken, out)))
		case schedule.Victims:
			add(n.latest.victims...)
		case schedule.Others:
			add(n.others(n.latest.victims)...)
		default:
			add(n.names()[number-1])
		}
	}
	return out
}

// follower returns a voter other than the leader. It prefers one that is not taken, and then one that has no fault.
func (n *Nemesis) follower(leader string, taken []string) string {
	faulty := slices.Concat(slices.Collect(maps.Values(n.victims))...)
	for _, avoid := range [][]string{slices.Concat(taken, faulty), taken, nil} {
		if left := n.others(slices.Concat(avoid, n.NonVoters, []string{leader})); len(left) > 0 {
			return left[0]
		}
	}
	return leader // the only voter
}

// healAll undoes every fault and brings all nodes back.
func (n *Nemesis) healAll() error {
	undoing, heal := n.Log.Now(), n.healLab
	if n.Hook != nil {
		heal = n.healByHook
	}
	err := heal()
	for number, f := range n.faults {
		if f.End == history.Never {
			f.Held.End, f.End = min(f.Held.End, undoing), n.Log.Now()
			n.faults[number] = f
		}
	}
	n.Log.Note("fault", "", "all healed", nil)
	return err
}

func (n *Nemesis) healLab() error {
	clear(n.down)
	clear(n.paused)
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
	return errors.Join(errs...)
}

func (n *Nemesis) list() []check.Fault {
	byStart := func(a, b check.Fault) int { return int(a.Start - b.Start) }
	return WithEffects(slices.SortedFunc(maps.Values(n.faults), byStart)...)
}
