package backlog

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"floe/transport/delivery/internal/spool"
)

// Run is consecutive events for one or more cursors.
type Run struct {
	Entries []Entry
	Shares  []Share
	// Source names the store that an imported run comes from.
	Source string
}

// Share gives Entries[From:To] of a [Run] to a cursor.
type Share struct {
	Cursor   *Cursor
	From, To int
	// Older makes an import put the events, and those that follow from their source, before all closed parts.
	Older bool
}

// Export copies the first events of cursors, so that they can be removed together and moved to another store. Their
// readers must take none meanwhile. It is not safe for concurrent use.
type Export struct {
	store   *Store
	bytes   int // how much may still be added
	walkers []*walker
	runs    []Run
}

// walker is a copy of a cursor that moves without effect.
type walker struct {
	cursor    *Cursor
	parts     []*part
	reordered uint64
	head      int   // number of entries copied from the head
	start     int64 // the cursor's passed
	moved     int64 // the events that the walker has passed since
	corrupt   int64 // how many of the moved events are corrupt
	cause     error
}

// NewExport returns an export of about maxBytes at most.
func (s *Store) NewExport(maxBytes int) *Export { return &Export{store: s, bytes: max(1, maxBytes)} }

// Add copies about maxEvents of the first events of the cursors, unless the export is full. An event that several of
// them share is copied once.
func (x *Export) Add(ctx context.Context, cursors []*Cursor, maxEvents int) (runs []Run, err error) {
	add := func(run Run) {
		runs = append(runs, run)
		x.runs = append(x.runs, run)
		x.bytes -= totalSize(run.Entries).Bytes()
	}

	var walkers []*walker
	for _, c := range cursors {
		if x.bytes <= 0 {
			break
		}
		w, head := c.walk()
		walkers = append(walkers, w)
		if len(head) > 0 {
			add(Run{Entries: head, Shares: []Share{{Cursor: c, To: len(head)}}})
		}
	}
	x.walkers = append(x.walkers, walkers...)
	defer discardCaches(walkers)

	for left := max(1, maxEvents); left > 0 && x.bytes > 0; {
		run, more, err := x.step(walkers, int64(left))
		if err := cmp.Or(err, ctx.Err()); err != nil {
			return runs, err
		}
		if !more {
			break
		}
		if len(run.Entries) > 0 {
			add(run)
			left -= len(run.Entries)
		}
	}

	// Remove checks this too, but by then another node has taken the durable events, and would again at each attempt.
	return runs, checkCopied(walkers, runs)
}

func discardCaches(walkers []*walker) {
	for _, w := range walkers {
		for _, p := range w.parts {
			for s := range p.spans {
				s.discardCache()
			}
		}
	}
}

func (c *Cursor) walk() (*walker, []Entry) {
	defer c.lock().mu.Unlock()
	w := &walker{cursor: c, reordered: c.reordered, head: len(c.head), start: c.passed}
	for p := range c.allParts {
		if p.size().Events == 0 {
			continue
		}
		clone := *p
		if p.own != nil {
			clone.own = new(*p.own)
		}
		for s := range clone.spans {
			s.copied, s.cache = true, nil
		}
		w.parts = append(w.parts, &clone)
	}
	for _, e := range c.head {
		e.Event.Keep()
	}
	return w, slices.Clone(c.head)
}

// place is where a walker stands.
type place struct {
	*walker
	span      *span
	disk      *spool.Log
	at, until int64 // the events that come from the span in a row
	own       bool
}

// place returns false at the end of the backlog.
func (w *walker) place() (place, bool) {
	defer w.cursor.lock().mu.Unlock()
	for ; len(w.parts) > 0; w.parts = w.parts[1:] {
		p := w.parts[0]
		p.settle()
		if s, run := p.next(); s != nil {
			at := s.at.Events
			return place{w, s, s.stored(), at, at + min(run, s.end().Events-at), s == p.own}, true
		}
	}
	return place{}, false
}

