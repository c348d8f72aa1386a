package native

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"

	"floe/cluster/wake"
	"floe/topics/access"
	"floe/topics/subject"
	"floe/transport/clients"
)

// maxSubject limits the subjects and patterns of HTTP clients, in bytes. It keeps a MSG line within the 4096 bytes that
// NATS clients accept.
const maxSubject = 4000

// Follower subscribes by subject pattern, like a [Client], and is read like a [Subscriber]. It receives a message once,
// however many of its patterns match. Only one goroutine at a time may call Next; the other methods are safe for
// concurrent use.
type Follower struct {
	client   *Client
	number   uint64
	patterns []string // the position of a pattern is the id of its subscription

	taken     []Delivery
	converter converter
	last      Received      // the result of nextEvent
	header    []byte        // the header block of its message
	skipped   atomic.Uint64 // messages that were taken but not accepted
}

// followerWriter wakes the reader of a Follower.
type followerWriter struct{ wake.Signal }

func (w followerWriter) Flush() { w.Notify() }
func (w followerWriter) Wake()  { w.Notify() }

// Follow subscribes to the subjects that match any of the patterns and that p permits. Like Subscribe, it returns once
// every reachable node has acknowledged that. Its errors are *Invalid, *access.Denial and ctx's error.
// The caller must close the follower.
func (n *Native) Follow(ctx context.Context, patterns []string, p *access.Permissions) (*Follower, error) {
	for _, pattern := range patterns {
		if !subject.ValidPattern(pattern) || !fitsLine(pattern) {
			return nil, &Invalid{fmt.Sprintf("%.100q is not a pattern: it needs non-empty parts between dots, "+
				"with > only last, %%20 for a space, and at most %d bytes", pattern, maxSubject)}
		}
	}
	f := &Follower{patterns: slices.Compact(slices.Sorted(slices.Values(patterns)))}
	n.mu.Lock()
	n.seq++
	f.number = n.seq
	n.mu.Unlock()
	signal := wake.NewSignal()
	f.client = n.Connect(strconv.FormatUint(f.number, 10), followerWriter{signal})
	f.client.queue.wake, f.client.toldOfLosses = signal, true
	f.client.Limit(p)
	for i, pattern := range f.patterns {
		if err := f.client.Subscribe(strconv.Itoa(i), pattern, ""); err != nil {
			f.Close()
			if errors.Is(err, ErrTooManySubscriptions) {
				err = &Invalid{"this node has too many subscriptions"}
			}
			return nil, err
		}
	}
	f.client.Flush()
	n.settle(ctx, f.client.unsettled, "")
	if err := ctx.Err(); err != nil {
		f.Close()
		return nil, err
	}
	return f, nil
}

// fitsLine reports whether a subject or pattern can be an argument in a line of the NATS protocol.
func fitsLine(text string) bool {
	return len(text) <= maxSubject && !strings.ContainsFunc(text, func(r rune) bool { return r <= ' ' || r == 0x7f })
}

// Next is like [Subscriber.Next].
func (f *Follower) Next(ctx context.Context) (Line, error) {
	q := f.client.queue
	for {
		if r := f.nextEvent(); r != nil {
			return Line{Event: r}, nil
		}
		done := q.yieldToPublishers()
		f.taken = f.client.Take(f.taken[:0], math.MaxUint64)
		done()
		if line := q.takeLosses(); line != (Line{}) {
			return line, nil
		}
		if len(f.taken) > 0 {
			continue
		}
		if q.exhausted() {
			return Line{}, io.EOF
		}
		select {
		case <-q.wake:
		case <-ctx.Done():
			return Line{}, ctx.Err()
		}
	}
}

// nextEvent returns the next of the messages that were taken from the queue, or nil if none is left.
func (f *Follower) nextEvent() *Received {
	for ; len(f.taken) > 0; f.taken = f.taken[1:] {
		d, m := &f.taken[0], Msg{}
		if !f.accepts(d) {
			for d.Next(&m) {
				f.skipped.Add(1)
			}
		}
		if !d.Next(&m) {
			continue
		}
		f.decode(d.Subject, &m)
		return &f.last
	}
	return nil
}

