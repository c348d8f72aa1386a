package check

import (
	"cmp"
	"fmt"
	"slices"
	"sync"
	"time"

	"floe/scripts/suite/history"
)

// The topics of the latest workload, in each cluster. Both have the policy, and a link leads from the first to the second. With two
// clusters, their StateTopics are linked in both directions.
const (
	StateTopic = "state"
	StateCopy  = "state-copy"
)

// LatestRecord is one line of latest.jsonl. Without Subscriber it is a publish. With Subscriber it is a delivery, or the beginning of
// a new connection if Topic is set.
type LatestRecord struct {
	// Value is the payload, which is unique.
	Value     string `json:"value,omitempty"`
	Key       string `json:"key,omitempty"`
	Operation string `json:"operation,omitempty"`

	Subscriber string `json:"subscriber,omitempty"`
	Topic      string `json:"topic,omitempty"`
	// Site is the client's cluster, and Node its node. An Ice subscriber has no node.
	Site string `json:"site,omitempty"`
	Node string `json:"node,omitempty"`

	Acknowledged bool `json:"acknowledged,omitempty"`
	// Abandoned is set if the publisher stopped waiting for a response. Its event may then arrive at any later time.
	Abandoned bool `json:"abandoned,omitempty"`
	Span
}

// LatestRun is the input of [Latest].
type LatestRun struct {
	Records []LatestRecord
	// Sites holds the nodes of each cluster.
	Sites  map[string][]string
	Faults []Fault
	// Settled is set if the faults and the publishers have ended, and the subscribers have had their time.
	Settled bool
}

// clockSkew is how far the stamps of two nodes may differ at one moment. A node knows another's time only as of a message's delay ago.
const clockSkew = 250 * time.Millisecond

// latestValue is a published value.
type latestValue struct {
	// The span of the record is when floe can have accepted the value.
	LatestRecord
	// accepted is set if the value was acknowledged or delivered.
	accepted bool
	holdings []holding
	// isLosable reports whether the faults can have taken the value from every node that had it. Call it after the last delivery.
	isLosable func() bool
}

// latestSlot names what has one value.
type latestSlot struct{ key, operation string }

func (r LatestRecord) slot() latestSlot { return latestSlot{r.Key, r.Operation} }

// precedes reports whether floe has certainly accepted v before other.
func (v *latestValue) precedes(other *latestValue) bool {
	if v.Node == other.Node {
		return v.End < other.Start
	}
	return v.End < other.Start-int64(clockSkew)
}

func (v *latestValue) String() string {
	if v == nil {
		return "no value"
	}
	return fmt.Sprintf("%q (published at %.2f s)", v.Value, secondsAt(v.Start))
}

// latestSubscriber is what a subscriber has received on its last connection.
type latestSubscriber struct {
	LatestRecord
	values    map[latestSlot]*latestValue
	lastOfKey map[string]*latestValue
	replaced  map[*latestValue]bool
}

// isDue reports whether a value has a path to the subscriber. It may cross only one link.
func (s *latestSubscriber) isDue(v *latestValue) bool {
	return s.Topic == StateTopic || s.Site == v.Site
}

// latestCheck is the state of [Latest].
type latestCheck struct {
	last, forward *Verdict

	values      map[string]*latestValue // by payload
	slots       [][]*latestValue        // the values of each slot
	subscribers map[string]*latestSubscriber
	// ordered counts the deliveries that must not go backwards.
	ordered int
}

// Latest checks that all subscribers end on the last value of each operation and key, and that none goes backwards on a NATS or HTTP
// connection.
func Latest(run LatestRun) []Verdict {
	c := latestCheck{last: newVerdict(LatestEndsOnLast), forward: newVerdict(LatestGoesForward),
		values: map[string]*latestValue{}, subscribers: map[string]*latestSubscriber{}}
	c.addPublishes(run.Records)
	for _, r := range run.Records {
		if r.Topic != "" {
			c.subscribers[r.Subscriber] = &latestSubscriber{LatestRecord: r, values: map[latestSlot]*latestValue{},
				lastOfKey: map[string]*latestValue{}, replaced: map[*latestValue]bool{}}
		} else if r.Subscriber != "" {
			c.deliver(r)
		}
	}
	c.forward.summarize(c.ordered, "%d deliveries", c.ordered)
	if !run.Settled {
		return []Verdict{Untested(LatestEndsOnLast, "needs a run in which all nodes are ready at the end"), *c.forward}
	}

	run.Faults = slices.SortedFunc(slices.Values(run.Faults), func(a, b Fault) int { return cmp.Compare(a.Start, b.Start) })
	for _, v := range c.values {
		v.isLosable = sync.OnceValue(func() bool { return run.canLose(v) })
	}
	certain := 0
	for _, values := range c.slots {
		if isCertain := c.checkSlot(values); isCertain {
			certain++
		}
	}
	c.last.summarize(certain, "%d values at %d subscribers", certain, len(c.subscribers))
	if excused := len(c.slots) - certain; excused > 0 {
		c.last.noteSkipped("of %d more, a crash may have lost the last", excused)
	}
	return []Verdict{*c.last, *c.forward}
}

