package typed

import "sync"

const (
	// largeBytes has room for two of the largest results, each with an event of the default size limit.
	largeBytes = 2 * (MaxJSON + 1<<20)
	// largeSlots is several times the number of results that fit, so that few of them share a slot.
	largeSlots = 1 << 12
	// pieceBytes is how much of a large result a subscriber takes at a time.
	pieceBytes = 64 << 10
	// maxRepeats is about how often an event is converted again for a subscriber that is too slow for the cache.
	maxRepeats = 8
)

// largeCache converts a large event once for all subscribers that keep up. It is safe for concurrent use.
type largeCache struct {
	ring ring
	// converting admits one large conversion at a time. That bounds their memory, and leaves a core to other clients.
	converting sync.Mutex
	scratch    []byte // guarded by converting; nil, or has room for any result
}

// result converts an event, unless the ring has its entry.
func (c *largeCache) result(hash uint64, ev *event) entry {
	if e, found := c.ring.find(hash, ev); found {
		return e
	}

	c.converting.Lock()
	defer c.converting.Unlock()
	if e, found := c.ring.find(hash, ev); found { // another subscriber has converted it meanwhile
		return e
	}

	if c.scratch == nil {
		c.scratch = make([]byte, 0, MaxJSON)
	}
	json, err := ev.appendJSON(c.scratch, MaxJSON)
	return c.ring.store(hash, ev, json, err)
}

// Large is the JSON of a large event, to be read in pieces. It is valid as long as the event's bytes are.
//
// It does not hold the JSON, which can be many times as large as the event. Otherwise slow subscribers would either use
// memory without a bound, or use up a budget and delay the others. It copies each piece from a cache, and converts the
// event again if the cache has dropped it.
type Large struct {
	cache *largeCache
	event event
	hash  uint64
	entry entry
	read  int
}

func newLarge(c *largeCache, ev event) (*Large, error) {
	l := &Large{cache: c, event: ev, hash: ev.hash()}
	l.entry = c.result(l.hash, &l.event)
	if l.entry.err != nil {
		return nil, l.entry.err
	}
	return l, nil
}

// Len returns the number of bytes that are left.
func (l *Large) Len() int { return l.entry.json - l.read }

// AppendNext appends the next piece.
func (l *Large) AppendNext(dst []byte) []byte {
	size := pieceBytes
	for {
		end := l.read + min(size, l.Len())
		if out, found := l.cache.ring.appendJSON(dst, &l.entry, l.read, end); found {
			l.read = end
			return out
		}

		l.entry = l.cache.result(l.hash, &l.event) // the same definitions and bytes give the same result
		size = max(pieceBytes, l.entry.json/maxRepeats)
	}
}
