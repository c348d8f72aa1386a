package client

import (
	"cmp"
	"slices"
	"time"

	"floe/transport/ice/proto"
	"floe/transport/internal/monotime"
)

// A process is alive while it replies to any node. Its subscribers and connections often share one thread, so the
// silence of one of them shows nothing by itself.

// Activity describes the connections to the process of an Ice proxy: whether it may be working on an event, and whether it has
// sent any reply within the given time. It does not block.
func (c *Client) Activity(proxy []byte, within time.Duration) (busy, replied bool) {
	d := proto.NewDecoder(proxy, proto.Encoding11)
	p := d.Proxy()
	if len(p.Endpoints) == 0 {
		p.Endpoints, _ = c.locator.cached(locatorKey(&p), -1)
	}
	addresses, _ := c.config.Selection.usable(&p) // an unusable proxy has no connection
	for _, conn := range c.connections() {
		if slices.Contains(addresses, conn.address) {
			busy = busy || len(conn.awaiting()) > 0 && conn.silence() < c.config.SendTimeout
			replied = replied || conn.repliedWithin(within)
		}
	}
	return busy, replied
}

// silence returns for how long a process that owes a reply has sent none to any node. Heartbeats do not count.
func (c *conn) silence() time.Duration {
	c.pendingMu.Lock()
	defer c.pendingMu.Unlock()
	return time.Duration(monotime.Now() - max(c.lastReply, c.pendingSince, c.excused.Load()))
}

func (c *conn) repliedWithin(d time.Duration) bool {
	c.pendingMu.Lock()
	defer c.pendingMu.Unlock()
	return c.lastReply != 0 && time.Duration(monotime.Now()-c.lastReply) < d
}

// aliveWithin is repliedWithin, but also counts the replies that survey has found.
func (c *conn) aliveWithin(d time.Duration) bool {
	return c.repliedWithin(d) || time.Duration(monotime.Now()-c.excused.Load()) < d
}

// surveyAfter is the longest silence before a survey. The status reports a silent subscriber only much later.
const surveyAfter = 10 * time.Second

// survey asks in the background whether a silent process is serving other nodes. A thread serves its connections in turn, so
// that excuses one send timeout for each other node. Beyond that, the connection is dead or its event hangs.
func (c *conn) survey(s *subscriber, silentSince, now int64) {
	config := &c.client.config
	patience := min(surveyAfter, config.SendTimeout/4, c.timeout(config.Timeouts.Silence)/4)
	if config.RepliedElsewhere == nil || time.Duration(now-silentSince) < patience || c.surveying.Swap(true) {
		return
	}
	c.client.start(func() {
		defer c.surveying.Store(false)
		within := time.Duration(monotime.Now() - max(silentSince, c.excused.Load()))
		replied, others := config.RepliedElsewhere(c.client.ctx, proto.AppendProxy(nil, &s.proxy, proto.Encoding11), within)
		if replied {
			c.excused.Store(min(now, silentSince+int64(others)*int64(config.SendTimeout)))
		}
	})
}

// takeAnswered is takePending for a reply that has arrived.
func (c *conn) takeAnswered(id int32) requester {
	c.pendingMu.Lock()
	defer c.pendingMu.Unlock()
	c.lastReply = c.lastRead.Load()
	if c.firstAnswered == 0 || precedes(id, c.firstAnswered) {
		c.firstAnswered = id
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

// timeEvents tells each durable subscriber's receiver how long its oldest event has been due. An event is not due while
// the process is still answering earlier requests, or other nodes. A servant that hangs while its process sends heartbeats,
// or answers later requests, meets no other timeout.
func (c *conn) timeEvents(now time.Time) {
	c.pendingMu.Lock()
	answered := c.firstAnswered
	c.firstAnswered = 0
	silentSince := max(cmp.Or(c.lastReply, c.pendingSince), c.pendingSince)
	c.pendingMu.Unlock()
	var durable *subscriber
	for s := range c.awaiting() {
		if s.receiver.Durable() {
			durable = s
			s.timeOldest(c, answered, silentSince, monotime.Of(now))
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
	err := s.receiver.Unanswered(time.Duration(now-oldest.dueSince), c.client.config.SendTimeout)
	if err == nil {
		return
	}
	for _, u := range s.outstanding { // the connection stays, since other subscribers may share it
		c.takePending(u.id)
	}
	s.rejectOutstanding(err)
}
