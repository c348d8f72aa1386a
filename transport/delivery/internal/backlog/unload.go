package backlog

import (
	"encoding/binary"
	"errors"
	"hash/crc32"
)

// A loan has its place on disk, and its reader seldom needs the event again once it has sent it. So while memory is short,
// the reader exchanges the event for a placeholder, whose Tail is only the checksum of the original's.

// minUnload is the size of the smallest event that is worth a read.
const minUnload = 1 << 10

var errNotLoaded = errors.New("the event is no longer in the spool")

// ShouldUnload reports whether memory is too short to keep an event that was sent. The events that are kept thus fill at most
// half of it.
func (s *Store) ShouldUnload(ev *Event) bool {
	return len(ev.Tail) >= minUnload && s.used.Load() > s.config.Memory/2
}

// IsPlaceholder reports whether the event is a result of [Cursor.Unload].
func (e *Event) IsPlaceholder() bool { return e.has(placeholder) }

// Checksum returns the same for an event and for its placeholder.
func (e *Event) Checksum() uint32 {
	if e.IsPlaceholder() {
		return binary.LittleEndian.Uint32(e.Tail)
	}
	return crc32.ChecksumIEEE(e.Tail)
}

// Unload makes the reader the holder of a placeholder instead of a taken event, which it may still read. It returns ev itself
// unless that is a loan.
func (c *Cursor) Unload(ev *Event) *Event {
	p := &Event{Tail: binary.LittleEndian.AppendUint32(nil, ev.Checksum()), flags: placeholder}
	l := c.lock()
	defer l.mu.Unlock()
	i := c.indexOfLoan(ev)
	if i < 0 {
		return ev
	}
	c.loans[i].Event = p
	l.store.Retain(p)
	ev.Keep()
	l.store.Release(ev)
	return p
}

// Load reads the event of a placeholder, which stays the loan. Call it without locks.
func (c *Cursor) Load(p *Event) (*Event, error) {
	l := c.lock()
	i := c.indexOfLoan(p)
	if i < 0 {
		l.mu.Unlock()
		return nil, errNotLoaded
	}
	o := c.loans[i]
	l.mu.Unlock()

	l.store.loading.Lock()
	defer l.store.loading.Unlock()
	b, err := l.store.read(o.disk.Locate(o.from.Events, o.from, o.to), o.from.Events, firstRead, l.survivesStop)
	if err != nil {
		return nil, err
	}
	defer b.release()
	if len(b.entries) == 0 {
		return nil, errNotLoaded
	}
	ev := b.entries[0].Event
	ev.Keep()
	return ev, nil
}
