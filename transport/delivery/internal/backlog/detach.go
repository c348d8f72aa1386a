package backlog

import (
	"cmp"
	"context"
	"encoding/json"
	"math"
	"slices"

	"floe/transport/delivery/internal/spool"
)

// A durable backlog can outlive its reader as a saved one. Its events stay where they are on disk.

// NewSaved returns an empty durable backlog without a reader, for [Cursor.Adopt] and [Store.ImportDurable].
func (s *Store) NewSaved(owner json.RawMessage) *Cursor {
	c := s.NewLog(true).Follow(absentReader{s, owner})
	defer c.lock().mu.Unlock()
	c.setDurable(true)
	return c
}

// closedParts returns the parts of a cursor, with the synced events of its live part as the last.
func (c *Cursor) closedParts() []*part {
	last := &part{main: c.live.main.untilSynced(), skip: c.live.skip, ownListed: c.live.ownListed}
	if c.live.own != nil {
		last.own = new(c.live.own.untilSynced())
	}
	if last.size().Events == 0 {
		return c.parts
	}
	return append(slices.Clone(c.parts), last)
}

// untilSynced returns a closed span with the synced events of an open one.
func (s *span) untilSynced() span {
	if s.tape == nil || s.at.Events >= s.tape.synced.Events {
		return s.store.closedSpan(s.stored(), s.at, s.at, 0)
	}
	closed := s.store.closedSpan(s.stored(), s.at, s.tape.synced, s.oldest())
	closed.boundary = s.boundary
	closed.fixed.Gaps = s.tape.gaps
	return closed
}

// HasDurable reports whether an event that is appended now is kept for a durable cursor.
func (l *Log) HasDurable() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.durables > 0
}

// Footprint returns the disk space of saved backlogs. An event that several of them share counts once.
func Footprint(saved []*Cursor) (bytes int64) {
	type extent struct {
		disk     uint64
		from, to int64
	}
	var all []extent
	for _, c := range saved {
		l := c.lock()
		for _, p := range c.parts {
			for s := range p.spans {
				if !s.empty() {
					all = append(all, extent{s.disk.ID(), s.at.Offset, s.fixed.To.Offset})
				}
			}
		}
		l.mu.Unlock()
	}
	slices.SortFunc(all, func(a, b extent) int { return cmp.Or(cmp.Compare(a.disk, b.disk), cmp.Compare(a.from, b.from)) })

	var counted extent
	for _, e := range all {
		if e.disk != counted.disk {
			bytes = spool.Footprint(bytes)
			counted = extent{disk: e.disk}
		}
		bytes += max(0, e.to-max(e.from, counted.to))
		counted.to = max(counted.to, e.to)
	}
	return spool.Footprint(bytes)
}

// Read returns about maxBytes of the events that follow the first skip, and leaves them in the backlog. passed also counts
// the corrupt events among them. It is 0 only at the end.
func (c *Cursor) Read(ctx context.Context, skip int64, maxBytes int) (entries []Entry, passed int64, err error) {
	w, head := c.walk()
	defer discardCaches([]*walker{w})
	if skip < int64(len(head)) {
		return head[skip:], int64(len(head)) - skip, nil
	}
	w.skip(skip - int64(len(head)))

	x := c.log.store.NewExport(maxBytes)
	for more := true; more && x.bytes > 0; {
		var run Run
		run, more, err = x.step([]*walker{w}, math.MaxInt32)
		if err := cmp.Or(err, ctx.Err()); err != nil {
			return nil, 0, err
		}
		entries = append(entries, run.Entries...)
		x.bytes -= totalSize(run.Entries).Bytes()
	}
	return entries, w.moved, nil
}

// skip passes n events without reading or counting them.
func (w *walker) skip(n int64) {
	defer w.cursor.lock().mu.Unlock()
	for len(w.parts) > 0 && w.parts[0].size().Events <= n {
		n -= w.parts[0].size().Events
		w.parts = w.parts[1:]
	}
	if len(w.parts) > 0 {
		w.parts[0].skip += n
	}
}
