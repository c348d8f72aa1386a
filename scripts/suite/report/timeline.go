package report

import (
	"time"

	"floe/scripts/suite/check"
	"floe/scripts/suite/history"
)

// Timeline holds the data for the report's chart of activity over time.
type Timeline struct {
	// Seconds holds the counts for each second of the run.
	Seconds []Second `json:"seconds"`
	// Leaders holds the time at which each new leader was first seen, in nanoseconds.
	Leaders []int64 `json:"leaders,omitempty"`
	// Nodes holds the states that the status polls found each node in, in order.
	Nodes map[string][]NodeState `json:"nodes,omitempty"`
}

// Second counts the changes and deliveries that completed in one second. A change with an unknown outcome counts when
// its client gave up. Changes refused because of the current state are excluded.
type Second struct {
	Acknowledged int `json:"acknowledged"`
	Failed       int `json:"failed"`
	Unknown      int `json:"unknown"`
	Delivered    int `json:"delivered"`
	// P50 and P99 are the latencies of the acknowledged changes.
	P50 time.Duration `json:"p50_ns"`
	P99 time.Duration `json:"p99_ns"`
}

// NodeState is a period in which all status polls of a node had the same result.
type NodeState struct {
	State string `json:"state"`
	check.Span
}

// The values of NodeState.State.
const (
	leading      = "leader"
	following    = "follower"
	leaderless   = "knows no leader"
	unresponsive = "not responding"
)

// MakeTimeline builds a timeline from a history's operations and notes, and the number of deliveries in each second.
func MakeTimeline(ops []history.Op, notes []history.Event, delivered []int) Timeline {
	t := Timeline{Nodes: map[string][]NodeState{}}
	latencies := map[int64][]time.Duration{}
	for _, c := range check.Completions(ops) {
		s := t.second(c.At)
		switch c.Outcome {
		case history.OK:
			s.Acknowledged++
			start := c.At - c.At%int64(time.Second)
			latencies[start] = append(latencies[start], c.Took)
		case history.Fail:
			s.Failed++
		default:
			s.Unknown++
		}
	}
	for start, times := range latencies {
		s, l := t.second(start), check.NewLatency(times)
		s.P50, s.P99 = l.P50, l.P99
	}
	for i, count := range delivered {
		t.second(int64(i) * int64(time.Second)).Delivered = count
	}
	for _, e := range notes {
		if e.Func == "leader" {
			t.Leaders = append(t.Leaders, e.Time)
		}
	}
	for _, o := range ops {
		if o.Func == "digest" && o.Ended != history.Never {
			t.addPoll(o)
		}
	}
	return t
}

// addPoll extends the states of the polled node. A state lasts until a poll starts that finds another.
func (t *Timeline) addPoll(o history.Op) {
	t.second(o.Ended)
	state := following
	switch {
	case o.Outcome != history.OK:
		state = unresponsive
	case o.Out.Owner == "":
		state = leaderless
	case o.Out.Owner == o.Node:
		state = leading
	}
	states := t.Nodes[o.Node]
	if len(states) > 0 {
		states[len(states)-1].End = o.Start
	}
	if len(states) == 0 || states[len(states)-1].State != state {
		states = append(states, NodeState{state, check.Span{Start: o.Start}})
	}
	states[len(states)-1].End = o.Ended
	t.Nodes[o.Node] = states
}

// second returns the counters for the second that contains ns, and grows the timeline if needed.
func (t *Timeline) second(ns int64) *Second {
	i := int(ns / int64(time.Second))
	for len(t.Seconds) <= i {
		t.Seconds = append(t.Seconds, Second{})
	}
	return &t.Seconds[i]
}
