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

// play executes the scenario, and records the results of its expectations.
func (r *run) play(ctx context.Context) ([]check.Fault, error) {
	s := r.options.scenario
	results := make([]check.Expectation, len(s.Expectations))
	var cues []nemesis.Cue
	var evaluating sync.WaitGroup
	for i, e := range s.Expectations {
		begin := func(names []string, former string) {
			t := trial{run: r, Expectation: e, formerLeader: former, start: r.log.Now(), nodes: r.nodes}
			if e.Nodes != nil {
				t.nodes = r.named(names...)
			}
			ctx, cancel := context.WithTimeout(ctx, e.Limit)
			evaluating.Go(func() {
				defer cancel()
				results[i] = t.evaluate(ctx)
			})
		}
		cues = append(cues, nemesis.Cue{At: e.At, Line: e.Line, Nodes: e.Nodes, Do: begin})
	}
	faults, err := r.nemesis().Play(ctx, s.Steps, cues, s.End)
	evaluating.Wait()
	r.runInfo.Expectations = slices.DeleteFunc(results, func(e check.Expectation) bool { return e.Line == 0 })
	return faults, err
}

// trial is an expectation that is being evaluated.
type trial struct {
	*run
	scenario.Expectation
	nodes        []workload.Node
	formerLeader string
	start        int64
}

// sighting is the result of waiting for a condition at one node. err is nil if the condition held in time.
type sighting struct {
	node string
	err  error
}

// evaluate tests the expectation until it is decided or ctx is done.
func (t trial) evaluate(ctx context.Context) check.Expectation {
	// If the line names no nodes, one that serves is enough, because the others may be down on purpose.
	needed := 1
	if t.Nodes != nil && t.Condition != scenario.NoChanges || t.Condition == scenario.Ready {
		needed = max(1, len(t.nodes))
	}
	held, failures, end := t.observe(ctx, needed)
	result := check.Expectation{Line: t.Line, Text: t.Text, Span: check.Span{Start: t.start, End: end}}
	after := time.Duration(end - t.start).Round(time.Millisecond)
	switch reached := len(held) == needed; {
	case len(t.nodes) == 0:
		result.Observed = "it names no permanent member"
	case t.Condition == scenario.NoChanges && reached:
		result.Observed = fmt.Sprintf("%s acknowledged a change after %s", held[0], after)
	case t.Condition == scenario.NoChanges:
		result.Met, result.Observed = true, strings.Join(failures, "; ")
	case reached:
		result.Met, result.Observed = true, fmt.Sprintf("after %s at %s", after, strings.Join(held, ", "))
	default:
		result.TimedOut, result.Observed = true, strings.Join(failures, "; ")
	}
	word := "met"
	if !result.Met {
		word = "NOT MET"
	}
	if !errors.Is(ctx.Err(), context.Canceled) {
		t.printProgress("expect %s: %s (%s)", t.Text, word, api.Printable(result.Observed))
	}
	return result
}

// observe waits until the condition has held at the needed number of nodes, or ctx is done.
func (t trial) observe(ctx context.Context, needed int) (held, failures []string, end int64) {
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
	return held, failures, t.log.Now()
}

// await returns nil once the condition holds at a node, or the reason why it did not before ctx was done.
func (t trial) await(ctx context.Context, n workload.Node) error {
	if t.Condition == scenario.Changes || t.Condition == scenario.NoChanges {
		if !t.probe.AwaitChange(ctx, n) {
			return errors.New("no change was acknowledged")
		}
		return nil
	}
	c := n.Client(client.Config{Timeout: time.Second, Stale: true})
	defer c.Close()
	reason := errors.New("no response")
	for ; ctx.Err() == nil; time.Sleep(50 * time.Millisecond) {
		err := t.test(ctx, c, n)
		if ctx.Err() != nil {
			break
		}
		if reason = err; err == nil {
			break
		}
	}
	return reason
}

// test returns nil if the condition holds at a node now.
func (t trial) test(ctx context.Context, c *client.Client, n workload.Node) error {
	switch t.Condition {
	case scenario.Ready:
		return ready(ctx, n)
	case scenario.Events:
		if !t.events.DeliveredSince(n.Name, t.start) {
			return errors.New("no new event was delivered")
		}
		return nil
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
	// A node goes on naming a dead leader for a while, so the leader must prove itself with a linearizable read.
	confirm := n.Client(client.Config{Timeout: time.Second})
	defer confirm.Close()
	if _, err := confirm.Topic(ctx, n.Prefix+"none"); !isKind(err, api.NoSuchTopic) && err != nil {
		return fmt.Errorf("its leader %s has no quorum: %w", s.Leader, err)
	}
	t.watch.noteLeader(s) // so that the next step hits this leader
	return nil
}

func isKind(err error, kind api.Kind) bool {
	e, ok := errors.AsType[*api.Error](err)
	return ok && e.Kind == kind
}
