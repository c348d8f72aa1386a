package backlog

import (
	"cmp"
	"context"
	"errors"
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
	cursor            *Cursor
	parts             []*part
	reordered         uint64
	head              int   // number of entries copied from the head
	start, moved, bad int64 // the cursor's passed; how many events follow; how many of those are corrupt
	cause             error
}

// NewExport returns an export of about maxBytes at most.
func (s *Store) NewExport(maxBytes int) *Export { return &Export{store: s, bytes: max(1, maxBytes)} }

// Add copies about maxEvents of the first events of the cursors, unless the export is full. An event that several of
// them share is copied once.
func (x *Export) Add(ctx context.Context, cursors []*Cursor, maxEvents int) (runs []Run, err error) {
	var walkers []*walker
	for _, c := range cursors {
		if x.bytes <= 0 {
			break
		}
		w, head := c.walk()
		if walkers = append(walkers, w); len(head) > 0 {
			runs = append(runs, Run{Entries: head, Shares: []Share{{Cursor: c, To: len(head)}}})
			x.bytes -= totalSize(head).Bytes()
		}
	}
	x.walkers = append(x.walkers, walkers...)
	defer func() {
		x.runs = append(x.runs, runs...)
		for _, w := range walkers {
			for _, p := range w.parts {
				for s := range p.spans {
					s.discardCache()
				}
			}
		}
	}()
	for maxEvents = max(1, maxEvents); maxEvents > 0 && x.bytes > 0; {
		run, more, err := x.step(walkers, int64(maxEvents))
		if err = cmp.Or(err, ctx.Err()); err != nil || !more {
			return runs, err
		}
		if len(run.Entries) > 0 {
			runs, maxEvents = append(runs, run), maxEvents-len(run.Entries)
			x.bytes -= totalSize(run.Entries).Bytes()
		}
	}
	return runs, nil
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
	s, l := p.span, p.cursor.lock()
	defer l.mu.Unlock()
	switch {
	case s.inMemory():
		entries = s.tape.entries(s.at, until, x.bytes)
		defer x.store.releaseAll(entries)
	case len(s.cache) > 0:
		entries = slices.Clone(s.cache[:min(int64(len(s.cache)), until-p.at)])
	case p.reordered != p.cursor.reordered:
		return nil, errChanged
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
		p.moved, p.bad, p.cause = p.moved+n, p.bad+n, err
	}
	for _, e := range entries {
		e.Event.Keep()
	}
	return entries, nil
}

var errChanged = errors.New("the backlog changed during its hand-over")

