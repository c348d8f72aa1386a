package manager

import (
	"slices"
	"time"

	"floe/transport/rmr/proto"
	"floe/transport/socket"
)

// This file ends connections. See "Releasing a connection" in DESIGN.md.

const (
	// lingerTime is how long a released connection stays open for an acknowledgement.
	lingerTime = 30 * time.Second
	// maxPendingAcks limits the tables that are remembered for an app that never acknowledges.
	maxPendingAcks = 8
)

// pendingAcks records the tables that the peer of a connection may still acknowledge.
type pendingAcks struct {
	ids []string // oldest first; a table that was repeated appears again
	// deliveredBy is when TCP should have acknowledged the latest table. It is zero for a table that is split or
	// incomplete, whose rest could interleave with another table.
	deliveredBy time.Time
}

// settle removes the table that a is for. Apps respond in order, so the tables before it will get no response.
func (p *pendingAcks) settle(a proto.Ack) {
	p.ids = slices.Delete(p.ids, 0, slices.IndexFunc(p.ids, a.For)+1)
}

// beginTable must be called before the first message of a table is written.
func (c *conn) beginTable(id string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	ids := append(c.pending.ids, id)
	c.pending = pendingAcks{ids: ids[max(0, len(ids)-maxPendingAcks):]}
}

// allowDelayedAck records that a table of one message has been written.
func (c *conn) allowDelayedAck() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.pending.deliveredBy = time.Now().Add(delayedAck)
}

func (c *conn) awaitsAck() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return len(c.pending.ids) > 0
}

// release takes the connection from its session, and closes it as soon as that cannot stop the app from acknowledging.
// It leaves no data in the send queue, which could arrive during or after a newer table.
func (c *conn) release() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.owner = nil
	grace := time.Until(c.pending.deliveredBy) // before the look at the queue, in case this goroutine is delayed
	switch queued, _ := c.queued(); {
	case len(c.pending.ids) == 0 || c.closed():
		c.close()
	case !queued:
		c.closing = time.AfterFunc(lingerTime, c.abort)
	case grace > 0:
		c.closing = time.AfterFunc(grace, c.release)
	default:
		c.abort()
	}
}

// close closes the connection at once. The peer gets a reset only if the send queue has data.
func (c *conn) close() {
	if queued, _ := c.queued(); queued {
		c.abort()
		return
	}
	if tcp := socket.TCP(c.nc); tcp != nil {
		_ = tcp.SetLinger(-1)
	}
	_ = c.nc.Close()
}

// abort resets the connection, which discards the send queue.
func (c *conn) abort() { c.m.cfg.sendQueue.abort(c.nc) }
