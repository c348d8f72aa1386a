package client

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"floe/topics"
	"floe/transport/delivery"
	"floe/transport/ice/proto"
)

// twowayWindow is the maximum number of events in flight to a twoway subscriber.
const twowayWindow = 5

// durableWindow is that number for a oneway or batch subscriber of a durable topic.
const durableWindow = 128

// subscriber sends one subscription's events.
type subscriber struct {
	sender
	proxy    proto.Proxy
	window   int  // maximum number of events that await a reply; 0 unless the subscriber is twoway
	batch    bool // whether events are buffered for the flush interval
	uncached bool // whether each message may use a different endpoint

	blocked bool // whether the window is full

	timer        *time.Timer // the flush timer, or nil if no flush is scheduled
	due          int         // number of events that remain to be sent in the current flush
	flushedEarly bool        // whether an early flush was requested since the timer was last armed
}

// unanswered is an event that awaits its reply.
type unanswered struct {
	id      int32
	event   *delivery.Event
	written bool
}

// Subscriber returns the sender for a subscription.
func (c *Client) Subscriber(r *delivery.Receiver, _ *topics.Topic, sub *topics.Subscription) delivery.Sender {
	s := c.newSubscriber(r, sub)
	if !s.uncached || s.window <= 1 {
		return s
	}
	all := make(lanes, s.window)
	for i := range all {
		all[i] = c.newSubscriber(r, sub)
		all[i].window = 1
	}
	return all
}

func (c *Client) newSubscriber(r *delivery.Receiver, sub *topics.Subscription) *subscriber {
	s := &subscriber{}
	s.sender = sender{client: c, receiver: r, self: s, wait: keepWaiting}
	d := proto.NewDecoder(sub.Proxy, proto.Encoding11)
	p := d.Proxy()
	if err := d.Err(); err != nil {
		s.resolve = func(context.Context) (route, error) { return route{}, fmt.Errorf("subscriber's proxy: %w", err) }
		return s
	}
	s.proxy = p
	s.configure(&p, sub)
	ttl := cacheTime(sub.Setting("locatorCacheTimeout"))
	s.resolve = func(ctx context.Context) (route, error) { return c.route(ctx, &p, ttl, keepWaiting) }
	return s
}

func (s *subscriber) configure(p *proto.Proxy, sub *topics.Subscription) {
	s.batch = p.Mode == proto.BatchOneway || p.Mode == proto.BatchDatagram
	s.awaitsAcks = p.Mode == proto.Oneway || p.Mode == proto.BatchOneway
	if p.Mode == proto.Twoway {
		s.window = twowayWindow
		if sub.Setting("reliability") == "ordered" {
			s.window = 1
		}
	}
	if cached := sub.Setting("connectionCached"); cached != "" {
		n, err := strconv.Atoi(strings.TrimSpace(cached))
		s.uncached = err == nil && n <= 0 && len(p.Endpoints) != 1
	}
}

// cacheTime parses the QoS locatorCacheTimeout, which is in seconds. A result of -1 means no expiry.
func cacheTime(text string) time.Duration {
	n, err := strconv.Atoi(strings.TrimSpace(text))
	if err != nil || n < 0 {
		return -1
	}
	return time.Duration(n) * time.Second
}

// route resolves a proxy to its destination.
func (c *Client) route(ctx context.Context, p *proto.Proxy, ttl time.Duration, wait waitPolicy) (route, error) {
	addresses, err := c.locator.addresses(ctx, p, ttl, wait)
	return route{target: proto.AppendTarget(nil, p.Identity, p.Facet), addresses: addresses}, err
}

// Ready implements [delivery.Sender].
func (s *subscriber) Ready(b *delivery.Burst) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.batching() {
		s.arm()
		return
	}
	if s.uncached && !s.blocked {
		s.detach()
	}
	s.schedule(b)
}

// batching reports whether events wait for the flush interval.
func (s *subscriber) batching() bool { return s.batch && !s.receiver.Durable() }

