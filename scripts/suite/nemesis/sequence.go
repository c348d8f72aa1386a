package nemesis

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"floe/scripts/suite/check"
	"floe/scripts/suite/history"
	"floe/scripts/suite/schedule"
	"floe/scripts/suite/symptom"
)

const (
	// settleLimit is how long a cluster may take to have every node ready, including one that starts empty.
	settleLimit = 30 * time.Second
	// actLimit is how long a majority may take to commit, or an outdated process to exit.
	actLimit = 15 * time.Second
)

// sequence is one running fault whose mode is [Sequence]. Each kill, pause and replacement in
// it is recorded as a fault of that basic kind, so the checks know what happened to each node and when.
type sequence struct {
	*Nemesis
	step   schedule.Step
	victim string
	// stopped maps each node that is down to the key of its kill in faults.
	stopped map[string]int
	// sighting reports whether the sequence reached the state that it tests.
	sighting check.Sighting
	// err collects the errors of the lab and the refusals of the cluster, which end the play.
	err error
}

// runSequence executes a whole step. It needs a healthy cluster, because a sequence stops as many nodes as the cluster
// can tolerate.
func (n *Nemesis) runSequence(step schedule.Step) error {
	release, err := n.prepareSequence()
	defer release()
	if err != nil {
		return &refusal{err, true}
	}
	s := &sequence{Nemesis: n, step: step, victim: n.victimsOf(step)[0], stopped: map[string]int{},
		sighting: check.Sighting{Symptom: check.Seen, Evidence: "each of its actions took effect"}}
	n.Clients.GatherLog(s.victim)
	n.announce(step, []string{s.victim})
	entireStep := s.open(step.Kind, s.victim, noAction)
	Of(step.Kind).play(s)
	if s.err != nil {
		return s.err
	}
	s.expect("every node is ready again", settleLimit, n.Clients.Settle)
	s.close(entireStep, noAction)
	s.faults[entireStep].Sighting = s.sighting
	n.Log.Note("fault", s.victim, "end "+step.What(), nil)
	return s.err
}

// prepareSequence waits for a healthy cluster, whose membership then stays fixed until release is called.
func (n *Nemesis) prepareSequence() (release func(), err error) {
	ctx, cancel := context.WithTimeout(context.Background(), 2*settleLimit)
	defer cancel()
	if release, err = n.Clients.HoldMembers(ctx); err != nil {
		return release, err
	}
	return release, n.Clients.Settle(ctx)
}

// miss records that the sequence did not reach the state that it is meant to test.
func (s *sequence) miss(format string, args ...any) {
	s.sighting = check.Sighting{Symptom: check.Unconfirmable, Evidence: fmt.Sprintf(format, args...)}
}

func (n *Nemesis) notUpgraded() []string {
	return slices.DeleteFunc(slices.Clone(n.Lab.Names()), func(name string) bool { return !n.Lab.OtherRelease(name) })
}

// voters returns the voters apart from those named.
func (s *sequence) voters(except ...string) []string {
	return s.others(slices.Concat(s.NonVoters, s.Far, except))
}

// tolerated returns how many voters may fail.
func (s *sequence) tolerated() int { return len(s.voters()) / 2 }

func (s *sequence) try(errs ...error) { s.err = errors.Join(s.err, errors.Join(errs...)) }

// open begins a fault on one node and returns its key in faults. The keys are negative, unlike the numbers of steps.
func (s *sequence) open(kind schedule.Kind, node string, do func(string) error) int {
	f := &check.Fault{Kind: string(kind), Line: s.step.Line, Nodes: []string{node}, Start: s.Log.Now(),
		End: history.Never}
	s.try(do(node))
	f.Held = check.Span{Start: s.Log.Now(), End: history.Never}
	key := -1 - len(s.faults)
	s.faults[key] = f
	return key
}

// close ends a fault that open began.
func (s *sequence) close(key int, undo func(string) error) {
	f := s.faults[key]
	f.Held.End = s.Log.Now()
	s.try(undo(f.Nodes[0]))
	f.End = s.Log.Now()
}

func (s *sequence) kill(nodes ...string) {
	for _, node := range nodes {
		s.stopped[node] = s.open(schedule.Kill, node, s.Lab.Kill)
		if s.Witness != nil {
			s.faults[s.stopped[node]].Sighting = symptom.Silent(context.Background(), s.Witness,
				symptom.Scene{Victims: []string{node}})
		}
	}
}

// revive starts killed nodes, with flags that apply to this start only.
func (s *sequence) revive(nodes []string, flags ...string) {
	for _, node := range nodes {
		s.close(s.stopped[node], func(node string) error { return s.Lab.StartWith(node, flags...) })
	}
}

func (s *sequence) restart(node string, flags ...string) {
	s.kill(node)
	s.revive([]string{node}, flags...)
}

// within calls f with a time limit.
func within(limit time.Duration, f func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(context.Background(), limit)
	defer cancel()
	return f(ctx)
}

// expect records in the history whether f succeeds within the limit; see [check.Sequences].
func (s *sequence) expect(what string, limit time.Duration, f func(context.Context) error) bool {
	p := s.Log.Invoke("nemesis", s.victim, string(s.step.Kind), what, nil)
	if err := within(limit, f); err != nil {
		p.Fail(fmt.Sprintf("expected that %s: %v", what, err))
		return false
	}
	p.OK(nil)
	return true
}

// expectCommit expects that a change through one of the nodes is acknowledged.
func (s *sequence) expectCommit(nodes ...string) bool {
	return s.expect(fmt.Sprintf("a change through %v commits", nodes), actLimit,
		func(ctx context.Context) error { return s.Clients.Change(ctx, nodes) })
}

// expectRefusal expects that the victim's process exits and gives the reason.
func (s *sequence) expectRefusal(reason string) {
	s.expect(fmt.Sprintf("the outdated process exits with %q", reason), actLimit, func(ctx context.Context) error {
		return s.Lab.AwaitRefusal(ctx, s.victim, reason)
	})
}

// expectRejoin expects that the victim's new incarnation becomes a member in its role.
func (s *sequence) expectRejoin() bool {
	return s.expect("the empty node replaces its predecessor", settleLimit, s.Clients.Settle)
}

// lead makes a voter the leader, and reports whether that worked.
func (s *sequence) lead(node string) bool {
	err := within(actLimit, func(ctx context.Context) error { return s.Clients.Lead(ctx, node) })
	s.noteResult(node, "take the leadership", err)
	if err != nil {
		s.miss("%s did not become the leader", node)
	}
	return err == nil
}
