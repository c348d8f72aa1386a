package native

import (
	"sync/atomic"

	"floe/transport/delivery"
)

// Writer is the connection of a [Client]. Neither method may block. After each call, the connection must call
// [Client.Take] until that returns nothing.
type Writer = delivery.Flusher

// Client is a connection that publishes and subscribes by subject. All its subscriptions share one queue. Only the
// connection's reader may call CheckPublish, Expect, Publish, HasReceipts, Store, Answer, Commit, Flush, Subscribe,
// Unsubscribe, Settle and WhenSettled, and only one goroutine at a time may call Take. The other methods are safe for
// concurrent use.
type Client struct {
	// NoEcho prevents the client from receiving its own messages.
	NoEcho bool

	native *Native
	writer Writer
	queue  *queue
	guard  atomic.Pointer[guard] // nil until a grant limits the client
	jobs   jobs
	// library is nil unless the client cannot parse some header blocks.
	library atomic.Pointer[Library]
	// readOnly is changed under native.mu; see SetReadOnly.
	readOnly atomic.Bool
	// toldOfLosses is set, before the first subscription, if the client's protocol can report gaps.
	toldOfLosses bool

	// Used only by the connection's reader.
	publisher
	// unsettled is the sequence number of the client's latest change of interest, and subscribed that of its latest new
	// subscription. Both become 0 once all nodes are known to have acknowledged them.
	unsettled, subscribed uint64
	unannounced           bool // the inlets have not been woken to send that change

	// Guarded by native.mu.
	subs    map[string]*subscription
	load    int // see subscription.load
	held    int // bytes of its waiters
	leaving bool

	// Guarded by queue.mu.
	slots slots
	due   *delivery.Burst // the burst that will flush the writer, if any

	valueOutput *valueOutput // used only by Take; nil unless its last result has values
}

// Connect returns a client, which the caller must close. name identifies its backlog to operators.
func (n *Native) Connect(name string, w Writer) *Client {
	c := &Client{native: n, writer: w, subs: map[string]*subscription{}}
	c.router = router{native: n, burst: &delivery.Burst{Publisher: n.publishers.Add(1)}, wait: true, from: c}
	n.mu.Lock()
	defer n.mu.Unlock()
	c.queue = n.newQueue(delivery.Owner{Kind: "stream", Name: name, Changed: w.Wake}, &n.counts.dropped)
	return c
}

// Close removes the subscriptions and drops the queued messages. The client can still publish.
func (c *Client) Close() {
	c.UnsubscribeAll()
	n := c.native
	n.mu.Lock()
	defer n.mu.Unlock()
	c.queue.close()
	if _, subscribed := n.clients[c]; subscribed {
		delete(n.clients, c)
		c.queue.addTo(n.closed)
		n.notifyChanged()
	}
}

// packing is the form in which messages enter a client's queue. Either bundle or inParcel is set.
type packing struct {
	bundle   *delivery.Event // encodes the messages
	isCopy   bool            // the bundle is an event of a durable queue group
	inParcel bool            // they join the queue's parcel
}

// put queues msgs for s, and returns the number queued. If s reaches its message limit, those are only the first.
func (c *Client) put(s *subscription, r *router, msgs []Msg, as packing, now int64) int {
	if g := c.guard.Load(); g != nil && !s.private && !g.receives(r.subject) {
		return 0
	}
	if s.parent != nil {
		s = s.parent
	}
	q := c.queue
	q.mu.Lock()
	if s.received >= s.limit {
		q.mu.Unlock()
		return 0
	}
	took := int(min(uint64(len(msgs)), s.limit-s.received))
	if took < len(msgs) && !as.inParcel {
		as.bundle = envelope{subject: r.subject}.bundle(msgs[:took])
		defer as.bundle.Release()
	}
	s.received += uint64(took)
	c.native.counts.offered.Add(uint64(took))
	var queued pressure
	var full *delivery.Event
	tag := uint64(s.slot)<<topicBits | uint64(r.topic&topicMask)
	if as.inParcel {
		queued, full = q.offerInParcel(r, tag, &envelope{subject: r.subject}, msgs[:took], now)
	} else {
		queued = q.offer(item{r.topic, as.bundle}, tag, now)
	}
	if as.isCopy {
		q.noteCopy(as.bundle)
	}
	r.pacer.note(queued)
	due, limit, exhausted := c.due, s.limit, s.received == s.limit
	c.due = r.burst
	q.mu.Unlock()
	if r.burst == nil {
		c.writer.Wake()
	} else if due != r.burst {
		r.burst.Later(c.writer)
	}
	if exhausted {
		c.expire(s, limit)
	}
	if full != nil {
		r.release(full)
	}
	return took
}

