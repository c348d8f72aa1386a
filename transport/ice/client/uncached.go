package client

import "floe/transport/delivery"

// With the QoS connectionCached=0 the endpoint is chosen for each message. Such
// a subscriber sends one message, and leaves the connection when that is
// written or, if it is twoway, answered.

// fillOne appends one message, unless one is under way. mu is held.
func (s *subscriber) fillOne(b *batch) (more bool) {
	if s.blocked {
		return false
	}
	before := len(b.entries)
	more = s.fillByMode(b)
	s.blocked = len(b.entries) > before
	return more && !s.blocked
}

// hop leaves the connection, and finds one for the next message. mu is held.
func (s *subscriber) hop() {
	s.blocked = false
	s.leave()
	if s.batch && s.due > 0 || !s.batch && !s.receiver.Rest() {
		s.wanted(nil)
	}
}

// lanes is the window of an uncached twoway subscriber: senders that share one
// queue, and have one event under way each.
type lanes []*subscriber

// Ready implements [delivery.Sender].
func (l lanes) Ready(b *delivery.Burst) {
	for _, s := range l {
		s.Ready(b)
	}
}

// Window implements [delivery.Windowed].
func (l lanes) Window() int { return len(l) }

// Urge implements [delivery.Sender].
func (l lanes) Urge() {}

// Close implements [delivery.Sender].
func (l lanes) Close() {
	for _, s := range l {
		s.Close()
	}
}
