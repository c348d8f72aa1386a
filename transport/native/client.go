package native

import (
	"context"

	"floe/transport/delivery"
)

// Writer is the connection of a [Client]. Neither method may block, and each call
// must be followed by calls of [Client.Take] until that returns nothing.
type Writer interface {
	// Flush may write on the caller's goroutine.
	delivery.Flusher
	// Wake leaves the writing to another goroutine.
	Wake()
}

// Client is a connection that publishes and subscribes by subject. All its
// subscriptions share one queue. The connection's reader calls Publish, Answer,
// Commit, Flush, Subscribe, Unsubscribe and Settle, and one goroutine at a time
// calls Take. The other methods are safe for concurrent use.
type Client struct {
	// NoEcho keeps the client's own messages from its subscriptions.
	NoEcho bool

	native *Native
	writer Writer
	queue  *queue

	// Used by the reader.
	publisher
	unsettled uint64 // the interest that other nodes may not know yet; 0: none
	untold    bool   // the inlets have not been woken for it

	// Guarded by native.mu.
	subs    map[string]*subscription
	load    int // see subscription.load
	leaving bool

	// Guarded by queue.mu.
	slots slots
	due   *delivery.Burst // will flush the writer
}

// Connect returns a client, which the caller must close. name identifies its
// backlog to operators. The cluster must be at [fsm.Version4] or later.
func (n *Native) Connect(name string, w Writer) *Client {
	c := &Client{native: n, writer: w, subs: map[string]*subscription{}}
	c.router = router{native: n, burst: new(delivery.Burst), wait: true, from: c}
	n.mu.Lock()
	defer n.mu.Unlock()
	c.queue = n.newQueue(delivery.Owner{Kind: "stream", Name: name, Changed: w.Wake}, &n.counts.dropped)
	return c
}

// Close ends the subscriptions and drops what is queued. The client can still publish.
func (c *Client) Close() {
	c.UnsubscribeAll()
	n := c.native
	n.mu.Lock()
	defer n.mu.Unlock()
	c.queue.close()
	if _, subscribed := n.clients[c]; subscribed {
		delete(n.clients, c)
		n.tell()
	}
}

// put queues the bundle of msgs, or as many as s still takes, and returns how many.
func (c *Client) put(s *subscription, r *router, msgs []Msg, bundle *delivery.Event, now int64) int {
	q := c.queue
	q.mu.Lock()
	if s.received >= s.limit {
		q.mu.Unlock()
		return 0
	}
	took := int(min(uint64(len(msgs)), s.limit-s.received))
	if took < len(msgs) {
		bundle = envelope{subject: r.subject}.bundle(msgs[:took])
		defer bundle.Release()
	}
	s.received += uint64(took)
	c.native.counts.offered.add(uint64(took))
	r.pacer.note(q.offer(bundle, uint64(s.slot)<<topicBits|uint64(r.topic), now))
	due, exhausted := c.due, s.received == s.limit
	c.due = r.burst
	q.mu.Unlock()
	if r.burst == nil {
		c.writer.Wake()
	} else if due != r.burst {
		r.burst.Later(c.writer)
	}
	if exhausted {
		c.expire(s)
	}
	return took
}

// Take appends the oldest queued messages, stopping at a mark. Their bytes are valid
// until the next call.
func (c *Client) Take(dst []Delivery, mark uint64) []Delivery {
	q := c.queue
	q.mu.Lock()
	defer q.mu.Unlock()
	c.due = nil
	q.finish()
	for size := 0; q.position < mark && size < batchBytes && len(dst) < bundleEvents; {
		ev, tag := q.next()
		if ev == nil {
			break
		}
		e, msgs, _ := openBundle(ev.Tail)
		dst = append(dst, Delivery{ID: c.slots.ids[tag>>topicBits], Subject: e.subject, msgs: msgs})
		size += len(ev.Tail)
	}
	if q.taken > 0 {
		c.native.counts.delivered.add(uint64(q.taken))
	}
	return dst
}

// Mark returns the position behind all messages that are queued now.
func (c *Client) Mark() uint64 {
	c.queue.mu.Lock()
	defer c.queue.mu.Unlock()
	return c.queue.mark()
}

// Passed reports whether all messages before a mark have left the queue.
func (c *Client) Passed(mark uint64) bool {
	c.queue.mu.Lock()
	defer c.queue.mu.Unlock()
	return c.queue.passed(mark)
}

// Settle waits until all reachable nodes know the client's subscriptions.
func (c *Client) Settle() {
	if c.Commit(); c.unsettled != 0 {
		c.settleWith("")
	}
}

// settleWith waits for one node, or for all with "". A request must not get to a
// node before the subscription for its reply, which travels on another stream.
func (c *Client) settleWith(node string) {
	c.wakeOthers()
	if c.native.settle(context.Background(), c.unsettled, node) {
		c.unsettled = 0
	}
}

// Flush sends what the client has published and subscribed to. The reader calls it
// before it waits, and before it reuses the bytes of a message.
func (c *Client) Flush() {
	c.Commit()
	c.wakeOthers()
}

func (c *Client) wakeOthers() {
	if c.untold {
		c.untold = false
		c.native.mu.Lock()
		c.native.tell()
		c.native.mu.Unlock()
	}
	c.router.burst.Flush()
}
