package backlog

import (
	"sort"
	"sync"

	"floe/transport/delivery/internal/spool"
)

// A chunk fills the allocator's size class of 1536 bytes.
const (
	chunkSlots = 47
	chunkBytes = 1536
	slotBytes  = 32
	// pooledChunks keeps the chunks of long backlogs out of the pool, where they would survive a GC cycle uncounted.
	pooledChunks = 32
)

type slot struct {
	Entry
	readers int // the number of spans that begin here
}

type chunk struct {
	base  spool.Pos // of the first slot
	slots [chunkSlots]slot
}

var chunks = sync.Pool{New: func() any { return new(chunk) }}

// tape is a growing sequence of events, of which the newest are in memory and older ones on disk. It counts its spans
// by where they begin, so that neither an append nor the freeing of an event has to visit them. Its Log's lock guards it.
type tape struct {
	log   *Log
	disk  *spool.Log // nil until it is needed; see stored
	owner *Cursor    // set if the events are for this cursor alone

	// Memory has the events from first to end. Any event before written that a span needs is on disk. The manifest lists
	// no event from recorded on. recorded <= synced <= written <= end, and first <= written.
	first, end                spool.Pos
	recorded, synced, written spool.Pos
	gaps                      []spool.Gap // never modified in place

	chunks         []*chunk
	onDisk, atEnd  int   // the numbers of spans that begin before first, and at end
	inspectedUntil int64 // end.Offset when the keeper was last told of the tape's size
	syncing        bool  // the tape is in Store.unsynced
	securing       bool  // the tape is in Store.unsecured
	outrun         bool  // the last result of isOutrun
}

func (t *tape) stored() *spool.Log {
	if t.disk == nil {
		t.disk = t.log.store.spool.NewLog(t.log.survivesStop)
	}
	return t.disk
}

// len returns the number of entries in memory.
func (t *tape) len() int { return int(t.end.Records() - t.first.Records()) }

// memory estimates the heap size of the events, assuming that no other tape shares them.
func (t *tape) memory() int { return t.end.Sub(t.first).Bytes() + t.len()*slotBytes }

// slot returns the slot at a position in memory.
func (t *tape) slot(p spool.Pos) *slot {
	i := uint(p.Records() - t.chunks[0].base.Records())
	return &t.chunks[i/chunkSlots].slots[i%chunkSlots]
}

func (t *tape) append(e Entry) {
	if n := len(t.chunks); n == 0 || t.end.Records()-t.chunks[n-1].base.Records() == chunkSlots {
		c := chunks.Get().(*chunk)
		c.base, t.chunks = t.end, append(t.chunks, c)
		t.log.store.charge(chunkBytes)
	}
	*t.slot(t.end) = slot{e, t.atEnd}
	t.end, t.atEnd = t.end.Add(e.Event.size()), 0
	t.log.store.admit(e.Event, t)
	if t.log.durables > 0 {
		t.needSecuring(e.Event.size().Offset)
	}
	if t.log.survivesCrash {
		t.log.watch()
		t.watchSize()
	}
}

// count adds n to the number of spans that begin at p.
func (t *tape) count(p spool.Pos, n int) {
	switch {
	case p.Events == t.end.Events:
		t.atEnd += n
	case p.Events < t.first.Events:
		t.onDisk += n
	default:
		t.slot(p).readers += n
	}
}

// take is the fast path of [Cursor.Take], for a span in memory that needs no reservation.
func (t *tape) take(s *span, dst []Entry, maxEntries, maxBytes int) []Entry {
	at := s.at
	for n := 0; n < maxEntries && at.Events < t.end.Events; n++ {
		slot := t.slot(at)
		if maxBytes -= len(slot.Event.Tail); n == 0 {
			slot.readers--
		} else if maxBytes < 0 {
			break
		}
		dst = append(dst, slot.Entry)
		if lastReader := t.onDisk == 0 && slot.readers == 0 && at.Events == t.first.Events; lastReader {
			t.remove(slot)
			at = t.first
		} else {
			t.log.store.Retain(slot.Event)
			at = at.Add(slot.Event.size())
		}
	}
	if at.Events > s.at.Events {
		s.at, s.boundary = at, at
		if t.count(at, 1); t.disk != nil {
			t.log.store.needSweep()
		}
	}
	return dst
}

// trim frees the events that all spans have passed.
func (t *tape) trim() {
	for t.onDisk == 0 && t.first.Events < t.end.Events && t.slot(t.first).readers == 0 {
		t.pop()
	}
}

// evict frees the written events before the given number. Their spans continue from disk.
func (t *tape) evict(before int64) {
	if before = min(before, t.written.Events); t.first.Events >= before {
		return
	}
	for _, s := range t.spans {
		if s.inMemory() && !s.empty() {
			s.since = s.oldest()
		}
	}
	for t.first.Events < before {
		t.pop()
	}
	t.log.watch()
}

func (t *tape) pop() {
	s := t.slot(t.first)
	ev := s.Event
	t.remove(s)
	t.log.store.Release(ev)
}

// remove takes the first slot out of memory, and makes the caller the holder of its event.
func (t *tape) remove(s *slot) {
	c := t.chunks[0]
	t.first, t.onDisk = t.first.Add(s.Event.size()), t.onDisk+s.readers
	if t.first.Events > t.written.Events {
		t.written = t.first
	}
	s.Event = nil
	if t.first.Events < t.end.Events && s != &c.slots[chunkSlots-1] {
		return
	}
	t.log.store.refund(chunkBytes)
	if n := len(t.chunks); n <= pooledChunks {
		copy(t.chunks, t.chunks[1:])
		t.chunks[n-1], t.chunks = nil, t.chunks[:n-1]
		chunks.Put(c)
	} else {
		t.chunks[0], t.chunks = nil, t.chunks[1:]
	}
}

// seek returns the first position in memory whose number is at least event, or the end.
func (t *tape) seek(event int64) spool.Pos {
	return t.search(func(p spool.Pos) bool { return p.Events >= event })
}

// search returns the first position in memory that satisfies reached, or the end.
func (t *tape) search(reached func(spool.Pos) bool) spool.Pos {
	p := t.first
	if i := sort.Search(len(t.chunks), func(i int) bool { return reached(t.chunks[i].base) }); i > 1 {
		p = t.chunks[i-1].base
	}
	for p.Events < t.end.Events && !reached(p) {
		p = p.Add(t.slot(p).Event.size())
	}
	return p
}

// entries returns those from a position in memory up to the event with the number until: as many as fit in the given
// bytes, and at least one if there is any. The caller becomes their holder.
func (t *tape) entries(p spool.Pos, until int64, bytes int) (list []Entry) {
	for p.Events < min(until, t.end.Events) {
		e := t.slot(p).Entry
		size := e.Event.size()
		if bytes -= size.Bytes(); bytes < 0 && len(list) > 0 {
			break
		}
		t.log.store.Retain(e.Event)
		list, p = append(list, e), p.Add(size)
	}
	return list
}
