package delivery

import (
	"math/bits"
	"sync"
)

// A bundle is an Event whose Tail holds several events, in a format that only the queue's owner knows. It takes one
// slot, which amortizes the queue's overhead. Counts and limits are in events, but a bundle is dropped as a unit.

// bundleTag marks a bundle in the spool. The record's Cost field then holds the number of events.
const bundleTag = 1 << 63

// spareBundles holds unused bundles by size class.
var spareBundles [4 * bits.UintSize]sync.Pool

// sizeClass rounds a size up by at most a quarter.
func sizeClass(size int) (class, capacity int) {
	size = max(size, 64) - 1
	shift := bits.Len(uint(size)) - 3
	return 4*shift + size>>shift&3, (size>>shift + 1) << shift
}

// BorrowBundle returns a bundle of count events with an empty Tail, to which the
// caller appends at most size bytes. The caller offers it with [Queue.OfferTagged],
// never to a [Topic], and then calls [Event.Release].
func BorrowBundle(count, size int) *Event {
	class, capacity := sizeClass(size)
	ev, _ := spareBundles[class].Get().(*Event)
	if ev == nil {
		ev = &Event{Tail: make([]byte, 0, capacity)}
	}
	*ev = Event{Tail: ev.Tail[:0], bundled: int32(count), refs: reusable | borrowed}
	return ev
}

// IsBundle reports whether the event was made by [BorrowBundle].
func (e *Event) IsBundle() bool { return e.bundled > 0 }

// Count returns the number of events in a bundle, and 1 for any other event.
func (e *Event) Count() int { return max(1, int(e.bundled)) }

// pool returns the pool that takes the event once it is unused.
func (e *Event) pool() *sync.Pool {
	if e.IsBundle() {
		class, _ := sizeClass(cap(e.Tail))
		return &spareBundles[class]
	}
	return &spare[bits.Len(uint(len(e.Tail)))]
}
