// Package backlog stores the events that wait for readers, in memory and on disk. Start with [Log] and [Cursor].
//
// A log holds each event once, and a reader is a cursor in it, so a reader that does not move costs neither time nor
// writes. The logs of a [Store] share a limit of memory and one spool. A log may be made to survive a stop, and
// no crash brings back an event that was taken, unless its cursor is durable. The package does not know who its readers
// are or how they deliver. ../../DESIGN.md has the argument.
package backlog

import (
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"floe/transport/delivery/internal/spool"
)

// Config configures a [Store]. Only SpoolBytes, Sync, Beside and Wall may be zero.
type Config struct {
	FS spool.FS
	// Memory and SpoolBytes limit the bytes in memory and on disk.
	Memory, SpoolBytes int64
	// Sync is the age from which events of surviving logs survive a crash. If it is zero, only [Store.Save] keeps them.
	Sync time.Duration
	// Stall is how long a disk operation may take before the spool counts as hung.
	Stall time.Duration
	// Beside returns the size of other files that count towards SpoolBytes. It may read the disk.
	Beside func() int64
	// Wall is the system's clock. The default is time.Now.
	Wall func() time.Time

	// Failed reports a failed disk operation, Corrupt a record that is lost, and Full that events lack the space to
	// survive a crash. They must not call the store.
	Failed        func(error)
	Corrupt, Full func()
	// LostSaved is [Reader.Lost] for a [Saved] backlog.
	LostSaved func(owner []byte, events int, cause error)
}

// Store holds logs within the limits of memory and disk. It runs goroutines only while it has work, and is safe for
// concurrent use.
//
// Lock order: writing, shedding, syncing, committing, a reader's own locks, adopting, one log's lock, mu.
type Store struct {
	config Config
	clock
	spool *spool.Spool

	used     atomic.Int64 // bytes in memory
	excess   atomic.Int64 // bytes tolerated beyond the limit; see survey
	alarm    atomic.Int64 // the keeper is woken when used exceeds this
	capacity atomic.Int64 // spool size limit, adjusted for free disk space and beside
	beside   atomic.Int64 // the last result of Config.Beside
	count    atomic.Int64 // len(logs)
	caches   atomic.Int64 // number of spans that have read ahead
	lastID   atomic.Uint64

	diskBound atomic.Bool // the free disk space sets capacity, rather than Config.SpoolBytes

	// Each worker has a lane for its disk operations, a mutex if others use that lane too, and lists of its work.
	keeper, syncer, committer, reader, deleter worker
	writes, syncs, commits, reads, deletes     *lane
	writing, syncing, committing, reading      turn
	loading                                    turn // comes before reading, so that the reader waits for at most one Load

	watched, dirty    list[*Log]
	swollen, unsynced list[*tape]
	toRead            list[*Cursor]
	unlisted          list[uint64]

	reviewScheduled, reviewDue, sweepDue, slowCommits, slowWrites, deletesFail atomic.Bool

	securing
	shares shares

	// Guarded by writing.
	draining           bool        // the keeper is spooling until usage falls to lowMark
	space              spool.Space // as last measured, less what was written since
	writeErr           error       // last write error; writes fail with it until retryAt
	retryAt, checkedAt time.Time
	flushedAt          int64

	// Guarded by committing: since when commits fail, and since when no reservation could be granted.
	failingSince, stuckSince time.Time

	shedding sync.Mutex
	adopting sync.Mutex // held while parts move between cursors

	mu   sync.Mutex
	logs map[*Log]struct{} // those that have cursors
}

// New returns an empty store. If its directory may exist, call [Store.Open] before the first use.
func New(c Config) *Store {
	s := &Store{config: c, clock: newClock(c.Wall), spool: spool.New(c.FS), logs: map[*Log]struct{}{}}
	s.keeper.step, s.syncer.step, s.committer.step = s.keep, s.syncStep, s.commitStep
	s.reader.step, s.deleter.step, s.securer.step = s.readStep, s.deleteStep, s.secureStep
	for _, l := range []**lane{&s.writes, &s.syncs, &s.commits, &s.reads, &s.deletes} {
		*l = newLane(c.Stall)
	}
	s.writing, s.syncing, s.committing, s.reading = make(turn, 1), make(turn, 1), make(turn, 1), make(turn, 1)
	s.loading = make(turn, 1)
	s.alarm.Store(s.mark(highMark))
	return s
}

// Close stops the workers and unlocks the spool. It saves nothing.
func (s *Store) Close() {
	s.stopWorkers()
	s.commits.abort()
	s.syncs.abort()
	_ = s.writes.do(func() error { s.spool.Close(); return nil }, nil) // a hung spool is unlocked at exit
	s.writes.abort()
}

func (s *Store) stopWorkers() {
	s.reads.abort()
	s.deletes.abort()
	for _, w := range []*worker{&s.securer, &s.keeper, &s.syncer, &s.committer, &s.reader, &s.deleter} {
		w.stop()
	}
	s.endRound(s.beginRound(true), ErrStopped)
}

// Spool returns the bytes on disk, and their limit.
func (s *Store) Spool() (used, limit int64) {
	beside := s.beside.Load()
	return s.spool.Used() + beside, s.capacity.Load() + beside
}

// register records whether a log has cursors.
func (s *Store) register(l *Log) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(l.cursors) == 0 {
		delete(s.logs, l)
	} else {
		s.logs[l] = struct{}{}
	}
	s.count.Store(int64(len(s.logs)))
}

func (s *Store) allLogs() []*Log {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.AppendSeq(make([]*Log, 0, len(s.logs)), maps.Keys(s.logs))
}

// eachCursor calls visit for each cursor, under the lock of its log.
func (s *Store) eachCursor(visit func(*Cursor)) {
	for _, l := range s.allLogs() {
		l.mu.Lock()
		for _, c := range l.cursors {
			visit(c)
		}
		l.mu.Unlock()
	}
}

// Readers returns the readers of all cursors that have waiting events.
func (s *Store) Readers() (readers []Reader) {
	s.eachCursor(func(c *Cursor) {
		if c.size().Events > 0 {
			readers = append(readers, c.reader)
		}
	})
	return readers
}

// list collects the work of a worker.
type list[T any] struct {
	mu    sync.Mutex
	items []T
}

func (l *list[T]) add(items ...T) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.items = append(l.items, items...)
}

func (l *list[T]) take() (items []T) {
	l.mu.Lock()
	defer l.mu.Unlock()
	items, l.items = l.items, nil
	return items
}

func (l *list[T]) len() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.items)
}
