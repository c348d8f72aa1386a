package delivery

import (
	"fmt"
	"slices"
	"sync/atomic"
	"unsafe"

	"floe/topics"
	"floe/transport/ice/proto"
)

// Event is an immutable event, shared by all its receivers. Only the request header is built per receiver.
//
// Events are kept in Ice's encoding, so that they pass from one Ice application to another byte for byte. The other
// protocol adapters translate.
type Event struct {
	// Tail is the end of an Ice request: operation, mode, context and parameter encapsulation.
	Tail []byte
	// Cost is the numeric value of the context entry "cost", or 0 if there is none.
	Cost int32

	// refs counts the queue slots that hold the event, and has the flags defined in reuse.go. The first reference
	// charges the budget. flags has the bits below. Both are accessed atomically.
	refs, flags int32
	// bundled is the number of events in a bundle, otherwise 0; see bundle.go.
	bundled int32
	// stored lists the event's copies in the spool. It is guarded by Budget.writing.
	stored *location
}

// The bits of Event.flags.
const (
	congested = 1 << iota // the event joined a backlog while the budget was exceeded
	foreign               // see MarkForeign
)

func (e *Event) has(flag int32) bool { return atomic.LoadInt32(&e.flags)&flag != 0 }

// MarkForeign records that the publisher is not an Ice client, and so may not know the interface of the topic's Ice
// subscribers. It returns e. A subscriber that rejects such an event has not failed.
func (e *Event) MarkForeign() *Event {
	atomic.OrInt32(&e.flags, foreign)
	return e
}

// Foreign reports whether [Event.MarkForeign] was called.
func (e *Event) Foreign() bool { return e.has(foreign) }

// NewEvent returns an event with a copy of the given Ice request tail. It fails if the tail is malformed.
func NewEvent(tail []byte) (*Event, error) {
	e, err := proto.ParseTail(tail)
	if err != nil {
		return nil, fmt.Errorf("event: %w", err)
	}
	return &Event{Tail: append([]byte(nil), tail...), Cost: costOf(e.Context)}, nil
}

func costOf(c proto.Context) int32 {
	if text, found := c.Lookup("cost"); found {
		return topics.ParseCost(text)
	}
	return 0
}

// EventFrom returns an event with a copy of e, which is one element of a forward request on a topic link.
func EventFrom(e *proto.Event) (*Event, error) {
	tail := e.AppendTail(slices.Grow([]byte(nil), len(e.Operation)+len(e.Encaps)+len(e.Context)+8))
	parts, err := proto.ParseTail(tail)
	if err != nil {
		return nil, fmt.Errorf("event: %w", err)
	}
	ev := &Event{Tail: tail, Cost: costOf(parts.Context)}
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

const eventOverhead = 64

// memory returns the event's size on the heap.
func (e *Event) memory() int { return cap(e.Tail) + int(unsafe.Sizeof(*e)) }
