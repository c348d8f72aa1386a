package delivery

import (
	"bytes"
	"slices"
	"time"

	"floe/topics"
	"floe/transport/internal/proxies"
)

// A receiver has one sender, for one address. When a subscription is taken over or a link's target moves, a new receiver
// with the same serial succeeds it.

// Liveness is what a node's deliveries show about a durable subscriber.
type Liveness struct {
	// Failing is set while they fail or are withheld, and Busy while one awaits its reply.
	Failing, Busy bool
	// Failed and Replied are set if one has had that outcome within the requested time.
	Failed, Replied bool
}

// Liveness describes the subscriber of the subscription with that serial and TakenOver.
func (h *Hub) Liveness(id topics.ID, serial, takenOver uint64, within time.Duration) Liveness {
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, t := range h.removals.handles[id] {
		if r := t.receivers[serial]; r != nil && r.takenOver == takenOver && r.Durable() {
			return r.liveness(within)
		}
	}
	return Liveness{}
}

func (r *Receiver) liveness(within time.Duration) Liveness {
	r.mu.Lock()
	defer r.mu.Unlock()
	return Liveness{
		Failing: r.failures.failing() || r.hub.withholds(r.serial), Busy: r.queue.inFlight > 0,
		Failed: time.Since(r.failures.last.failed) < within, Replied: time.Since(r.failures.last.succeeded) < within,
	}
}

// serves reports whether the receiver belongs to the present subscriber of its subscription.
func (r *Receiver) serves(s *topics.Subscription) bool {
	return r.takenOver == s.TakenOver && bytes.Equal(r.proxy, s.Proxy) && !r.retiring
}

// stays reports whether the receiver continues although its subscriber has subscribed again. At the same object, a
// successor would repeat the events in flight, so a change that needs another sender waits until they have an outcome.
// The hub's lock must be held.
func (r *Receiver) stays(s *topics.Subscription) bool {
	if !proxies.SameObject(r.proxy, s.Proxy) {
		return false
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.queue.inFlight == 0 || !r.failures.active() {
		r.retiring = true // it must take nothing before it is replaced
		return false
	}
	r.takenOver = s.TakenOver
	r.failures.setRetries(retries(s))
	r.retiring = r.retiring || !slices.Equal(senderQoS(r.qos), senderQoS(s.QoS)) || !bytes.Equal(r.proxy, s.Proxy)
	r.hub.policyWork.Notify()
	return true
}

// senderQoS returns the settings that a sender reads when it is opened.
func senderQoS(qos []topics.Setting) []topics.Setting {
	return slices.DeleteFunc(slices.Clone(qos), func(s topics.Setting) bool {
		return s.Value == "" || !slices.Contains([]string{"reliability", "locatorCacheTimeout", "connectionCached"}, s.Key)
	})
}

// replaceRetired replaces the retiring receivers that have no event in flight, and reports whether there were any retiring
// ones.
func (h *Hub) replaceRetired() (found bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	v := h.view()
	for _, r := range h.listReceivers() {
		if !r.retiring {
			continue
		}
		found = true
		if g := v.Graph.ByID(r.topic); g != nil {
			h.handle(g).subscribers(v, g)
		}
	}
	if found {
		h.dropFanouts()
	}
	return found
}

// replace gives a new receiver, which has a log of its own, the place of another. The hub's lock must be held.
func (t *Topic) replace(old, r *Receiver) {
	if old.Durable() {
		r.makeDurable(time.Duration(old.keep.Load()), old.Retry(), old.durableUntil)
	}
	r.succeed(old)

	cause := ErrReceiverGone
	if old.link {
		cause = errLinkMoved
	}
	t.drop(old, cause)
}

// succeed takes the events and counts of a receiver that is about to be closed, in exchange for an empty log.
func (r *Receiver) succeed(old *Receiver) {
	old.mu.Lock()
	defer old.mu.Unlock()
	r.mu.Lock()
	defer r.mu.Unlock()
	a, b := r.queue, old.queue
	if b.durable {
		b.recall()
		old.failures.end(closed) // its sender must not report on those events
	}
	a.log, b.log = b.log, a.log
	a.cursor, b.cursor = b.cursor, a.cursor
	a.ref, b.ref = b.ref, a.ref
	a.ref.Store(a)
	b.ref.Store(b)
	if !r.link {
		a.outcomes, b.outcomes = old.acks.final(b.outcomes), Counts{}
		r.acks.acked.Store(a.outcomes.Delivered)
		r.failures.inherit(&old.failures)
	}
	r.events, r.cursor = a.log, a.cursor
	r.episode = a.Counts().Dropped[QueueFull]
	a.cursor.SetDelay(r.flushDelay)
	a.cursor.SetAlarm(0, 0)
	time.AfterFunc(0, r.wakeIfQueued) // the sender must not be called under the hub's lock
}
