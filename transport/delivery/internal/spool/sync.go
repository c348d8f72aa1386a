package spool

import (
	"cmp"
	"errors"
	"io"
	"os"
	"slices"
	"sync"
)

const (
	// maxFileSyncs is the number of files above which one sync of the file system is cheaper than a sync of each.
	maxFileSyncs = 64
	// parallelSyncs is the number of files that are synced at once, which lets the file system merge their commits.
	parallelSyncs = 8
)

// unsyncedRange is the bytes of a segment that a sync has to cover.
type unsyncedRange struct {
	*segment
	from, to int64
	again    bool // an earlier sync has failed
}

// Sync makes all completed writes to durable logs survive a crash.
//
// Linux reports a failed write once, and may mark its pages as clean, so a second sync would succeed without storing
// them. After a failure, the next call therefore first writes those bytes again, from the page cache. If they have
// left it, their checksums fail when they are read.
func (s *Spool) Sync() error {
	var ranges []unsyncedRange
	s.mu.Lock()
	for g := range s.unsynced {
		ranges = append(ranges, unsyncedRange{g, g.synced, g.size, g.failed != nil})
		g.failed = nil
	}
	s.mu.Unlock()
	err := s.sync(ranges)
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, r := range ranges {
		err = cmp.Or(err, r.failed) // the writer may have been told of a failure meanwhile
	}
	for _, r := range ranges {
		if r.failed = err; err != nil {
			r.sealed = true // damage would hide the records after it
			continue
		}
		if r.synced = r.to; r.synced == r.size {
			delete(s.unsynced, r.segment)
		}
	}
	return err
}

func (s *Spool) sync(ranges []unsyncedRange) error {
	for _, r := range ranges {
		if !r.again {
			continue
		}
		if err := s.withSegment(r.segment, r.rewrite); err != nil {
			return err
		}
	}
	if len(ranges) > maxFileSyncs {
		if err := s.fs.SyncAll(); !errors.Is(err, errors.ErrUnsupported) {
			return err
		}
	}
	var workers sync.WaitGroup
	var errs [parallelSyncs]error
	work := func(w int) {
		for i := w; i < len(ranges); i += parallelSyncs {
			errs[w] = cmp.Or(errs[w], s.withSegment(ranges[i].segment, File.Sync))
		}
	}
	for w := 1; w < min(parallelSyncs, len(ranges)); w++ {
		workers.Go(func() { work(w) })
	}
	work(0)
	workers.Wait()
	err := cmp.Or(errs[:]...)
	if created := slices.ContainsFunc(ranges, func(r unsyncedRange) bool { return r.from == 0 }); created {
		err = cmp.Or(err, unlessMissing(s.fs.SyncDir()))
	}
	return err
}

func (r unsyncedRange) rewrite(f File) error {
	_, err := io.Copy(io.NewOffsetWriter(f, r.from), io.NewSectionReader(f, r.from, r.to-r.from))
	return err
}

// withSegment calls use with the segment's file, unless that has been deleted.
func (s *Spool) withSegment(g *segment, use func(File) error) error {
	f, err := s.fs.Open(g.name(), os.O_RDWR)
	if err != nil {
		return unlessMissing(err)
	}
	return errors.Join(use(f), f.Close())
}
