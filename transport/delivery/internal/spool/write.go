package spool

import (
	"bufio"
	"errors"
	"io"
	"iter"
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
	// maxBuffer limits how much is collected for one system call.
	maxBuffer = 256 << 10
)

// Write stores records as the range between two positions, which must not begin before [Log.End]. A segment grows to at
// most limit bytes, unless a single write is larger. After a failure the log is unchanged.
func (l *Log) Write(from, to Pos, limit int64, records iter.Seq[Record]) (newFile bool, err error) {
	s := l.spool
	g, newFile := l.segmentFor(from, to, limit)
	if newFile && !s.claimName(g) {
		return false, errBeingDeleted
	}
	err = s.write(Extent{From: from, To: to, log: l, segment: g}, newFile, records)
	leftOver := err != nil && newFile && unlessMissing(s.fs.Remove(g.name())) != nil
	s.mu.Lock()
	defer s.mu.Unlock()
	if leftOver {
		s.trash = append(s.trash, g)
	}
	g.writing, g.sealed = false, g.sealed || err != nil
	if err != nil {
		return false, err
	}
	if newFile {
		l.segments, s.logs[l] = append(l.segments, g), struct{}{}
	}
	size := to.Offset - g.base.Offset
	s.used.Add(Footprint(size) - Footprint(g.size))
	g.size, g.end, l.end = size, to, to
	if l.survivesStop {
		s.unsynced[g] = struct{}{}
	}
	return newFile, nil
}

var errBeingDeleted = errors.New("the file of a failed write is still being deleted")

// claimName takes the file that a failed write left under the name of a new segment out of the trash. It reports false
// if the deletion is under way.
func (s *Spool) claimName(g *segment) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	i := slices.IndexFunc(s.trash, func(old *segment) bool { return old.log == g.log && old.base.Events == g.base.Events })
	if i == 0 && s.deleting {
		return false
	}
	if i >= 0 {
		s.trash = slices.Delete(s.trash, i, i+1)
	}
	return true
}

// Pad makes later writes fill their last block with zeros. Most syncs of small writes then change no file size, which
// saves a commit of the file system's journal.
func (l *Log) Pad() { l.padded.Store(true) }

var zeros [blockSize]byte

func (l *Log) segmentFor(from, to Pos, limit int64) (g *segment, isNew bool) {
	l.spool.mu.Lock()
	defer l.spool.mu.Unlock()
	if len(l.segments) > 0 {
		g = l.segments[len(l.segments)-1]
		limit = min(limit, max(minSegment, (from.Offset-l.segments[0].base.Offset)/8))
		if g.end == from && !g.sealed && to.Offset-g.base.Offset <= limit {
			g.writing = true
			return g, false
		}
	}
	return &segment{log: l.id, base: from}, true
}

func (s *Spool) write(e Extent, create bool, records iter.Seq[Record]) error {
	flags := os.O_WRONLY
	if create {
		if err := s.fs.Lock(); err != nil {
			return err
		}
		flags |= os.O_CREATE | os.O_TRUNC
	}
	out, err := s.fs.Open(e.segment.name(), flags)
	if err != nil {
		return err
	}
	if s.buffer == nil {
		s.buffer = bufio.NewWriterSize(nil, maxBuffer)
	}
	s.buffer.Reset(io.NewOffsetWriter(out, e.fileOffset()))
	var header [headerSize]byte
	for r := range records {
		r.putHeader(&header)
		s.buffer.Write(header[:]) // Flush reports errors
		s.buffer.Write(r.Data)
	}
	if end := e.fileOffset() + e.size(); e.log.padded.Load() && end > Footprint(e.fileOffset()) {
		s.buffer.Write(zeros[:Footprint(end)-end])
	}
	if err = s.buffer.Flush(); err == nil && e.size() >= minPaced {
		out.StartWriteback()
		s.limitDirty(e)
	}
	return errors.Join(err, out.Close())
}

func (e Extent) size() int64 { return e.To.Offset - e.From.Offset }

func (e Extent) fileOffset() int64 { return e.From.Offset - e.segment.base.Offset }

// limitDirty waits until all but the most recent writes are on the disk.
func (s *Spool) limitDirty(written Extent) {
	s.dirty = append(s.dirty, written)
	total := int64(0)
	for _, e := range s.dirty {
		total += e.size()
	}
	for ; total > maxDirty; s.dirty = s.dirty[1:] {
		e := s.dirty[0]
		total -= e.size()
		in, err := s.fs.Open(e.segment.name(), os.O_RDONLY)
		if err != nil { // the file may have been deleted already
			continue
		}
		if err := in.AwaitWriteback(e.fileOffset(), e.size(), s.Used() > maxCached); err != nil {
			s.mu.Lock()
			e.segment.failed, s.unsynced[e.segment] = err, struct{}{}
			e.segment.synced = min(e.segment.synced, e.fileOffset())
			s.mu.Unlock()
		}
		in.Close()
	}
}
