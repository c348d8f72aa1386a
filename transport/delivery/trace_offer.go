package delivery

import (
	"slices"
	"time"

	"floe/topics"
)

// Fate is the outcome of a traced event at one receiver.
type Fate int

const (
	// Waiting means that the event is still in the queue.
	Waiting Fate = iota
	// Sent means that the sender took the event, and has not yet reported on all the events that it has in flight.
	Sent
	// Delivered means written (oneway), replied to (twoway), or passed on as an RMR message.
	Delivered
	// Dropped means that the event was certainly dropped.
	Dropped
	// Unsure means that some of the events in flight with this one were delivered, and some dropped.
	Unsure
	// Gone means that the receiver was already closed when the event arrived.
	Gone
)

var fateNames = [...]string{"waiting", "sent", "delivered", "dropped", "delivered_or_dropped", "gone"}

// String returns the name used in traces.
func (f Fate) String() string { return fateNames[f] }

// Offer is the trace record of one event at one receiver.
type Offer struct {
	Topic    string // the topic that the subscriber or link belongs to
	Identity topics.Identity
	Link     bool
	// Hop is the index in Plan.Hops of the link that led to the receiver, or -1 for the topic's own subscribers.
	Hop int
	// Before is the number of events that were already waiting or in flight. Room is how many of those were dropped to
	// fit this event in.
	Before, Room uint64
	Fate         Fate
	// Delivered and Dropped count the sender's reports while the event was in flight. If it was dropped from the queue,
	// they count only the event itself.
	Delivered uint64
	Dropped   [reasons]uint64
	// Expired is 1 if the event was dropped for its age.
	Expired uint64
	// State is as in [ReceiverStats], or "removed". LastError is the receiver's last failure, if that happened after
	// the event arrived or the receiver is in an outage.
	State, LastError string

	r      *Receiver
	follow *followed // nil once the outcome is final
	full   uint64    // the receiver's drops for its limits before the offer
}

// addOffer starts the record for r. It returns nil if r only counts in More. r.mu must be held.
func (t *Traced) addOffer(r *Receiver) *Offer {
	if len(t.Offers) >= maxOffers {
		t.More++
		return nil
	}
	o := &Offer{
		Topic: r.name, Identity: r.id, Link: r.link, Hop: t.hop, Before: r.queue.Counts().Queued,
		State: r.stateName(), r: r,
	}
	if r.failures.state == closed {
		o.Fate = Gone
	}
	t.Offers = append(t.Offers, o)
	return o
}

// beginOffers starts the records for receivers that share a log, and returns the event to append. If one of their
// queues already follows ev, that is a copy, so that the two can be told apart.
func (t *Traced) beginOffers(ev *Event, receivers []*Receiver) *Event {
	follows := func(r *Receiver) bool {
		r.mu.Lock()
		defer r.mu.Unlock()
		return r.queue.followed[ev] != nil
	}
	if original := ev; slices.ContainsFunc(receivers, follows) {
		if ev = (&Event{Tail: ev.Tail, Cost: ev.Cost}); original.Foreign() {
			ev.MarkForeign()
		}
	}
	t.current = len(t.Offers)
	for _, r := range receivers {
		r.mu.Lock()
		if o, q := t.addOffer(r), r.queue; o != nil && o.Fate != Gone {
			o.follow, o.full = q.follow(ev, len(t.watches)), q.outcomes.Dropped[QueueFull]
			if q.limits.Policy == RemoveSubscriber && q.full(ev) { // it removes the receiver, and is never sent
				q.markDropped(ev, QueueFull)
			}
		}
		r.mu.Unlock()
	}
	return ev
}

// addMiss records that the event was not queued for r. t may be nil. r.mu must be held.
func (t *Traced) addMiss(r *Receiver, reason Reason) {
	if t == nil {
		return
	}
	if o := t.addOffer(r); o != nil && o.Fate != Gone {
		o.Fate = Dropped
		o.Dropped[reason] = 1
	}
}

// endOffers completes the records after the event was appended.
func (t *Traced) endOffers() {
	for _, o := range t.Offers[t.current:] {
		o.r.mu.Lock()
		if q := o.r.queue; o.follow != nil && q.limits.Policy == DropOldest {
			q.enforce()
			o.Room = q.outcomes.Dropped[QueueFull] - o.full
		}
		o.r.mu.Unlock()
	}
}

// copyState records the receiver's state and, if failed is set, its last error.
func (o *Offer) copyState(r *Receiver, failed bool) {
	o.State = r.stateName()
	if failed && r.failures.last.failure.Err != nil {
		o.LastError = r.failures.last.failure.Err.Error()
	}
}

// poll updates the outcome of an event that arrived at the given time, and reports whether the outcome is final.
func (o *Offer) poll(came time.Time) bool {
	if o.follow == nil {
		return true
	}
	o.r.mu.Lock()
	defer o.r.mu.Unlock()
	o.r.queue.refresh() // applies the drops since the last use
	o.Fate, o.Delivered, o.Dropped = o.follow.fate, o.follow.delivered, o.follow.dropped
	if o.follow.expired {
		o.Expired = 1
	}
	o.copyState(o.r, !o.r.failures.outage.Over() || o.r.failures.last.failed.After(came))
	return o.Fate > Sent
}

// forget stops following the event.
func (o *Offer) forget() {
	if o.follow == nil {
		return
	}
	o.r.mu.Lock()
	defer o.r.mu.Unlock()
	o.r.queue.forget(o.follow)
	o.follow = nil
}
