package typed

import (
	"bytes"
	"hash/maphash"
	"sync"

	"floe/transport/slice"
)

// Subscribers drift apart by what their sockets hold, so the small cache has room for more than that.
const (
	ringBytes = 8 << 20
	ringSlots = 1 << 14

	// An event below tinyEvent bytes is converted faster than it is found.
	tinyEvent = 128
)

// smallCache holds the JSON of the latest small events, for their other subscribers. Its entries lie in a ring, so that
// storing one allocates nothing. It is safe for concurrent use, and no subscriber waits for it: converting is about as quick.
type smallCache struct {
	mu    sync.Mutex
	ring  []byte // nil before the first entry
	end   uint64 // the number of bytes that the ring has advanced
	slots []ringEntry
}

// ringEntry locates an event's operation, its encapsulation and its JSON, which follow each other in the ring.
type ringEntry struct {
	definitions             *slice.Definitions
	start                   uint64
	operation, encaps, json uint32 // their lengths
}

var slotSeed = maphash.MakeSeed()

// appendJSON converts an event, unless the cache has the result. It fails with ErrTooLarge above smallJSON.
func (c *smallCache) appendJSON(dst []byte, ev *event) ([]byte, error) {
	if len(ev.encaps) < tinyEvent {
		return ev.appendJSON(dst, smallJSON)
	}

	slot := maphash.Bytes(slotSeed, ev.encaps) % ringSlots
	if out, found := c.appendStored(dst, slot, ev); found {
		return out, nil
	}

	out, err := ev.appendJSON(dst, smallJSON)
	if err != nil {
		return dst, err
	}
	c.store(slot, ev, out[len(dst):])
	return out, nil
}

func (c *smallCache) appendStored(dst []byte, slot uint64, ev *event) (_ []byte, found bool) {
	if !c.mu.TryLock() {
		return dst, false
	}
	defer c.mu.Unlock()
	if c.ring == nil {
		return dst, false
	}

	e := &c.slots[slot]
	if overwritten := c.end-e.start > ringBytes; overwritten || e.definitions != ev.definitions {
		return dst, false
	}
	stored := c.ring[e.start%ringBytes:]
	operation, encaps, json := stored[:e.operation], stored[e.operation:][:e.encaps], stored[e.operation+e.encaps:][:e.json]
	if !bytes.Equal(encaps, ev.encaps) || !bytes.Equal(operation, ev.operation) {
		return dst, false
	}
	return append(dst, json...), true
}

func (c *smallCache) store(slot uint64, ev *event, json []byte) {
	if !c.mu.TryLock() {
		return
	}
	defer c.mu.Unlock()
	if c.ring == nil {
		c.ring = make([]byte, ringBytes)
		c.slots = make([]ringEntry, ringSlots)
	}

	size := uint64(len(ev.operation) + len(ev.encaps) + len(json))
	if left := ringBytes - c.end%ringBytes; size > left { // an entry does not wrap around
		c.end += left
	}
	c.slots[slot] = ringEntry{definitions: ev.definitions, start: c.end,
		operation: uint32(len(ev.operation)), encaps: uint32(len(ev.encaps)), json: uint32(len(json))}

	to := c.ring[c.end%ringBytes:]
	to = to[copy(to, ev.operation):]
	to = to[copy(to, ev.encaps):]
	copy(to, json)
	c.end += size
}

func (c *smallCache) empty() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.ring = nil
	c.slots = nil
}
