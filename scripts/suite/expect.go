package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"floe/scripts/suite/check"
	"floe/scripts/suite/nemesis"
	"floe/scripts/suite/scenario"
	"floe/scripts/suite/workload"
	"floe/transport/http/api"
	"floe/transport/http/client"
)

// play executes the plan, and records the results of its expectations.
func (r *run) play(ctx context.Context) error {
	s := r.options.plan()
	results := make([]check.Expectation, len(s.Expectations))
	trials := make([]trial, len(s.Expectations))
	var cues []nemesis.Cue
	var evaluating sync.WaitGroup
	for i, e := range s.Expectations {
		if e.Condition == scenario.Lost { // the report decides it
			results[i] = check.Expectation{Line: e.Line, Text: e.Text, MaxLost: &e.Count}
			continue
		}
		results[i] = check.Expectation{Line: e.Line, Text: e.Text, Vacuous: true, Observed: "the run ended before this line"}
		begin := func(names []string, former string) {
			t := trial{run: r, Expectation: e, formerLeader: former, start: r.log.Now(), nodes: r.nodes}
			if e.Nodes != nil {
				t.nodes = slices.DeleteFunc(r.everyNode(), func(n workload.Node) bool { return !slices.Contains(names, n.Name) })
			} else if t.concernsAll() {
				t.nodes = r.everyNode()
			}
			ctx, cancel := context.WithTimeout(ctx, e.Limit)
			evaluating.Go(func() {
				defer cancel()
				results[i] = t.evaluate(ctx)
				t.leaderStayed = r.watch.leader() == former
				trials[i] = t
			})
		}
		cues = append(cues, nemesis.Cue{At: e.At, Line: e.Line, Nodes: e.Nodes, Do: begin})
	}
	for _, w := range s.Waits {
		cues = append(cues, nemesis.Cue{At: w.At, Line: w.Line, Do: func([]string, string) { r.await(ctx, w) }})
	}
	if q := s.Quiet; q != nil {
		cues = append(cues, nemesis.Cue{At: q.At, Line: q.Line, Do: func([]string, string) { r.beQuiet(ctx) }})
	}
	outcome, err := r.nemesis().Play(ctx, s.Steps, cues, s.End)
	evaluating.Wait()
	for i, t := range trials {
		if !results[i].TimedOut {
			continue
		}
		if reason := t.obstacle(outcome.Faults); reason != "" {
			results[i].TimedOut = false
			results[i].Observed += "; it cannot be met, because " + reason
		}
	}
	r.runInfo.Expectations = results
	r.runInfo.add(outcome)
	r.leaveOut(outcome.LeftOut...)
	return err
}

// awaitLimit is how long a scenario waits for its nodes to be ready.
const awaitLimit = 30 * time.Second

// await carries out a wait of the scenario. If the nodes are not ready in time, the run is inconclusive.
func (r *run) await(ctx context.Context, w scenario.Wait) {
	ctx, cancel := context.WithTimeout(ctx, awaitLimit)
	defer cancel()

	err := poll(ctx, "all nodes to be ready members", func() error {
		return errors.Join(allReady(ctx, r.everyNode()), allVote(ctx, r.nodes))
	})
	if err != nil {
		what := fmt.Sprintf("line %d: %s", w.Line, scenario.AwaitSyntax)
		r.runInfo.Flaws = append(r.runInfo.Flaws, check.Omission{What: what, Reason: err.Error()})
	}
}

// beQuiet ends the workloads' changes, because every change can repair a stale cache. It also makes each node's next
// snapshot cover its whole log, so that a node which installs one has no entries to apply afterwards.
func (r *run) beQuiet(ctx context.Context) {
	r.stopChanges()
	r.runInfo.ChangesEnded = true
	r.printProgress("quiet: the workloads have made their last change")
	if r.lab == nil {
		return
	}

	for _, n := range r.lab.Nodes {
		if !n.Running() || n.Paused() {
			continue
		}
		if err := n.Set(ctx, "snapshot-threshold", "1"); err != nil { // a fault may explain that
			r.printProgress("quiet: %s keeps its snapshot threshold: %v", n.Name, err)
		}
	}
}

