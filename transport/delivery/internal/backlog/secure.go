package backlog

import (
	"cmp"
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"floe/transport/delivery/internal/spool"
)

// The securer is the worker that writes and syncs the logs of durable cursors. It works in rounds. All events that arrive
// during one round share the sync of the next.

const (
	// checkpointEvery is how often the manifest follows durable cursors, and so about how much a crash repeats.
	checkpointEvery = 250 * time.Millisecond
	// maxUnsecured is how far publishers that wait for no acknowledgement may run ahead of the disk.
	maxUnsecured = 4 << 20
	// retryRoom is how long a spool counts as full before the next attempt to make room.
	retryRoom = 100 * time.Millisecond
)

// Reasons why an event for durable cursors is refused.
var (
	ErrFull     = errors.New("the spool is full")
	ErrNoSpool  = errors.New("the spool is off")
	ErrStopped  = errors.New("the node is stopping")
	errTooFast  = errors.New("RMR messages arrive faster than the spool is written")
	errGivesWay = errors.New("the spool is full, and durable topics need the space")
)

// securing is the store's state for durable cursors.
type securing struct {
	securer        worker
	unsecured      list[*tape]
	unsecuredBytes atomic.Int64

	listingDue, checkpointScheduled, commitsFail atomic.Bool

	// lastFailure changes with each failed sync or round. failing is set from a failed round until one succeeds.
	lastFailure, failing atomic.Pointer[error]
	// lacking is the size for which no room could be made at the time fullAt, or 0.
	lacking, fullAt atomic.Int64

	roundMu sync.Mutex
	next    *round // nil if no publisher waits for it
	ended   bool
}

type round struct {
	done        chan struct{}
	lastFailure *error // when it ended
}

// Ticket stands for the events that were appended since it was issued. The zero value stands for none.
type Ticket struct {
	store       *Store
	lastFailure *error
}

// Ticket returns a ticket for events that are admitted already.
func (s *Store) Ticket() Ticket { return Ticket{s, s.lastFailure.Load()} }

// Admit returns an error unless that many bytes may be appended for durable cursors. If mayWait is set, it waits while the
// disk is behind or ordinary backlogs give way. Call it without locks.
func (s *Store) Admit(bytes int64, mayWait bool) error {
	if s.config.SpoolBytes == 0 {
		return ErrNoSpool
	}
	if err := s.failing.Load(); err != nil {
		return *err
	}
	ahead := s.unsecuredBytes.Load()
	if !mayWait {
		return s.admitNow(bytes, ahead)
	}
	if ahead > min(maxUnsecured, s.config.Memory/8) || ahead > 0 && !s.fits(bytes) {
		if err := s.Ticket().Wait(context.Background()); err != nil {
			return err
		}
	}
	if s.fits(bytes) {
		return nil
	}
	s.writing.Lock()
	defer s.writing.Unlock()
	return s.giveWay(bytes)
}

// DiskCaused reports whether an error of [Store.Admit] or [Log.CheckShare] is due to a disk that fails, or that has room for
// that many bytes of no log. A full disk also shrinks the shares, so a log with a backlog meets its share first.
func (s *Store) DiskCaused(refusal error, bytes int64) bool {
	switch {
	case errors.Is(refusal, ErrNoSpool), errors.Is(refusal, ErrStopped), errors.Is(refusal, errTooFast):
		return false
	case errors.Is(refusal, ErrFull) && s.failing.Load() == nil:
		return s.diskBound.Load() && !s.fits(bytes)
	}
	return true
}

// admitNow leaves it to the securer to make room, and so has to tolerate a small excess.
func (s *Store) admitNow(bytes, ahead int64) error {
	switch {
	case ahead > s.config.Memory/4:
		return errTooFast
	case !s.fits(bytes - s.segmentSize()):
		return ErrFull
	}
	return nil
}

func (s *Store) shortage(bytes int64) int64 {
	return s.spool.Used() + spool.Footprint(s.unsecuredBytes.Load()+bytes) - s.capacity.Load()
}

func (s *Store) fits(bytes int64) bool { return s.shortage(bytes) <= 0 }

// giveWay frees delivered events, and then drops ordinary ones, until that many bytes fit. The caller holds s.writing.
func (s *Store) giveWay(bytes int64) error {
	switch lacking := s.lacking.Load(); {
	case s.securer.isStopped():
		return ErrStopped
	case s.fits(bytes):
		return nil
	case lacking > 0 && bytes >= lacking && time.Duration(s.Now()-s.fullAt.Load()) < retryRoom:
		return ErrFull
	}
	if _, err := s.measure(); err != nil {
		return err
	}
	_ = s.Commit() // it reports its errors
	s.sweep()
	for bytes <= s.capacity.Load() && !s.fits(bytes) && s.dropSegments(s.shortage(bytes), errGivesWay) {
	}
	if s.fits(bytes) {
		s.lacking.Store(0)
		return nil
	}
	s.lacking.Store(max(1, bytes))
	s.fullAt.Store(s.Now())
	return ErrFull
}