// Datagram reports whether the subscriber cannot reply, and so cannot be durable.
func (s *subscriber) Datagram() bool {
	return s.proxy.Mode == proto.Datagram || s.proxy.Mode == proto.BatchDatagram
}

// replyWindow returns how many events may await a reply, or 0 if they are sent without requesting one.
func (s *subscriber) replyWindow() int {
	switch {
	case s.window > 0 || !s.receiver.Durable():
		return s.window
	case s.uncached:
		return 1
	case s.receiver.MaxAge() > 0: // events in flight cannot expire
		return twowayWindow
	}
	return durableWindow
}

// takeOneway takes events that need no reply. The receiver may just have become durable.
func (s *subscriber) takeOneway(b *batch, maxEvents, maxBytes int) bool {
	b.events = s.receiver.Take(b.events[:0], maxEvents, maxBytes)
	if s.receiver.Durable() {
		s.receiver.Return(b.events)
		return false
	}
	return true
}

// burstTail is the flush interval after an early flush, so that the end of a burst does not arrive a full interval
// after the rest.
const burstTail = 20 * time.Millisecond

// arm starts the flush timer, unless it is already running.
func (s *subscriber) arm() {
	if s.timer != nil || s.closed {
		return
	}
	interval := s.client.config.FlushInterval
	if age := s.receiver.MaxAge(); age > 0 {
		interval = min(interval, age/2)
	}
	if s.flushedEarly {
		interval, s.flushedEarly = min(interval, burstTail), false
	}
	s.timer = time.AfterFunc(interval, func() { s.flush(false) })
}

// flush stops the timer and sends the buffered events.
func (s *subscriber) flush(early bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.flushedEarly = s.flushedEarly || early
	if s.timer == nil {
		return
	}
	s.timer.Stop()
	s.timer = nil
	s.due = s.receiver.Waiting()
	s.schedule(nil)
}

// Window implements [delivery.Windowed] with the same window sizes as IceStorm.
func (s *subscriber) Window() int {
	if s.window > 0 || s.batch {
		return s.window
	}
	return twowayWindow
}

// FlushDelay returns how long events wait for a batch. Package delivery does not count that time as a backlog.
func (s *subscriber) FlushDelay() time.Duration {
	if s.batch {
		return s.client.config.FlushInterval
	}
	return 0
}

// MaxTail returns the longest event tail that fits in a message to the subscriber.
func (s *subscriber) MaxTail() int {
	return s.client.maxTail(proto.HeaderSize + 4 + len(proto.AppendTarget(nil, s.proxy.Identity, s.proxy.Facet)))
}

// maxTail returns what a message has left for an event's tail after the given overhead. It counts at most 1 KiB of that,
// so that a receiver with a huge identity cannot make publishers refuse ordinary events.
func (c *Client) maxTail(overhead int) int {
	limit := c.config.MessageSizeMax
	return limit - min(overhead, 1<<10, limit/4)
}

// Urge implements [delivery.Sender].
func (s *subscriber) Urge() {
	if s.batch {
		s.flush(true)
	}
}

// Finish implements [delivery.Finisher].
func (s *subscriber) Finish(tails [][]byte) {
	if s.proxy.Mode != proto.Twoway && s.proxy.Mode != proto.Oneway {
		return
	}
	s.client.start(func() {
		ctx, cancel := context.WithTimeout(s.client.ctx, s.client.config.SendTimeout)
		defer cancel()
		for _, tail := range tails {
			if _, err := s.client.invoke(ctx, &s.proxy, tail, keepWaiting); err != nil {
				return
			}
		}
	})
}

// Close implements [delivery.Sender].
func (s *subscriber) Close() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.timer != nil {
		s.timer.Stop()
		s.timer = nil
	}
	s.closeLocked()
}

func (s *subscriber) fill(b *batch) (more bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case s.closed || s.conn != b.conn:
		return false
	case s.uncached:
		return s.fillOne(b)
	}
	return s.fillByMode(b)
}

func (s *subscriber) fillByMode(b *batch) (more bool) {
	switch window := s.replyWindow(); {
	case window > 0 || len(s.outstanding) > 0:
		return s.fillTwoway(b, window)
	case s.batch:
		return s.fillBatch(b)
	}
	return s.fillOneway(b)
}

