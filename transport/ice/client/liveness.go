package client

import (
	"context"
	"slices"
	"time"

	"floe/transport/ice/proto"
	"floe/transport/internal/monotime"
)

// This file decides whether a subscriber is slow or dead, by three rules.
//
//  1. All events for an endpoint share one connection, as in IceStorm. A busy process would close a second one as idle.
//  2. A process is alive if anything came from it within the timeout: a reply, a heartbeat, or the greeting on a probe
//     connection. See aliveWithin. A reply, a write, a close and a new connection wait for as long as that holds. The
//     other voters vouch for the process by the same test, because its only thread may be working for one of them.
//  3. The policy's Retry counts only once the event can have been read. See canHaveRead.
//
// Probes are needed because a working process can be silent. TCP keeps the window of a slow reader shut for minutes, and
// Ice 3.7 sends no heartbeats while a thread reads ours. That thread also greets new connections.

// aliveWithin reports whether anything has come from the process within d.
func (c *conn) aliveWithin(d time.Duration) bool {
	return elapsed(max(c.lastRead.Load(), c.lastGreeting.Load())) < d
}

// aliveWithin reports whether anything has come from one of the addresses within d, on a connection that still exists.
func (c *Client) aliveWithin(addresses []address, d time.Duration) bool {
	return slices.ContainsFunc(c.connectionsTo(addresses), func(conn *conn) bool { return conn.aliveWithin(d) })
}

// canHaveRead reports whether the process can have read a request. Oneway events get no replies, so only the reply to a
// later request shows that the process has got past them.
func (c *conn) canHaveRead(id int32) bool {
	if !c.unacked.used() {
		return true
	}
	c.pendingMu.Lock()
	defer c.pendingMu.Unlock()
	return c.latestAnswered != 0 && precedes(id, c.latestAnswered)
}

// keepsWaiting reports whether to go on with a reply, a write or a close that has taken the given timeout. The replies to
// other nodes that survey has found count too.
func (c *conn) keepsWaiting(timeout time.Duration) bool {
	vouchedAt := c.lastVouched.Load()
	isVouchedFor := vouchedAt != 0 && elapsed(vouchedAt) < 2*probeInterval(timeout) // askVoters renews it
	return c.aliveWithin(timeout) || isVouchedFor || elapsed(c.excused.Load()) < timeout
}

// keepsWriting is keepsWaiting for a write. A link needs a reply, because it may fare better on another connection.
func (c *conn) keepsWriting(timeout time.Duration) bool {
	if !c.servesSubscribers.Load() {
		return c.repliedWithin(timeout + c.linkTransit())
	}
	return c.keepsWaiting(timeout)
}

// restartsWait reports whether writing b starts the timeout for a reply again. For a subscriber, only twoway events do, and
// its window limits them. Oneway events or the pings of [Client.Probe] could keep a frozen process forever.
func (c *conn) restartsWait(b *batch) bool {
	isTwowayEvent := func(e entry) bool { return e.id != 0 && e.event != nil }
	return !c.servesSubscribers.Load() || slices.ContainsFunc(b.entries, isTwowayEvent)
}

// probeInterval returns the time before the first probe, and between probes. It is below a quarter of the timeout, because
// Ice 3.7 can take three quarters to resume its heartbeats once its last thread is busy.
func probeInterval(timeout time.Duration) time.Duration {
	return min(timeout/6, 10*time.Second)
}

// probeIfLate probes a subscriber's process while a reply, a write or the close is late.
func (c *conn) probeIfLate() {
	if !c.servesSubscribers.Load() {
		return
	}
	timeouts := &c.client.config.Timeouts
	if since, owesReply := c.unansweredSince(); owesReply {
		c.seekSignOfLife(elapsed(since), c.timeout(timeouts.Silence))
	}
	if since := c.blockedSince.Load(); since != 0 {
		c.seekSignOfLife(elapsed(since), c.timeout(timeouts.Stall))
	}
}

// seekSignOfLife probes the process at intervals. If the wait is about to time out, it also asks the other voters.
func (c *conn) seekSignOfLife(waited, timeout time.Duration) {
	interval := probeInterval(timeout)
	if waited >= interval && elapsed(c.lastProbe.Load()) >= interval {
		c.startProbe()
	}
	almost := timeout - 2*interval
	if waited >= almost && !c.aliveWithin(almost) && time.Since(c.lastAsked) >= interval {
		c.lastAsked = time.Now()
		c.askVoters(interval)
	}
}

// askVoters asks in the background whether the process is alive for another voter. The response does not count for
// aliveWithin, or the voters would keep a dead process alive for each other.
func (c *conn) askVoters(limit time.Duration) {
	confirm := c.client.config.Confirm
	subscribers := c.subscribers()
	if confirm == nil || len(subscribers) == 0 {
		return
	}
	proxy := subscribers[0].proxy
	proxy.Endpoints = []proto.Endpoint{c.address.endpoint()} // its other endpoints may belong to other processes
	c.client.start(func() {
		ctx, cancel := context.WithTimeout(c.client.ctx, limit)
		defer cancel()
		alive, _ := confirm(ctx, proto.AppendProxy(nil, &proxy, proto.Encoding11))
		if alive {
			c.lastVouched.Store(monotime.Now())
		}
	})
}

// startProbe opens and closes another connection in the background, unless a probe is already in flight.
func (c *conn) startProbe() {
	if c.address.datagram() {
		return
	}
	inFlight := c.probing.Swap(true)
	if inFlight {
		return
	}
	c.lastProbe.Store(monotime.Now())
	c.client.start(func() {
		defer c.probing.Store(false)
		probe, err := c.client.dial(c.address)
		if err != nil {
			return
		}
		defer probe.closeSocket()
		c.lastGreeting.Store(monotime.Now())
		c.pingBehindEvents()
		_ = probe.writeControl(proto.AppendClose(nil)) // only spares the process a warning
	})
}

// pingBehindEvents schedules the later request that canHaveRead needs, if an unanswered event is subject to Retry.
func (c *conn) pingBehindEvents() {
	for s := range c.awaiting() {
		if s.receiver.Retry() > 0 {
			c.schedulePing(&s.proxy)
			return
		}
	}
}

// elapsed returns the time since an instant of package monotime.
func elapsed(since int64) time.Duration { return time.Duration(monotime.Now() - since) }
