package delivery

import (
	"fmt"
	"time"

	"floe/cluster/finding"
	"floe/transport/delivery/internal/backlog"
	"floe/transport/latest"
)

// A receiver of a topic with the policy --latest takes values from the store only when it can send them, and they are in flight
// at once. They never wait in its queue, so no limit, spool or hand-over applies to them. Values and queued events are never in
// flight together. The unexported methods of this file need r.mu, except wakeForValues, setCost, notePrivate and the hub's.

// valueFeed is what a receiver has while its topic has the policy.
type valueFeed struct {
	*latest.Feed
	// private counts the queued events that were published for this subscriber alone.
	private int
	// sentBacklog is set if other queued events were sent. They are from before the policy, and may have followed newer values.
	sentBacklog bool
	// unanswered is when values last came back without a reply.
	unanswered time.Time
}

// CarriesValues reports whether the receiver gets the latest values of its topic. Its sender must then request a reply for each
// event if it can, and return those that have none.
func (r *Receiver) CarriesValues() bool { return r.carriesValues.Load() }

// RestartValues reports that the receiver may have lost its values. Its sender then takes all of them again.
func (r *Receiver) RestartValues() {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.feed != nil {
		r.feed.Restart()
	}
}

// followLatest gives the receiver a feed, or takes it away. It needs the hub's lock too.
func (r *Receiver) followLatest(hasPolicy bool) {
	store := r.hub.Values()
	switch {
	case !hasPolicy:
		r.feed = nil
	case r.feed != nil:
	case r.link:
		r.feed = &valueFeed{Feed: store.LinkFeed(r.topic, r.serial)}
		r.feed.SetCost(r.cost)
	default:
		r.feed = &valueFeed{Feed: store.SubscriberFeed(r.topic, r.serial)}
	}
	r.carriesValues.Store(hasPolicy)
}

// setCost records the cost of a link.
func (r *Receiver) setCost(cost int32) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.cost = cost
	if r.feed != nil {
		r.feed.SetCost(cost)
	}
}

// notePrivate precedes the offer of an event for this subscriber alone.
func (r *Receiver) notePrivate() {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.feed != nil {
		r.feed.private++
	}
}

// mayTakeValues reports whether all earlier values and events are answered.
func (r *Receiver) mayTakeValues() bool {
	return r.feed != nil && r.queue.inFlight == 0 && !r.queue.durable && r.queue.Waiting() == 0 && r.hub.feeding.Load()
}

// lacksValues reports whether the sender could take a value now.
func (r *Receiver) lacksValues() bool { return r.mayTakeValues() && r.feed.More() }

func (r *Receiver) wakeForValues(b *Burst) {
	r.mu.Lock()
	due := !r.notified && r.lacksValues()
	r.mu.Unlock()
	if due {
		r.notice(b, false)
	}
}

// takeValues is Take for a receiver that mayTakeValues.
func (r *Receiver) takeValues(dst []*Event, maxEvents, maxBytes int) []*Event {
	values := r.feed.Take(maxEvents, maxBytes)
	if len(values) == 0 {
		return dst
	}

	q := r.queue
	if q.sent == nil {
		q.sent = sentLists.Get().(*sentList)
	}
	now := r.hub.budget.Now()
	for _, v := range values {
		ev := EventOf(v)
		q.store.Retain(ev.core())
		q.sent.array = append(q.sent.array, backlog.Entry{Event: ev.core(), At: now})
		dst = append(dst, ev)
	}
	q.inFlight = len(values)
	q.holdsValues = true
	return dst
}

// returnValues takes back values in flight. The store still has them, or newer ones, so they count as neither delivered nor lost.
func (r *Receiver) returnValues(count int) {
	if r.feed != nil {
		r.feed.Unanswered()
		r.feed.unanswered = time.Now()
	}
	r.queue.finish(min(count, r.queue.inFlight), false)
}

// noteFinished follows the end of the flight of some values, or of some events while the receiver has a feed.
func (r *Receiver) noteFinished(count int) {
	q, feed := r.queue, r.feed
	if !q.holdsValues {
		feed.sentBacklog = feed.sentBacklog || count > feed.private
		feed.private = max(0, feed.private-count)
	}
	if q.inFlight > 0 {
		return
	}

	wereValues := q.holdsValues
	q.holdsValues = false
	switch {
	case feed == nil:
	case wereValues:
		feed.Settled()
	case feed.sentBacklog && q.Waiting() == 0:
		feed.sentBacklog = false
		r.hub.Values().Repeat(r.topic, r.serial)
	}

	if q.Waiting() > 0 || r.lacksValues() {
		time.AfterFunc(0, r.wakeIfQueued) // the sender has rested, and may hold its lock now
	}
}

// sendsValues reports whether values are in flight to a receiver that works, or are about to be.
func (r *Receiver) sendsValues() bool {
	return r.sending() && (r.queue.holdsValues || r.lacksValues())
}

// stuckValueProblems reports the subscribers that accept a connection, but have long answered no value. One of the values may
// make them close it. An absent subscriber misses nothing, and a link that is down has its own report.
func (h *Hub) stuckValueProblems() (found finding.List) {
	if len(h.cluster.View().LatestPeriods) == 0 {
		return nil
	}

	for _, r := range h.receivers() {
		r.mu.Lock()
		failsLong := r.failures.failing() && time.Since(r.failures.down) >= heldUpAfter
		if failsLong && !r.link && r.feed != nil && time.Since(r.feed.unanswered) < heldUpAfter {
			found = append(found, finding.Finding{Code: finding.DeliveryStuck, Topic: r.name, Text: fmt.Sprintf(
				"subscriber %q of topic %q keeps failing on a latest value, and gets no other (%v); "+
					"if one exceeds its Ice.MessageSizeMax, raise that or publish a smaller value", r.label(), r.name, r.failures.last.failure.Err)})
		}
		r.mu.Unlock()
	}
	return found.Shorten("subscribers keep failing on a latest value")
}
