package client

import (
	"slices"

	"floe/transport/delivery"
	"floe/transport/ice/proto"
)

// removeTooLarge takes the events that would not fit in a message even alone out of the next request. It reports whether
// that request is still to be sent now.
func (s *link) removeTooLarge(limit int, repeated bool) bool {
	r := &s.requests[s.sent]
	room := limit - forwardOverhead - len(s.target) - len(s.context(r.seq, 0, ""))
	tooLarge := func(ev *delivery.Event) bool {
		return len(ev.Tail)+eventPrefix > room && proto.EventSize(new(ev.Parts())) > room
	}
	// A durable event stays in flight until it has been set aside, and a link reports on its events in order. So a large
	// event waits for the replies before it, and the events behind it wait in the queue.
	switch i := slices.IndexFunc(r.events, tooLarge); {
	case i < 0:
		return true
	case !s.receiver.Durable():
		r.events = slices.DeleteFunc(r.events, func(ev *delivery.Event) bool {
			drop := tooLarge(ev)
			if drop {
				s.receiver.Drop(ev, delivery.TooLarge)
			}
			return drop
		})
		return true
	case repeated, i == 0 && s.sent > 0:
		s.returnFrom(s.sent)
		s.awaitReplies()
		return false
	case i > 0:
		s.receiver.Return(r.events[i:])
		r.events = r.events[:i]
		return true
	}
	s.receiver.Return(r.events[1:])
	s.receiver.Oversized(r.events[0], limit)
	s.requests = nil
	return false
}