// trial is an expectation that is being evaluated.
type trial struct {
	*run
	scenario.Expectation
	nodes        []workload.Node
	formerLeader string
	start        int64
	// leaderStayed is set if formerLeader still led when the expectation was decided.
	leaderStayed bool
}

// sighting is the result of waiting for a condition at one node. err is nil if the condition held in time.
type sighting struct {
	node string
	err  error
}

// evaluate tests the expectation until it is decided or ctx is done.
func (t trial) evaluate(ctx context.Context) check.Expectation {
	result := check.Expectation{Line: t.Line, Text: t.Text, Span: check.Span{Start: t.start}}
	var negated bool
	switch t.Condition, negated = t.Condition.Positive(); {
	case len(t.nodes) == 0:
		result.Observed = "it names no permanent member"
	case t.Condition == scenario.Messages && t.meids == nil:
		result.Met = true
		result.Vacuous = true
		result.Observed = "it needs the workload meids"
	case negated:
		t.Throughout = false // one sighting at any time refutes it
		result.Met, result.Observed = t.never(ctx)
		if result.Vacuous = result.Met && t.Limit < minDenial; result.Vacuous {
			result.Observed = fmt.Sprintf("a healthy cluster may need %s to show the opposite", minDenial)
		}
	case t.Throughout:
		result.Met, result.Observed = t.always(ctx)
		result.TimedOut = !result.Met
	default:
		result.Met, result.Observed = t.observe(ctx, t.needed())
		result.TimedOut = !result.Met
	}
	result.End = t.log.Now()
	word := "met"
	if !result.Met {
		word = "NOT MET"
	} else if result.Vacuous {
		word = string(check.NotTested)
	}
	if !errors.Is(ctx.Err(), context.Canceled) {
		t.printProgress("expect %s: %s (%s)", t.Text, word, api.Printable(result.Observed))
	}
	return result
}

// needed returns the number of nodes that must meet the condition. If the line names no nodes, one that serves is
// enough, because the others may be down on purpose.
func (t trial) needed() int {
	if t.Nodes != nil || t.concernsAll() {
		return len(t.nodes)
	}
	return 1
}

// concernsAll reports whether the condition applies to every node if the line names none.
func (t trial) concernsAll() bool {
	return t.Condition == scenario.Ready || t.Condition == scenario.Links
}

// concernsDelivery reports whether the condition is met by traffic that arrives, which needs no quorum.
func (t trial) concernsDelivery() bool {
	return t.Condition == scenario.Events || t.Condition == scenario.Messages || t.Condition == scenario.Links
}

// never reports whether the condition holds at no node until ctx is done.
func (t trial) never(ctx context.Context) (met bool, observed string) {
	held, observed := t.observe(ctx, 1)
	if held {
		observed = fmt.Sprintf("%s %s", t.Condition, observed)
	}
	return !held, observed
}

const (
	// maxGap is how long continuous service may keep a change or an event waiting. floe waits up to a second for a
	// follower that has died.
	maxGap = 1500 * time.Millisecond
	// minDenial is the shortest time for which the lack of a response says anything.
	minDenial = time.Second
	// lastSample is how long before the end of its period a condition is last tested, so that a fault which follows the
	// period does not hit the test.
	lastSample = 250 * time.Millisecond
	// samplePace is the pause between two tests of a condition.
	samplePace = 50 * time.Millisecond
)

// always tests the condition again and again until ctx is done, and reports whether it held each time.
func (t trial) always(ctx context.Context) (met bool, observed string) {
	began := t.start
	for samples := 1; ; samples++ {
		t.start = t.log.Now()
		sample, cancel := context.WithTimeout(context.WithoutCancel(ctx), t.maxGap) // the last one gets its time too
		held, observed := t.observe(sample, t.needed())
		cancel()
		if !held {
			return false, fmt.Sprintf("after %s: %s", time.Duration(t.start-began).Round(time.Millisecond), observed)
		}
		time.Sleep(samplePace)
		if end, _ := ctx.Deadline(); ctx.Err() != nil || time.Until(end) < lastSample {
			return true, fmt.Sprintf("in all %d samples", samples)
		}
	}
}