func (s *subscriber) fillOneway(b *batch) (more bool) {
	share := shareEvents
	if s.uncached {
		share = 1
	}
	if !s.takeOneway(b, share, min(shareBytes, b.fullAt)) {
		return true
	}
	for _, ev := range b.events {
		if s.fits(b, ev) {
			b.request(0, s.target, ev)
		}
	}
	return !s.receiver.Rest()
}

// fits reports whether ev fits in a message. If not, it counts ev as dropped.
func (s *subscriber) fits(b *batch, ev *delivery.Event) bool {
	if requestSize(s.target, ev) <= b.limit {
		return true
	}
	s.receiver.Drop(ev, delivery.TooLarge)
	return false
}

func (s *subscriber) fillTwoway(b *batch, window int) (more bool) {
	room := max(0, window-len(s.outstanding))
	b.events = s.receiver.Take(b.events[:0], room, min(shareBytes, b.fullAt))
	for _, ev := range b.events {
		if !s.fits(b, ev) {
			continue
		}
		id := b.conn.addPending(s)
		s.outstanding = append(s.outstanding, unanswered{id: id, event: ev})
		b.request(id, s.target, ev)
	}
	if len(s.outstanding) >= window {
		s.blocked = true
		return false
	}
	return !s.receiver.Rest()
}

// batchHead is the size of a BatchRequest without its entries.
const batchHead = proto.HeaderSize + 4

// fillBatch appends one BatchRequest with as many of the due events as fit.
func (s *subscriber) fillBatch(b *batch) (more bool) {
	if s.due <= 0 {
		s.due = s.receiver.Waiting()
	}
	half := (b.limit - batchHead) / 2
	half = min(half, b.fullAt)
	if !s.takeOneway(b, max(1, min(s.due, half/len(s.target))), half) {
		return true
	}
	s.due -= len(b.events)
	if len(b.events) == 0 { // the remaining events were dropped from the queue in the meantime
		s.due = 0
	}
	b.events = slices.DeleteFunc(b.events, func(ev *delivery.Event) bool { return !s.fits(b, ev) })
	if len(b.events) > 0 {
		b.batchRequest(s.target)
	}
	switch {
	case s.due > 0:
		return true
	case !s.receiver.Rest():
		s.arm()
	}
	return false
}

// batchRequest appends one BatchRequest that contains b.events.
func (b *batch) batchRequest(target []byte) {
	n := len(b.buf)
	var start int
	b.buf, start = proto.BeginBatch(b.buf)
	b.addGrowth(n)
	notCopied := 0 // bytes of the message that are not in buf
	for _, ev := range b.events {
		b.buf = append(b.buf, target...)
		b.size += len(target)
		b.tail(ev.Tail)
		if len(ev.Tail) >= largeTail {
			notCopied += len(ev.Tail)
		}
	}
	b.buf = proto.EndBatch(b.buf, start, len(b.events), notCopied)
	for _, ev := range b.events {
		b.entries = append(b.entries, entry{event: ev, end: b.size})
	}
}

func (s *subscriber) written(entries []entry) {
	s.mu.Lock()
	s.losses = 0
	oneway := countOneway(entries)
	if oneway < len(entries) {
		s.markWritten(entries)
	} else if s.uncached {
		s.switchConn()
	}
	s.mu.Unlock()
	if oneway > 0 {
		s.receiver.Done(oneway)
	}
}

func countOneway(entries []entry) (n int) {
	for i := range entries {
		if entries[i].id == 0 {
			n++
		}
	}
	return n
}

func (s *subscriber) markWritten(entries []entry) {
	for _, e := range entries {
		if i := s.find(e.id); i >= 0 {
			s.outstanding[i].written = true
		}
	}
}

func (s *subscriber) find(id int32) int {
	return slices.IndexFunc(s.outstanding, func(u unanswered) bool { return u.id == id })
}

