package health

import (
	"fmt"
	"math"
	"sync/atomic"
	"time"

	"floe/cluster/wake"
)

const (
	// The reserve is kept free for writes that must not fail: terms, votes and membership changes. It is the smaller of
	// reserveBytes and 1/reserveShare of the file system.
	reserveBytes = 16 << 20
	reserveShare = 20 // 5 %
	// spacePoll is how long a measurement of free space stays valid. Check subtracts twice the bytes written since the
	// measurement, because bbolt copies pages on write.
	spacePoll = 200 * time.Millisecond
)

// Space tracks the free space of the data directory's file system.
type Space struct {
	statfs func(dir string) (free, size uint64, err error)
	dir    string

	Free    atomic.Uint64
	Reserve atomic.Uint64
	written atomic.Uint64 // bytes admitted since the last measurement
	Full    atomic.Bool
	unknown atomic.Bool // the last measurement failed

	measured atomic.Pointer[time.Time]
	// filled is notified when a measurement finds the file system full.
	filled wake.Signal

	Reclaiming atomic.Bool // set during a snapshot that frees much more space than it takes
}

// NewSpace measures a directory's file system with statfs.
func NewSpace(dir string, statfs func(dir string) (free, size uint64, err error)) *Space {
	s := &Space{statfs: statfs, dir: dir, filled: wake.NewSignal()}
	s.Measure()
	return s
}

// Measure reads the free space. Full is cleared only at 125 % of the reserve, so that it does not flap.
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

// Admit is like Check, and also counts a write of the given size against the free space.
func (s *Space) Admit(bytes int) error {
	if err := s.Check(); err != nil {
		return err
	}
	s.written.Add(uint64(bytes))
	return nil
}

// CheckNow is like Check, but measures the free space first. It is meant for large writes.
func (s *Space) CheckNow() error {
	s.Measure()
	return s.Check()
}

// CheckForSnapshot is like CheckNow, but lets a snapshot use the reserve while Reclaiming is set. If the log has filled
// the disk, such a snapshot is the only way to free space.
func (s *Space) CheckForSnapshot() error {
	const untilNextCheck = 1<<20 + 256<<10 // a snapshot checks once per MiB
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

// Check returns an error if there is no space for further changes.
func (s *Space) Check() error {
	if time.Since(*s.measured.Load()) >= spacePoll {
		s.Measure()
	}
	if s.unknown.Load() {
		return nil
	}
	reserve := s.Reserve.Load()
	if !s.Full.Load() && s.Free.Load() >= reserve+2*s.written.Load() {
		return nil
	}
	return fmt.Errorf("no space: the file system of data directory %s is down to the reserve of %.1f MiB; "+
		"free some, and this node accepts changes again", s.dir, float64(reserve)/(1<<20))
}
