package spool

import (
	"bufio"
	"errors"
	"io"
	"io/fs"
	"iter"
	"maps"
	"os"
	"slices"
)

const (
	// MaxSegment is the size at which a log continues in a new file. Short logs have smaller segments, down to
	// minSegment, because space is freed a segment at a time.
	MaxSegment = 4 << 20
	minSegment = 256 << 10
	// maxDirty limits what is written and not yet on the disk, because a sync of the Raft log on the same disk may have
	// to wait for all of it. Writes below minPaced are left to the kernel, which merges them.
	maxDirty = 8 << 20
	minPaced = 16 << 10
	// maxCached is the size above which the spool leaves the page cache, which a cgroup is charged for. A smaller one is
	// likely to be read back soon.
	maxCached = 256 << 20
	// maxFileSyncs is the number of files above which one sync of the file system is cheaper than a sync of each.
	maxFileSyncs = 64
	// maxBuffer limits how much is collected for one system call.
	maxBuffer = 256 << 10
)

// Allocate returns a span for records of the given size, which the caller then writes with [Spool.Write]. If after is
// the end of a log, the span continues it; otherwise it starts a new log. A segment grows to at most limit bytes,
// unless a single span is larger. Allocate does not touch the disk.
func (s *Spool) Allocate(after Location, size Pos, limit int64) (span *Span, newFile bool) {
	g := after.segment
	switch {
	case !after.AtEnd():
		s.lastLog++
		g, newFile = &Segment{spool: s, log: s.lastLog}, true
	case g.end.Offset-g.base.Offset+size.Offset > min(limit, max(minSegment, g.end.Offset/8)) || !g.retain():
		g.next = &Segment{spool: s, log: g.log, base: g.end, end: g.end}
		g, newFile = g.next, true
	}
	if newFile {
		g.refs.Store(1)
	}
	span, before := g.span(g.end, size), g.footprint()
	g.end = span.To
	s.used.Add(g.footprint() - before)
	return span, newFile
}

// Seal ends the log after a write of the span has failed. The caller must still release the span.
func (s *Span) Seal() { s.last.sealed = true }

// Write stores the records of a span from [Spool.Allocate].
func (s *Spool) Write(span *Span, records iter.Seq[Record]) error {
	g, flags := span.first, os.O_WRONLY
	if span.From == g.base {
		if err := s.acquire(); err != nil {
			return err
		}
		flags |= os.O_CREATE | os.O_TRUNC
	}
	out, err := os.OpenFile(g.path(), flags, 0o600)
	if err != nil {
		return err
	}
	written := Extent{g, span.From.Offset, span.To.Offset}
	err = writeRecords(io.NewOffsetWriter(out, written.from-g.base.Offset), records, written.size())
	if err == nil && written.size() >= minPaced {
		startWriteback(out)
		s.limitDirty(written)
	}
	s.mu.Lock()
	s.unsynced[g] = struct{}{}
	s.mu.Unlock()
	return errors.Join(err, out.Close())
}

func writeRecords(out io.Writer, records iter.Seq[Record], size int64) error {
	w := bufio.NewWriterSize(out, int(min(size, maxBuffer)))
	var header [headerSize]byte
	for r := range records {
		r.putHeader(&header)
		w.Write(header[:]) // Flush reports errors
		w.Write(r.Data)
	}
	return w.Flush()
}

// limitDirty waits until all but the most recent writes are on the disk.
func (s *Spool) limitDirty(written Extent) {
	s.dirty = append(s.dirty, written)
	total := int64(0)
	for _, e := range s.dirty {
		total += e.size()
	}
	for total > maxDirty {
		e := s.dirty[0]
		if in, err := os.Open(e.segment.path()); err == nil { // the file may have been deleted already
			awaitWriteback(in, e.from-e.segment.base.Offset, e.size(), s.Used() > maxCached)
			in.Close()
		}
		total -= e.size()
		s.dirty = s.dirty[1:]
	}
}

// SyncSegments makes the records that were written so far durable. After a failure, the next call tries them again.
func (s *Spool) SyncSegments() error {
	s.mu.Lock()
	segments := slices.Collect(maps.Keys(s.unsynced))
	clear(s.unsynced)
	s.mu.Unlock()
	err := s.sync(segments)
	if err != nil {
		s.mu.Lock()
		defer s.mu.Unlock()
		for _, g := range segments {
			if g.refs.Load() > 0 {
				s.unsynced[g] = struct{}{}
			}
		}
	}
	return err
}

func (s *Spool) sync(segments []*Segment) error {
	if len(segments) > maxFileSyncs {
		if err := syncFileSystem(s.dir); !errors.Is(err, errors.ErrUnsupported) {
			return err
		}
	}
	var failed error
	for _, g := range segments {
		if err := syncPath(g.path()); err != nil && !errors.Is(err, fs.ErrNotExist) {
			failed = err
		}
	}
	return failed
}

func syncPath(path string) error {
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	defer f.Close()
	return f.Sync()
}
