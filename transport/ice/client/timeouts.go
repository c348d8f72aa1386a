package client

import (
	"cmp"
	"time"

	"floe/transport/ice/proto"
	"floe/transport/internal/monotime"
)

// Never stands for a timeout that is turned off. It is close to the longest that the kernel accepts for a socket.
const Never = 24 * 24 * time.Hour

// Timeouts holds the limits that an Ice configuration sets apart from [Config.SendTimeout]. They apply to subscribers
// and to links to Ice servers, not to links between floe clusters.
type Timeouts struct {
	// Stall is how long a peer may go without accepting a connection or data. 0 means SendTimeout.
	Stall time.Duration
	// Silence is how long a peer that owes a reply may send nothing, not even a heartbeat. 0 means SendTimeout.
	Silence time.Duration
	// Connect, unless 0, also limits how long each endpoint of a subscriber may take to accept a connection.
	Connect time.Duration
	// WholeCall makes SendTimeout limit the wait for each reply, even if the peer sends heartbeats.
	WholeCall bool
}

// timeout returns the value of one of the Timeouts on this connection.
func (c *conn) timeout(configured time.Duration) time.Duration {
	if configured == 0 || c.canRetryAll() {
		return c.client.config.SendTimeout
	}
	return configured
}

// connectTimeout returns how long a sender may take to connect to one of n addresses, if left is what remains of its
// send timeout.
func (s *sender) connectTimeout(n int, left time.Duration) time.Duration {
	t := &s.client.config.Timeouts
	if s.wait == failFast {
		return left
	}
	limit := cmp.Or(t.Stall, left)
	if t.Connect > 0 && time.Duration(n) <= limit/t.Connect {
		return time.Duration(n) * t.Connect
	}
	return limit
}

// expires reports whether Timeouts.WholeCall applies to a source. A call has its own deadline, and a durable event must
// not be given up.
func expires(s requester) bool {
	switch s := s.(type) {
	case *subscriber:
		return s.window > 0 && !s.receiver.Durable()
	case *attempt:
		return s.link.firstCluster == ""
	}
	return false
}

// expireCalls fails the requests whose reply is overdue. It notes the age of requests itself, so that sending one costs
// no reading of the clock.
func (c *conn) expireCalls(now time.Time) {
	if !c.client.config.Timeouts.WholeCall {
		return
	}
	before := c.firstSeen
	c.firstSeen = map[int32]int64{}
	c.pendingMu.Lock()
	for id, s := range c.pending {
		if expires(s) {
			c.firstSeen[id] = cmp.Or(before[id], monotime.Of(now))
		}
	}
	c.pendingMu.Unlock()
	for id, since := range c.firstSeen {
		switch {
		case time.Duration(monotime.Of(now)-since) < c.client.config.SendTimeout:
		case !c.aliveWithin(elapsed(since)): // the network may be at fault, so a second node must confirm a removal
			c.fail(errTimeout)
		default: // other subscribers may share the connection
			if s := c.takePending(id); s != nil {
				s.reply(proto.Reply{ID: id, Status: proto.StatusUnknownLocalException,
					Text: "no reply within the send timeout"}, nil)
			}
		}
	}
}