// decode sets f.last. Consecutive messages mostly have the same subject and headers, whose results it then keeps.
func (f *Follower) decode(name []byte, m *Msg) {
	r, header := &f.last, m.Data[:m.Header]
	if r.Context == nil || !bytes.Equal(header, f.header) {
		ev := f.converter.event(&Msg{Data: header, Header: m.Header})
		*r = *new(decoder).decode("", ev)
		ev.Release()
		r.restoreContext(header)
		f.header = append(f.header[:0], header...)
	}

	if r.Subject != string(name) {
		r.Subject = string(name)
		r.Topic = r.Subject
		if topic, ok := subject.TopicName(name); ok {
			r.Topic = topic
		}
	}

	if call := m.Call(); call.encapsulated && isEncapsulation(call.Payload) {
		r.setData(call.Payload)
	} else {
		r.Data = call.Payload
		r.Encapsulation = false
	}
}

// Buffered is like [Subscriber.Buffered].
func (f *Follower) Buffered() bool {
	for i := range f.taken {
		if d := &f.taken[i]; d.read < len(d.msgs) {
			return f.accepts(d)
		}
	}
	return false
}

// accepts reports whether the current grant permits d, and no earlier pattern has delivered the same messages. A
// follower makes no requests, so under a grant it gets no replies.
func (f *Follower) accepts(d *Delivery) bool {
	if g := f.client.guard.Load(); g != nil && g.permissions != nil && (isInbox(d.Subject) || !g.receives(d.Subject)) {
		return false
	}
	position, _ := strconv.Atoi(d.ID) // Follow made it
	return !slices.ContainsFunc(f.patterns[:position], func(p string) bool { return subject.Matches(p, d.Subject) })
}

// Limit applies a changed grant; nil lifts the limits.
func (f *Follower) Limit(p *access.Permissions) { f.client.Limit(p) }

// Identify is like [Subscriber.Identify].
func (f *Follower) Identify(name, address string) (number uint64) {
	f.client.Identify(name, address)
	return f.number
}

// Usage returns the counters of the follower's queue.
func (f *Follower) Usage() clients.Usage { return f.client.Usage() }

// Subscriptions returns the follower's patterns, narrowed to what its grant permits.
func (f *Follower) Subscriptions() []clients.Subscription { return f.client.Subscriptions() }

// Stop is like [Subscriber.Stop]. A message that is still queued counts once for each pattern that it matches.
func (f *Follower) Stop() (total uint64) {
	skipped := f.skipped.Load()
	return f.client.queue.stop() - skipped
}

// Close cancels the subscription. Events that are still queued count as dropped.
func (f *Follower) Close() { f.client.Close() }

// PublishSubject publishes one event on a subject. If the subject names a topic, it is like [Native.Publish]. Otherwise
// the event reaches only the subscriptions by subject, if there are any.
func (n *Native) PublishSubject(ctx context.Context, name string, m Message) error {
	if err := checkLiteral(name); err != nil {
		return err
	}
	if topic, ok := subject.TopicName([]byte(name)); ok && n.config.Hub.Topic(topic) != nil {
		return n.Publish(ctx, topic, m)
	}
	ev, err := n.newEvent(m)
	if err != nil {
		return err
	}
	r := eventRouters.Get().(*eventRouter)
	r.subject = append(r.subject[:0], name...)
	r.route(n, 0, ev, nil, true)
	n.counts.withoutTopic.Add(1)
	return nil
}

// checkLiteral returns *Invalid unless an event can be published on the subject.
func checkLiteral(name string) error {
	if subject.Literal(name) && fitsLine(name) {
		return nil
	}
	return &Invalid{fmt.Sprintf("%.100q is not a subject: it needs non-empty parts between dots, "+
		"without wildcards, with %%20 for a space, and at most %d bytes", name, maxSubject)}
}