// before orders places so that walkers meet: events for one cursor come first, and then the oldest.
func (p place) before(q place) bool {
	if p.own != q.own {
		return p.own
	}
	moreParts := cmp.Compare(len(q.parts), len(p.parts))
	return cmp.Or(moreParts, cmp.Compare(p.disk.ID(), q.disk.ID()), cmp.Compare(p.at, q.at)) < 0
}

// step moves the walker that is furthest behind, with those that it catches up with. The run is empty if it had to read.
func (x *Export) step(walkers []*walker, maxEvents int64) (run Run, more bool, err error) {
	var places []place
	var first place
	for _, w := range walkers {
		if p, ok := w.place(); ok {
			if places = append(places, p); len(places) == 1 || p.before(first) {
				first = p
			}
		}
	}
	if len(places) == 0 {
		return run, false, nil
	}
	// Closed spans with different ends may number the same events differently.
	places = slices.DeleteFunc(places, func(p place) bool {
		return p.disk != first.disk || p.span.fixed.To != first.span.fixed.To
	})
	// A walker with fewer parts may be behind the first. Moving it along would skip its events in between.
	places = slices.DeleteFunc(places, func(p place) bool { return p.at < first.at })
	until := first.at + maxEvents
	for _, p := range places {
		until = min(until, p.until)
	}
	if run.Entries, err = x.entries(first, until); err != nil {
		return run, false, err
	}
	end := first.at + int64(len(run.Entries))
	to := first.span.at.Add(totalSize(run.Entries))
	for _, p := range places {
		if p.at < end {
			run.Shares = append(run.Shares, Share{Cursor: p.cursor, From: int(p.at - first.at), To: len(run.Entries)})
			l := p.cursor.lock()
			p.span.moveTo(to)
			l.mu.Unlock()
			p.moved += end - p.at
		}
	}
	return run, true, nil
}

// entries returns the next entries at a place. If they are on disk, it reads them for the next call instead.
func (x *Export) entries(p place, until int64) (entries []Entry, err error) {
	s := p.span
	l := p.cursor.lock()
	defer l.mu.Unlock()

	switch {
	case s.inMemory():
		entries = s.tape.entries(s.at, until, x.bytes)
		defer x.store.releaseAll(entries)
	case len(s.cache) > 0:
		entries = slices.Clone(s.cache[:min(int64(len(s.cache)), until-p.at)])
	case p.reordered != p.cursor.reordered:
		return nil, ErrChanged
	default:
		event, extent := s.unread()
		l.mu.Unlock()
		b, err := x.store.read(extent, event, int64(min(x.bytes, maxRead)), true)
		defer b.release()
		l.mu.Lock()

		corrupt, proven := errors.AsType[*spool.CorruptError](err)
		if !proven {
			s.fill(b)
			return nil, err
		}

		before := p.parts[0].size().Events
		s.passBoundary(corrupt.Next)
		n := before - p.parts[0].size().Events
		p.moved += n
		p.corrupt += n
		p.cause = err
	}

	for _, e := range entries {
		e.Event.Keep()
	}
	return entries, nil
}

var (
	// ErrChanged means that the exported events are no longer the first of their backlog.
	ErrChanged = errors.New("the backlog changed during its hand-over")
	// ErrNotCopied means that an export has passed events without copying them.
	ErrNotCopied = errors.New("the hand-over would remove events that it has not copied, so they stay on this node; this is a bug in floe")
)