// Take dequeues the oldest messages, up to the position mark, and appends them to dst. Their bytes are valid until the
// next call.
func (c *Client) Take(dst []Delivery, mark uint64) []Delivery {
	c.releaseValues()
	dst, due := c.takeMessages(dst, mark)
	q := c.queue
	if due == nil || len(dst) > 0 {
		if q.hasMoreValues.Load() {
			q.hasMoreValues.Store(false)
		}
		return dst
	}

	q.reading.Lock()
	defer q.reading.Unlock()
	for left := q.valueBytes(); due != nil && left > 0 && len(dst) < bundleEvents; {
		var taken int
		dst, taken = c.takeTurn(dst, due, left)
		left -= taken

		q.mu.Lock()
		due = q.turnBefore(mark)
		q.mu.Unlock()
	}
	q.hasMoreValues.Store(due != nil)
	if len(dst) == 0 {
		c.writer.Wake() // the turns had no values, and an empty result must not stop the writer
	}
	return dst
}

// takeMessages is Take up to the next turn. It also returns the place of that turn, once it is due.
func (c *Client) takeMessages(dst []Delivery, mark uint64) ([]Delivery, *place) {
	q := c.queue
	q.mu.Lock()
	defer q.mu.Unlock()
	c.due = nil
	q.finish()
	for size := 0; q.position < mark && size < batchBytes && len(dst) < bundleEvents && q.dueTurn() == nil; {
		ev, tag := q.next()
		if ev == nil {
			break
		}
		size += len(ev.Tail)
		for bundle := range contentsOf(ev, tag) {
			dst = c.appendDelivery(dst, bundle)
		}
	}
	q.releaseCopies()
	if q.taken > 0 {
		c.native.counts.delivered.Add(uint64(q.taken))
	}
	return dst, q.turnBefore(mark)
}

// appendDelivery appends a bundle that was taken from the queue, if the client may still receive it. queue.mu must be held.
func (c *Client) appendDelivery(dst []Delivery, bundle content) []Delivery {
	e, msgs, _ := openBundle(bundle.data)
	as := c.slots.list[bundle.tag>>topicBits]
	d := Delivery{ID: as.id, JSON: as.json, Subject: e.subject, msgs: msgs, guard: c.guard.Load()}
	if d.guard == nil {
		return append(dst, d)
	}
	name, permitted := d.guard.open(d.Subject)
	if !permitted { // it was queued under an earlier grant
		c.writer.Wake() // an empty result must not stop the writer
		return dst
	}
	d.Subject = name
	return append(dst, d)
}

// Mark returns the queue position that follows the last message queued so far.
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

// Flush sends the client's pending messages and subscription changes. The reader calls it before it blocks, and before
// it reuses the bytes of a message.
func (c *Client) Flush() {
	c.Commit()
	c.notifyOthers()
	c.router.sealParcels()
}

func (c *Client) notifyOthers() {
	if c.unannounced {
		c.unannounced = false
		c.native.mu.Lock()
		c.native.notifyChanged()
		c.native.mu.Unlock()
	}
	c.router.burst.Flush()
}
