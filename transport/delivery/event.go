package delivery

import (
	"fmt"
	"slices"
	"unsafe"

	"floe/topics"
	"floe/transport/ice/proto"
)

// Event is one event on its way. It is built once, never changed, and shared
// by all its receivers; what is copied for each is its header only.
//
// Every face carries events in Ice's own form, so that an event from one Ice
// program reaches another byte for byte; the others translate at their edge.
type Event struct {
	// Tail is operation, mode, context and parameter encapsulation, as they
	// stand at the end of an Ice request.
	Tail []byte
	// Cost is the context's entry "cost" as a number, 0 where absent.
	Cost int32

	// refs counts the places in queues that hold the event: the first charges
	// it to the budget; reuse.go has its flags. congested is 1 once it joined a
	// backlog while the budget was exceeded. Both are accessed atomically.
	refs, congested int32
	// bundled is the number of events in a bundle, otherwise 0; see bundle.go.
	bundled int32
	// stored is its latest copy in the spool; guarded by Budget.writing.
	stored *location
}

// NewEvent returns the event that an Ice tail stands for. The tail is copied
// and may be changed afterwards. An error says what the tail lacks.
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

// EventFrom returns the event that an element of a forward stands for. Its
// bytes are copied.
func EventFrom(e *proto.Event) (*Event, error) {
	tail := e.AppendTail(slices.Grow([]byte(nil), len(e.Operation)+len(e.Encaps)+len(e.Context)+8))
	parts, err := proto.ParseTail(tail)
	if err != nil {
		return nil, fmt.Errorf("event: %w", err)
	}
	return &Event{Tail: tail, Cost: costOf(parts.Context)}, nil
}

// Parts returns what the event is made of. Its slices lie in Tail.
func (e *Event) Parts() proto.Event {
	parts, err := proto.ParseTail(e.Tail)
	if err != nil {
		return proto.Event{} // never: it was parsed before
	}
	return parts
}

// size is what an event counts for in a queue's bound, in bytes: its tail
// and what it costs to keep it.
func (e *Event) size() int { return len(e.Tail) + eventOverhead }

const eventOverhead = 64

// memory is what the event takes on the heap.
func (e *Event) memory() int { return cap(e.Tail) + int(unsafe.Sizeof(*e)) }
