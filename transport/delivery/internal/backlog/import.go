package backlog

import (
	"cmp"
	"slices"

	"floe/transport/delivery/internal/spool"
)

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
