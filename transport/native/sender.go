package native

import (
	"context"
	"encoding/binary"
	"sync"
	"sync/atomic"

	"floe/transport/delivery"
)

// burst is how many events are written before a look at the queue.
const burst = 256

// sender writes a queue to the stream of another node. A publisher writes a lone
// message itself where that cannot block, because waking the sender's goroutine
// takes longer than the write.
type sender struct {
	stream Stream
	queue  *queue
	acks   chan uint64 // sequence numbers to be acknowledged; the latest counts
	due    atomic.Bool // a burst will call Flush

	writing sync.Mutex
	held    batch // taken by Flush, and left to the goroutine
	last    *delivery.Event
	ended   bool
}

// promptStream is a [Stream] that can tell when a write will not block.
type promptStream interface{ TakesAtOnce(bytes int) bool }

// put queues a bundle, to be sent at the end of a burst at the latest.
func (s *sender) put(i item, now int64, b *delivery.Burst) pressure {
	s.queue.mu.Lock()
	l := s.queue.offer(i.event, uint64(i.topic), now)
	s.queue.mu.Unlock()
	if b != nil && i.event.Count() == 1 && !s.due.Swap(true) {
		b.Later(s)
	} else {
		s.queue.signal()
	}
	return l
}

// Flush implements [delivery.Flusher]. It never blocks.
func (s *sender) Flush() {
	s.due.Store(false)
	if !s.writing.TryLock() {
		s.queue.signal()
		return
	}
	defer s.writing.Unlock()
	if s.take(); s.prompt() {
		s.send()
		s.take()
	}
	if s.ended || !s.held.empty() {
		s.queue.signal()
	}
}

// prompt reports whether the held batch is one frame that the stream takes at once.
func (s *sender) prompt() bool {
	stream, ok := s.stream.(promptStream)
	return ok && len(s.held.items) == 1 && s.held.missed == 0 && stream.TakesAtOnce(len(s.held.items[0].event.Tail))
}

// take fills held, unless it is in use; writing is held.
func (s *sender) take() {
	if s.held.empty() && !s.ended {
		s.held = s.queue.take(burst)
	}
}

// send writes the held batch; writing is held.
func (s *sender) send() {
	var err error
	if s.last, err = writeBatch(s.stream, s.held, s.last); err != nil {
		s.end()
	}
	s.held = batch{}
}

// end stops all writing, and counts the held events as missed; writing is held.
func (s *sender) end() {
	for _, i := range s.held.items {
		s.queue.everMissed.add(uint64(i.event.Count())) // how much arrived is not known
	}
	s.held, s.ended = batch{}, true
}

// write sends events and acknowledgements until ctx or the stream ends.
func (s *sender) write(ctx context.Context) {
	s.writing.Lock()
	defer s.writing.Unlock()
	defer s.end()
	for !s.ended {
		select {
		case seq := <-s.acks:
			if s.stream.WriteFrame(frameHead(frameAck, seq)) != nil || s.stream.Flush() != nil {
				return
			}
		default:
		}
		if s.take(); !s.held.empty() {
			s.send()
		} else if !s.wait(ctx) {
			return
		}
	}
}

// wait releases writing until there may be work, and reports whether ctx is still good.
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

// writeBatch sends what was taken. An event that comes again for another
// topic is not sent again: the pointer tells, as last keeps it alive.
func writeBatch(s Stream, b batch, last *delivery.Event) (*delivery.Event, error) {
	if b.missed > 0 {
		if err := s.WriteFrame(frameHead(frameMissed, b.missed)); err != nil {
			return nil, err
		}
	}
	parts := [][]byte{make([]byte, 9), nil}
	for k, i := range b.items {
		kind, body := frameEvent, i.event.Tail
		switch {
		case i.event == last:
			kind, body = frameRepeat, nil
		case !i.event.IsBundle():
			last = i.event
		case k+1 < len(b.items) && b.items[k+1].event.IsBundle():
			kind = frameBundle
		default:
			kind = frameLastBundle
		}
		parts[0][0], parts[1] = kind, body
		binary.BigEndian.PutUint64(parts[0][1:], uint64(i.topic))
		if err := s.WriteFrame(parts...); err != nil {
			return nil, err
		}
	}
	return last, s.Flush()
}
