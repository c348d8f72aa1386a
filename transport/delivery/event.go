package delivery

import (
	"fmt"

	"floe/transport/delivery/internal/backlog"
	"floe/transport/delivery/internal/spool"
	"floe/transport/ice/proto"
)

// Event is an immutable event, shared by all its receivers. Only the request header is built per receiver.
//
// Events are kept in Ice's encoding, so that they pass from one Ice application to another byte for byte. The other
// protocol adapters translate.
//
// It has two fields. Tail is the end of an Ice request: operation, mode, context and parameter encapsulation. Cost is the
// numeric value of the context entry "cost", or 0 if there is none.
type Event backlog.Event

func (e *Event) core() *backlog.Event { return (*backlog.Event)(e) }

// MarkForeign records that the publisher is not an Ice client, and so may not know the interface of the topic's Ice
// subscribers. It returns e. A subscriber that rejects such an event has not failed.
func (e *Event) MarkForeign() *Event {
	e.core().MarkForeign()
	return e
}

// Foreign reports whether [Event.MarkForeign] was called.
func (e *Event) Foreign() bool { return e.core().Foreign() }

// WithNote returns a copy of a link's event with a note for its [Sender], which stays with it in the spool and through
// a hand-over. No publisher can set one. The note follows the request in Tail, so use [Event.Parts] to send the event.
func (e *Event) WithNote(note []byte) *Event { return (*Event)(e.core().WithNote(note)) }

// Split returns the tail without a note, and the note or nil.
func (e *Event) Split() (tail, note []byte) { return e.core().Split() }

// NewEvent returns an event with a copy of the given Ice request tail. It fails if the tail is malformed.
func NewEvent(tail []byte) (*Event, error) {
	e, err := proto.ParseTail(tail)
	if err != nil {
		return nil, fmt.Errorf("event: %w", err)
	}
	ev := &Event{Tail: append([]byte(nil), tail...)}
	ev.readCost(e.Context)
	return ev, nil
}

// EventFrom returns an event with a copy of e, which is one element of a forward request on a topic link.
func EventFrom(e *proto.Event) (*Event, error) {
	ev, err := BorrowFrom(e)
	if err != nil {
		return nil, err
	}
	ev.Keep()
	ev.Release()
	return ev, nil
}

// BorrowFrom is like [EventFrom], under the rules of [BorrowEvent].
func BorrowFrom(e *proto.Event) (*Event, error) {
	ev := (*Event)(backlog.Borrow(0, len(e.Operation)+len(e.Encaps)+len(e.Context)+8))
	ev.Tail = e.AppendTail(ev.Tail)
	parts, err := proto.ParseTail(ev.Tail)
	if err != nil {
		return nil, fmt.Errorf("event: %w", err)
	}
	ev.readCost(parts.Context)
	if string(e.Operation) == "message" { // a link does not carry the mark, but this is the operation that floe makes up
		ev.MarkForeign()
	}
	return ev, nil
}

// Parts returns the decoded event. Its slices alias Tail.
func (e *Event) Parts() proto.Event {
	parts, err := proto.ParseTail(e.Tail)
	if err != nil {
		return proto.Event{} // unreachable: the constructor parsed the tail
	}
	return parts
}

// size returns the bytes that the event counts against a queue's limit: its tail plus a fixed overhead.
func (e *Event) size() int { return len(e.Tail) + eventOverhead }

const eventOverhead = spool.Overhead

// BorrowEvent is like [NewEvent] for an already parsed request, and may reuse an earlier event's memory. The caller
// publishes the event, calls [Event.Release] and must not use it again. A [Sender] must not read it after
// [Receiver.Done].
func BorrowEvent(r *proto.Request) *Event {
	ev := (*Event)(backlog.Borrow(0, len(r.Tail)))
	ev.Tail = append(ev.Tail, r.Tail...)
	ev.readCost(r.Context)
	return ev
}

// Release ends the publisher's use of a borrowed event.
func (e *Event) Release() { e.core().Release() }

// Keep prevents the event from being recycled.
func (e *Event) Keep() { e.core().Keep() }

// BorrowBundle returns a bundle of count events with an empty Tail, to which the caller appends at most size bytes, in
// a format that only the queue's owner knows. The caller offers it with [Queue.OfferTagged], never to a [Topic], and then
// calls [Event.Release]. Counts and limits are in events, but a bundle is queued and dropped as a unit.
// With a count of 0 it returns an ordinary event, whose Tail and Cost the caller completes; see [BorrowEvent].
func BorrowBundle(count, size int) *Event { return (*Event)(backlog.Borrow(count, size)) }

// IsBundle reports whether the event was made by [BorrowBundle].
func (e *Event) IsBundle() bool { return e.core().IsBundle() }

// Count returns the number of events in a bundle, and 1 for any other event.
func (e *Event) Count() int { return e.core().Count() }
