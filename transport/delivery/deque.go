package delivery

import (
	"iter"
	"sync"
	"unsafe"
)

// slot holds one queued event and its arrival time, in nanoseconds on the queue's clock.
type slot struct {
	ev  *Event
	at  int64
	tag uint64
}

// A chunk fills the allocator's size class of 1536 bytes.
const (
	chunkSlots = 63
	chunkBytes = 1536
	slotBytes  = int(unsafe.Sizeof(slot{}))
)

type chunk struct {
	prev, next *chunk
	slots      [chunkSlots]slot
}

var chunks = sync.Pool{New: func() any { return new(chunk) }}

// deque is a double-ended queue of events. It grows and shrinks a chunk at a time, so that a thousand queues of one
// topic never double at the same moment. An empty deque holds no memory.
type deque struct {
	budget      *Budget // charged for the chunks; may be nil
	first, last *chunk
	from, to    int // first.slots[from] is the front, last.slots[to-1] the back
	n, bytes    int
	events      int // exceeds n if there are bundles
	popped      int // total number of popFront calls
}

func (d *deque) front() *slot { return &d.first.slots[d.from] }

// memory estimates the heap size of the events, assuming that no other queue shares them.
func (d *deque) memory() int { return d.bytes + d.n*slotBytes }

func (d *deque) pushBack(s slot) {
	switch {
	case d.n == 0:
		d.first = d.newChunk(nil, nil)
		d.last, d.from, d.to = d.first, 0, 0
	case d.to == chunkSlots:
		d.last.next = d.newChunk(d.last, nil)
		d.last, d.to = d.last.next, 0
	}
	d.last.slots[d.to] = s
	d.to++
	d.n++
	d.events += s.ev.Count()
	d.bytes += s.ev.size()
}

func (d *deque) pushFront(s slot) {
	switch {
	case d.n == 0:
		d.first = d.newChunk(nil, nil)
		d.last, d.from, d.to = d.first, chunkSlots, chunkSlots
	case d.from == 0:
		d.first.prev = d.newChunk(nil, d.first)
		d.first, d.from = d.first.prev, chunkSlots
	}
	d.from--
	d.first.slots[d.from] = s
	d.n++
	d.events += s.ev.Count()
	d.bytes += s.ev.size()
}

func (d *deque) popFront() slot {
	c := d.first
	s := d.remove(&c.slots[d.from])
	d.popped++
	d.from++
	if d.n == 0 || d.from == chunkSlots {
		d.first, d.from = c.next, 0
		d.free(c)
	}
	return s
}

func (d *deque) popBack() slot {
	c := d.last
	d.to--
	s := d.remove(&c.slots[d.to])
	if d.n == 0 || d.to == 0 {
		d.last, d.to = c.prev, chunkSlots
		d.free(c)
	}
	return s
}

func (d *deque) remove(at *slot) slot {
	s := *at
	at.ev = nil
	d.n--
	d.events -= s.ev.Count()
	d.bytes -= s.ev.size()
	return s
}

func (d *deque) newChunk(prev, next *chunk) *chunk {
	d.budget.charge(chunkBytes)
	c := chunks.Get().(*chunk)
	c.prev, c.next = prev, next
	return c
}

// free recycles a chunk that was taken off either end.
func (d *deque) free(c *chunk) {
	if d.n == 0 {
		d.first, d.last = nil, nil
	} else {
		d.first.prev, d.last.next = nil, nil
	}
	d.budget.refund(chunkBytes)
	if d.n < pooledSlots {
		c.prev, c.next = nil, nil
		chunks.Put(c)
	}
}

// pooledSlots keeps the chunks of long backlogs out of the pool, where they would survive a GC cycle without counting
// against the budget.
const pooledSlots = 16 * chunkSlots

// all yields the events from front to back.
func (d *deque) all() iter.Seq[slot] {
	return func(yield func(slot) bool) {
		c, i := d.first, d.from
		for range d.n {
			if i == chunkSlots {
				c, i = c.next, 0
			}
			if !yield(c.slots[i]) {
				return
			}
			i++
		}
	}
}
