package client

import (
	"context"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"floe/transport/ice/proto"
	"floe/transport/internal/monotime"
)

// Oneway events get no replies, and TCP hides a slow reader: its window stays shut until it has read a large part of its
// buffer, which can take many minutes. Three rules follow.
//
//   - Oneway events have a connection of their own, so that no request whose reply is timed waits behind them.
//   - If that connection stalls for the send timeout, a new connection shows whether the process still works.
//   - A subscriber leaves that connection only when the process has closed it. Nothing else shows that it has read
//     everything, and events on the next connection would overtake the rest.

// purpose separates the connections to one endpoint.
type purpose uint8

const (
	forReplies purpose = iota // twoway and durable events, links and calls; also datagrams
	forOneway
	forProbe // carries no request
)

func (a address) with(p purpose) address {
	a.purpose = p
	return a
}

// purpose returns the kind of connection that the sender's next events need. It changes with the topic's policy.
func (s *sender) purpose() purpose {
	if s.awaitsAcks && !s.receiver.Durable() {
		return forOneway
	}
	return forReplies
}

// changeConnection moves the subscriber to the other kind of connection, once its earlier events cannot be overtaken.
// The caller holds mu.
func (s *subscriber) changeConnection() {
	switch {
	case s.conn.address.purpose == forOneway:
		s.conn.closeGracefully()
	case len(s.outstanding) > 0:
		s.blocked = true
	default:
		s.detach()
		s.schedule(nil)
	}
}

// stall is the state of a oneway connection whose process neither reads nor closes it.
type stall struct {
	batches  atomic.Bool // the connection has carried a BatchRequest
	reported atomic.Bool // it has made no progress for the send timeout
	answered atomic.Bool // the process has accepted the last probe
}

// probe opens another connection in the background, to find out whether the process works. Ice validates a connection
// in the threads that dispatch its events.
func (c *conn) probe(timeout time.Duration) {
	c.stall.answered.Store(false)
	c.client.start(func() {
		ctx, cancel := context.WithTimeout(c.client.ctx, timeout)
		defer cancel()
		other, err := c.client.connect(ctx, c.address.with(forProbe))
		if err == nil {
			other.closeGracefully()
			c.stall.answered.Store(true)
		}
	})
}

// processWorks reports whether the process has passed the probe that began timeout ago, or is too busy to accept it.
func (c *conn) processWorks(timeout time.Duration) bool {
	return c.stall.answered.Load() || c.worksOnBatch(timeout)
}

// worksOnBatch reports whether the process has recently sent a heartbeat during a batch. One thread dispatches all events
// of a batch, and accepts no connection meanwhile. For single events heartbeats do not count, because a servant that hangs
// sends them as well.
func (c *conn) worksOnBatch(within time.Duration) bool {
	return c.stall.batches.Load() && c.heardWithin(within)
}

// isBusyWithBatch reports whether the process behind an encoded proxy works on a batch from this client. Other nodes get
// no heartbeats meanwhile, so to them it looks frozen.
func (c *Client) isBusyWithBatch(ctx context.Context, proxy []byte) bool {
	d := proto.NewDecoder(proxy, proto.Encoding11)
	p := d.Proxy()
	if d.Err() != nil || p.Mode != proto.BatchOneway {
		return false
	}
	r, err := c.route(ctx, &p, -1, failFast)
	return err == nil && slices.ContainsFunc(c.connections(), func(conn *conn) bool {
		return conn.worksOnBatch(c.config.SendTimeout) && slices.Contains(r.addresses, conn.address.with(forReplies))
	})
}

func (c *conn) heardWithin(d time.Duration) bool {
	return time.Duration(monotime.Now()-c.lastRead.Load()) < d
}

// keepsWriting reports whether a write goes on that has made no progress in the given number of consecutive timeouts.
func (c *conn) keepsWriting(timeouts int, timeout time.Duration) bool {
	if c.address.purpose != forOneway {
		return c.aliveWithin(timeout+c.linkTransit()) || c.client.heardOnOtherConnection(c.address, timeout)
	}
	if timeouts > 1 && !c.processWorks(timeout) {
		return false
	}
	c.stall.reported.Store(true)
	c.probe(timeout)
	return true
}

// promptClose is the time in which a process that has read everything closes its connection. It then needs no probe.
const promptClose = time.Second

// awaitPeerClose waits until the process has read a oneway connection to its end, or has stopped working.
func (c *conn) awaitPeerClose(closed <-chan struct{}) {
	timeout := c.client.config.SendTimeout
	if closesWithin(closed, promptClose) {
		return
	}
	for {
		c.probe(timeout)
		if closesWithin(closed, timeout) || !c.processWorks(timeout) {
			return
		}
		c.stall.reported.Store(true)
	}
}

func closesWithin(closed <-chan struct{}, d time.Duration) bool {
	select {
	case <-closed:
		return true
	case <-time.After(d):
		return false
	}
}

// heardOnOtherConnection reports whether the process at a has sent anything on its other kind of connection. During a
// long dispatch, Ice sends heartbeats only on the connection of that request.
func (c *Client) heardOnOtherConnection(a address, within time.Duration) bool {
	other := a.with(forOneway)
	if a.purpose == forOneway {
		other = a.with(forReplies)
	}
	return slices.ContainsFunc(c.connections(), func(conn *conn) bool {
		return conn.address == other && conn.heardWithin(within)
	})
}

// maxWarnings limits the subscribers that [Client.Warnings] names.
const maxWarnings = 10

// Warnings describes the oneway subscribers whose events wait behind a stalled connection.
func (c *Client) Warnings() (warnings []string) {
	for _, conn := range c.connections() {
		for _, s := range conn.stalledSubscribers() {
			warnings = append(warnings, fmt.Sprintf("subscriber %q of topic %q at %s has accepted no data for over %v, "+
				"and its events wait; if it is stuck rather than slow, restart its process or remove it with floe unsubscribe",
				s.proxy.Identity.String(), s.topic, conn.address.hostPort(), c.config.SendTimeout))
		}
	}
	slices.Sort(warnings)
	if more := len(warnings) - maxWarnings; more > 1 {
		return append(warnings[:maxWarnings], fmt.Sprintf("%d more subscribers accept no data", more))
	}
	return warnings
}

func (c *conn) stalledSubscribers() (all []*subscriber) {
	if !c.stall.reported.Load() {
		return nil
	}
	c.mu.Lock()
	for attached := range c.attached {
		if s, ok := attached.(*subscriber); ok {
			all = append(all, s)
		}
	}
	c.mu.Unlock()
	return slices.DeleteFunc(all, func(s *subscriber) bool { return s.receiver.Waiting() == 0 && c.unacked.empty() })
}
