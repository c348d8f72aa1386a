// Package nemesis defines the faults and executes schedules of them, on a lab or through a user's hook. It injects and
// undoes each fault at its time, and heals the cluster before it returns. Start reading at the table in faults.go and
// at [Nemesis.Play].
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
	"floe/scripts/suite/symptom"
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
	// Far names the nodes of the second cluster, and Spare the node that is no permanent member, if the lab has them.
	Far     []string
	Spare   string
	Clients Clients
	// Operator is nil unless the run can have procedures.
	Operator Operator
	// Witness looks for the symptoms of the faults. It may be nil.
	Witness *symptom.Witness
	// Deadline, unless it is zero, is the time after which Play starts no step.
	Deadline time.Time

	victims  map[int][]string // the victims of each active step
	down     map[string]int   // down, paused, empty and frozen count the active steps with that effect on each node
	paused   map[string]int
	empty    map[string]int
	frozen   map[string]int
	full     map[string]bool          // nodes that may have run out of disk space
	failed   map[string]bool          // nodes whose disk may have failed
	damaged  map[string]bool          // nodes with a corrupt file
	out      map[string]schedule.Exit // how each node that has not returned was taken out of the cluster
	faults   map[int]*check.Fault
	watches  map[int]func() check.Sighting // the symptoms that are being looked for, by step
	undoneBy map[int]Remedy                // the verb with which the hook ends each step
	begun    map[int]step                  // the procedures that have not ended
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
	// Do gets the names of Nodes, and of the node that led when the latest fault began. The clock stops while it runs.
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

// refusal means that the state of the cluster did not allow an action, as opposed to a failure of the lab or the hook.
type refusal struct {
	error
	// untouched is set if nothing was done to the nodes.
	untouched bool
}

// Outcome is what a nemesis did.
type Outcome struct {
	// Faults holds the faults with their actual times and their symptoms.
	Faults []check.Fault
	// Stopped, if not nil, names the step that could not run. Later steps were not tried.
	Stopped *check.Omission
	// LeftOut holds the steps that would have started after the deadline.
	LeftOut []schedule.Step
}

// Play executes the steps and cues, whose times count from now, until end or until ctx is done. It then heals the
// cluster. Before the deadline it skips nothing: a step that cannot run ends the play. The clock stops while a step is
// carried out, so that a slow step does not shorten the intervals between later ones. An error means that the lab or the
// hook failed, which invalidates the run. Steps that have begun by the deadline run to their end.
func (n *Nemesis) Play(ctx context.Context, steps []schedule.Step, cues []Cue, end time.Duration) (Outcome, error) {
	n.reset()
	last := Cue{At: end, Line: math.MaxInt, Do: func([]string, string) {}}
	start := time.Now()
	var leftOut []schedule.Step
	for _, a := range actions(steps, append(slices.Clip(cues), last)) {
		if a.begin && (leftOut != nil || n.tooLate(start.Add(a.at))) {
			leftOut = append(leftOut, a.step)
			continue
		}
		_, active := n.victims[a.step.Number]
		endsAFault := a.cue == nil && active
		if leftOut != nil && !endsAFault {
			continue
		}
		if !await(ctx, start.Add(a.at)) {
			break
		}
		if err := n.act(a); err != nil {
			return n.finish(a, err)
		}
		if Of(a.step.Kind).Mode == Sequence {
			start = start.Add(max(0, time.Since(start)-a.step.End()))
		} else {
			start = time.Now().Add(-a.at)
		}
	}
	outcome, err := n.finish(action{}, nil)
	outcome.LeftOut = leftOut
	return outcome, err
}

// tooLate reports whether a step that is due at the given time would start after the deadline.
func (n *Nemesis) tooLate(due time.Time) bool {
	if n.Deadline.IsZero() {
		return false
	}
	return due.After(n.Deadline) || time.Now().After(n.Deadline)
}

// finish heals the cluster after the last action, which may have failed with err.
func (n *Nemesis) finish(last action, err error) (o Outcome, _ error) {
	if _, refused := errors.AsType[*refusal](err); refused {
		o.Stopped = &check.Omission{What: last.String(), Reason: "could not run: " + strings.TrimSpace(err.Error())}
		n.printf("%s %s", o.Stopped.What, o.Stopped.Reason)
		err = nil
	} else if err != nil {
		err = fmt.Errorf("%s: %w", last, err)
	}
	err = errors.Join(err, n.healAll())
	for _, f := range n.faults {
		o.Faults = append(o.Faults, *f)
	}
	slices.SortFunc(WithEffects(o.Faults...), func(a, b check.Fault) int { return cmp.Compare(a.Start, b.Start) })
	return o, err
}

// Inject begins a fault and leaves it in effect, unless it ends by itself.
func (n *Nemesis) Inject(s schedule.Step) error {
	n.reset()
	if err := n.begin(s); err != nil || !VerbOf(s).Timed {
		return err
	}
	return n.end(s)
}

// Hold injects the lasting fault, calls during with its victims, and heals the cluster after the step's length.
func (n *Nemesis) Hold(ctx context.Context, s schedule.Step, during func(victims []string)) (Outcome, error) {
	n.reset()
	err := n.begin(s)
	if err == nil {
		n.faults[s.Number].Lasting = true
		during(n.victims[s.Number])
		await(ctx, time.Now().Add(s.Length))
	}
	return n.finish(action{line: s.Line, step: s, begin: true}, err)
}

