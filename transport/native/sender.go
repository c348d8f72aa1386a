package native

import (
	"context"
	"encoding/binary"
	"sync"
	"sync/atomic"

	"floe/transport/delivery"
)

// sendBatch limits the number of events that a sender dequeues at once.
const sendBatch = 256

// sender writes a queue to the stream of another node. A publisher writes a single message on its own goroutine if that
// cannot block, because waking the sender's goroutine takes longer than the write.
type sender struct {
	stream Stream
	queue  *queue
	acks   chan ack    // the latest one that the writer has not taken
	due    atomic.Bool // a burst is going to call Flush
	// expected counts the bundles that [sender.expect] has accepted and that are not queued yet. It is guarded by queue.mu.
	expected int

	writing sync.Mutex
	held    batch // dequeued but not yet written
	last    *delivery.Event
	ended   bool
}

// ack acknowledges an interest. It overtakes the queued events, unless it is last.
type ack struct {
	seq uint64
	// last is set if the other node will close the stream when it gets the ack, but has to pass on queued messages first.
	last bool
}

// put queues a bundle, to be sent at the end of a burst at the latest.
func (s *sender) put(i item, now int64, b *delivery.Burst) { s.putFor(nil, i, now, b) }

// putFor is like put, but refuses the bundle if it is for queue group members that have left. to may be nil.
func (s *sender) putFor(to *subscription, i item, now int64, b *delivery.Burst) (_ pressure, ok bool) {
	s.queue.mu.Lock()
	if to.hasLeft() {
		s.queue.mu.Unlock()
		return pressure{}, false
	}
	l := s.queue.offer(i, uint64(i.topic), now)
	s.queue.mu.Unlock()
	s.schedule(i.event.Count(), b)
	return l, true
}

// expect is like putFor for a bundle that has to wait. If it returns true, [sender.putExpected] must follow.
func (s *sender) expect(to *subscription) (ok bool) {
	s.queue.mu.Lock()
	defer s.queue.mu.Unlock()
	if to.hasLeft() {
		return false
	}
	s.expected++
	return true
}

// putExpected queues a bundle that [sender.expect] has accepted.
func (s *sender) putExpected(i item, now int64) {
	s.queue.mu.Lock()
	s.expected--
	s.queue.offer(i, uint64(i.topic), now)
	s.queue.mu.Unlock()
	s.queue.wake.Notify()
}

// hasWaiting reports whether an event is queued or expected.
func (s *sender) hasWaiting() bool {
	s.queue.mu.Lock()
	defer s.queue.mu.Unlock()
	return s.expected+s.queue.sealed().Waiting() > 0
}

// putCopy is like put for an event of a durable queue group.
func (s *sender) putCopy(bundle *delivery.Event, now int64, b *delivery.Burst) {
	s.queue.mu.Lock()
	s.queue.offer(item{event: bundle}, 0, now)
	s.queue.noteCopy(bundle)
	s.queue.mu.Unlock()
	s.schedule(1, b)
}

// putInParcel is like putFor; see [queue.offerInParcel].
func (s *sender) putInParcel(to *subscription, r *router, e *envelope, msgs []Msg, now int64) (_ pressure, full *delivery.Event, ok bool) {
	s.queue.mu.Lock()
	if to.hasLeft() {
		s.queue.mu.Unlock()
		return pressure{}, nil, false
	}
	l, full := s.queue.offerInParcel(r, uint64(r.topic), e, msgs, now)
	s.queue.mu.Unlock()
	s.schedule(len(msgs), r.burst)
	return l, full, true
}

// schedule arranges the sending of messages that were just queued.
func (s *sender) schedule(messages int, b *delivery.Burst) {
	if b != nil && messages == 1 && !s.due.Swap(true) {
		b.Later(s)
	} else {
		s.queue.wake.Notify()
	}
}

// Flush implements [delivery.Flusher]. It never blocks.
func (s *sender) Flush() {
	s.due.Store(false)
	if !s.writing.TryLock() {
		s.queue.wake.Notify()
		return
	}
	defer s.writing.Unlock()
	s.take()
	if s.canSendNow() {
		s.send()
		s.take()
	}
	if s.ended || !s.held.empty() {
		s.queue.wake.Notify()
	}
}

