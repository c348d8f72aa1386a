package delivery

import (
	"math/bits"
	"sync"
	"sync/atomic"

	"floe/transport/ice/proto"
)

// An event that all its receivers took without a hitch gives its memory to a
// later one. That spares the garbage collector, and keeps the memory in the
// CPU's cache. Every other path (a return, a drop, the spool, a tap, a trace)
// calls [Event.Keep] and leaves the event to the collector.

// The parts of Event.refs.
const (
	queued   = 1<<29 - 1 // the number of places in queues
	reusable = 1 << 29
	borrowed = 1 << 30 // its publisher has not released it
)

// spare holds unused events by the bit length of their size.
var spare [bits.UintSize]sync.Pool

// BorrowEvent is [NewEvent] for a request that was parsed without an error. The
// caller publishes the event, calls [Event.Release] and does not use it again.
// A [Sender] must not read it after [Receiver.Done].
func BorrowEvent(r *proto.Request) *Event {
	n := len(r.Tail)
	ev, _ := spare[bits.Len(uint(n))].Get().(*Event)
	if ev == nil || cap(ev.Tail) < n || cap(ev.Tail) > n+n/4+16 {
		ev = new(Event)
	}
	*ev = Event{Tail: append(ev.Tail[:0], r.Tail...), Cost: costOf(r.Context), refs: reusable | borrowed}
	return ev
}

// Release ends the publisher's use of a borrowed event.
func (e *Event) Release() { e.unref(borrowed) }

// Keep makes sure that the event's memory is never used again.
func (e *Event) Keep() {
	if atomic.LoadInt32(&e.refs)&reusable != 0 {
		atomic.AndInt32(&e.refs, ^reusable)
	}
}

// unref gives up a reference, and returns how many places in queues are left.
func (e *Event) unref(ref int32) int32 {
	left := atomic.AddInt32(&e.refs, -ref)
	if left == reusable {
		e.pool().Put(e)
	}
	return left & queued
}