// observe waits until the condition has held at the needed number of nodes, or ctx is done.
func (t trial) observe(ctx context.Context, needed int) (met bool, observed string) {
	var held, failures []string
	var waiting sync.WaitGroup
	defer waiting.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	sightings := make(chan sighting, len(t.nodes))
	for _, n := range t.nodes {
		waiting.Go(func() { sightings <- sighting{n.Name, t.await(ctx, n)} })
	}
	for len(held) < needed && len(held)+len(failures) < len(t.nodes) {
		if s := <-sightings; s.err == nil {
			held = append(held, s.node)
		} else {
			failures = append(failures, fmt.Sprintf("%s: %v", s.node, s.err))
		}
	}
	slices.Sort(held)
	slices.Sort(failures)
	if len(held) < needed {
		return false, strings.Join(failures, "; ")
	}
	after := time.Duration(t.log.Now() - t.start).Round(time.Millisecond)
	return true, fmt.Sprintf("after %s at %s", after, strings.Join(held, ", "))
}

// await returns nil once the condition holds at a node, or the reason why it did not before ctx was done. A state that
// must hold throughout gets one attempt.
func (t trial) await(ctx context.Context, n workload.Node) error {
	if t.Condition == scenario.Changes {
		if !t.probe.AwaitChange(ctx, n) {
			return errors.New("no change was acknowledged")
		}
		return nil
	}
	c := n.Client(client.Config{Timeout: t.maxGap, Stale: true})
	defer c.Close()
	once := t.Throughout && !t.concernsDelivery()
	reason := errors.New("no response")
	for ; ctx.Err() == nil; time.Sleep(samplePace) {
		err := t.test(ctx, c, n)
		if ctx.Err() != nil {
			break
		}
		if reason = err; err == nil || once {
			break
		}
	}
	return reason
}

// test returns nil if the condition holds at a node now.
func (t trial) test(ctx context.Context, c *client.Client, n workload.Node) error {
	switch t.Condition {
	case scenario.Ready:
		if err := readyWithin(ctx, n, t.maxGap*2/3); err != nil {
			return err
		}
		return t.confirmQuorum(ctx, n)
	case scenario.Links:
		return t.federation.CarriedSince(t.start, n)
	case scenario.Events:
		events := t.events
		if t.isFar(n) {
			events = &t.federation.Events
		}
		if !events.DeliveredSince(n.Name, t.start) {
			return errors.New("no new event was delivered")
		}
		return nil
	case scenario.Messages:
		if t.apps.ProbeArrivedSince(n.Name, t.start) {
			return nil
		}
		t.apps.SendProbe(ctx, n.Name)
		return errors.New("no new message reached the owner of its MEID")
	case scenario.Voters:
		members, err := c.Members(ctx)
		voters := len(slices.DeleteFunc(members, func(m api.Member) bool { return !m.Voter }))
		if err == nil && voters != t.Count {
			err = fmt.Errorf("it lists %d voters", voters)
		}
		return err
	}
	s, err := c.Status(ctx)
	switch {
	case err != nil:
		return err
	case s.Leader == "":
		return errors.New("it knows no leader")
	case t.Condition == scenario.NewLeader && s.Leader == t.formerLeader:
		return fmt.Errorf("its leader is still %s", s.Leader)
	}
	if err := t.confirmQuorum(ctx, n); err != nil {
		return err
	}
	if !t.isFar(n) {
		t.watch.noteLeader(s) // so that the next step hits this leader
	}
	return nil
}

// confirmQuorum makes a linearizable read. A node stays ready and names its leader for a while after that has died.
func (t trial) confirmQuorum(ctx context.Context, n workload.Node) error {
	c := n.Client(client.Config{Timeout: t.maxGap * 2 / 3})
	defer c.Close()
	if _, err := c.Topic(ctx, n.Prefix+"none"); !isKind(err, api.NoSuchTopic) && err != nil {
		return fmt.Errorf("it reaches no leader with a quorum: %w", err)
	}
	return nil
}

func isKind(err error, kind api.Kind) bool {
	e, ok := errors.AsType[*api.Error](err)
	return ok && e.Kind == kind
}
