// Package spool defines the files that hold event backlogs. Start with [Log] and [Change].
//
// A spool is a directory of logs and a manifest. A log is an append-only sequence of checksummed records, split into
// segment files. The manifest is a journal that lists where each backlog begins and where each log ends. All file
// operations go through an [FS], which tests replace.
//
// Methods that touch the disk block for as long as the disk does. There may be one concurrent caller for each of
// writing, syncing, committing and deleting, and any number for reading.
package spool

import (
	"bufio"
	"cmp"
	"slices"
	"sync"
	"sync/atomic"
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
	fs      FS
	used    atomic.Int64
	lastLog atomic.Uint64

	// These belong to the writer.
	buffer *bufio.Writer
	dirty  []Extent // written, and possibly only in the page cache

	journal journal // belongs to the committer

	mu       sync.Mutex        // also guards all logs and segments; never held during a disk operation
	logs     map[*Log]struct{} // those that have segments
	trash    []*segment        // released or left by a failed write, and not deleted yet
	deleting bool              // the first of trash is being deleted
	unsynced map[*segment]struct{}
}

// New returns a spool without touching the disk. The first write creates the directory.
func New(fs FS) *Spool {
	s := &Spool{fs: fs, logs: map[*Log]struct{}{}, unsynced: map[*segment]struct{}{}}
	s.journal.state = NewChange()
	return s
}

// Close unlocks the directory.
func (s *Spool) Close() { s.fs.Unlock() }

// Footprint returns the disk space that a file of the given size takes.
func Footprint(size int64) int64 { return (size + blockSize - 1) / blockSize * blockSize }

// Used returns the disk space of the segments that are not released.
func (s *Spool) Used() int64 { return s.used.Load() }

// Interval is the events of a log from number From up to, but not including, number To.
type Interval struct{ From, To int64 }

// Sweep releases the segments that hold none of the needed events, and reports whether [Spool.DeleteOne] has work. It
// does not touch the disk.
func (s *Spool) Sweep(needed map[*Log][]Interval) bool {
	for _, list := range needed {
		slices.SortFunc(list, func(a, b Interval) int { return cmp.Compare(a.From, b.From) })
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for l := range s.logs {
		list, reach := needed[l], int64(0)
		l.segments = slices.DeleteFunc(l.segments, func(g *segment) bool {
			for ; len(list) > 0 && list[0].From < g.end.Events; list = list[1:] {
				reach = max(reach, list[0].To)
			}
			if reach > g.base.Events || g.writing {
				return false
			}
			s.trash = append(s.trash, g)
			delete(s.unsynced, g)
			s.used.Add(-Footprint(g.size))
			return true
		})
		if len(l.segments) == 0 {
			l.segments = nil
			delete(s.logs, l)
		}
	}
	return len(s.trash) > 0
}

// HasTrash reports whether [Spool.DeleteOne] has work.
func (s *Spool) HasTrash() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.trash) > 0
}

// DeleteOne deletes one released segment, and reports whether there was one.
func (s *Spool) DeleteOne() (found bool, err error) {
	s.mu.Lock()
	if len(s.trash) == 0 {
		s.trash = nil
		s.mu.Unlock()
		return false, nil
	}
	g := s.trash[0]
	s.deleting = true
	s.mu.Unlock()
	err = unlessMissing(s.fs.Remove(g.name()))
	s.mu.Lock()
	defer s.mu.Unlock()
	s.trash, s.deleting = s.trash[1:], false
	if err != nil {
		s.trash = append(s.trash, g) // try again after the others
	}
	return true, err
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
	// Counted first, so that a deletion in between makes the result larger and causes no drop.
	s.mu.Lock()
	ours := s.Used()
	for _, g := range s.trash {
		ours += Footprint(g.size)
	}
	s.mu.Unlock()
	u, err := s.fs.Usage()
	if err != nil {
		return Space{}, err
	}
	space := Space{Bytes: u.FreeBytes - min(reservedBytes, u.Bytes/10), Files: u.FreeBytes}
	space.Allowed = max(0, min((u.FreeBytes+ours)/2, space.Bytes+ours))
	if u.Files > 0 {
		space.Files = u.FreeFiles - min(reservedInodes, u.Files/10)
	}
	return space, nil
}
