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
	r, _ := l.result()
	if r.err != nil {
		return nil, r.err
	}
	l.size = len(r.json)
	return l, nil
}

// Len returns the number of bytes that are left.
func (l *Large) Len() int { return l.size - l.read }

// AppendNext appends the next piece.
func (l *Large) AppendNext(dst []byte) []byte {
	r, cached := l.result() // the same definitions and bytes give the same result
	size := pieceBytes
	if !cached {
		size = max(size, l.size/maxRepeats)
	}

	piece := r.json[l.read:][:min(size, l.Len())]
	l.read += len(piece)
	return append(dst, piece...)
}

// scratch holds buffers in which a result can grow.
var scratch = sync.Pool{New: func() any { return new([]byte) }}

func (l *Large) result() (_ *result, cached bool) {
	c := l.converter
	if r := c.large.find(l.key); r != nil {
		return r, true
	}

	c.oneLarge.Lock()
	defer c.oneLarge.Unlock()
	if r := c.large.find(l.key); r != nil { // another subscriber has converted it meanwhile
		return r, false
	}

	buf := scratch.Get().(*[]byte)
	defer scratch.Put(buf)
	json, err := l.event.appendJSON((*buf)[:0], MaxJSON)
	r := &result{err: err}
	if err == nil {
		*buf, r.json = json, bytes.Clone(json)
	}
	c.large.add(l.key, r)
	return r, false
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
func (r *result) cost() int { return max(len(r.json), pieceBytes) }

// largeCache holds the results that were read most recently. It is safe for concurrent use.
type largeCache struct {
	mu      sync.Mutex
	results map[largeKey]*result
	bytes   int
	uses    uint64 // counts the calls, and so orders the results
}

func (c *largeCache) find(key largeKey) *result {
	c.mu.Lock()
	defer c.mu.Unlock()
	r := c.results[key]
	if r != nil {
		c.uses++
		r.used = c.uses
	}
	return r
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

func (c *largeCache) empty() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.results, c.bytes = nil, 0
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
}
