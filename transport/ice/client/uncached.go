package client

import "floe/transport/delivery"

// With the QoS connectionCached=0, an endpoint is chosen for each message. Such a subscriber sends one message, and
// detaches from the connection once that is written or, for twoway, once the reply has arrived.

// fillOne appends one message, unless one is in flight. The caller holds mu.
func (s *subscriber) fillOne(b *batch) (more bool) {
	if s.blocked {
		return false
	}
	before := len(b.entries)
	more = s.fillByMode(b)
	s.blocked = len(b.entries) > before
	return more && !s.blocked
}

// switchConn detaches from the connection and picks one for the next message. The caller holds mu.
func (s *subscriber) switchConn() {
	s.blocked = false
	s.detach()
	batching := s.batching()
	if batching && s.due <= 0 && !s.receiver.Rest() {
		s.arm()
	}
	hasWork := batching && s.due > 0 || !batching && !s.receiver.Rest()
	if hasWork {
		s.schedule(nil)
	}
}

// lanes implements the window of an uncached twoway subscriber. Its senders share one queue, and each has at most one
// event in flight.
type lanes []*subscriber

// Ready implements [delivery.Sender].
func (l lanes) Ready(b *delivery.Burst) {
	for _, s := range l {
		s.Ready(b)
	}
}

// Window implements [delivery.Windowed].
func (l lanes) Window() int { return len(l) }

// MaxTail returns the longest event tail that fits in a message to the subscriber.
func (l lanes) MaxTail() int { return l[0].MaxTail() }

// Urge implements [delivery.Sender].
func (l lanes) Urge() {}

// Close implements [delivery.Sender].
func (l lanes) Close() {
	for _, s := range l {
		s.Close()
	}
}
