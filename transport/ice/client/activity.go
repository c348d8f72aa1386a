package client

import (
	"time"

	"floe/transport/ice/proto"
	"floe/transport/internal/monotime"
)

// The nodes tell each other whether a process replies, because its connections often share one thread.

// Activity describes the connections to the process of an Ice proxy: whether it may be working on an event, and whether it has
// sent any reply within the given time. It does not block.
func (c *Client) Activity(proxy []byte, within time.Duration) (busy, replied bool) {
	for _, conn := range c.connectionsTo(c.knownAddresses(proxy)) {
		owesReply := len(conn.awaiting()) > 0
		if owesReply && conn.silence() < c.config.SendTimeout {
			busy = true
		}
		replied = replied || conn.repliedWithin(within)
	}
	return busy, replied
}

// knownAddresses returns the addresses of an encoded proxy, without calling the locator.
func (c *Client) knownAddresses(proxy []byte) []address {
	d := proto.NewDecoder(proxy, proto.Encoding11)
	p := d.Proxy()
	if len(p.Endpoints) == 0 {
		p.Endpoints, _ = c.locator.cached(locatorKey(&p), -1)
	}
	addresses, _ := c.config.Selection.usable(&p) // an unusable proxy has no connection
	return addresses
}

// silence returns for how long a process that owes a reply has sent none to any node. Heartbeats do not count.
func (c *conn) silence() time.Duration {
	since, _ := c.unansweredSince()
	return elapsed(max(since, c.excused.Load()))
}

// unansweredSince returns since when (see monotime) the connection has waited for its next reply, and whether it waits.
func (c *conn) unansweredSince() (since int64, waits bool) {
	c.pendingMu.Lock()
	defer c.pendingMu.Unlock()
	since = c.pendingSince
	if c.lastReply != 0 {
		since = max(since, c.lastReply)
	}
	return since, len(c.pending) > 0
}

func (c *conn) repliedWithin(d time.Duration) bool {
	c.pendingMu.Lock()
	defer c.pendingMu.Unlock()
	return c.lastReply != 0 && time.Duration(monotime.Now()-c.lastReply) < d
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
