package backlog

import (
	"errors"
	"slices"
	"time"

	"floe/transport/delivery/internal/spool"
)

// The committer is the worker that changes the manifest. It syncs no segment, so a reservation costs one sync, whatever
// other backlogs there are.

const (
	// forgetAfter is how long readers wait for a manifest that cannot be written, before it is deleted.
	forgetAfter = 2 * time.Second
	// If it cannot be deleted either, a reader's listed events hold up its newer ones. They are dropped after minStuck if
	// they are the minority, and otherwise after maxStuck.
	minStuck = 10 * time.Second
	maxStuck = time.Minute
)

// needCommit makes the committer visit the log.
func (l *Log) needCommit() {
	l.markDirty()
	l.store.committer.wake()
}

func (l *Log) markDirty() {
	if !l.dirty {
		l.dirty = true
		l.store.dirty.add(l)
	}
}

// unlist deletes entries from the manifest.
func (s *Store) unlist(ids []uint64) {
	s.unlisted.add(ids...)
	s.committer.wake()
}

// plan is a change of the manifest, and what follows once it is durable.
type plan struct {
	spool.Change
	now     int64
	frozen  bool // list no further events, since their readers could get no reservations
	logs    []*Log
	grants  []grant
	deleted []uint64
}

type grant struct {
	cursor   *Cursor
	entry    *spool.Backlog // nil if the cursor leaves the manifest
	limit    int64
	adopted  uint64
	awaited  bool
	retained []need
}

func (s *Store) commitStep() time.Duration {
	if s.Commit() != nil {
		return recheck
	}
	return noWork
}

// Commit writes the pending changes of the manifest now.
func (s *Store) Commit() error {
	s.committing.Lock()
	defer s.committing.Unlock()
	began := time.Now()
	p := &plan{Change: spool.NewChange(), now: s.Now(), frozen: !s.failingSince.IsZero()}
	err := errHung
	if !s.commits.busy.Load() {
		err = s.commit(p)
	}
	if s.commitsFail.Store(err != nil); err == nil {
		s.failingSince, s.stuckSince = time.Time{}, time.Time{}
		p.grant()
		if p.frozen {
			p.repeat(s)
			s.committer.wake()
		}
		return nil
	}
	s.config.Failed(err)
	if !p.frozen {
		s.failingSince = began
	}
	if s.stuckSince.IsZero() {
		s.stuckSince = began
	}
	awaited := slices.ContainsFunc(p.grants, func(g grant) bool { return g.awaited })
	mayForget := awaited && !errors.Is(err, errHung) && time.Since(s.failingSince) >= forgetAfter
	if mayForget && s.commits.do(s.spool.Forget, nil) == nil { // without a manifest, nothing can be delivered twice
		s.stuckSince = time.Time{}
		p.grant()
	} else {
		s.unblock(err)
	}
	p.repeat(s)
	return err
}

func (s *Store) commit(p *plan) error {
	s.followClock()
	p.logs = s.dirty.take()
	for _, l := range p.logs {
		p.addLog(l)
	}
	p.deleted = append(p.deleted, s.unlisted.take()...)
	for _, id := range p.deleted {
		p.Backlogs[id] = nil
	}
	if len(p.Backlogs)+len(p.Ends) == 0 && !p.frozen {
		return nil
	}
	for _, g := range p.grants {
		if g.entry != nil {
			g.entry.Owner = g.cursor.reader.Owner()
		}
	}
	began := time.Now()
	err := s.commits.do(func() error { return s.spool.Commit(p.Change) }, nil)
	s.slowCommits.Store(err == nil && time.Since(began) > slowCommit)
	return err
}

// addLog adds the log's end together with all cursors that have passed their reservations. They could do so only beyond
// the previous end, so the two must change atomically.
func (p *plan) addLog(l *Log) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.dirty = false
	needsEnd := false
	for _, c := range l.cursors {
		if p.frozen && !c.hasEntry() && !p.Clean {
			continue
		}
		own := c.live.own
		ownGrew := (c.behind() || c.durable) && own != nil && own.tape.synced != own.tape.recorded
		if ownGrew || c.outdated(p.now) {
			p.addCursor(c)
		}
		needsEnd = needsEnd || c.behind() || c.durable
	}
	if needsEnd {
		p.addEnd(&l.tape)
	}
}