// DiskFull reports whether the disk leaves no room for an event, or for the last one that lacked room, even in an empty spool.
func (s *Store) DiskFull() bool {
	return s.diskBound.Load() && spool.Footprint(max(1, s.lacking.Load())) > s.capacity.Load()
}

// Full returns the owner and size of the largest durable backlog, if the last event that lacked room still would.
func (s *Store) Full() (owner []byte, largest State) {
	if lacking := s.lacking.Load(); lacking == 0 || s.fits(lacking) {
		s.lacking.CompareAndSwap(lacking, 0)
		return nil, largest
	}
	var reader Reader
	for _, l := range s.allLogs() {
		if h := l.holding(); h != nil && h.Bytes > largest.Bytes {
			reader, largest = h.Reader, h.State
		}
	}
	if reader == nil {
		return nil, largest
	}
	return reader.Owner(), largest
}

// Start has the events written and synced, without waiting for that.
func (t Ticket) Start() {
	if t.store != nil {
		t.store.securer.wake()
	}
}

// Wait returns nil once the events would survive a crash. After an error they may be delivered or not. Any failure since
// the ticket was issued counts, since a later sync proves nothing about bytes that the kernel has given up.
func (t Ticket) Wait(ctx context.Context) error {
	s := t.store
	if s == nil {
		return nil
	}
	s.roundMu.Lock()
	if s.next == nil {
		s.next = &round{done: make(chan struct{})}
	}
	r, ended := s.next, s.ended
	s.roundMu.Unlock()
	if ended {
		return ErrStopped
	}
	s.securer.wake()
	select {
	case <-r.done:
	case <-ctx.Done():
		return ctx.Err()
	}
	if r.lastFailure != t.lastFailure {
		return *r.lastFailure
	}
	return nil
}

// needSecuring adds the tape to the next round. If no ticket starts one, the next checkpoint does.
func (t *tape) needSecuring(bytes int64) {
	s := t.log.store
	if !t.securing {
		t.securing = true
		s.unsecured.add(t)
		s.scheduleCheckpoint()
	}
	s.unsecuredBytes.Add(bytes)
}

func (s *Store) scheduleCheckpoint() {
	if s.checkpointScheduled.Load() || s.checkpointScheduled.Swap(true) {
		return
	}
	time.AfterFunc(checkpointEvery, func() {
		s.checkpointScheduled.Store(false)
		s.securer.wake()
		s.committer.wake()
	})
}

func (s *Store) beginRound(last bool) (r *round) {
	s.roundMu.Lock()
	defer s.roundMu.Unlock()
	r, s.next, s.ended = s.next, nil, last
	return r
}

func (s *Store) endRound(r *round, err error) {
	if err == nil {
		s.failing.Store(nil)
	} else {
		s.failing.Store(new(err))
		s.lastFailure.Store(new(err))
	}
	if r != nil {
		r.lastFailure = s.lastFailure.Load()
		close(r.done)
	}
}

func (s *Store) secureStep() time.Duration {
	r := s.beginRound(false)
	err := s.secure()
	if s.endRound(r, err); err != nil {
		return recheck
	}
	return noWork
}

// secure is one round. It changes the manifest only if that lacks a cursor or a log.
func (s *Store) secure() (err error) {
	bytes := s.unsecuredBytes.Load()
	if tapes := s.unsecured.take(); len(tapes) > 0 || bytes > 0 || s.failing.Load() != nil {
		err = cmp.Or(s.writeDurable(tapes, bytes), s.sync())
	}
	if err == nil && s.listingDue.Swap(false) {
		if err = s.Commit(); err != nil {
			s.listingDue.Store(true)
		}
	}
	return err
}

// writeDurable writes the tapes to their ends. They were admitted, so the limit of the spool does not stop it.
func (s *Store) writeDurable(tapes []*tape, bytes int64) (failed error) {
	s.writing.Lock()
	defer s.writing.Unlock()
	if s.spool.Used() == 0 || s.space.Bytes < 2*bytes || s.failing.Load() != nil {
		s.awaitSpace(spool.Footprint(2 * bytes))
		defer s.keeper.wake() // it sleeps while the spool is empty
	}
	for _, t := range tapes {
		l := t.log
		l.mu.Lock()
		t.securing = false
		until, more := t.end.Events, l.durables > 0
		l.mu.Unlock()
		var err error
		for more {
			more, err = s.writeTape(t, until)
		}
		l.mu.Lock()
		if t.needSync(); err != nil {
			failed = err
			t.needSecuring(0)
		}
		l.mu.Unlock()
	}
	if s.unsecuredBytes.Add(-bytes); !s.fits(0) {
		_ = s.giveWay(0) // the next Admit reports a full spool
	}
	if errors.Is(failed, errDiskFull) {
		return ErrFull
	}
	return failed
}
