// Package spool stores event backlogs that do not fit in memory.
//
// A spool is a directory of files. Each file is written once, sequentially, and
// holds checksummed records. Queues share files by reference count, and a file
// is deleted when its last reference is released. The spool does not record
// who owns what until [Spool.Save] writes a manifest, so files found without
// one are discarded.
//
// Methods that touch the disk block for as long as the disk does. Read may run
// beside one other such method; the rest must not overlap.
package spool

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"syscall"
)

const (
	fileSuffix = ".events"
	// blockSize is the unit in which a file is assumed to take disk space.
	blockSize = 4 << 10
	// reserve is the free space that the spool never takes, or a tenth of a
	// small file system: twice what Raft's store needs to accept changes.
	reserve = 32 << 20
)

// Spool is one spool directory.
type Spool struct {
	dir      string
	released func()
	used     atomic.Int64

	lock   *os.File // the directory; nil until it exists
	lastID uint64
	dirty  []*File // written, and perhaps not on the disk yet

	mu    sync.Mutex
	trash []*File
}

// File is one file of records.
type File struct {
	spool *Spool
	id    uint64
	size  int64
	refs  atomic.Int32
}

// New returns the spool in dir without touching the disk. The directory is
// created by the first write. released is called when [Spool.Sweep] has work;
// it must not block.
func New(dir string, released func()) *Spool { return &Spool{dir: dir, released: released} }

// Live reports whether the file is still referenced.
func (f *File) Live() bool { return f.refs.Load() > 0 }

// Retain adds a reference. It reports false if the last one is gone already.
func (f *File) Retain() bool {
	for n := f.refs.Load(); n > 0; n = f.refs.Load() {
		if f.refs.CompareAndSwap(n, n+1) {
			return true
		}
	}
	return false
}

// Release gives up a reference. It never blocks.
func (f *File) Release() {
	if f.refs.Add(-1) > 0 {
		return
	}
	s := f.spool
	s.mu.Lock()
	s.trash = append(s.trash, f)
	s.mu.Unlock()
	s.used.Add(-Footprint(f.size))
	s.released()
}

func (f *File) path() string {
	return filepath.Join(f.spool.dir, fmt.Sprintf("%016x%s", f.id, fileSuffix))
}

// Footprint returns the disk space that a file of that size takes.
func Footprint(size int64) int64 { return (size + blockSize - 1) / blockSize * blockSize }

// Used returns the disk space of all files that are referenced.
func (s *Spool) Used() int64 { return s.used.Load() }

// Empty reports whether no file is referenced or waits to be deleted.
func (s *Spool) Empty() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.trash) == 0 && s.Used() == 0
}

// Sweep deletes the released files. It returns the most that the spool may
// use: half of the space that would be free without it.
func (s *Spool) Sweep() (allowed int64, err error) {
	used := s.Used() // before the trash is taken, so that a file released meanwhile counts
	s.mu.Lock()
	trash := s.trash
	s.trash = nil
	s.mu.Unlock()
	for i, f := range trash {
		if err := os.Remove(f.path()); err != nil && !errors.Is(err, fs.ErrNotExist) {
			s.mu.Lock()
			s.trash = append(s.trash, trash[i:]...)
			s.mu.Unlock()
			return 0, err
		}
	}
	var st syscall.Statfs_t
	if err = syscall.Statfs(s.dir, &st); errors.Is(err, fs.ErrNotExist) {
		err = syscall.Statfs(filepath.Dir(s.dir), &st)
	}
	if err != nil {
		return 0, fmt.Errorf("free space of %s: %w", s.dir, err)
	}
	free := int64(st.Bavail)*int64(st.Bsize) + used
	return max(0, min(free/2, free-min(reserve, int64(st.Blocks)*int64(st.Bsize)/10))), nil
}

// acquire creates the directory if it is missing, and locks it.
func (s *Spool) acquire() error {
	if err := os.Mkdir(s.dir, 0o700); err == nil {
		s.Close() // any lock is on a directory that somebody deleted
	} else if !errors.Is(err, fs.ErrExist) {
		return err
	}
	if s.lock != nil {
		return nil
	}
	dir, err := os.Open(s.dir)
	if err != nil {
		return err
	}
	if errors.Is(syscall.Flock(int(dir.Fd()), syscall.LOCK_EX|syscall.LOCK_NB), syscall.EWOULDBLOCK) {
		dir.Close()
		return fmt.Errorf("%s is in use by another process", s.dir)
	}
	s.lock = dir
	return nil
}

// Close unlocks the directory.
func (s *Spool) Close() {
	if s.lock != nil {
		s.lock.Close()
		s.lock = nil
	}
}
