package backlog

import (
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"floe/transport/delivery/internal/spool"
)

// Durable events cannot be dropped, so one reader that is gone could fill the spool for all. The last fifth is therefore
// a reserve, in which a log may grow only while it holds less than half of what is still free. Each further log that fills
// up leaves two thirds of the rest, and one whose readers keep up holds next to nothing.
//
// A log that has used its share can still store copies for single cursors. The cursors of all such logs divide one
// further share, so that many absent readers take no more than one.

var (
	// ErrOverShare is the error of [Log.CheckShare].
	ErrOverShare = fmt.Errorf("%w for this topic, whose backlog has used its share", ErrFull)
	// ErrHoldsShare replaces it for the cursor that has caused it.
	ErrHoldsShare = fmt.Errorf("%w for this topic, and this receiver's backlog holds the space", ErrFull)
)

// ErrNoBeside means that [Store.WriteBeside] has found no room.
var ErrNoBeside = errors.New("the spool has no room for more failed events")

// shares is a recent measurement of the durable backlogs. Its lock comes before that of a log.
type shares struct {
	mu    sync.Mutex
	at    time.Time
	logs  map[*Log]*Holding
	total int64
	gaps  int64 // the part of total; see Cursor.gapBytes
	added int64 // admitted since then
	// overCursors counts the durable cursors of the logs that have used their shares.
	overCursors int
}

// Holding is the space that the durable cursors of one log take, and the largest of their backlogs.
type Holding struct {
	Reader Reader
	State
	held, added int64
	gaps        int64   // the part of held; see Cursor.gapBytes
	saved       *Cursor // set for a saved backlog, which may share its events with others
	durables    int     // the number of those cursors
	sharedDisks map[*spool.Log]bool
}

func (s *Store) reserveBegins() int64 { return s.capacity.Load() / 5 * 4 }

// CheckShare returns an error that wraps ErrFull if the log has to leave the rest of the spool to others. Otherwise it
// expects that many bytes to be appended. Call it without locks.
func (l *Log) CheckShare(bytes int64) error {
	s := l.store
	if s.spool.Used()+s.unsecuredBytes.Load()+bytes <= s.reserveBegins() || s.capacity.Load() == 0 {
		return nil
	}
	m := &s.shares
	m.mu.Lock()
	defer m.mu.Unlock()
	h := m.logs[l]
	mayBeDelivered := h != nil && h.added > 0 && s.overShare(h, bytes)
	if h == nil || mayBeDelivered || time.Since(m.at) >= retryRoom {
		s.measureShares()
		h = m.logs[l]
	}
	if h == nil {
		return nil
	}
	if s.overShare(h, bytes) {
		l.refused.Store(bytes)
		return ErrOverShare
	}
	l.refused.Store(0)
	h.added += bytes
	m.added += bytes
	return nil
}

// CheckCopy is like [Log.CheckShare] for an event that only this cursor gets. If the log has used its share, a cursor still
// has room for its part of a further one, unless its own backlog takes most of the log's space. A cursor without a backlog
// has room for one event of any size, because its part may be smaller than that.
func (c *Cursor) CheckCopy(bytes int64) error {
	err := c.log.CheckShare(bytes)
	if err == nil {
		return nil
	}

	s := c.log.store
	s.shares.mu.Lock()
	defer s.shares.mu.Unlock()
	h := s.shares.logs[c.log]
	l := c.lock()
	defer l.mu.Unlock()
	if h == nil || !c.durable { // it has just been closed
		return nil
	}

	backlog := c.unconfirmed().Offset
	part := s.share() / int64(max(s.shares.overCursors, l.durables))
	switch {
	case backlog > h.held/2:
		return ErrHoldsShare
	case backlog > 0 && c.ownBytes(h.sharedDisks)+bytes > part:
		return err
	}
	return nil
}

// share returns what a log may hold in the reserve. It needs s.shares.mu.
func (s *Store) share() int64 { return max(0, s.capacity.Load()-s.shares.total-s.shares.added) / 2 }

// overShare needs s.shares.mu.
func (s *Store) overShare(h *Holding, bytes int64) bool {
	return s.shares.total+s.shares.added+bytes > s.reserveBegins() && h.held+h.added > s.share()
}

// measureShares needs s.shares.mu.
func (s *Store) measureShares() {
	m := &s.shares
	m.at, m.logs = time.Now(), map[*Log]*Holding{}
	m.total, m.gaps, m.added = 0, 0, 0
	var saved []*Cursor
	for _, l := range s.allLogs() {
		h := l.holding()
		if h == nil {
			continue
		}
		m.logs[l] = h
		m.gaps += h.gaps
		if h.saved == nil {
			m.total += h.held
		} else {
			m.total += h.gaps
			saved = append(saved, h.saved)
		}
	}
	m.total += Footprint(saved)

	m.overCursors = 0
	for l, h := range m.logs {
		if s.overShare(h, l.refused.Load()) {
			m.overCursors += h.durables
		}
	}
}

