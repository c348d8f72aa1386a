package health

import (
	"fmt"
	"math"
	"sync/atomic"
	"time"

	"floe/cluster/wake"
)

const (
	// reserveBytes and reserveShare say how much of a file system is kept
	// free for what has to be written whatever happens (terms, votes, members):
	// the one that is less.
	reserveBytes = 16 << 20
	reserveShare = 20 // 5 %
	// spacePoll is how long a measurement of free space is used. What is written
	// meanwhile is counted twice over, since a database copies pages.
	spacePoll = 200 * time.Millisecond
)

// Space watches how much room there is for the data directory.
type Space struct {
	statfs func(dir string) (free, size uint64, err error)
	dir    string

	Free    atomic.Uint64
	Reserve atomic.Uint64
	written atomic.Uint64 // bytes taken in since the last statfs
	Full    atomic.Bool
	unknown atomic.Bool // the file system does not tell

	measured atomic.Pointer[time.Time]
	// filled has an element once a measurement has found the file system full.
	filled wake.Signal

	Reclaiming atomic.Bool // a snapshot is under way that frees much more than it takes
}

// NewSpace measures a directory's file system with statfs.
func NewSpace(dir string, statfs func(dir string) (free, size uint64, err error)) *Space {
	s := &Space{statfs: statfs, dir: dir, filled: wake.NewSignal()}
	s.Measure()
	return s
}

// Measure looks. Check counts as back only when there is a quarter more than
// the reserve, or it would come and go.
func (s *Space) Measure() {
	s.measured.Store(new(time.Now()))
	s.written.Store(0)
	free, size, err := s.statfs(s.dir)
	s.unknown.Store(err != nil)
	if err != nil {
		return
	}
	reserve := min(reserveBytes, size/reserveShare)
	s.Free.Store(free)
	s.Reserve.Store(reserve)
	s.Full.Store(free < reserve || s.Full.Load() && free < reserve+reserve/4)
	if s.Full.Load() {
		s.filled.Notify()
	}
}

// refresh measures again if the last measurement is old.
func (s *Space) refresh() {
	if time.Since(*s.measured.Load()) >= spacePoll {
		s.Measure()
	}
}

// Admit is room for what is about to be written, and counts it.
func (s *Space) Admit(bytes int) error {
	if err := s.Check(); err != nil {
		return err
	}
	s.written.Add(uint64(bytes))
	return nil
}

// CheckNow is room after a fresh statfs, for who writes much in one go.
func (s *Space) CheckNow() error {
	s.Measure()
	return s.Check()
}

// CheckForSnapshot is CheckNow, except that a snapshot that reclaims space may use
// the reserve: a node whose log has filled the disk has no other way out.
func (s *Space) CheckForSnapshot() error {
	const untilNextCheck = 1<<20 + 256<<10 // a snapshot asks once per MiB
	err := s.CheckNow()
	if s.Reclaiming.Load() && s.Free.Load() >= untilNextCheck {
		return nil
	}
	return err
}

// Usable returns the free bytes beyond the reserve.
func (s *Space) Usable() int64 {
	if s.unknown.Load() {
		return math.MaxInt64
	}
	return int64(s.Free.Load()) - int64(s.Reserve.Load())
}

// Check says why nothing may be added, nil where there is room.
func (s *Space) Check() error {
	s.refresh()
	if s.unknown.Load() {
		return nil
	}
	reserve := s.Reserve.Load()
	if !s.Full.Load() && s.Free.Load() >= reserve+2*s.written.Load() {
		return nil
	}
	return fmt.Errorf("no space: the file system of data directory %s is down to the reserve of %.1f MiB; free some, and this node accepts changes again", s.dir, float64(reserve)/(1<<20))
}
