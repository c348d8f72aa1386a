package delivery

import (
	"time"

	"floe/topics"
)

// Fate is what became of an event at one receiver.
type Fate int

const (
	// Waiting in the queue still.
	Waiting Fate = iota
	// Sent: it is under way, or it left and its sender did not say which of
	// those under way did.
	Sent
	// Delivered: written (oneway), answered (twoway), or handed on as a message.
	Delivered
	// Dropped, for sure.
	Dropped
	// Unsure: it left, and of those under way with it some were delivered and
	// some dropped.
	Unsure
	// Gone: the receiver was closed when the event came.
	Gone
)

var fateNames = [...]string{"waiting", "sent", "delivered", "dropped", "delivered_or_dropped", "gone"}

// String names it as traces do.
func (f Fate) String() string { return fateNames[f] }

// Offer is an event at one receiver.
type Offer struct {
	Topic    string // whose subscriber or link it is
	Identity topics.Identity
	Link     bool
	// Hop is the link in front of it, by its place in the plan, -1 for a
	// subscriber of the topic itself.
	Hop int
	// Before is how many events were in the queue and under way before it, and
	// Room how many of those were dropped to make room for it.
	Before, Room uint64
	Fate         Fate
	// Delivered and Dropped count what was reported of those under way while
	// the event was among them; of one that was Dropped they are it alone.
	Delivered uint64
	Dropped   [reasons]uint64
	// State is the receiver's, as [ReceiverStats] has it, or "removed", and
	// LastError what went wrong since, or before where it is in an outage.
	State, LastError string

	r      *Receiver
	follow *followed // nil: all is known
}

// before begins the record of an offer, and returns the event to be offered:
// the second of two alike in one queue is a copy, by which it is told from the
// first. The receiver's lock is held.
func (t *Traced) before(ev *Event, r *Receiver) *Event {
	if t.current = nil; len(t.Offers) >= mostOffers {
		t.More++
		return ev
	}
	o := &Offer{Topic: r.name, Identity: r.id, Link: r.link, Hop: t.hop, Before: r.queue.counts.Queued, State: r.stateName(), r: r}
	switch {
	case r.state == closed:
		o.Fate = Gone
	case r.exit == nil:
		if r.queue.followed[ev] != nil {
			ev = &Event{Tail: ev.Tail, Cost: ev.Cost}
		}
		o.follow = r.queue.follow(ev, len(t.watches))
	}
	t.Offers, t.current, t.lost = append(t.Offers, o), o, r.queue.counts.Lost()
	return ev
}

// after ends it once the event is in the queue, or was dropped there and
// then. The receiver's lock is held.
func (t *Traced) after(r *Receiver) {
	o := t.current
	if o == nil {
		return
	}
	o.Room = r.queue.counts.Lost() - t.lost
	if o.follow != nil && o.follow.fate == Dropped {
		o.Room--
	}
}

// handed ends the record of an event that left as a message, or could not, for
// that reason. The receiver's lock is held.
func (t *Traced) handed(r *Receiver, err error, reason Reason) {
	o := t.current
	switch {
	case o == nil:
	case err == nil:
		o.Fate = Delivered
	default:
		o.Fate, o.Dropped[reason] = Dropped, 1
		o.told(r, true)
	}
}

// told takes over the receiver's state and, if it matters, its last failure.
func (o *Offer) told(r *Receiver, failed bool) {
	o.State = r.stateName()
	if failed && r.lastErr != nil {
		o.LastError = r.lastErr.Error()
	}
}

// look looks what became of an event that came at that time, and reports
// whether that is known.
func (o *Offer) look(came time.Time) bool {
	if o.follow == nil {
		return true
	}
	o.r.mu.Lock()
	defer o.r.mu.Unlock()
	o.Fate, o.Delivered, o.Dropped = o.follow.fate, o.follow.delivered, o.follow.dropped
	o.told(o.r, !o.r.outage.Over() || o.r.lastFail.After(came))
	return o.Fate > Sent
}

// forget ends the following of the event.
func (o *Offer) forget() {
	if o.follow == nil {
		return
	}
	o.r.mu.Lock()
	defer o.r.mu.Unlock()
	o.r.queue.forget(o.follow)
	o.follow = nil
}
