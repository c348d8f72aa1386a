package client

import (
	"errors"
	"fmt"
	"slices"

	"floe/transport/delivery"
	"floe/transport/ice/proto"
)

func (s *subscriber) written(entries []entry) {
	s.mu.Lock()
	s.losses = 0
	oneway := countOneway(entries)
	if oneway < len(entries) {
		s.markWritten(entries)
	} else if s.uncached {
		s.switchConn()
	}
	s.mu.Unlock()
	if oneway > 0 {
		s.receiver.Done(oneway)
	}
}

func countOneway(entries []entry) (n int) {
	for i := range entries {
		if entries[i].id == 0 {
			n++
		}
	}
	return n
}

func (s *subscriber) markWritten(entries []entry) {
	for _, e := range entries {
		if i := s.find(e.id); i >= 0 {
			u := &s.outstanding[i]
			u.written = true
			u.event = s.receiver.Unload(u.event)
		}
	}
}

func (s *subscriber) find(id int32) int {
	return slices.IndexFunc(s.outstanding, func(u unanswered) bool { return u.id == id })
}

func (s *subscriber) unwritten(entries []entry) {
	var events []*delivery.Event
	for _, e := range entries {
		if e.id == 0 { // lost requeues the others from s.outstanding
			events = append(events, e.event)
		}
	}
	s.receiver.Return(events)
}

func (s *subscriber) reply(r proto.Reply, b *delivery.Burst) {
	s.mu.Lock()
	defer s.mu.Unlock()
	i := s.find(r.ID)
	if i < 0 {
		return
	}
	if r.Status == proto.StatusObjectNotExist && isWellKnown(&s.proxy) {
		s.client.locator.forget(locatorKey(&s.proxy))
	}
	if s.isAbsent(&r) && s.receiver.Durable() {
		s.abandonRequests()
		s.receiver.Fail(delivery.Failure{Class: delivery.Unwilling, Err: r.Err()})
		return
	}
	u := s.outstanding[i]
	if !u.written {
		u.event.Keep() // the reply arrived while the writer still uses the event
	}
	s.outstanding = slices.Delete(s.outstanding, i, i+1)
	s.losses = 0
	s.recordOutcome(&r, u.event)
	if s.uncached {
		s.switchConn()
	} else if s.blocked {
		s.blocked = false
		s.schedule(b)
	}
}

func lacksObject(r *proto.Reply) bool {
	return r.Status == proto.StatusObjectNotExist || r.Status == proto.StatusFacetNotExist
}

// isAbsent reports whether a reply shows that the subscriber's object does not exist. A servant may also throw that
// exception for one event. If the policy repeats events, a ping finds that out before the next attempt. Otherwise there
// is no next attempt, and only a reply that names another object counts as such an exception.
func (s *subscriber) isAbsent(r *proto.Reply) bool {
	if !lacksObject(r) {
		return false
	}
	if s.receiver.Retry() == 0 {
		return r.Identity == s.proxy.Identity || r.Identity.Name == ""
	}
	exists := s.answersPings.Load()
	if !s.pinging.Swap(true) {
		s.client.start(func() {
			defer s.pinging.Store(false)
			reply, err := s.client.Call(s.client.ctx, &s.proxy, "ice_ping", proto.ModeNonmutating, nil, nil)
			s.answersPings.Store(err == nil && !lacksObject(&reply))
		})
	}
	return !exists
}

// abandonRequests requeues all outstanding events, which keeps their order. It leaves the connection, since the object may
// come back at another address. The reader of that connection calls it, so no other reply is being handled.
func (s *subscriber) abandonRequests() {
	for _, u := range s.outstanding {
		if s.conn != nil {
			s.conn.takePending(u.id)
		}
	}
	s.requeueUnexecuted(true)
	s.detach()
}

// recordOutcome reports a reply to the receiver. As in IceStorm, a user exception counts as a success. A
// subscriber that exists but rejects a foreign event loses only that event, or any NATS client could have it removed.
// Neither is a oneway subscriber removed for its reply to a value. For a durable subscriber, the policy decides what any exception means.
func (s *subscriber) recordOutcome(r *proto.Reply, ev *delivery.Event) {
	durable, foreign := s.receiver.Durable() || s.window == 0 && !s.receiver.CarriesValues(), ev.Foreign()
	if r.Status == proto.StatusOK || r.Status == proto.StatusUserException && !durable {
		if s.awaitsAcks {
			s.receiver.Acked(1)
		}
		s.receiver.DoneWith(ev)
		return
	}
	if durable {
		s.receiver.Reject(delivery.Failure{Class: delivery.Unwilling, Err: r.Err()}, ev)
		return
	}
	s.receiver.Drop(ev, delivery.Refused)
	if oneway := s.window == 0; oneway || foreign && r.Status >= proto.StatusOperationNotExist {
		return
	}
	class := delivery.Unwilling
	if r.Status == proto.StatusObjectNotExist {
		class = delivery.Hard
	}
	s.receiver.Fail(delivery.Failure{Class: class, Err: r.Err()})
}

func (s *subscriber) lost(c *conn, cause error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.conn != c {
		return
	}
	s.conn = nil
	if errors.Is(cause, ErrClosed) {
		s.orphan = orphanOf(c)
	}
	graceful := errors.Is(cause, errPeerClosed)
	repeats := s.needsReplies() && len(s.outstanding) > 0
	eventMayBeCause := !graceful && !errors.Is(cause, ErrClosed) && !errors.Is(cause, errHostUnresponsive)
	if repeats && eventMayBeCause && !s.closed && s.receiver.Durable() {
		s.rejectOutstanding(cause)
		return
	}
	doubtful := s.requeueUnexecuted(graceful || repeats)
	if s.closed {
		return
	}
	if repeats && (!graceful || s.receiver.Durable()) {
		s.receiver.Fail(delivery.Failure{Class: delivery.Unreachable, Err: cause})
		return
	}
	if doubtful > 0 {
		s.receiver.Lose(doubtful, delivery.Doubtful)
		s.receiver.LogDoubtful(doubtful, cause)
		reportDropped(s.receiver, doubtful, cause)
		s.receiver.Fail(delivery.Failure{Class: delivery.Unreachable, Err: fmt.Errorf("%w: %w", ErrDoubtful, cause)})
		return
	}
	hasWork := s.timer == nil && !s.receiver.Rest()
	if hasWork {
		s.reconnect(cause)
	}
}

// rejectOutstanding reports that a durable subscriber has crashed or hangs with its outstanding events.
func (s *subscriber) rejectOutstanding(cause error) {
	events := make([]*delivery.Event, len(s.outstanding))
	for i, u := range s.outstanding {
		events[i] = u.event
	}
	s.forgetOutstanding()
	s.receiver.Reject(delivery.Failure{Class: delivery.Unreachable, Err: cause}, events...)
}

// requeueUnexecuted requeues the outstanding events that were certainly not executed, or all, and counts the others.
func (s *subscriber) requeueUnexecuted(all bool) (doubtful int) {
	var back []*delivery.Event
	for _, u := range s.outstanding {
		if all || !u.written {
			back = append(back, u.event)
		} else {
			doubtful++
		}
	}
	s.forgetOutstanding()
	s.receiver.Return(back)
	return doubtful
}

// forgetOutstanding empties the window. Events that stayed in its array would take memory that the budget does not count.
func (s *subscriber) forgetOutstanding() {
	clear(s.outstanding)
	s.outstanding = s.outstanding[:0]
	s.blocked = false
}
