package manager

import (
	"context"
	"slices"
	"time"

	"floe/cluster/wake"
	"floe/transport/rmr/proto"
	"floe/transport/socket"
)

// This file ends connections. See "Releasing a connection" in DESIGN.md.

const (
	// lingerTime is how long a released connection stays open for an acknowledgement. An app that has been silent for
	// longer does not delay a shutdown.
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
	since       time.Time // the later of the oldest table and the last acknowledgement
}

// settle removes the table that a is for. Apps respond in order, so the tables before it will get no response. The
// caller must hold c.mu.
func (c *conn) settle(a proto.Ack) {
	p := &c.pending
	if i := p.answered(a.For); i >= 0 {
		p.ids, p.since = slices.Delete(p.ids, 0, i+1), time.Now()
		c.settled.Notify()
	}
}

// beginTable must be called before the first message of a table is written. If no byte is written after all, the caller
// must call cancel.
func (c *conn) beginTable(id string) (cancel func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	p, deliveredBy := &c.pending, c.pending.deliveredBy
	if len(p.ids) == 0 {
		p.since = time.Now()
	}
	p.ids, p.deliveredBy = append(p.ids[max(0, len(p.ids)+1-maxPendingAcks):], id), time.Time{}
	return func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		p.ids, p.deliveredBy = p.ids[:max(0, len(p.ids)-1)], deliveredBy
	}
}

// allowDelayedAck records that a table of one message has been written.
func (c *conn) allowDelayedAck() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.pending.deliveredBy = time.Now().Add(delayedAck)
}

// expectsAck reports whether the app has a table to acknowledge, and does not seem to be mute.
func (c *conn) expectsAck() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return len(c.pending.ids) > 0 && time.Since(c.pending.since) < lingerTime && !c.closed()
}

// closeAfterAcks closes the connections of a stopped manager, once their tables are acknowledged or resignTimeout has
// passed.
func closeAfterAcks(conns []*conn) {
	ctx, cancel := context.WithTimeout(context.Background(), resignTimeout)
	defer cancel()
	for _, c := range conns {
		for c.expectsAck() && wake.On(ctx, c.settled, c.done) {
		}
	}
	for _, c := range conns {
		c.close()
	}
}

// release takes the connection from its session, and closes it as soon as that cannot stop the app from acknowledging.
// It leaves no data in the send queue, which could arrive during or after a newer table.
func (c *conn) release() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.owner = nil
	c.closeOrLinger()
}

// closeOrLinger decides what becomes of a released connection. The caller must hold c.mu.
func (c *conn) closeOrLinger() {
	grace := time.Until(c.pending.deliveredBy) // before the look at the queue, in case this goroutine is delayed
	switch queued, _ := c.queued(); {
	case len(c.pending.ids) == 0 || c.closed():
		c.close()
	case !queued:
		c.unlessTaken(lingerTime, c.abort)
	case grace > 0:
		c.unlessTaken(grace, c.closeOrLinger)
	default:
		c.abort()
	}
}

// unlessTaken calls f with c.mu held after d, unless a session takes the connection first. The caller must hold c.mu.
func (c *conn) unlessTaken(d time.Duration, f func()) {
	var timer *time.Timer
	timer = time.AfterFunc(d, func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		if c.closing == timer {
			f()
		}
	})
	c.closing = timer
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