func (n *Nemesis) reset() {
	n.victims, n.faults, n.undoneBy = map[int][]string{}, map[int]*check.Fault{}, map[int]Remedy{}
	n.full, n.failed, n.damaged = map[string]bool{}, map[string]bool{}, map[string]bool{}
	n.down, n.paused, n.empty, n.frozen = map[string]int{}, map[string]int{}, map[string]int{}, map[string]int{}
	n.out, n.watches = map[string]schedule.Exit{}, map[int]func() check.Sighting{}
	n.begun = map[int]step{}
	n.latest.leader = n.Leader()
}

// String names the action in messages.
func (a action) String() string {
	text := a.step.What()
	if !a.begin {
		text = "the end of " + text
	}
	if a.step.Line == 0 {
		return fmt.Sprintf("step %d: %s", a.step.Number, text)
	}
	if a.line == schedule.AfterLastLine {
		a.line = a.step.Line
	}
	return fmt.Sprintf("line %d: %s", a.line, text)
}

// rank orders the actions of one line, such as a heal. Members return last, because they need a quorum.
func (a action) rank() int {
	if !a.begin && Of(a.step.Kind).ChangesMembers {
		return 1
	}
	return 0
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
	slices.SortStableFunc(all, func(a, b action) int {
		return cmp.Or(cmp.Compare(a.at, b.at), a.line-b.line, a.rank()-b.rank())
	})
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
	victims := n.inService(n.victimsOf(s))
	if len(victims) == 0 {
		return &refusal{errOutOfService, true}
	}
	n.conclude(victims)
	n.announce(s, victims)
	f := &check.Fault{Kind: string(s.Kind), Verb: VerbOf(s).Name, Line: s.Line, Nodes: victims, Apart: s.Apart,
		Mbit: s.Mbit, Start: n.Log.Now(), End: history.Never}
	inject := Of(s.Kind).inject
	if n.Hook != nil {
		inject = (*Nemesis).injectByHook
	}
	n.victims[s.Number], n.faults[s.Number] = victims, f
	from, to := n.paths(s, victims) // before the fault moves the leadership
	f.Between, f.Severs = n.crossing(s, from, to)
	err := inject(n, s, victims)
	f.Held = check.Span{Start: n.Log.Now(), End: history.Never}
	if r, ok := errors.AsType[*refusal](err); ok && r.untouched {
		f.Skipped = r.Error()
	}
	if err == nil && n.Witness != nil {
		n.watch(s, victims, from, to)
	}
	return err
}

// victimsOf returns the nodes that a step hits. The spare node of the members workload comes and goes by itself, so
// the first node stands in if the spare one leads and the step depends on its membership.
func (n *Nemesis) victimsOf(s schedule.Step) []string {
	victims, f := n.resolve(s.Victims, nil), Of(s.Kind)
	needsMember := f.ChangesMembers || f.Mode == Sequence || s.Kind == schedule.Empty
	switch {
	case s.Kind == schedule.Depose:
		return append(victims, n.NonVoters...)
	case needsMember && !slices.Contains(n.names(), victims[0]):
		return n.names()[:1]
	}
	return victims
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
	n.conclude(victims)
	f := n.faults[s.Number]
	f.Held.End = n.Log.Now()
	undo := Of(s.Kind).undo
	if n.Hook != nil {
		undo = (*Nemesis).undoByHook
	}
	if err := undo(n, s, victims); err != nil {
		return err
	}
	f.End = n.Log.Now()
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
	if n.Operator != nil {
		return n.Operator.Names()
	}
	return n.Lab.Names()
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
		if left := n.others(slices.Concat(avoid, n.NonVoters, n.Far, []string{leader})); len(left) > 0 {
			return left[0]
		}
	}
	return leader // the only voter
}

// healAll undoes every fault and brings all nodes back.
func (n *Nemesis) healAll() error {
	n.concludeAll()
	undoing, heal := n.Log.Now(), n.healLab
	if n.Hook != nil {
		heal = n.healByHook
	}
	err := heal()
	for _, f := range n.faults {
		if f.End == history.Never {
			f.Held.End, f.End = min(f.Held.End, undoing), n.Log.Now()
		}
	}
	n.Log.Note("fault", "", "all healed", nil)
	return err
}

func (n *Nemesis) healLab() error {
	clear(n.down)
	clear(n.paused)
	clear(n.empty)
	errs := []error{n.Lab.Heal("")}
	for _, name := range n.inService(n.names()) {
		errs = append(errs, n.Lab.Thaw(name), n.freeDisk(name), n.Lab.Resume(name),
			n.Lab.SetClock(name, 0), n.Lab.SetDrift(name, 0), n.clearDiskFault(name), n.Lab.SetEmpty(name, false),
			n.Lab.Start(name))
	}
	n.endProcedures()
	for _, name := range n.inService(n.names()) {
		_, _ = n.readmit(name), n.repair(name) // the history has the outcome, and the run waits for every node
	}
	return errors.Join(errs...)
}
