package delivery

import (
	"fmt"
	"math"
	"sync/atomic"

	"floe/topics"
	"floe/transport/delivery/internal/backlog"
	"floe/transport/latest"
	"floe/transport/trace"
)

// Topic is a publisher's handle for one topic. It stays valid for as long as the topic exists, and is safe for
// concurrent use.
type Topic struct {
	hub    *Hub
	id     topics.ID
	name   string
	fanout atomic.Pointer[fanout]

	published meter
	arrived   meter
	watches   trace.Watches[struct{}, *Traced]

	// Guarded by hub.mu.
	events    *backlog.Log            // for the subscribers; nil until there is one
	receivers map[uint64]*Receiver    // subscribers and external links, by serial
	passed    map[uint64]*linkCounter // by serial
	inbound   *inbound                // nil until a link leads here
	gone      *Counts                 // total counts of closed receivers; nil until there is one

	wasDurable bool // the last fan-out was durable; guarded by hub.mu
}

// ID returns the topic's id.
func (t *Topic) ID() topics.ID { return t.id }

// Name returns the topic's name.
func (t *Topic) Name() string { return t.name }

// Alive reports whether the topic still exists.
func (t *Topic) Alive() bool { return t.current().plan != nil }

// Publish delivers an event to the topic's subscribers, and to those of each linked topic whose link admits the event's
// cost. It never waits for a receiver, but may wait for the spool; see [Budget.Pace]. Connections that need a flush are
// added to b; see [Burst]. A durable topic may refuse the event; see [Burst.Accepted] and [Event.MarkOneway].
func (t *Topic) Publish(ev *Event, b *Burst) { t.PublishVia(ev, b, t.hub.sink) }

// PublishVia is like Publish, but uses the given sink instead of the hub's.
func (t *Topic) PublishVia(ev *Event, b *Burst, sink Sink) { t.publish(t.current(), ev, b, sink) }

// HasReceipts reports whether the topic's policy has floe answer requests itself.
func (t *Topic) HasReceipts() bool { return t.current().receipts }

// StoreVia is like PublishVia, but also refuses an event that would reach no durable receiver, or that exceeds
// [Topic.MaxTail]. The status reports each refusal, because the publisher is not told the reason. A topic that holds
// values needs no receiver.
func (t *Topic) StoreVia(ev *Event, b *Burst, sink Sink) {
	f := t.current()
	if f.latest {
		t.publish(f, ev, b, sink)
		return
	}

	t.hub.applyCostRule(ev)
	if !f.logsReached(Published, ev.Cost).lasting {
		b.note(t.refuse(errNoReceiver))
		return
	}
	err := checkSize(ev, t.MaxTail(ev.Cost))
	if err != nil {
		b.note(t.refuse(err))
		return
	}
	t.publish(f, ev, b, sink)
	if t.current() != f && !f.stillStores(ev.Cost) { // its last receiver was removed meanwhile
		b.note(t.refuse(errNoReceiver))
	}
}

func (t *Topic) publish(f *fanout, ev *Event, b *Burst, sink Sink) {
	t.hub.applyCostRule(ev)
	if ev.core().OddCost() {
		t.noteOddCost(f, ev)
	}

	offer := offerToAll
	var outcome admission
	if f.durable {
		var partly bool
		ev, outcome, partly = t.admit(f, ev, Published)
		if partly {
			offer = whereRoom{budget: t.hub.budget, mayWait: true}.offerToAll
		}
	}

	switch {
	case outcome.refusal != nil:
	case f.reachesValues:
		outcome.refusal = t.publishToValues(f, ev, b, sink, offer)
	default:
		t.publishToQueues(f, ev, b, sink, offer)
	}
	if f.durable || outcome.refusal != nil {
		b.note(outcome)
	}
}

// offerFunc adds an event to the queues of receivers that share a log.
type offerFunc func(receivers []*Receiver, ev *Event, now int64, b *Burst, t *Traced)

// publishToQueues is the rest of publish, for an event that is admitted.
func (t *Topic) publishToQueues(f *fanout, ev *Event, b *Burst, sink Sink, offer offerFunc) {
	now := t.hub.budget.Now()
	t.published.add(1, t.hub.period.Load())
	record := t.beginRecord(f, ev, Published)
	t.offerOwn(f, ev, now, b, sink, offer, record)
	for i := range f.hops {
		if hop := &f.hops[i]; topics.Passes(hop.cost, ev.Cost) {
			record.cross(i)
			hop.passed.add(1, t.hub.period.Load())
			t.offerBehind(f, i, ev, now, b, sink, offer, record)
		}
	}
	record.end()
	t.hub.budget.Pace(ev, b)
}

