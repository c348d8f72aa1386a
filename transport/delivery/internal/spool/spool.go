// Package spool stores event backlogs on disk. Start with [Span] and [Manifest].
//
// A spool is a directory of logs. A log is an append-only sequence of checksummed records, split into segment files. A
// backlog is a list of spans, each a range of one log, and the receivers of a topic share a log. A segment is deleted
// when no span covers it any more. The manifest lists the spans of each backlog that is to survive a restart.
//
// Methods that touch the disk block for as long as the disk does. There may be one concurrent caller for each of
// writing, reading, deleting and syncing.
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
	// blockSize is the unit in which a file is assumed to take disk space.
	blockSize = 4 << 10
	// reservedBytes and reservedInodes are left free for Raft's store, or a tenth of a small file system. The bytes are
	// twice what the store needs to accept changes.
	reservedBytes  = 32 << 20
	reservedInodes = 1000
)

// Spool is one spool directory.
type Spool struct {
	dir      string
	released func()
	used     atomic.Int64

	// These belong to the writer.
	lastLog uint64
	dirty   []Extent // written, and possibly still in the page cache

	dirMu sync.Mutex // may be held during disk operations
	lock  *os.File   // the locked directory; nil until it exists

	mu       sync.Mutex
	trash    []*Segment // released, and not deleted yet
	unsynced map[*Segment]struct{}
}

// New returns the spool in dir without touching the disk. The first write creates the directory. released is called
// when [Spool.DeleteOne] has work; it must not block.
func New(dir string, released func()) *Spool {
	return &Spool{dir: dir, released: released, unsynced: map[*Segment]struct{}{}}
}

// Footprint returns the disk space that a file of the given size takes.
func Footprint(size int64) int64 { return (size + blockSize - 1) / blockSize * blockSize }

// Used returns the disk space of the segments that are part of a span.
func (s *Spool) Used() int64 { return s.used.Load() }

// DeleteOne deletes one released segment, and reports whether there was one.
func (s *Spool) DeleteOne() (found bool, err error) {
	s.mu.Lock()
	if len(s.trash) == 0 {
		s.trash = nil
		s.mu.Unlock()
		return false, nil
	}
	segment := s.trash[0]
	s.mu.Unlock()
	err = removeIfExists(segment.path())
	s.mu.Lock()
	defer s.mu.Unlock()
	s.trash = s.trash[1:]
	if err != nil {
		s.trash = append(s.trash, segment) // try again after the others
	}
	return true, err
}

func removeIfExists(path string) error {
	if err := os.Remove(path); err != nil && !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, syscall.ENOTDIR) {
		return err
	}
	return nil
}

// Space describes what the file system can give to the spool.
type Space struct {
	// Allowed is the most that the spool may use: half of the space that would be free without it.
	Allowed int64
	// Bytes and Files are what may be written and created now. They do not count on pending deletions.
	Bytes, Files int64
}

// Space measures the file system.
func (s *Spool) Space() (Space, error) {
	// Counted before statfs, so that a deletion in between makes the result larger and causes no drop.
	s.mu.Lock()
	ours := s.Used()
	for _, segment := range s.trash {
		ours += segment.footprint()
	}
	s.mu.Unlock()
	var st syscall.Statfs_t
	err := syscall.Statfs(s.dir, &st)
	if errors.Is(err, fs.ErrNotExist) {
		err = syscall.Statfs(filepath.Dir(s.dir), &st)
	}
	if err != nil {
		return Space{}, fmt.Errorf("free space of %s: %w", s.dir, err)
	}
	free, total := int64(st.Bavail)*int64(st.Bsize), int64(st.Blocks)*int64(st.Bsize)
	space := Space{Bytes: free - min(reservedBytes, total/10), Files: free}
	space.Allowed = max(0, min((free+ours)/2, space.Bytes+ours))
	if st.Files > 0 { // some file systems have no fixed number of inodes
		space.Files = int64(st.Ffree) - int64(min(reservedInodes, st.Files/10))
	}
	return space, nil
}

// acquire creates the directory if it is missing, and locks it.
func (s *Spool) acquire() error {
	s.dirMu.Lock()
	defer s.dirMu.Unlock()
	switch err := os.Mkdir(s.dir, 0o700); {
	case err == nil:
		s.unlock() // an existing lock is on a directory that was deleted
		if err := syncPath(filepath.Dir(s.dir)); err != nil {
			return err
		}
	case !errors.Is(err, fs.ErrExist):
		return err
	case s.lock != nil:
		return nil
	}
	dir, err := os.Open(s.dir)
	if err != nil {
		return err
	}
	if err := syscall.Flock(int(dir.Fd()), syscall.LOCK_EX|syscall.LOCK_NB); errors.Is(err, syscall.EWOULDBLOCK) {
		dir.Close()
		return fmt.Errorf("%s is in use by another process", s.dir)
	}
	s.lock = dir
	return nil
}

// Close unlocks the directory.
func (s *Spool) Close() {
	s.dirMu.Lock()
	defer s.dirMu.Unlock()
	s.unlock()
}

func (s *Spool) unlock() {
	if s.lock != nil {
		s.lock.Close()
		s.lock = nil
	}
}
