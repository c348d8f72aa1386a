package typed

import (
	"bytes"
	"hash/maphash"
	"sync"

	"floe/transport/slice"
)

// ring holds the results of the latest conversions, for the other subscribers of their events. Each overwrites the oldest,
// so storing one allocates nothing. It is safe for concurrent use.
type ring struct {
	size      uint64 // in bytes
	slotCount uint64

	mu    sync.RWMutex
	data  []byte  // nil before the first entry
	slots []entry // by the event's hash
	end   uint64  // the number of bytes that the ring has advanced
}

// entry locates an event's operation, its encapsulation and its JSON, which follow each other in a ring. A copy is valid
// until the ring has passed its start.
type entry struct {
	definitions             *slice.Definitions
	start                   uint64
	operation, encaps, json int // their lengths
	// err replaces the JSON. A failure is kept too, because it can take as long.
	err error
}

var hashSeed = maphash.MakeSeed()

func (e *event) hash() uint64 { return maphash.Bytes(hashSeed, e.encaps) }

// find returns the entry of an equal event.
func (r *ring) find(hash uint64, ev *event) (_ entry, found bool) {
	r.mu.RLock()
	defer r.mu.RUnlock()
	if r.data == nil {
		return entry{}, false
	}

	e := r.slots[hash%r.slotCount]
	if e.definitions != ev.definitions || r.hasPassed(&e) {
		return entry{}, false
	}

	stored := r.data[e.start%r.size:]
	operation, encaps := stored[:e.operation], stored[e.operation:][:e.encaps]
	return e, bytes.Equal(encaps, ev.encaps) && bytes.Equal(operation, ev.operation)
}

func (r *ring) hasPassed(e *entry) bool { return r.end-e.start > r.size }

// appendJSON appends the bytes from:to of an entry's JSON, unless the ring has passed the entry.
func (r *ring) appendJSON(dst []byte, e *entry, from, to int) (_ []byte, found bool) {
	r.mu.RLock()
	defer r.mu.RUnlock()
	if r.hasPassed(e) {
		return dst, false
	}

	json := r.data[e.start%r.size:][e.operation+e.encaps:]
	return append(dst, json[from:to]...), true
}

// store adds the result of a conversion, whose JSON must fit into the ring. If the event does not fit beside it, the JSON
// is stored alone, and only the returned entry leads to it.
func (r *ring) store(hash uint64, ev *event, json []byte, err error) entry {
	operation, encaps := ev.operation, ev.encaps
	fits := uint64(len(operation)+len(encaps)+len(json)) <= r.size
	if !fits {
		operation, encaps = nil, nil
	}

	r.mu.Lock()
	defer r.mu.Unlock()
	if r.data == nil {
		r.data = make([]byte, r.size)
		r.slots = make([]entry, r.slotCount)
	}

	size := uint64(len(operation) + len(encaps) + len(json))
	if left := r.size - r.end%r.size; size > left { // an entry does not wrap around
		r.end += left
	}
	e := entry{definitions: ev.definitions, start: r.end, operation: len(operation), encaps: len(encaps), json: len(json), err: err}
	if fits {
		r.slots[hash%r.slotCount] = e
	}

	to := r.data[r.end%r.size:]
	to = to[copy(to, operation):]
	to = to[copy(to, encaps):]
	copy(to, json)
	r.end += size
	return e
}

// empty releases the ring's memory.
func (r *ring) empty() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.data = nil
	r.slots = nil
	r.end += 2 * r.size // passes the entries that subscribers still hold
}
