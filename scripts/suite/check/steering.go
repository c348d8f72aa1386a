package check

import (
	"fmt"
	"slices"

	"floe/scripts/suite/history"
)

// PairState is the acknowledged state of two topics, of which the first may have a link to the second.
type PairState struct {
	Topics [2]string `json:"topics"`
	// IDs has 0 for a topic that does not exist.
	IDs        [2]uint64 `json:"ids"`
	Subscribed [2]bool   `json:"subscribed"`
	Linked     bool      `json:"linked"`
	Cost       int32     `json:"cost"`
	// Change is the number of the last operation on the pair.
	Change uint64 `json:"change"`
}

// Subscriber names the subscriber of one end. A topic that is created again gets another.
func (p *PairState) Subscriber(end int) string {
	return fmt.Sprintf("%s.%d", p.Topics[end], p.IDs[end])
}

// SteeredEvent is one line of steering.jsonl. It is a delivery if it has a subscriber. Otherwise it is a publish call
// at a node that had applied the state of the pair, and that returned before the next change began.
type SteeredEvent struct {
	ID         string     `json:"id"`
	Subscriber string     `json:"sub,omitempty"`
	Node       string     `json:"node,omitempty"`
	Pair       *PairState `json:"pair,omitempty"`
	// On is the index of the event's topic in the pair.
	On   int   `json:"on,omitempty"`
	Cost int32 `json:"cost,omitempty"`
	// NoTopic is set if the node responded that the topic does not exist.
	NoTopic bool `json:"no_topic,omitempty"`
	Span
}

func (e SteeredEvent) isDueAt(end int) bool {
	crosses := e.On == 0 && e.Pair.Linked && (e.Pair.Cost == 0 || e.Cost <= e.Pair.Cost)
	return e.Pair.Subscribed[end] && (end == e.On || crosses)
}

// Steering checks that each event reached exactly the subscribers that the acknowledged changes gave it.
func Steering(records []SteeredEvent, ops []history.Op, faults []Fault) Verdict {
	c := steeringChecker{Verdict: newVerdict(EventsObeyChanges), faults: faults,
		ops: map[uint64]*history.Op{}, removals: map[string][]Span{}}
	for i, o := range ops {
		c.ops[o.ID] = &ops[i]
		if o.Func == "destroy" || o.Func == "unsubscribe" {
			c.removals[o.Key] = append(c.removals[o.Key], Span{o.Start, o.End})
		}
	}
	got := map[string][]string{}
	for _, e := range records {
		if e.Subscriber != "" {
			got[e.ID] = append(got[e.ID], e.Subscriber)
		}
	}

	events := 0
	states := map[uint64]bool{}
	for _, e := range records {
		// A node that is stopping or leaving may pass the event to one that has not applied the change.
		exits := func(f Fault) bool { return f.mayExit() && f.affects(e.Node) && e.overlaps(Span{f.Start, f.End}) }
		if e.Pair == nil || slices.ContainsFunc(faults, exits) {
			continue
		}
		events++
		states[e.Pair.Change] = true
		c.checkEvent(e, got[e.ID])
	}
	c.summarize(events, "%d events under %d states of links, costs, subscribers and topics", events, len(states))
	return *c.Verdict
}

type steeringChecker struct {
	*Verdict
	faults []Fault
	ops    map[uint64]*history.Op
	// removals holds, by topic, the operations that drop what is queued for its subscriber.
	removals map[string][]Span
}

func (c *steeringChecker) checkEvent(e SteeredEvent, got []string) {
	if e.NoTopic {
		c.addViolation("%s was refused, although the topic exists", c.describe(e))
		return
	}

	travel := Span{e.Start, e.End + marginBeforeFault}
	for end, topic := range e.Pair.Topics {
		if !e.isDueAt(end) {
			continue
		}
		if i := slices.Index(got, e.Pair.Subscriber(end)); i >= 0 {
			got = slices.Delete(got, i, i+1)
		} else if !overlapsAny(c.removals[topic], travel) && !c.mayLose(e.Node, travel) {
			c.addViolation("%s never reached the subscriber of %s", c.describe(e), topic)
		}
	}
	for _, subscriber := range got {
		c.addViolation("%s wrongly reached the subscriber %s", c.describe(e), subscriber)
	}
}

// mayLose reports whether a fault excuses a loss. A node that has merely restarted or caught up has no excuse.
func (c *steeringChecker) mayLose(node string, travel Span) bool {
	return slices.ContainsFunc(c.faults, func(f Fault) bool {
		span := Span{f.Start, f.End}
		if f.has(LosesSpool | DelaysSync) {
			span = withMargins(f)
		}
		return !f.Planned && f.affects(node) && span.overlaps(travel)
	})
}

func (c *steeringChecker) describe(e SteeredEvent) string {
	text := fmt.Sprintf("event %s (cost %d, on %s through %s at %.1f s)", e.ID, e.Cost, e.Pair.Topics[e.On], e.Node,
		secondsAt(e.Start))
	if o := c.ops[e.Pair.Change]; o != nil {
		return "after " + describe(*o) + ", " + text
	}
	return text
}
