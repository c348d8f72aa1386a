package delivery

import (
	"math/bits"
	"sync"
	"sync/atomic"

	"floe/transport/ice/proto"
)

// An event is recycled if every receiver took and delivered it at the first attempt. That reduces garbage and keeps the
// memory in the CPU cache. Every other path (a return, a drop, the spool, a tap, a trace) calls [Event.Keep], which
// leaves the event to the garbage collector.

// The bit fields of Event.refs.
const (
	queued   = 1<<29 - 1 // mask for the number of queue slots
	reusable = 1 << 29
	borrowed = 1 << 30 // the publisher has not released the event
)

// spare holds unused events by the bit length of their size.
var spare [bits.UintSize]sync.Pool

// BorrowEvent is like [NewEvent] for an already parsed request, and may reuse an earlier event's memory. The caller
// publishes the event, calls [Event.Release] and must not use it again. A [Sender] must not read it after
// [Receiver.Done].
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

// Keep prevents the event from being recycled.
func (e *Event) Keep() {
	if atomic.LoadInt32(&e.refs)&reusable != 0 {
		atomic.AndInt32(&e.refs, ^reusable)
	}
}

// unref drops a reference, and returns the number of queue slots that still hold the event.
func (e *Event) unref(ref int32) int32 {
	left := atomic.AddInt32(&e.refs, -ref)
	if left == reusable {
		e.pool().Put(e)
	}
	return left & queued
}
