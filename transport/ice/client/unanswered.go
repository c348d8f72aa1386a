package client

import (
	"time"

	"floe/transport/internal/monotime"
)

// takeAnswered is takePending for a reply that has arrived.
func (c *conn) takeAnswered(id int32) requester {
	c.pendingMu.Lock()
	defer c.pendingMu.Unlock()
	c.lastReply = c.lastRead.Load()
	if c.firstAnswered == 0 || precedes(id, c.firstAnswered) {
		c.firstAnswered = id
	}
	if c.latestAnswered == 0 || precedes(c.latestAnswered, id) {
		c.latestAnswered = id
	}
	s := c.pending[id]
	delete(c.pending, id)
	return s
}

// precedes reports whether request a was sent before request b. Ids have 31 bits, and wrap around.
func precedes(a, b int32) bool { return (a-b)<<1 < 0 }

// awaiting returns the subscribers that wait for a reply.
func (c *conn) awaiting() map[*subscriber]bool {
	all := map[*subscriber]bool{}
	c.pendingMu.Lock()
	defer c.pendingMu.Unlock()
	for _, r := range c.pending {
		if s, ok := r.(*subscriber); ok {
			all[s] = true
		}
	}
	return all
}

// timeEvents measures how long each subscriber's oldest event has been due. An event is not due while the process is still
// answering earlier requests, or other nodes. A servant that hangs in a live process meets no other timeout.
func (c *conn) timeEvents(now time.Time) {
	c.pendingMu.Lock()
	answered := c.firstAnswered
	c.firstAnswered = 0
	c.pendingMu.Unlock()
	silentSince, _ := c.unansweredSince()
	var durable *subscriber
	for s := range c.awaiting() {
		s.timeOldest(c, answered, silentSince, monotime.Of(now))
		if s.receiver.Durable() {
			durable = s
			s.repeatIfHung(c, monotime.Of(now))
		}
	}
	if durable != nil {
		c.survey(durable, silentSince, monotime.Of(now))
	}
}

func (s *subscriber) timeOldest(c *conn, answered int32, silentSince, now int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.conn != c || len(s.outstanding) == 0 {
		return
	}
	oldest := &s.outstanding[0]
	isQueued := answered != 0 && precedes(answered, oldest.id)
	if oldest.dueSince == 0 || isQueued {
		oldest.dueSince = max(now, silentSince)
	}
	if overtaken := silentSince > oldest.dueSince; !overtaken {
		oldest.dueSince = max(oldest.dueSince, c.excused.Load())
	}
	if !oldest.readable && c.canHaveRead(oldest.id) {
		oldest.readable = true
		oldest.dueSince = max(oldest.dueSince, now)
	}
}

// repeatIfHung tells a durable subscriber's receiver how long its oldest event has been due, and rejects the outstanding
// events if the policy says so.
func (s *subscriber) repeatIfHung(c *conn, now int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.conn != c || len(s.outstanding) == 0 || s.outstanding[0].dueSince == 0 {
		return
	}
	oldest := s.outstanding[0]
	timeout := c.client.config.SendTimeout
	if !oldest.readable {
		timeout = Never
	}
	err := s.receiver.Unanswered(time.Duration(now-oldest.dueSince), timeout)
	if err == nil {
		return
	}
	if c.needsReplacing() {
		c.fail(errTimeout) // lost rejects the events
		return
	}
	// A process whose only thread is busy greets no new connection, so this one must not close as idle.
	c.hasRepeated.Store(true)
	for _, u := range s.outstanding { // the connection stays, since other subscribers may share it
		c.takePending(u.id)
		if !u.written {
			u.event.Keep() // the writer still uses it
		}
	}
	s.rejectOutstanding(err)
}

// needsReplacing reports whether a repeat needs a new connection, because not even a ping gets a reply on this one. A
// connection with oneway events stays, since closing it could lose them.
func (c *conn) needsReplacing() bool {
	return !c.unacked.used() && elapsed(c.lastRead.Load()) >= c.timeout(c.client.config.Timeouts.Silence)
}