func (s *subscriber) unwritten(entries []entry) {
	var events []*delivery.Event
	for _, e := range entries {
		if e.id == 0 { // lost requeues the others from s.outstanding
			events = append(events, e.event)
		}
	}
	s.receiver.Return(events)
}

func (s *subscriber) reply(r proto.Reply, b *delivery.Burst) {
	s.mu.Lock()
	defer s.mu.Unlock()
	i := s.find(r.ID)
	if i < 0 {
		return
	}
	if absent := r.Status == proto.StatusObjectNotExist || r.Status == proto.StatusFacetNotExist; absent && s.receiver.Durable() {
		s.abandonRequests()
		s.receiver.Fail(delivery.Failure{Class: delivery.Unwilling, Err: r.Err()})
		return
	}
	u := s.outstanding[i]
	if !u.written {
		u.event.Keep() // the reply arrived while the writer still uses the event
	}
	s.outstanding = slices.Delete(s.outstanding, i, i+1)
	s.losses = 0
	s.recordOutcome(&r, u.event)
	if s.uncached {
		s.switchConn()
	} else if s.blocked {
		s.blocked = false
		s.schedule(b)
	}
}

// abandonRequests requeues all outstanding events, which keeps their order. It leaves the connection, since the object may
// come back at another address. The reader of that connection calls it, so no other reply is being handled.
func (s *subscriber) abandonRequests() {
	for _, u := range s.outstanding {
		if s.conn != nil {
			s.conn.takePending(u.id)
		}
	}
	s.requeueUnexecuted(true)
	s.detach()
}

// recordOutcome reports a reply to the receiver. As in IceStorm, a user exception counts as a success. A
// subscriber that exists but rejects a foreign event loses only that event, or any NATS client could have it removed.
// For a durable subscriber, any exception is a refusal and no failure.
func (s *subscriber) recordOutcome(r *proto.Reply, ev *delivery.Event) {
	durable, foreign := s.receiver.Durable() || s.window == 0, ev.Foreign()
	if r.Status == proto.StatusOK || r.Status == proto.StatusUserException && !durable {
		if s.awaitsAcks {
			s.receiver.Acked(1)
		}
		s.receiver.DoneWith(ev)
		return
	}
	s.receiver.Drop(ev, delivery.Refused)
	if durable || foreign && r.Status >= proto.StatusOperationNotExist {
		return
	}
	class := delivery.Unwilling
	if r.Status == proto.StatusObjectNotExist {
		class = delivery.Hard
	}
	s.receiver.Fail(delivery.Failure{Class: class, Err: r.Err()})
}

func (s *subscriber) lost(c *conn, cause error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.conn != c {
		return
	}
	s.conn = nil
	if errors.Is(cause, ErrClosed) {
		s.orphan = orphanOf(c)
	}
	graceful := errors.Is(cause, errPeerClosed)
	repeats := s.receiver.Durable() && len(s.outstanding) > 0
	doubtful := s.requeueUnexecuted(graceful || repeats)
	if s.closed {
		return
	}
	if repeats {
		s.receiver.Fail(delivery.Failure{Class: delivery.Unreachable, Err: cause})
		return
	}
	if doubtful > 0 {
		s.receiver.Lose(doubtful, delivery.Doubtful)
		s.receiver.LogDoubtful(doubtful, cause)
		s.receiver.Fail(delivery.Failure{Class: delivery.Unreachable, Err: fmt.Errorf("%w: %w", ErrDoubtful, cause)})
		return
	}
	hasWork := s.timer == nil && !s.receiver.Rest()
	if hasWork {
		s.reconnect(cause)
	}
}

// requeueUnexecuted requeues the outstanding events that were certainly not executed, or all, and counts the others.
func (s *subscriber) requeueUnexecuted(all bool) (doubtful int) {
	var back []*delivery.Event
	for _, u := range s.outstanding {
		if all || !u.written {
			back = append(back, u.event)
		} else {
			doubtful++
		}
	}
	s.outstanding, s.blocked = s.outstanding[:0], false
	s.receiver.Return(back)
	return doubtful
}
