package client

import (
	"context"
	"fmt"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"floe/topics"
	"floe/transport/delivery"
	"floe/transport/ice/proto"
)

// twowayWindow is the maximum number of events in flight to a twoway subscriber.
const twowayWindow = 5

// durableWindow is that number for a oneway or batch subscriber of a durable topic, or of one that holds values.
const durableWindow = 128

// subscriber sends one subscription's events.
type subscriber struct {
	sender
	topic    string
	proxy    proto.Proxy
	window   int  // maximum number of events that await a reply; 0 unless the subscriber is twoway
	batch    bool // whether events are buffered for the flush interval
	uncached bool // whether each message may use a different endpoint

	blocked bool // whether the window is full

	pinging, answersPings atomic.Bool // see isAbsent

	timer        *time.Timer // the flush timer, or nil if no flush is scheduled
	due          int         // number of events that remain to be sent in the current flush
	flushedEarly bool        // whether an early flush was requested since the timer was last armed
}

// unanswered is an event that awaits its reply.
type unanswered struct {
	id       int32
	event    *delivery.Event
	written  bool
	dueSince int64 // see monotime and timeEvents; 0 until it is the oldest
	readable bool  // see canHaveRead
}

// Subscriber returns the sender for a subscription.
func (c *Client) Subscriber(r *delivery.Receiver, t *topics.Topic, sub *topics.Subscription) delivery.Sender {
	s := c.newSubscriber(r, t, sub)
	if !s.uncached || s.window <= 1 {
		return s
	}
	all := make(lanes, s.window)
	for i := range all {
		all[i] = c.newSubscriber(r, t, sub)
		all[i].window = 1
	}
	return all
}

func (c *Client) newSubscriber(r *delivery.Receiver, t *topics.Topic, sub *topics.Subscription) *subscriber {
	s := &subscriber{}
	if t != nil {
		s.topic = t.Name
	}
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

// Datagram reports whether the subscriber cannot reply, and so cannot be durable.
func (s *subscriber) Datagram() bool {
	return s.proxy.Mode == proto.Datagram || s.proxy.Mode == proto.BatchDatagram
}

// needsReplies reports whether even a oneway or batch subscriber is asked for replies.
func (s *subscriber) needsReplies() bool {
	return s.receiver.Durable() || s.receiver.CarriesValues() && !s.Datagram()
}

// replyWindow returns how many events may await a reply, or 0 if they are sent without requesting one.
func (s *subscriber) replyWindow() int {
	switch {
	case s.window > 0 || !s.needsReplies():
		return s.window
	case s.uncached:
		return 1
	case s.receiver.MaxAge() > 0 && !s.receiver.CarriesValues(): // events in flight cannot expire
		return twowayWindow
	}
	return durableWindow
}

// takeOneway takes events that need no reply. The receiver may just have begun to need one.
func (s *subscriber) takeOneway(b *batch, maxEvents, maxBytes int) bool {
	b.events = s.receiver.Take(b.events[:0], maxEvents, maxBytes)
	if s.needsReplies() {
		s.receiver.Return(b.events)
		return false
	}
	return true
}

// Window implements [delivery.Windowed] with the same window sizes as IceStorm.
func (s *subscriber) Window() int {
	if s.window > 0 || s.batch {
		return s.window
	}
	return twowayWindow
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
	window := s.replyWindow()
	switch {
	case window > 0 || len(s.outstanding) > 0: // when a policy ends, oneway events wait for the last replies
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

// fits reports whether ev fits in a message. If not, it tells the receiver.
func (s *subscriber) fits(b *batch, ev *delivery.Event) bool {
	if requestSize(s.target, ev) <= b.limit {
		return true
	}
	s.receiver.Oversized(ev, b.limit)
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
