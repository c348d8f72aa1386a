package delivery

import (
	"context"
	"time"

	"floe/fsm"
	"floe/topics"
	"floe/transport/trace"
)

// Came is the way in which an event reached a topic.
type Came int

const (
	// Published means that it was published on the topic through this node.
	Published Came = iota
	// OverLink means that it came over a link. A trace has it only for a link from outside the cluster.
	OverLink
	// AsMessage means that it was made from an RMR message whose route names the topic.
	AsMessage
	// ToOne means that it was sent to a single subscriber, through that subscriber's own publisher proxy.
	ToOne
)

var cameNames = [...]string{"published", "link", "message", "subscriber"}

// String returns the name used in traces.
func (c Came) String() string { return cameNames[c] }

const (
	// maxOffers limits the receivers that one trace record lists.
	maxOffers = 1000
	// maxTraceText limits the operation name and the cost text in a trace record, in bytes.
	maxTraceText = 200
)

// Traced is the trace record of one event on one topic.
type Traced struct {
	At        time.Time
	Came      Came
	Operation string // truncated if long
	Size      int    // encoded size in bytes
	Cost      int32
	CostText  string // the context's "cost" entry, truncated if long
	// Plan is the fan-out plan that applied to the event, or nil if the topic had been destroyed. View is the state at
	// that time or just after. If [Traced.Crosses] is true, the event crossed each of Plan.Hops that admits its cost.
	View *fsm.View
	Plan *topics.Plan
	// Offers lists the receivers: first the topic's own, then those behind each link. More counts the receivers beyond
	// the first thousand.
	Offers []*Offer
	More   int

	hop     int // index of the link being crossed, or -1
	current int // index of the first of the offers in progress
	watches []*trace.Watch[struct{}, *Traced]
}

// Crosses reports whether the event was eligible to cross links.
func (t *Traced) Crosses() bool { return t.Came == Published }

// Trace starts to trace the topic's next count events. Call [Trace.End] when done.
func (t *Topic) Trace(count int) *Trace { return &Trace{t, t.watches.Begin(struct{}{}, count)} }

// Trace yields a record for each event that reaches one topic on this node.
type Trace struct {
	topic *Topic
	*trace.Watch[struct{}, *Traced]
}

// End stops the trace, and stops following the events whose records were not read.
func (t *Trace) End() {
	for _, record := range t.Watch.End() {
		record.forget()
	}
}

// Alive reports whether the topic still exists.
func (t *Trace) Alive() bool { return t.topic.Alive() }

// beginRecord starts the trace record of an event, or returns nil if no trace wants it. It is small enough to inline.
func (t *Topic) beginRecord(f *fanout, ev *Event, came Came) *Traced {
	if t.watches.All() == nil {
		return nil
	}
	return t.newRecord(f, ev, came)
}

// newRecord is the slow path of beginRecord.
func (t *Topic) newRecord(f *fanout, ev *Event, came Came) *Traced {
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
	cost, _ := parts.Context.Lookup("cost")
	truncate := func(text []byte) string { return string(text[:min(len(text), maxTraceText)]) }
	return &Traced{
		At: time.Now(), Came: came, Size: len(ev.Tail), Cost: ev.Cost,
		Operation: truncate(parts.Operation), CostText: truncate(cost),
		View: t.hub.cluster.View(), Plan: f.plan, hop: -1, watches: wanted,
	}
}

// cross sets the link that the following offers belong to.
func (t *Traced) cross(hop int) {
	if t != nil {
		t.hop = hop
	}
}

// end passes the record to the traces that wanted it.
func (t *Traced) end() {
	if t != nil {
		t.emit()
	}
}

func (t *Traced) emit() {
	links := 0
	if t.Plan != nil {
		links = len(t.Plan.Hops)
	}
	for i, w := range t.watches {
		record := t
		if i+1 < len(t.watches) { // Settle modifies the record, so each trace needs its own
			record = t.clone()
		}
		if !w.Tell(record, 1+links+len(t.Offers)) {
			record.forget()
		}
	}
}

// forget stops following the event in all queues.
func (t *Traced) forget() {
	for _, o := range t.Offers {
		o.forget()
	}
}

func (t *Traced) clone() *Traced {
	c := *t
	c.Offers = make([]*Offer, len(t.Offers))
	for i, o := range t.Offers {
		c.Offers[i] = new(*o)
	}
	return &c
}

// Settle waits until the event's outcome is known at all receivers, until two seconds after the event arrived, or until
// ctx is done. Call it only once: it also stops following the event.
func (t *Traced) Settle(ctx context.Context) {
	defer t.forget()
	trace.Settle(ctx, t.At, t.settled)
}

func (t *Traced) settled() bool {
	all := true
	for _, o := range t.Offers {
		all = o.poll(t.At) && all
	}
	return all
}