// holding returns nil if the log has no durable cursor.
func (l *Log) holding() *Holding {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.durables == 0 {
		return nil
	}
	h, shared := &Holding{durables: l.durables, sharedDisks: l.sharedDisks()}, int64(0)
	for _, c := range l.cursors {
		if !c.durable {
			continue
		}
		if _, absent := c.reader.(absentReader); absent {
			h.saved = c
		}
		size, own := c.unconfirmed(), c.ownBytes(h.sharedDisks)
		h.held += own
		shared = max(shared, size.Offset-own)
		gaps := c.gapBytes()
		h.gaps = max(h.gaps, gaps)
		if bytes := size.Bytes() + int(gaps); bytes > h.Bytes {
			h.Reader, h.State = c.reader, State{Events: int(size.Events), Bytes: bytes}
		}
	}
	h.held = spool.Footprint(h.held+shared) + h.gaps
	return h
}

// unconfirmed returns the size of the waiting events and the loans.
func (c *Cursor) unconfirmed() spool.Pos {
	size := c.size()
	for _, o := range c.loans {
		size = size.Add(o.to.Sub(o.from))
	}
	return size
}

// extents yields the disk logs that hold the cursor's unconfirmed events, with the bytes. A disk log may occur several times.
func (c *Cursor) extents(yield func(*spool.Log, int64) bool) {
	for _, o := range c.loans {
		if !yield(o.disk, o.to.Sub(o.from).Offset) {
			return
		}
	}
	for p := range c.allParts {
		for s := range p.spans {
			if !s.empty() && !yield(s.stored(), s.sizeUntil(s.end()).Offset) {
				return
			}
		}
	}
}

// sharedDisks returns the disk logs, apart from the log's present one, that several of its cursors need.
func (l *Log) sharedDisks() map[*spool.Log]bool {
	if len(l.cursors) < 2 {
		return nil
	}

	shared, lastReader := map[*spool.Log]bool{}, map[*spool.Log]*Cursor{}
	for _, c := range l.cursors {
		for disk := range c.extents {
			if disk == l.tape.disk || lastReader[disk] == c {
				continue
			}
			shared[disk] = lastReader[disk] != nil
			lastReader[disk] = c
		}
	}
	return shared
}

// ownBytes returns the size of the unconfirmed events that are stored for this cursor alone. It goes by the disk logs,
// because after a restart a cursor's copies are ordinary parts.
func (c *Cursor) ownBytes(sharedDisks map[*spool.Log]bool) (own int64) {
	for disk, bytes := range c.extents {
		if disk != c.log.tape.disk && !sharedDisks[disk] {
			own += bytes
		}
	}
	return own
}

// gapBytes returns the size of the confirmed events that stay on disk because they share a segment with unconfirmed ones. A
// queue group's scattered repeats each keep a segment, also as parts after a restart. A reader that confirms in order has
// no gaps.
func (c *Cursor) gapBytes() (bytes int64) {
	var last *span
	for _, p := range slices.Concat(c.partsOf(c.loans), c.parts) {
		next := &p.main
		if last != nil && last.disk != nil && last.disk == next.disk && last.fixed.To.Events < next.boundary.Events {
			bytes += last.disk.Kept(last.fixed.To, next.boundary)
		}
		last = next
	}
	return bytes
}

// OverShare returns the logs whose last event was refused by [Log.CheckShare], and still would be.
func (s *Store) OverShare() (over []Holding) {
	s.shares.mu.Lock()
	defer s.shares.mu.Unlock()
	if s.shares.logs == nil {
		return nil
	}
	s.measureShares()
	for l, h := range s.shares.logs {
		if bytes := l.refused.Load(); bytes > 0 && s.overShare(h, bytes) {
			over = append(over, *h)
		}
	}
	if len(over) == 0 {
		s.shares.logs = nil
	}
	return over
}

// WriteBeside runs write, which adds that many bytes to the files of Config.Beside. They may take half of the spool, and
// half of the reserve.
func (s *Store) WriteBeside(bytes int64, write func() error) error {
	s.writing.Lock()
	defer s.writing.Unlock()
	defer s.keeper.wake() // it notices when the files are removed
	if _, err := s.measure(); err != nil {
		return err
	}
	capacity := s.capacity.Load()
	if s.beside.Load()+2*bytes > capacity || s.durablesExceed(capacity/10*9-bytes) {
		return ErrNoBeside
	}
	if err := s.writes.do(write, nil); err != nil {
		s.config.Failed(err)
		return err
	}
	_, _ = s.measure() // measure reports its errors
	return nil
}

// durablesExceed reports whether the durable backlogs take more than limit. Their gaps do not count, because setting events
// aside is what frees those.
func (s *Store) durablesExceed(limit int64) bool {
	if s.spool.Used()+s.unsecuredBytes.Load() <= limit {
		return false // without a visit to each log
	}
	s.shares.mu.Lock()
	defer s.shares.mu.Unlock()
	s.measureShares()
	return s.shares.total-s.shares.gaps > limit
}
