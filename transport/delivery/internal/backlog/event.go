package backlog

import (
	"encoding/binary"
	"math/bits"
	"slices"
	"sync"
	"sync/atomic"
	"unsafe"

	"floe/transport/delivery/internal/spool"
)

// Event is an immutable event, or a bundle of several. It is counted once, however many logs and readers hold it.
type Event struct {
	// Tail is the end of an Ice request: operation, mode, context and parameter encapsulation.
	Tail []byte
	// Cost is the numeric value of the context entry "cost", or 0 if there is none.
	Cost int32

	refs, flags int32     // accessed atomically
	bundled     int32     // the number of events in a bundle, otherwise 0
	stored      *location // guarded by Store.writing
}

// The bit fields of Event.refs. The first holder charges the store. A reusable event is recycled after the last, which
// reduces garbage and keeps the memory in the CPU cache.
const (
	holders  = 1<<29 - 1
	reusable = 1 << 29
	borrowed = 1 << 30 // the publisher has not released the event
)

// The bits of Event.flags.
const (
	congested = 1 << iota // the event joined a backlog while memory was full
	foreign
	noted       // Tail ends with a note and its length
	outruns     // see outrun.go
	placeholder // see unload.go
	oneway
	oddCost
)

// The tag of a record in a surviving log has the flags foreign, reusableTag and notedTag, and in a cursor's own log also the
// number of the shared event that follows it. In other logs it is the caller's. bundleTag marks a bundle, whose Cost is
// then its number of events.
const (
	reusableTag = 1
	placeShift  = 2
	notedTag    = 1 << 62
	bundleTag   = 1 << 63
)

// spare holds unused events by size class.
var spare [8 * bits.UintSize]sync.Pool

// sizeClass rounds a size up by at most an eighth.
func sizeClass(size int) (class, capacity int) {
	size = max(size, 32) - 1
	shift := bits.Len(uint(size)) - 4
	return 8*shift + size>>shift&7, (size>>shift + 1) << shift
}

// Borrow returns an event with an empty Tail, to which the caller appends at most size bytes. If bundled is not 0, it is
// a bundle of that many events. The caller ends its use with [Event.Release].
func Borrow(bundled, size int) *Event {
	class, capacity := sizeClass(size)
	ev, _ := spare[class].Get().(*Event)
	if ev == nil || cap(ev.Tail) < size {
		ev = &Event{Tail: make([]byte, 0, capacity)}
	}
	*ev = Event{Tail: ev.Tail[:0], bundled: int32(bundled), refs: reusable | borrowed}
	return ev
}

// Release ends the use of a borrowed event.
func (e *Event) Release() { e.unref(borrowed) }

// Keep leaves the event to the garbage collector.
func (e *Event) Keep() {
	if atomic.LoadInt32(&e.refs)&reusable != 0 {
		atomic.AndInt32(&e.refs, ^reusable)
	}
}

// unref drops a reference, and returns the number of holders left.
func (e *Event) unref(ref int32) int32 {
	left := atomic.AddInt32(&e.refs, -ref)
	if left == reusable {
		class, _ := sizeClass(cap(e.Tail))
		spare[class].Put(e)
	}
	return left & holders
}

func (e *Event) has(flag int32) bool { return atomic.LoadInt32(&e.flags)&flag != 0 }

// MarkForeign sets a mark that surviving logs store with the event.
func (e *Event) MarkForeign() { atomic.OrInt32(&e.flags, foreign) }

// Foreign reports whether [Event.MarkForeign] was called.
func (e *Event) Foreign() bool { return e.has(foreign) }

// MarkOneway sets a mark that is not stored. No other goroutine may have the event yet.
func (e *Event) MarkOneway() { e.flags |= oneway }

// Oneway reports whether [Event.MarkOneway] was called.
func (e *Event) Oneway() bool { return e.has(oneway) }

// MarkOddCost is like [Event.MarkOneway], with another mark.
func (e *Event) MarkOddCost() { e.flags |= oddCost }

// OddCost reports whether [Event.MarkOddCost] was called.
func (e *Event) OddCost() bool { return e.has(oddCost) }

// WithNote returns a copy of the event with a note, which replaces any other. Surviving logs store it.
func (e *Event) WithNote(note []byte) *Event {
	tail, _ := e.Split()
	length := binary.LittleEndian.AppendUint32(nil, uint32(len(note)))
	return &Event{Tail: slices.Concat(tail, note, length), Cost: e.Cost, flags: atomic.LoadInt32(&e.flags)&foreign | noted}
}

// Split returns the original tail, and the note or nil.
func (e *Event) Split() (tail, note []byte) {
	if !e.has(noted) {
		return e.Tail, nil
	}
	end := len(e.Tail) - 4
	start := end - int(binary.LittleEndian.Uint32(e.Tail[end:]))
	return e.Tail[:start], e.Tail[start:end]
}

// IsBundle reports whether the event is a bundle.
func (e *Event) IsBundle() bool { return e.bundled > 0 }

// Count returns the number of events in a bundle, and 1 for any other event.
func (e *Event) Count() int { return max(1, int(e.bundled)) }

// memory returns the event's size on the heap.
func (e *Event) memory() int { return cap(e.Tail) + int(unsafe.Sizeof(*e)) }

// size returns the space that the event takes in a log.
func (e *Event) size() spool.Pos { return sizeOf(len(e.Tail), e.Count()) }

func sizeOf(bytes, events int) spool.Pos {
	return spool.Pos{Offset: spool.Size(bytes), Events: int64(events), Extra: int64(events - 1)}
}

// Entry is an event in a log.
type Entry struct {
	Event *Event
	// At is the arrival time; see [Store.Now].
	At int64
	// Tag is below 1<<63. Surviving logs use it themselves.
	Tag uint64
}

func totalSize(entries []Entry) (size spool.Pos) {
	for _, e := range entries {
		size = size.Add(e.Event.size())
	}
	return size
}

func (e Entry) record(survivesStop bool) spool.Record {
	r := spool.Record{At: e.At, Tag: e.Tag, Cost: e.Event.Cost, Data: e.Event.Tail}
	if survivesStop && e.Event.Foreign() {
		r.Tag |= foreign
	}
	if survivesStop && e.Event.has(noted) {
		r.Tag |= notedTag
	}
	if survivesStop && atomic.LoadInt32(&e.Event.refs)&reusable != 0 {
		r.Tag |= reusableTag
	}
	if e.Event.IsBundle() {
		r.Tag, r.Cost = r.Tag|bundleTag, e.Event.bundled
	}
	return r
}

func bundledIn(r *spool.Record) int {
	if r.Tag&bundleTag == 0 {
		return 0
	}
	return int(r.Cost)
}

// entryOf returns a borrowed copy of a record. It is recycled only if the original could be, since a reader may use any
// other event for as long as it likes.
func entryOf(r *spool.Record, survivesStop bool) Entry {
	ev, tag := Borrow(bundledIn(r), len(r.Data)), r.Tag&^bundleTag
	ev.Tail = append(ev.Tail, r.Data...)
	if !ev.IsBundle() {
		ev.Cost = r.Cost
	}
	if wasReusable := ev.IsBundle() || survivesStop && tag&reusableTag != 0; !wasReusable {
		ev.Keep()
	}
	if survivesStop {
		if ev.flags = int32(tag & foreign); tag&notedTag != 0 {
			ev.flags |= noted
		}
		tag &^= foreign | reusableTag | notedTag
	}
	return Entry{ev, r.At, tag}
}