// offerOwn gives a published event to all kinds of subscribers of the topic.
func (t *Topic) offerOwn(f *fanout, ev *Event, now int64, b *Burst, sink Sink, offer offerFunc, record *Traced) {
	offer(f.own, ev, now, b, record)
	t.tapOwn(f, ev, Published)
	sink.Put(f.groups, t.id, t.name, ev, b, true)
}

// offerBehind is offerOwn for what lies behind the link with index i.
func (t *Topic) offerBehind(f *fanout, i int, ev *Event, now int64, b *Burst, sink Sink, offer offerFunc, record *Traced) {
	hop := &f.hops[i]
	offer(hop.receivers, ev, now, b, record)
	if hop.target != 0 {
		t.hub.tap(hop.target, ev, OverLink)
		sink.Put(hop.groups, hop.target, f.plan.Hops[i].Target.Name, ev, b, true)
	}
}

// MaxTail returns the length of the longest tail that all receivers of an event with the given cost can take. A
// publisher that can report errors should refuse a longer event, which those receivers would drop.
func (t *Topic) MaxTail(cost int32) int {
	f := t.current()
	limit := maxTailOf(f.own)
	for i := range f.hops {
		if topics.Passes(f.hops[i].cost, cost) {
			limit = min(limit, maxTailOf(f.hops[i].receivers))
		}
	}
	if f.reachesValues {
		limit -= latest.Overhead
	}
	return limit
}

func checkSize(ev *Event, maxTail int) error {
	if len(ev.Tail) > maxTail {
		return fmt.Errorf("%w: it has %d bytes, and the limit is %d", ErrTooLarge, len(ev.Tail), maxTail)
	}
	return nil
}

func maxTailOf(receivers []*Receiver) int {
	limit := math.MaxInt
	for _, r := range receivers {
		if s, ok := r.sender.(sizeLimited); ok {
			limit = min(limit, s.MaxTail())
		}
	}
	return limit
}

// Deliver delivers an event that arrived over a link to the topic's subscribers. The event crosses no further link.
func (t *Topic) Deliver(ev *Event, b *Burst) {
	t.hub.budget.Pace(t.arrive(ev, b, OverLink), b)
}

// arrive delivers an event from a link or an RMR message to the topic's own subscribers. It returns the event as queued.
func (t *Topic) arrive(ev *Event, b *Burst, came Came) *Event {
	f := t.current()
	if f.latest {
		t.arriveAsValue(f, ev, b, came)
		return ev
	}

	offer := offerToAll
	if f.durable {
		admitted, outcome, partly := t.admit(f, ev, came)
		defer b.note(outcome)
		ev = admitted
		if outcome.refusal != nil {
			return ev
		}
		if partly {
			offer = whereRoom{budget: t.hub.budget, mayWait: came != AsMessage}.offerToAll
		}
	}
	t.arrived.add(1, t.hub.period.Load())
	record := t.beginRecord(f, ev, came)
	offer(f.own, ev, t.hub.budget.Now(), b, record)
	t.tapOwn(f, ev, came)
	t.hub.sink.Put(f.groups, t.id, t.name, ev, b, came != AsMessage)
	record.end()
	return ev
}

// PublishTo delivers an event to one subscriber only, and reports whether that subscriber exists.
func (t *Topic) PublishTo(id topics.Identity, ev *Event, b *Burst) bool {
	f := t.current()
	r := f.subscriber(id)
	if r == nil {
		return false
	}
	offer := (*Receiver).offer
	if f.durable {
		admitted, outcome, partly := t.admit(f, ev, ToOne)
		defer b.note(outcome)
		if outcome.refusal != nil {
			return true
		}
		ev = admitted
		if partly {
			offer = whereRoom{budget: t.hub.budget, mayWait: true}.offer
		}
	}
	if f.latest {
		r.notePrivate()
	}
	record := t.beginRecord(f, ev, ToOne)
	offer(r, ev, t.hub.budget.Now(), b, record)
	record.end()
	t.hub.budget.Pace(ev, b)
	return true
}

func (t *Topic) tapOwn(f *fanout, ev *Event, came Came) {
	if f.plan != nil {
		t.hub.tap(t.id, ev, came)
	}
}

func (h *Hub) tap(id topics.ID, ev *Event, came Came) {
	for _, tap := range h.taps {
		if tap.Wants(id) {
			ev.Keep()
			tap.Push(id, ev, came == OverLink)
		}
	}
}