// Wake implements [delivery.Flusher].
func (s *sender) Wake() {
	s.due.Store(false)
	s.queue.wake.Notify()
}

// canSendNow reports whether the held batch is a single frame that the stream accepts without blocking.
func (s *sender) canSendNow() bool {
	if len(s.held.items) != 1 || s.held.missed > 0 {
		return false
	}
	only := s.held.items[0]
	return only.topic != parcelTag && s.stream.TakesAtOnce(len(only.event.Tail))
}

// take dequeues the next batch into s.held, if that is empty. s.writing must be held.
func (s *sender) take() {
	if s.held.empty() && !s.ended {
		s.held = s.queue.take(sendBatch)
	}
}

// send writes the held batch. s.writing must be held.
func (s *sender) send() {
	var err error
	if s.last, err = writeBatch(s.stream, s.held, s.last); err != nil {
		s.end()
	}
	s.held = batch{}
}

// end stops all writing, and counts the held events as missed. s.writing must be held.
func (s *sender) end() {
	for _, i := range s.held.items {
		s.queue.totalMissed.Add(uint64(i.event.Count())) // some may have arrived, but that is unknown
	}
	s.held, s.ended = batch{}, true
}

// write sends events and acknowledgements until ctx is done or the stream fails.
func (s *sender) write(ctx context.Context) {
	s.writing.Lock()
	defer s.writing.Unlock()
	defer s.end()
	var due *ack
	for !s.ended {
		select {
		case latest := <-s.acks:
			due = &latest
		default:
		}
		if due != nil && (!due.last || s.held.empty() && !s.hasWaiting()) {
			if s.stream.WriteFrame(frameHead(frameAck, due.seq)) != nil || s.stream.Flush() != nil {
				return
			}
			due = nil
		}
		s.take()
		if !s.held.empty() {
			s.send()
		} else if !s.wait(ctx) {
			return
		}
	}
}

// wait unlocks s.writing until there may be more to send. It returns false if ctx is done.
func (s *sender) wait(ctx context.Context) bool {
	s.writing.Unlock()
	defer s.writing.Lock()
	select {
	case <-s.queue.wake:
		return true
	case <-ctx.Done():
		return false
	}
}

// writeBatch writes a batch and returns the last event written. If an event is the same pointer as last, it is the same
// event for another topic, and only a frameRepeat is sent. Holding last keeps its address from being reused.
func writeBatch(s Stream, b batch, last *delivery.Event) (*delivery.Event, error) {
	if b.missed > 0 {
		if err := s.WriteFrame(frameHead(frameMissed, b.missed)); err != nil {
			return nil, err
		}
	}
	parts := [][]byte{make([]byte, 9), nil}
	write := func(kind byte, topic uint64, body []byte) error {
		parts[0][0], parts[1] = kind, body
		binary.BigEndian.PutUint64(parts[0][1:], topic)
		return s.WriteFrame(parts...)
	}
	for k, i := range b.items {
		var err error
		switch {
		case i.event == last:
			err = write(frameRepeat, uint64(i.topic), nil)
		case i.event.IsBundle():
			err = writeBundles(write, i, k+1 < len(b.items) && b.items[k+1].event.IsBundle())
		default:
			last = i.event
			err = write(frameEvent, uint64(i.topic), i.event.Tail)
		}
		if err != nil {
			return nil, err
		}
	}
	return last, s.Flush()
}

// writeBundles writes a frame for a bundle, or for each bundle of a parcel. more is set if another bundle follows.
func writeBundles(write func(kind byte, topic uint64, body []byte) error, i item, more bool) error {
	left := i.event.Count()
	for bundle := range contentsOf(i.event, uint64(i.topic)) {
		left -= bundle.count
		kind := frameBundle
		if left == 0 && !more {
			kind = frameLastBundle
		}
		if err := write(kind, bundle.tag, bundle.data); err != nil {
			return err
		}
	}
	return nil
}
