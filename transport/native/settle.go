package native

import (
	"context"
	"math"
	"slices"
	"time"

	"floe/transport/delivery"
)

const (
	// settleTime limits the wait for other nodes to acknowledge a subscription.
	settleTime = 2 * time.Second
	// A client's reader blocks while its waiters hold more than maxClientHeld bytes, or while it has any and those of
	// all clients hold more than maxNodeHeld. Each waiter counts as waiterBytes plus its messages.
	maxClientHeld = 1 << 20
	maxNodeHeld   = 16 << 20
	waiterBytes   = 128
)

// waiter is an action that is postponed until other nodes have acknowledged this node's interest.
type waiter struct {
	seq      uint64
	deadline time.Time
	client   *Client // the client that is charged for the waiter; may be nil

	// node is the node that must acknowledge, or "" for all nodes.
	node string
	// The action is to call done or, if that is nil, to queue item for outlet.
	done   func()
	outlet *outlet
	item   item
}

func (w *waiter) size() int {
	if w.done != nil {
		return waiterBytes
	}
	return waiterBytes + len(w.item.event.Tail)
}

// waiters holds the postponed actions of a node, oldest first. It is guarded by Native.mu. Whatever raises the result
// of Native.settled resumes the waiters before it unlocks, so an action that need not wait overtakes none that it
// should follow.
type waiters struct {
	list  []waiter
	bytes int
	timer *time.Timer // expires no later than the oldest waiter; nil if there is none
}

// settled returns the latest interest that node, or every node if node is "", has acknowledged. A failing node or a
// former member counts as having acknowledged everything. n.mu must be held.
func (n *Native) settled(node string) uint64 {
	if node != "" {
		return n.inlets[node].settled()
	}
	seq := uint64(math.MaxUint64)
	for _, in := range n.inlets {
		seq = min(seq, in.settled())
	}
	return seq
}

func (in *inlet) settled() uint64 {
	if in == nil || in.failing || in.former {
		return math.MaxUint64
	}
	return in.acked
}

// postpone adds a waiter. n.mu must be held.
func (n *Native) postpone(w waiter) {
	w.deadline = time.Now().Add(settleTime)
	n.waiters.list = append(n.waiters.list, w)
	if w.client != nil {
		w.client.held += w.size()
		n.waiters.bytes += w.size()
	}
	if n.waiters.timer == nil {
		n.waiters.timer = time.AfterFunc(settleTime, n.expireWaiters)
	}
}

// resumeWaiters runs, in order, the actions that need not wait any longer. It returns the bundles that it queued, which
// the caller must release. n.mu must be held.
func (n *Native) resumeWaiters() (queued []*delivery.Event) {
	all, now := n.settled(""), n.budget.Now()
	n.waiters.list = slices.DeleteFunc(n.waiters.list, func(w waiter) bool {
		if w.seq > all && (w.node == "" || w.seq > n.settled(w.node)) {
			return false
		}
		if w.client != nil {
			w.client.held -= w.size()
			n.waiters.bytes -= w.size()
		}
		if w.done != nil {
			w.done()
		} else {
			w.outlet.putExpected(w.item, now)
			queued = append(queued, w.item.event)
		}
		return true
	})
	if len(n.waiters.list) == 0 && n.waiters.timer != nil {
		n.waiters.timer.Stop()
		n.waiters = waiters{}
	}
	close(n.resumed)
	n.resumed = make(chan struct{})
	return queued
}

// stopWaiting resumes the waiters after an inlet has failed or stopped. n.mu must be held.
func (n *Native) stopWaiting() {
	for _, bundle := range n.resumeWaiters() {
		bundle.Release()
	}
}

// expireWaiters marks the nodes that have kept a waiter for settleTime as failing, until they respond again.
func (n *Native) expireWaiters() {
	n.mu.Lock()
	defer n.mu.Unlock()
	now, overdue := time.Now(), uint64(0)
	for _, w := range n.waiters.list {
		if w.deadline.After(now) {
			break
		}
		overdue = max(overdue, w.seq)
	}
	for _, in := range n.inlets {
		in.failing = in.failing || in.acked < overdue
	}
	n.stopWaiting()
	if len(n.waiters.list) > 0 {
		n.waiters.timer.Reset(n.waiters.list[0].deadline.Sub(now))
	}
}

// settle waits until node, or every node if node is "", has acknowledged interest seq or is failing, or ctx is done.
func (n *Native) settle(ctx context.Context, seq uint64, node string) {
	done := make(chan struct{})
	n.mu.Lock()
	n.addInlets()
	if seq <= n.settled(node) {
		close(done)
	} else {
		n.postpone(waiter{seq: seq, node: node, done: func() { close(done) }})
	}
	n.mu.Unlock()
	select {
	case <-done:
	case <-ctx.Done():
	}
}

// Settle waits until all reachable nodes know the client's subscriptions.
func (c *Client) Settle() {
	c.Flush()
	c.native.settle(context.Background(), c.unsettled, "")
}

// WhenSettled is like Settle, but does not wait. If there is nothing to wait for, it returns false and never calls
// done. Otherwise another goroutine calls done later, in the order of these calls, and after it has queued the client's
// earlier messages. done must not block, and may call only Mark and Passed.
func (c *Client) WhenSettled(done func()) (postponed bool) {
	c.Commit()
	if c.unsettled == 0 {
		return false
	}
	n := c.native
	n.mu.Lock()
	if postponed = !c.isSettled(); postponed {
		n.postpone(waiter{seq: c.unsettled, client: c, done: done})
	}
	n.mu.Unlock()
	if postponed {
		c.limitHeld()
	}
	return postponed
}

// isSettled reports whether all reachable nodes know the client's subscriptions, and remembers if so. native.mu must
// be held.
func (c *Client) isSettled() bool {
	if c.unsettled <= c.native.settled("") {
		c.subscribed, c.unsettled = 0, 0
	}
	return c.unsettled == 0
}

// hold postpones a bundle for the node that s represents until that node knows the client's subscriptions, and reports
// whether it did. A message must not reach a node before the subscription for the response to it, which is sent on a
// different stream. It holds nothing for queue group members that have left.
func (c *Client) hold(s *subscription, i item) (held bool) {
	n, o := c.native, s.outlet
	n.mu.Lock()
	if held = !c.isSettled() && c.subscribed > n.settled(o.node) && o.expect(s); held {
		own := delivery.BorrowBundle(i.event.Count(), len(i.event.Tail))
		own.Tail = append(own.Tail, i.event.Tail...)
		n.postpone(waiter{seq: c.subscribed, client: c, node: o.node, outlet: o, item: item{i.topic, own}})
	}
	n.mu.Unlock()
	if held {
		c.limitHeld()
	}
	return held
}

// limitHeld blocks while the client's waiters hold too much memory.
func (c *Client) limitHeld() {
	n := c.native
	for {
		n.mu.Lock()
		full, resumed := c.held > maxClientHeld || c.held > 0 && n.waiters.bytes > maxNodeHeld, n.resumed
		n.mu.Unlock()
		if !full {
			return
		}
		c.notifyOthers()
		<-resumed
	}
}
