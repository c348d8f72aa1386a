package differential

import (
	"slices"
	"testing"
	"time"
)

// This file has the only case in which floe may do worse than IceStorm. It is listed under "Slow or stuck" in
// docs/use/delivery.md. IceStorm has the same limit, but chance decides which events it costs.

// limitedPromises returns what floe promises to a subscription, within that limit.
func (s scenario) limitedPromises(t topic) promises {
	p := s.promises(t)
	p.mayFail = *ice38 != "" && s.mayAbortConnection() && !t.durable
	return p
}

// mayAbortConnection reports whether the process can leave a connection unread for Ice 3.8's idle timeout. Ice then
// aborts the connection, which can cost an ordinary topic its events and its subscription.
func (s scenario) mayAbortConnection() bool {
	unread := s.longestBlock()
	if s.usesSeveralNodes() {
		unread += defaultHeartbeat // the last read from another node can be that old when the work starts
	}
	return unread >= defaultTimeout
}

func (s scenario) usesSeveralNodes() bool {
	return slices.ContainsFunc(s.topics, func(t topic) bool { return t.node > 0 })
}

// longestBlock returns an upper bound of the time for which work on one event or batch keeps the process's only thread
// from reading. It is 0 if another thread can read.
func (s scenario) longestBlock() time.Duration {
	if s.threads > 1 || s.asynchronous {
		return 0
	}
	work := s.work
	for _, t := range s.topics {
		if t.mode == "batch" && !t.durable {
			work = max(work, s.work*time.Duration(t.burst+t.late))
		}
	}
	work = min(work, s.phases[0].length+s.phases[1].length)
	return work + s.long.work + max(s.phases[0].pause, s.phases[1].pause)
}

func TestLimitAppliesOnlyToAProcessWhoseOnlyThreadIsBlocked(t *testing.T) {
	oneNode := []topic{{mode: "twoway"}, {mode: "oneway"}}
	twoNodes := []topic{{mode: "twoway"}, {mode: "oneway", node: 1}}
	medium, long := longEvent{work: 45 * time.Second}, longEvent{work: 100 * time.Second}
	for _, c := range []struct {
		scenario scenario
		aborts   bool
	}{
		{scenario: scenario{threads: 1, topics: oneNode, long: medium}},
		{scenario: scenario{threads: 1, topics: oneNode, long: long}, aborts: true},
		{scenario: scenario{threads: 1, topics: twoNodes}},
		{scenario: scenario{threads: 1, topics: twoNodes, long: medium}, aborts: true},
		{scenario: scenario{threads: 1, topics: twoNodes, long: long}, aborts: true},
		{scenario: scenario{threads: 2, topics: twoNodes, long: long}},
		{scenario: scenario{threads: 1, topics: twoNodes, long: long, asynchronous: true}},
	} {
		if got := c.scenario.mayAbortConnection(); got != c.aborts {
			t.Errorf("got %t, want %t: %v", got, c.aborts, c.scenario)
		}
	}
}
