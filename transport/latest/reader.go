package latest

import "sync"

// Reader is the place of a NATS or HTTP subscription, or of a link within the cluster, in the values of one topic. The zero value
// is before all of them. A wildcard has one for each topic, so an idle reader is small.
type Reader struct {
	topic    *topic
	position uint64
	cursor   *cursor // nil unless a sweep runs, or has got ahead of position
}

// Batch limits one call of [Store.Read].
type Batch struct {
	// Values is the most that it returns. It adds no value once they have Bytes.
	Values, Bytes int
	// Except, unless 0, leaves out the values with that [Value.Publisher].
	Except uint32
}

var cursors = sync.Pool{New: func() any { return new(cursor) }}

// Read appends the next values that a reader lacks. A series of calls that ends with done has all values that had changed before
// its first call, or newer ones. The next call begins another series.
func (s *Store) Read(dst []Value, r *Reader, of Topic, limit Batch) (_ []Value, done bool) {
	s.lock()
	defer s.unlock()
	t := s.find(of.id)
	if t == nil || t.period != of.period {
		*r = Reader{}
		return dst, true
	}

	if r.topic != t {
		*r = Reader{topic: t}
	}
	if r.cursor == nil {
		r.cursor = cursors.Get().(*cursor)
		r.cursor.position = r.position
	}
	c := r.cursor
	if !c.isSweeping() {
		c.beginSweep(t)
	}

	s.batch = batchTaker{values: dst, left: limit}
	c.read(&s.batch)
	dst, s.batch.values = s.batch.values, nil
	s.stats.SkippedForReceivers += c.skipped()

	done = !c.isSweeping()
	if done && len(c.ahead) == 0 {
		r.position = c.position
		r.cursor = nil
		clear(c.buffer)
		*c = cursor{buffer: c.buffer[:0], pending: c.pending}
		cursors.Put(c)
	}
	return dst, done
}

// batchTaker is the [taker] of [Store.Read].
type batchTaker struct {
	values []Value
	left   Batch
}

func (b *batchTaker) wants(v *Value) bool { return v.Publisher == 0 || v.Publisher != b.left.Except }
func (b *batchTaker) admits(*key) bool    { return true }
func (b *batchTaker) isFull() bool        { return b.left.Values <= 0 || b.left.Bytes <= 0 }

func (b *batchTaker) take(s *slot) bool {
	if b.isFull() {
		return false
	}

	b.values = append(b.values, s.value)
	b.left.Values--
	b.left.Bytes -= len(s.value.Tail)
	return true
}
