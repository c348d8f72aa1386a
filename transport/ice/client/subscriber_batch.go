package client

import (
	"slices"
	"time"

	"floe/transport/delivery"
	"floe/transport/ice/proto"
)

// batching reports whether events wait for the flush interval.
func (s *subscriber) batching() bool {
	return s.batch && !s.receiver.Durable() && !s.receiver.CarriesValues()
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

// FlushDelay returns how long events wait for a batch. Package delivery does not count that time as a backlog.
func (s *subscriber) FlushDelay() time.Duration {
	if s.batch {
		return s.client.config.FlushInterval
	}
	return 0
}

// Urge implements [delivery.Sender].
func (s *subscriber) Urge() {
	if s.batch {
		s.flush(true)
	}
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
		notCopied += b.tail(ev.Tail)
	}
	b.buf = proto.EndBatch(b.buf, start, len(b.events), notCopied)
	for _, ev := range b.events {
		b.entries = append(b.entries, entry{event: ev, end: b.size})
	}
}