// checkCopied returns an error unless each event that a walker has passed is in its cursor's shares, or is corrupt. It
// does not read the cursors, so events that expire or are dropped meanwhile do not affect it.
func checkCopied(walkers []*walker, runs []Run) error {
	copied := map[*Cursor]int64{}
	for _, run := range runs {
		for _, share := range run.Shares {
			inRun := min(share.To, len(run.Entries)) - max(share.From, 0)
			copied[share.Cursor] += int64(inRun)
		}
	}

	for _, w := range walkers {
		passed := int64(w.head) + w.moved
		if passed != copied[w.cursor]+w.corrupt {
			return fmt.Errorf("%w (%d passed, %d copied, %d corrupt)", ErrNotCopied, passed, copied[w.cursor], w.corrupt)
		}
	}
	return nil
}

// Remove takes the exported events out of their backlogs, so that no crash brings them back, and returns how many each
// cursor gave up. After an error they all stay.
func (x *Export) Remove() (map[*Cursor]int, error) {
	if err := checkCopied(x.walkers, x.runs); err != nil {
		return nil, err
	}
	x.walkers = slices.DeleteFunc(x.walkers, func(w *walker) bool { return w.head == 0 && w.moved == 0 })
	defer func() { x.walkers = nil }()

	s := x.store
	s.writing.Lock()
	defer s.writing.Unlock()

	x.each((*walker).markExported)
	var err error
	if slices.ContainsFunc(x.walkers, func(w *walker) bool { return !w.cursor.Durable() }) {
		err = s.Commit()
	} else {
		defer func() { _ = s.Commit() }() // a durable entry trails its cursor, and a failure only repeats events
	}

	s.shedding.Lock()
	defer s.shedding.Unlock()

	if err := cmp.Or(err, x.checkUnchanged()); err != nil {
		x.each((*walker).unmarkExported)
		return nil, err
	}

	removed := map[*Cursor]int{}
	var losses []loss
	x.each(func(w *walker) {
		gone := w.dropExported()

		corrupt := min(w.corrupt, gone)
		w.cursor.lost += uint64(corrupt)
		removed[w.cursor] = int(gone - corrupt)
		if corrupt > 0 {
			losses = append(losses, loss{w.cursor, corrupt, w.cause})
		}
	})
	report(losses...)
	return removed, nil
}

// checkUnchanged returns ErrChanged if the exported events are no longer the first of their cursors.
func (x *Export) checkUnchanged() (err error) {
	x.each(func(w *walker) {
		if w.cursor.reordered != w.reordered || len(w.cursor.head) < w.head {
			err = ErrChanged
		}
	})
	return err
}

// lead returns how many events the walker is ahead of its cursor, which may have dropped some meanwhile.
func (w *walker) lead() int64 { return w.start + w.moved - w.cursor.passed }

// markExported makes the next commit leave the exported events out of the manifest.
func (w *walker) markExported() {
	c := w.cursor
	c.exported = w.lead()
	c.entryOutdated = true
	c.log.markDirty()
}

func (w *walker) unmarkExported() {
	c := w.cursor
	c.exported = 0
	c.entryOutdated = true
	c.log.needCommit()
}

// dropExported removes the exported events that the cursor still has, and returns their number.
func (w *walker) dropExported() int64 {
	c := w.cursor
	c.exported = 0
	before := c.size().Events

	itemized := c.itemized
	c.itemized = false
	c.dropHead(max(0, len(c.head)-w.head), len(c.head)) // later returns are in front of them
	c.drop(w.lead())
	c.noteProgress()
	c.itemized = itemized

	return before - c.size().Events
}

// PutBack undoes [Export.Remove].
func (x *Export) PutBack() {
	entries := map[*Cursor][]Entry{}
	for _, run := range x.runs {
		for _, share := range run.Shares {
			entries[share.Cursor] = append(entries[share.Cursor], run.Entries[share.From:share.To]...)
		}
	}
	for c, list := range entries {
		for _, e := range list {
			x.store.Retain(e.Event)
		}
		c.Return(list)
	}
}

// each visits the walkers, each with its cursor locked.
func (x *Export) each(visit func(*walker)) {
	for _, w := range x.walkers {
		l := w.cursor.lock()
		visit(w)
		l.mu.Unlock()
	}
}