func (p *plan) addEnd(t *tape) {
	if !p.frozen || p.Clean {
		t.recorded = t.synced
	}
	p.Ends[t.stored().ID()] = spool.End{To: t.recorded, Gaps: t.gaps, Correction: t.log.store.correctionOf(t.disk)}
}

// addCursor adds the cursor's entry. A lower limit applies at once, and a higher one when the change is durable.
func (p *plan) addCursor(c *Cursor) {
	g := grant{cursor: c, adopted: c.adopted, awaited: c.awaitsGrant}
	p.deleted, c.replaces, c.entryOutdated = append(p.deleted, c.replaces...), nil, false
	switch {
	case c.durable && (c.behind() || !p.Clean):
		g.entry = c.durableEntry()
		g.retained = slices.Collect(c.needs)
	case c.behind():
		if c.reserved = c.wanted(p.now); p.Clean {
			c.reserved = 0
		}
		g.entry, g.limit = c.entry(c.reserved), c.passed+c.reserved
		if !c.hasEntry() || g.limit < c.limit {
			c.setEntry(true)
			c.limit = g.limit
		}
	}
	if g.entry != nil && c.live.own != nil {
		p.addEnd(c.live.own.tape)
	}
	p.Backlogs[c.id], p.grants = g.entry, append(p.grants, g)
}

// entry describes the cursor's parts without their first events.
func (c *Cursor) entry(skip int64) *spool.Backlog {
	b := new(spool.Backlog)
	for _, p := range c.parts {
		if n := p.size().Events; skip >= n {
			skip -= n
			continue
		}
		b.Parts, skip = append(b.Parts, p.asPart(skip)), 0
	}
	b.Parts = append(b.Parts, c.live.asPart(skip))
	return b
}

func (p *plan) grant() {
	for _, g := range p.grants {
		c := g.cursor
		l := c.lock()
		if g.adopted == c.adopted {
			c.setEntry(g.entry != nil)
			c.limit = g.limit
			c.retained = g.retained
		}
		if c.awaitsGrant || g.awaited {
			c.grantedAt = l.store.Now()
		}
		starved := c.starved
		c.awaitsGrant, c.starved = false, false
		l.watch()
		l.store.needSweep()
		l.mu.Unlock()
		if starved {
			c.reader.Changed()
		}
	}
}

// repeat makes the next plan cover all that this one did.
func (p *plan) repeat(s *Store) {
	s.unlisted.add(p.deleted...)
	for _, g := range p.grants {
		l := g.cursor.lock()
		g.cursor.entryOutdated = true
		l.mu.Unlock()
	}
	for _, l := range p.logs {
		l.mu.Lock()
		l.markDirty()
		l.mu.Unlock()
	}
}

// unblock drops listed events that have held up newer ones for too long.
func (s *Store) unblock(cause error) {
	stuck := time.Since(s.stuckSince)
	if stuck < minStuck {
		return
	}
	var losses []loss
	s.eachCursor(func(c *Cursor) {
		if c.durable || !c.starved || !c.hasEntry() || c.passed < c.limit {
			return
		}
		recorded := c.recordedEvents()
		if newer := c.size().Events - recorded; newer >= recorded || newer > 0 && stuck >= maxStuck {
			losses = append(losses, c.lose(cause, c.dropRecorded))
			c.droppedUntil = min(c.droppedUntil, c.limit)
		}
	})
	report(losses...)
}

func (c *Cursor) dropRecorded() {
	for p := range c.allParts {
		for s := range p.spans {
			if end := s.recordedEnd(); end.Events > s.at.Events {
				p.skip = max(0, p.skip-s.sizeUntil(end).Events)
				s.moveTo(end)
			}
		}
	}
	c.setParts(nil)
}
