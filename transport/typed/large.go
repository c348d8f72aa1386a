package typed

import (
	"bytes"
	"crypto/sha256"
	"sync"

	"floe/transport/slice"
)

const (
	// largeBytes limits the results in the large cache.
	largeBytes = 3 * MaxJSON
	// pieceBytes is how much of a large result a subscriber takes at a time.
	pieceBytes = 64 << 10
	// maxRepeats is about how often an event is converted again for a subscriber that is too slow for the cache.
	maxRepeats = 8
)

// Large is the JSON of a large event, to be read in pieces. It is valid as long as the event's bytes are.
//
// It does not hold the JSON, which can be many times as large as the event. Otherwise slow subscribers would either use
// memory without a bound, or use up a budget and delay the others. It copies each piece from a cache, and converts the
// event again if the cache has dropped it.
type Large struct {
	converter  *Converter
	event      event
	key        largeKey
	size, read int
}

func newLarge(c *Converter, ev event) (*Large, error) {
	key := largeKey{definitions: ev.definitions, operation: sha256.Sum256(ev.operation), encaps: sha256.Sum256(ev.encaps)}
	l := &Large{converter: c, event: ev, key: key}

	var err error
	l.use(func(r *result, _ bool) { l.size, err = len(r.json), r.err })
	if err != nil {
		return nil, err
	}
	return l, nil
}

// Len returns the number of bytes that are left.
func (l *Large) Len() int { return l.size - l.read }

// AppendNext appends the next piece.
func (l *Large) AppendNext(dst []byte) []byte {
	l.use(func(r *result, cached bool) { // the same definitions and bytes give the same result
		size := pieceBytes
		if !cached {
			size = max(size, l.size/maxRepeats)
		}

		piece := r.json[l.read:][:min(size, l.Len())]
		l.read += len(piece)
		dst = append(dst, piece...)
	})
	return dst
}

// use passes the event's result to read, which must not keep its JSON. It converts the event unless the result is cached.
func (l *Large) use(read func(r *result, cached bool)) {
	c := l.converter
	if c.large.read(l.key, func(r *result) { read(r, true) }) {
		return
	}

	c.oneLarge.Lock()
	defer c.oneLarge.Unlock()
	if c.large.read(l.key, func(r *result) { read(r, false) }) { // another subscriber has converted it meanwhile
		return
	}

	buf := c.large.takeBuffer()
	r := new(result)
	r.json, r.err = l.event.appendJSON(buf, MaxJSON)
	if len(r.json) < cap(buf)/2 {
		r.json = bytes.Clone(r.json)
		c.large.returnBuffer(buf)
	}
	read(r, false)
	c.large.add(l.key, r)
}

type largeKey struct {
	definitions       *slice.Definitions
	operation, encaps [sha256.Size]byte
}

// result is the outcome of a large conversion. A failure is kept too, because it can take as long.
type result struct {
	json []byte
	err  error
	used uint64 // see largeCache.uses
}

// cost is at least a piece, which limits the number of results.
func (r *result) cost() int { return max(cap(r.json), pieceBytes) }

// largeCache holds the results that were read most recently. It is safe for concurrent use.
type largeCache struct {
	mu      sync.Mutex
	results map[largeKey]*result
	bytes   int
	uses    uint64 // counts the calls, and so orders the results
	// spare is nil, or has room for the next result. Reusing the buffers of large results keeps the heap from doubling.
	spare []byte
}

// read passes a result to f, and reports whether the cache has it.
func (c *largeCache) read(key largeKey, f func(*result)) (found bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	r := c.results[key]
	if r == nil {
		return false
	}

	c.uses++
	r.used = c.uses
	f(r)
	return true
}

// add stores a result that the cache lacks.
func (c *largeCache) add(key largeKey, r *result) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for c.bytes+r.cost() > largeBytes {
		c.dropOldest()
	}

	if c.results == nil {
		c.results = map[largeKey]*result{}
	}
	c.uses++
	r.used = c.uses
	c.results[key] = r
	c.bytes += r.cost()
}

func (c *largeCache) dropOldest() {
	var oldest *result
	var oldestKey largeKey
	for key, r := range c.results {
		if oldest == nil || r.used < oldest.used {
			oldest, oldestKey = r, key
		}
	}

	delete(c.results, oldestKey)
	c.bytes -= oldest.cost()
	if cap(oldest.json) >= MaxJSON {
		c.spare = oldest.json[:0]
	}
}

// takeBuffer returns an empty buffer with room for any result.
func (c *largeCache) takeBuffer() []byte {
	c.mu.Lock()
	buf := c.spare
	c.spare = nil
	c.mu.Unlock()

	if buf == nil {
		return make([]byte, 0, MaxJSON)
	}
	return buf
}

func (c *largeCache) returnBuffer(buf []byte) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.spare = buf
}

func (c *largeCache) empty() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.results = nil
	c.bytes = 0
	c.spare = nil
}
