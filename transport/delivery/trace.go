package delivery

import (
	"context"
	"time"

	"floe/fsm"
	"floe/topics"
	"floe/transport/trace"
)

// Came says how an event came to a topic.
type Came int

const (
	// Published on it, on this node.
	Published Came = iota
	// OverLink, from outside of the graph.
	OverLink
	// AsMessage, by a route that names the topic.
	AsMessage
	// ToOne is an event for one subscriber alone, by that one's own publisher.
	ToOne
)

var cameNames = [...]string{"published", "link", "message", "subscriber"}

// String names it as traces do.
func (c Came) String() string { return cameNames[c] }

const (
	// mostOffers is how many receivers of an event are told of one by one.
	mostOffers = 1000
	// operationMax bounds the operation's name and the text of the cost in a
	// record, in bytes.
	operationMax = 200
)

// Traced is one event that came to a topic, and what became of it.
type Traced struct {
	At        time.Time
	Came      Came
	Operation string // its beginning, where it is long
	Size      int    // of all that travels, in bytes
	Cost      int32
	CostText  string // by which its context says that: its beginning, where it is long
	// Plan is what the event went by, nil where there was no topic any more, and
	// View the state then, or a moment later. Topic Hops of it that let the cost pass were crossed,
	// unless the event was to cross none: see [Traced.Crosses].
	View *fsm.View
	Plan *topics.Plan
	// Offers are its receivers, first the topic's own, then those behind each
	// link; More is how many there were beyond the first thousand.
	Offers []*Offer
	More   int

	hop     int    // that is being crossed, -1: none
	current *Offer // that is being made, nil: it is one of More
	lost    uint64 // what its receiver had dropped before
	watches []*trace.Watch[struct{}, *Traced]
}

// Crosses tells whether the event was one for links.
func (t *Traced) Crosses() bool { return t.Came == Published }

// Trace begins to look on at what comes to the topic, for the next count
// events; End it after use.
func (t *Topic) Trace(count int) *Trace { return &Trace{t, t.watches.Begin(struct{}{}, count)} }

// Trace tells of the events that come to one topic at this node.
type Trace struct {
	topic *Topic
	*trace.Watch[struct{}, *Traced]
}

// End ends the trace, and the following of what nobody read.
func (t *Trace) End() {
	for _, seen := range t.Watch.End() {
		seen.forget()
	}
}

// Alive tells whether the topic still exists.
func (t *Trace) Alive() bool { return t.topic.Alive() }

// seenBy begins the record of an event; nil: nobody looks on.
func (t *Topic) seenBy(f *fanout, ev *Event, came Came) *Traced {
	if t.watches.All() == nil {
		return nil
	}
	return t.witness(f, ev, came)
}

// witness makes it for those who want one more, if anybody does.
func (t *Topic) witness(f *fanout, ev *Event, came Came) *Traced {
	var wanted []*trace.Watch[struct{}, *Traced]
	for _, w := range t.watches.All() {
		if w.Wants() {
			wanted = append(wanted, w)
		}
	}
	if wanted == nil {
		return nil
	}
	ev.Keep()
	parts := ev.Parts()
	operation := parts.Operation
	cost, _ := parts.Context.Lookup("cost")
	return &Traced{
		At: time.Now(), Came: came, Operation: string(operation[:min(len(operation), operationMax)]), Size: len(ev.Tail), Cost: ev.Cost, CostText: string(cost[:min(len(cost), operationMax)]),
		View: t.hub.group.View(), Plan: f.plan, hop: -1, watches: wanted,
	}
}

// cross says which link the receivers that follow are behind.
func (t *Traced) cross(hop int) {
	if t != nil {
		t.hop = hop
	}
}

// end hands the record to those who look on.
func (t *Traced) end() {
	if t != nil {
		t.tell()
	}
}

func (t *Traced) tell() {
	links := 0
	if t.Plan != nil {
		links = len(t.Plan.Hops)
	}
	for i, w := range t.watches {
		record := t
		if i+1 < len(t.watches) { // each settles its own
			record = t.clone()
		}
		if !w.Tell(record, 1+links+len(t.Offers)) {
			record.forget()
		}
	}
}

// forget ends the following of the event.
func (t *Traced) forget() {
	for _, o := range t.Offers {
		o.forget()
	}
}

func (t *Traced) clone() *Traced {
	c := *t
	c.Offers = make([]*Offer, len(t.Offers))
	for i, o := range t.Offers {
		one := *o
		c.Offers[i] = &one
	}
	return &c
}

// Settle waits until it is known what became of the event at all receivers,
// for two seconds at most from when it came, or until ctx ends. It is to be
// called once: from then on the event is not followed any more.
func (t *Traced) Settle(ctx context.Context) {
	defer t.forget()
	trace.Settle(ctx, t.At, t.settled)
}

func (t *Traced) settled() bool {
	all := true
	for _, o := range t.Offers {
		all = o.look(t.At) && all
	}
	return all
}
