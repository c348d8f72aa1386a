package relay

import (
	"iter"
	"time"

	"floe/routing"
	"floe/transport/rmr/proto"
)

// A link from a topic keeps its own backlog, so its messages can wait instead of overflowing an endpoint's queue. They wait
// only while no endpoint of their route has room, and one still reads or may be restarting. A slow endpoint thus delays no
// faster one, and a dead or frozen one builds no lasting backlog.

// readingTime is how long an endpoint counts as reading after it last took data. TCP hides the progress of a slow reader
// for seconds. An unreachable endpoint has the same time to restart.
const readingTime = 10 * time.Second

// NoRoom is the error of [Relay.Send] for a message that should be sent again later. It is not counted.
type NoRoom struct {
	// Freed is closed when a queue has regained room, or its new connection has failed. The wait can also end without that,
	// as by a new route.
	Freed <-chan struct{}
}

// Error implements error.
func (*NoRoom) Error() string { return "no endpoint of the route has room" }

// mustWait reports whether a message of this node should wait for room. size is that of its frame.
func (t *router) mustWait(m *proto.Message, size int) bool {
	t.snap = t.relay.newest()
	t.origin = t.sender(m)
	defer func() { t.snap = nil }()

	entry := t.snap.table.Lookup(m.Type, m.SubID, t.origin.Sender)
	if entry == nil {
		return false
	}

	t.relay.mu.RLock()
	defer t.relay.mu.RUnlock()
	oneReads := false
	for name := range t.snap.destinations(entry) {
		if _, topic := routing.Topic(name); topic || t.barred(name) {
			continue
		}
		switch t.relay.endpoints[name].intake(size) {
		case hasRoom:
			if !t.snap.isDead(name) { // groups skip it, so its room is of no use
				return false
			}
		case catchingUp:
			oneReads = true
		}
	}
	return oneReads
}

// destinations yields the members of an entry's groups, or all owners if it routes by MEID.
func (s *snapshot) destinations(entry *routing.Entry) iter.Seq[string] {
	return func(yield func(string) bool) {
		groups := entry.Groups
		if entry.ByMEID {
			groups = [][]string{s.owners()}
		}
		for _, group := range groups {
			for _, member := range group {
				if !yield(member) {
					return
				}
			}
		}
	}
}

// intake is an endpoint's ability to take another message.
type intake int

const (
	hasRoom    intake = iota
	catchingUp        // it has no room, and reads or may be restarting
	notReading        // it stays unreachable, or has no room and takes nothing
)

// intake rates the endpoint for a frame of the given size. e is nil if the endpoint has had no message yet.
func (e *endpoint) intake(size int) intake {
	if e == nil {
		return hasRoom
	}

	e.mu.Lock()
	defer e.mu.Unlock()
	switch {
	case e.link == nil && e.retryDelay > 0:
		if !e.mayBeRestarting {
			return notReading
		}
	case e.halfEmpty() && e.fits(size):
		return hasRoom
	case e.relay.clock.Load()-e.progressed > int64(readingTime):
		return notReading
	}
	e.awaited = true
	return catchingUp
}

// wouldDrop reports whether the queue has no space for a frame of the given size.
func (e *endpoint) wouldDrop(size int) bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	return !e.fits(size)
}

// noteReading records the progress that the socket hides from a blocked write. e.mu must be held.
func (e *endpoint) noteReading() {
	if e.link == nil || e.counts.Queued == 0 {
		return
	}
	if n := e.link.unacked(); n != e.unacked {
		e.unacked = n
		e.progressed = e.relay.clock.Load()
	}
}
