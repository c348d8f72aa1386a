package delivery

import (
	"sync/atomic"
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
	// State is as in [ReceiverStats], or "removed". LastError is the receiver's last failure, if that happened after
	// the event arrived or the receiver is in an outage.
	State, LastError string

	r      *Receiver
	follow *followed // nil once the outcome is final
}

// beginOffer starts the record for r, and returns the event to offer. If r's queue already follows ev, that is a copy,
// so that the two can be told apart. r.mu must be held.
func (t *Traced) beginOffer(ev *Event, r *Receiver) *Event {
	t.current = nil
	if len(t.Offers) >= maxOffers {
		t.More++
		return ev
	}
	o := &Offer{
		Topic: r.name, Identity: r.id, Link: r.link, Hop: t.hop, Before: r.queue.counts.Queued,
		State: r.stateName(), r: r,
	}
	switch {
	case r.state == closed:
		o.Fate = Gone
	case r.toRMR == nil:
		if r.queue.followed[ev] != nil {
			ev = &Event{Tail: ev.Tail, Cost: ev.Cost, flags: atomic.LoadInt32(&ev.flags) & foreign}
		}
		o.follow = r.queue.follow(ev, len(t.watches))
	}
	t.Offers, t.current, t.lost = append(t.Offers, o), o, r.queue.counts.Lost()
	return ev
}

// endOffer completes the record after the event was queued or rejected. r.mu must be held.
func (t *Traced) endOffer(r *Receiver) {
	o := t.current
	if o == nil {
		return
	}
	o.Room = r.queue.counts.Lost() - t.lost
	if o.follow != nil && o.follow.fate == Dropped {
		o.Room--
	}
}

// endMessageOffer completes the record of an event for an RMR link. err is the result of sending it. r.mu must be held.
func (t *Traced) endMessageOffer(r *Receiver, err error, reason Reason) {
	o := t.current
	switch {
	case o == nil:
	case err == nil:
		o.Fate = Delivered
	default:
		o.Fate, o.Dropped[reason] = Dropped, 1
		o.copyState(r, true)
	}
}

// copyState records the receiver's state and, if failed is set, its last error.
func (o *Offer) copyState(r *Receiver, failed bool) {
	o.State = r.stateName()
	if failed && r.lastErr != nil {
		o.LastError = r.lastErr.Error()
	}
}

// poll updates the outcome of an event that arrived at the given time, and reports whether the outcome is final.
func (o *Offer) poll(came time.Time) bool {
	if o.follow == nil {
		return true
	}
	o.r.mu.Lock()
	defer o.r.mu.Unlock()
	o.Fate, o.Delivered, o.Dropped = o.follow.fate, o.follow.delivered, o.follow.dropped
	o.copyState(o.r, !o.r.outage.Over() || o.r.lastFail.After(came))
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