// Remove takes the exported events out of their backlogs, so that no crash brings them back, and returns how many each
// cursor gave up. After an error they all stay.
func (x *Export) Remove() (map[*Cursor]int, error) {
	s := x.store
	s.writing.Lock()
	defer s.writing.Unlock()
	x.walkers = slices.DeleteFunc(x.walkers, func(w *walker) bool { return w.head == 0 && w.moved == 0 })
	x.each(func(w *walker, c *Cursor) {
		c.exported, c.entryOutdated = w.start+w.moved-c.passed, true
		c.log.markDirty()
	})
	var err error
	if slices.ContainsFunc(x.walkers, func(w *walker) bool { return !w.cursor.Durable() }) {
		err = s.Commit()
	} else {
		defer func() { _ = s.Commit() }() // a durable entry trails its cursor, and a failure only repeats events
	}
	s.shedding.Lock()
	defer s.shedding.Unlock()
	x.each(func(w *walker, c *Cursor) {
		if c.reordered != w.reordered || len(c.head) < w.head {
			err = cmp.Or(err, errChanged)
		}
	})
	removed := map[*Cursor]int{}
	var losses []loss
	x.each(func(w *walker, c *Cursor) {
		if c.exported = 0; err != nil {
			c.entryOutdated = true
			c.log.needCommit()
			return
		}
		before, itemized := c.size().Events, c.itemized
		c.itemized = false
		c.dropHead(max(0, len(c.head)-w.head), len(c.head)) // later returns are in front of them
		c.drop(w.start + w.moved - c.passed)
		c.noteProgress()
		gone := before - c.size().Events
		bad := min(w.bad, gone)
		c.itemized, c.lost, removed[c] = itemized, c.lost+uint64(bad), int(gone-bad)
		if bad > 0 {
			losses = append(losses, loss{c, bad, w.cause})
		}
	})
	x.walkers = nil
	report(losses...)
	return removed, err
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

func (x *Export) each(visit func(*walker, *Cursor)) {
	for _, w := range x.walkers {
		l := w.cursor.lock()
		visit(w, w.cursor)
		l.mu.Unlock()
	}
}

// Import adds runs to the backlogs of cursors in surviving logs, each in order and with one copy on disk. They go before the
// events that this process has appended. If the spool does not take them, they wait in memory and go last. Import
// returns when they would survive a crash, or the disk has failed.
func (s *Store) Import(runs []Run) {
	s.writing.Lock()
	_, _ = s.measure() // measure reports its errors, and the writes fail too
	cursors := map[*Cursor]struct{}{}
	for _, run := range runs {
		if len(run.Shares) > 0 {
			s.importRun(run)
		}
		for _, share := range run.Shares {
			cursors[share.Cursor] = struct{}{}
		}
	}
	s.writing.Unlock()
	s.keeper.wake()
	if s.config.Sync > 0 && cmp.Or(s.sync(), s.Commit()) != nil {
		s.syncer.wake() // it retries both
	}
	for c := range cursors {
		c.reader.Changed()
	}
	s.AwaitMemory()
}

// ImportDurable is like Import for durable cursors. It fails unless the events would survive a crash.
func (s *Store) ImportDurable(runs []Run) error {
	runs = slices.DeleteFunc(runs, func(run Run) bool { return len(run.Shares) == 0 })
	var size spool.Pos
	for _, run := range runs {
		size = size.Add(totalSize(run.Entries))
	}
	if err := s.Admit(size.Offset, true); err != nil {
		return err
	}
	defer s.keeper.wake()
	if err := s.importSynced(runs); err != nil {
		return err
	}
	err := s.Commit()
	for _, run := range runs {
		for _, share := range run.Shares {
			share.Cursor.reader.Changed()
		}
	}
	return err
}

// importSynced adds the runs once all are synced, so that a failure leaves no gap in a backlog.
func (s *Store) importSynced(runs []Run) error {
	s.writing.Lock()
	defer s.writing.Unlock()
	_, _ = s.measure() // measure reports its errors, and the writes fail too
	failure, positions := s.lastFailure.Load(), make([][]spool.Pos, len(runs))
	for i, run := range runs {
		var disk *spool.Log
		disk, positions[i] = s.importLog(run)
		if err := s.writeAdmitted(disk, positions[i][0], run.Entries, func() {}); err != nil {
			return err
		}
	}
	if s.sync() != nil || s.lastFailure.Load() != failure { // see Ticket.Wait
		return *s.lastFailure.Load()
	}
	for i, run := range runs {
		disk := run.Shares[0].Cursor.log.imports
		for _, share := range run.Shares {
			c := share.Cursor
			l := c.lock()
			if !c.closed {
				events := s.closedSpan(disk, positions[i][share.From], positions[i][share.To], run.Entries[share.From].At)
				c.insertClosed(events, run.Source, share.Older)
				c.setBehind(l.survivesCrash)
				c.starved = false
				l.markDirty()
			}
			l.mu.Unlock()
		}
	}
	return nil
}

// importLog returns the log for a run, and the positions that its events and its end will have there.
func (s *Store) importLog(run Run) (*spool.Log, []spool.Pos) {
	first := run.Shares[0].Cursor.log
	if first.imports == nil {
		first.imports = s.spool.NewLog(true)
	}
	disk := first.imports
	positions := []spool.Pos{disk.End()}
	for i, e := range run.Entries {
		positions = append(positions, positions[i].Add(e.Event.size()))
	}
	return disk, positions
}

func (s *Store) importRun(run Run) {
	disk, positions := s.importLog(run)
	err := s.write(disk, positions[0], run.Entries, func() {})
	for _, share := range run.Shares {
		c := share.Cursor
		l := c.lock()
		switch c.importsInMemory = err != nil || c.importsInMemory && !c.live.own.empty(); {
		case c.closed:
		case c.importsInMemory:
			for _, e := range run.Entries[share.From:share.To] {
				c.appendOwn(e)
			}
		default:
			events := s.closedSpan(disk, positions[share.From], positions[share.To], run.Entries[share.From].At)
			c.insertClosed(events, run.Source, share.Older)
			c.setBehind(l.survivesCrash)
			l.markDirty()
		}
		c.starved = false
		l.mu.Unlock()
	}
}

// insertClosed adds imported events before the live part. That only delays events that the manifest lists, so the
// reservation stays safe.
func (c *Cursor) insertClosed(s span, source string, older bool) {
	parts, i := c.parts, len(c.parts)
	for i > 0 && (source == "" || parts[i-1].source != source) {
		i--
	}
	if i == 0 && !older {
		i, source = len(parts), ""
	}
	if i > 0 && parts[i-1].source == source && parts[i-1].main.disk == s.disk && parts[i-1].main.fixed.To == s.at {
		parts[i-1].main.fixed = s.fixed
	} else {
		c.discardCaches()
		parts = slices.Insert(parts, i, &part{main: s, source: source})
	}
	c.setParts(parts)
	c.entryOutdated = true
	c.reordered++
}
