package backlog

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"maps"
	"slices"
	"time"

	"floe/transport/delivery/internal/spool"
)

// Found is what an earlier process left in the spool.
type Found struct {
	// Saved has the newest backlog first. A crash during an adoption can leave two for one owner, and each is adopted in
	// front of the previous one.
	Saved []Saved
	// Clean reports whether that process called [Store.Save].
	Clean bool
	// Discarded is the size of the files that belong to no backlog. They are deleted in the background.
	Discarded int64
	// Corrupt and SetAside are as in spool.Found.
	Corrupt  error
	SetAside []string
}

// Saved is a backlog of an earlier process. It stays in the spool until it is adopted or its cursor is closed.
type Saved struct {
	Owner  json.RawMessage
	Cursor *Cursor
}

// absentReader is the reader of a saved backlog.
type absentReader struct {
	store *Store
	owner json.RawMessage
}

func (absentReader) Changed()                       {}
func (r absentReader) Lost(events int, cause error) { r.store.config.LostSaved(r.owner, events, cause) }
func (r absentReader) Owner() json.RawMessage       { return r.owner }

// Open loads the spool.
func (s *Store) Open() (Found, error) {
	s.writing.Lock()
	defer s.writing.Unlock()
	var loaded spool.Found
	if err := s.writes.do(func() (err error) { loaded, err = s.spool.Load(); return err }, nil); err != nil {
		return Found{}, err
	}
	found := Found{Clean: loaded.Clean, Corrupt: loaded.Corrupt, SetAside: loaded.SetAside}
	for _, id := range slices.Backward(slices.Sorted(maps.Keys(loaded.Backlogs))) {
		b := loaded.Backlogs[id]
		c := s.NewLog(true).Follow(absentReader{s, b.Owner})
		c.id = id
		c.manifestEntry = manifestEntry{listing: listed, savesOwner: true}
		if b.Durable {
			c.setDurable(true)
			defer s.syncer.wake()
		}
		c.setParts(s.loadParts(b.Parts, loaded.Logs))
		s.lastID.Store(max(s.lastID.Load(), id))
		found.Saved = append(found.Saved, Saved{b.Owner, c})
	}
	before := s.spool.Used()
	s.needSweep()
	s.sweep()
	found.Discarded = before - s.spool.Used()
	_, _ = s.measure() // measure reports its errors, and the store can run without the spool
	s.keeper.wake()
	return found, nil
}

func (s *Store) loadParts(stored []spool.Part, logs map[uint64]*spool.Log) (parts []*part) {
	for _, from := range stored {
		p := &part{main: s.loadSpan(&from.Main, logs), skip: from.Skip}
		if from.Own != nil {
			p.own = new(s.loadSpan(from.Own, logs))
			p.ownListed = p.own.at.Events
		}
		if p.settle(); p.size().Events > 0 {
			parts = append(parts, p)
		}
	}
	return parts
}

// Adopt puts a saved backlog before the cursor's events, and closes the saved cursor. The next commit replaces the one
// with the other in the manifest. A durable backlog makes the cursor durable, even if the spool is off.
//
// saved may also be a durable cursor whose reader has ended, and has returned its loans. It gives up its synced events.
func (c *Cursor) Adopt(saved *Cursor) {
	s := c.log.store
	s.adopting.Lock()
	defer s.adopting.Unlock()

	from := saved.lock()
	durable := saved.durable
	head := saved.head
	parts := saved.closedParts()
	saved.head = nil
	saved.headSize = spool.Pos{}
	saved.setParts(nil)
	saved.reordered++
	ids := saved.detach()
	from.mu.Unlock()

	c.Return(head)
	l := c.lock()
	defer l.mu.Unlock()
	if durable && !c.durable {
		c.setDurable(true)
	}
	c.prepend(parts...)

	c.replaces = append(c.replaces, ids...)
	c.adopted++
	c.setBehind(l.survivesCrash)
	c.setEntry(true)
	c.limit = c.passed
	l.needCommit()
}

// Pin makes [Store.Save] keep the cursor's owner even if no event waits.
func (c *Cursor) Pin() {
	defer c.lock().mu.Unlock()
	c.savesOwner = true
}

// Save writes the backlogs of all surviving logs for the next process, and closes the store. Nothing may be appended or
// taken any more. It returns the number of events that it saved, apart from [Saved] ones, and why others are lost.
// committed is false if it could not write the manifest.
func (s *Store) Save(ctx context.Context) (saved int, committed bool, cause error) {
	defer context.AfterFunc(ctx, func() {
		s.writes.abort()
		s.syncs.abort()
		s.commits.abort()
	})()
	defer s.Close()
	s.stopWorkers()
	s.writing.Lock()
	defer s.writing.Unlock()
	s.syncing.Lock()
	defer s.syncing.Unlock()
	s.committing.Lock()
	defer s.committing.Unlock()

	cause = s.flushAll(ctx)
	s.eachCursor(func(c *Cursor) {
		if !c.log.survivesStop {
			return
		}
		for sp := range c.live.spans {
			sp.tape.synced = sp.tape.written
		}
		events := c.closedSize().Add(c.live.sizeUntil(func(sp *span) spool.Pos { return sp.tape.written })).Events
		events += int64(len(c.loans))
		if _, absent := c.reader.(absentReader); !absent {
			saved += int(events)
		}
		c.setBehind(events > 0 || c.savesOwner)
		c.entryOutdated = true
		c.log.markDirty()
	})
	p := &plan{Change: spool.NewChange(), now: s.Now(), frozen: !s.failingSince.IsZero()}
	p.Clean = true
	if err := s.commit(p); err != nil {
		return 0, false, err
	}
	// The segments come last, so that a slow disk costs only their protection against a power loss.
	if err := s.syncs.do(s.spool.Sync, nil); err != nil && saved > 0 {
		s.config.Failed(err)
	}
	s.deleteDrained()
	return saved, true, cause
}

// deleteDrained deletes drained segments for a moment. The next start deletes the rest.
func (s *Store) deleteDrained() {
	const limit = 100 * time.Millisecond
	if s.sweep(); s.deletes.busy.Load() {
		return
	}
	_ = newLane(limit).do(func() (err error) {
		for began, found := time.Now(), true; found && err == nil && time.Since(began) < limit; {
			found, err = s.spool.DeleteOne()
		}
		return err
	}, nil)
}

// flushAll writes all waiting events of surviving logs. If the spool is full, the oldest of the largest backlogs make room.
func (s *Store) flushAll(ctx context.Context) (cause error) {
	if deadline, ok := ctx.Deadline(); ok { // leave time to write the manifest
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, time.Until(deadline)*3/4)
		defer cancel()
	}
	for {
		var f flush
		s.eachCursor(func(c *Cursor) {
			c.setBehind(c.log.survivesStop)
			if !c.behind() {
				return
			}
			if len(c.head) > 0 {
				f.heads = append(f.heads, c)
			}
			for sp := range c.live.spans {
				if t := sp.tape; t.written != t.end && (t.owner == c || c.index == 0) {
					f.add(t)
				}
			}
		})
		err := s.flush(f, func() bool { return ctx.Err() != nil })
		if cause = cmp.Or(err, cause); !errors.Is(err, errSpoolFull) || !s.makeRoom() {
			return cause
		}
	}
}