func (c *latestCheck) addPublishes(records []LatestRecord) {
	positions := map[latestSlot]int{}
	for _, r := range records {
		if r.Subscriber != "" {
			continue
		}
		v := &latestValue{LatestRecord: r, accepted: r.Acknowledged}
		if r.Acknowledged {
			v.holdings = []holding{{r.Node, r.Start}}
		}
		if r.Abandoned {
			v.End = history.Never
		}
		c.values[r.Value] = v

		if _, known := positions[r.slot()]; !known {
			positions[r.slot()] = len(c.slots)
			c.slots = append(c.slots, nil)
		}
		c.slots[positions[r.slot()]] = append(c.slots[positions[r.slot()]], v)
	}
}

func (c *latestCheck) deliver(r LatestRecord) {
	s, v := c.subscribers[r.Subscriber], c.values[r.Value]
	if v == nil || v.slot() != r.slot() || !s.isDue(v) {
		c.last.addViolation("%s got %.40q as %s of %s, which was not published so or has no path there", r.Subscriber, r.Value,
			r.Operation, r.Key)
		return
	}
	v.accepted = true
	v.End = min(v.End, r.End)
	if s.Node != "" && s.Site == v.Site && s.Topic == StateTopic {
		v.holdings = append(v.holdings, holding{s.Node, r.End})
	}

	former := s.values[r.slot()]
	s.values[r.slot()] = v
	s.lastOfKey[r.Key] = v
	if s.Node == "" {
		return // after a change of leader, an Ice subscriber may briefly get an older value
	}

	c.ordered++
	if former == nil || former == v {
		return
	}
	if s.replaced[v] || v.precedes(former) {
		c.forward.addViolation("%s went back from %s to %s at %.2f s, for %s of %s", r.Subscriber, former, v, secondsAt(r.End),
			r.Operation, r.Key)
	}
	s.replaced[former] = true
}

// checkSlot checks what each subscriber ends on. It reports whether the slot's last accepted value was safe from the faults.
func (c *latestCheck) checkSlot(values []*latestValue) (isCertain bool) {
	var witness *latestSubscriber // the first that ends on a value which the cluster must still have
	slot := values[0].slot()
	for _, name := range sortedKeys(c.subscribers) {
		s := c.subscribers[name]
		if !s.isDue(values[0]) {
			continue
		}

		got := s.values[slot]
		if newer := survivorAfter(got, values); newer != nil {
			c.last.addViolation("%s ends on %s for %s of %s, although %s came later", name, got, slot.operation, slot.key, newer)
			continue
		}
		if got == nil || got.isLosable() {
			continue
		}

		if last := s.lastOfKey[slot.key]; last.precedes(got) {
			c.last.addViolation("%s ends on %s with %s for %s, although %s with %s came later", name, last.Operation, last, slot.key,
				slot.operation, got)
		}
		if witness == nil {
			witness = s
		} else if other := witness.values[slot]; other != got {
			c.last.addViolation("%s ends on %s for %s of %s, but %s on %s", name, got, slot.operation, slot.key, witness.Subscriber, other)
		}
	}

	var newest *latestValue
	for _, v := range values {
		if v.accepted && (newest == nil || v.Start > newest.Start) {
			newest = v
		}
	}
	return newest != nil && !newest.isLosable()
}

// survivorAfter returns a value that is certainly newer than got, and that no fault can have lost. got and the result may be nil.
func survivorAfter(got *latestValue, values []*latestValue) (newer *latestValue) {
	for _, v := range values {
		if v.accepted && (got == nil || got.precedes(v)) && !v.isLosable() {
			newer = v
		}
	}
	return newer
}
