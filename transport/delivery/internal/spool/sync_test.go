package spool_test

import (
	"errors"
	"math/rand/v2"
	"slices"
	"strings"
	"syscall"
	"testing"

	"floe/transport/delivery/internal/spool"
	"floe/transport/delivery/internal/spool/crashfs"
)

func appendRecord(l *spool.Log, size int) error {
	to := l.End().Add(spool.Pos{Offset: spool.Size(size), Events: 1})
	_, err := l.Write(l.End(), to, spool.MaxSegment, slices.Values([]spool.Record{{Data: make([]byte, size)}}))
	return err
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func wantStored(t *testing.T, disk *crashfs.FS, files int, bytes int64) {
	t.Helper()
	sizes, _ := disk.List()
	for _, size := range sizes {
		bytes -= size
	}
	if len(sizes) != files || bytes != 0 {
		t.Errorf("the disk has %v, want %d files and %d more bytes", sizes, files, bytes)
	}
}

// oldKernel cannot sync a file system reliably.
type oldKernel struct{ *crashfs.FS }

func (oldKernel) SyncAll() error { return errors.ErrUnsupported }

func TestSyncCoversEveryFileAndItsNameOrFails(t *testing.T) {
	for _, logs := range []int{1, 9, 70} {
		for _, old := range []bool{false, true} {
			disk := crashfs.New()
			s := spool.New(disk)
			if old {
				s = spool.New(oldKernel{disk})
			}
			for range logs {
				must(t, appendRecord(s.NewLog(true), 10))
			}
			disk.On(crashfs.Sync, func(string) error { return syscall.EIO })
			if err := s.Sync(); !errors.Is(err, syscall.EIO) {
				t.Errorf("%d logs: Sync = %v", logs, err)
			}
			disk.On(crashfs.Sync, nil)
			must(t, s.Sync())
			wantStored(t, disk.Crash(nil), logs, int64(logs)*spool.Size(10))
			disk.On(crashfs.Sync, func(string) error { return syscall.EIO })
			must(t, s.Sync()) // it has nothing to do
		}
	}
}

func TestFailedSyncOfOneFileOrOfTheDirectoryEndsTheSegment(t *testing.T) {
	for _, failing := range []string{".", "2.events"} {
		disk := crashfs.New()
		s := spool.New(disk)
		first, second := s.NewLog(true), s.NewLog(true)
		must(t, errors.Join(appendRecord(first, 10), appendRecord(second, 10)))
		disk.On(crashfs.Sync, func(name string) error {
			if strings.HasSuffix(name, failing) {
				return syscall.EIO
			}
			return nil
		})
		if s.Sync() == nil {
			t.Errorf("the failure of %s was not reported", failing)
		}
		disk.On(crashfs.Sync, nil)
		must(t, errors.Join(appendRecord(second, 10), s.Sync()))
		wantStored(t, disk.Crash(nil), 3, 3*spool.Size(10))
	}
}

func TestSyncWritesAgainWhatAFailedWritebackDropped(t *testing.T) {
	disk := crashfs.New()
	s, failures := spool.New(disk), 0
	disk.On(crashfs.Writeback, func(string) error { failures++; return syscall.EIO })
	for range 3 {
		must(t, appendRecord(s.NewLog(true), 3<<20))
	}
	if must(t, s.Sync()); failures != 1 {
		t.Errorf("waited for %d writes, want 1", failures)
	}
	wantStored(t, disk.Crash(nil), 3, 3*spool.Size(3<<20))
}

func TestFailedWriteDeletesOnlyAFileThatItCreated(t *testing.T) {
	disk := crashfs.New()
	l := spool.New(disk).NewLog(true)
	must(t, appendRecord(l, 10))
	disk.On(crashfs.Write, func(string) error { return syscall.ENOSPC })
	for range 2 {
		if err := appendRecord(l, 10); err == nil || l.End().Events != 1 {
			t.Errorf("the log ends at %v after the error %v", l.End(), err)
		}
		wantStored(t, disk, 1, spool.Size(10))
	}
}

func TestFileOfAFailedWriteIsDeletedLaterUnlessItIsReused(t *testing.T) {
	for _, next := range []string{"deletion", "write", "later write", "write during the deletion"} {
		disk := crashfs.New()
		s := spool.New(disk)
		l, other := s.NewLog(true), s.NewLog(true)
		fail := func(string) error { return syscall.EIO }
		disk.On(crashfs.Write, fail)
		disk.On(crashfs.Remove, fail)
		for _, l := range []*spool.Log{l, l, other} {
			if appendRecord(l, 10) == nil || !s.HasTrash() {
				t.Fatal("the write succeeded, or left nothing to delete")
			}
		}
		wantStored(t, disk, 2, 0)
		disk.On(crashfs.Write, nil)
		disk.On(crashfs.Remove, nil)
		switch next {
		case "write":
			must(t, appendRecord(l, 10))
		case "later write": // the first record was dropped
			from := spool.Pos{Offset: spool.Size(10), Events: 1}
			_, err := l.Write(from, from.Add(from), spool.MaxSegment, slices.Values([]spool.Record{{Data: make([]byte, 10)}}))
			must(t, err)
		case "write during the deletion":
			disk.On(crashfs.Remove, func(string) error {
				disk.On(crashfs.Remove, nil)
				if appendRecord(l, 10) == nil {
					t.Error("wrote to a file that is being deleted")
				}
				must(t, appendRecord(other, 10))
				return nil
			})
		}
		for s.HasTrash() {
			_, err := s.DeleteOne()
			must(t, err)
		}
		if next == "deletion" {
			wantStored(t, disk, 0, 0)
			must(t, appendRecord(l, 10))
		}
		wantStored(t, disk, 1, spool.Size(10))
	}
}

func TestCommitThatFailsIsReportedAndTheNextSurvivesACrash(t *testing.T) {
	for _, op := range []crashfs.Op{crashfs.Write, crashfs.Sync} {
		disk := crashfs.New()
		s := spool.New(disk)
		l := s.NewLog(true)
		must(t, errors.Join(appendRecord(l, 10), s.Sync()))
		for id := range uint64(2) { // the first creates the manifest, and the second appends to it
			list := func() error {
				part := spool.Part{Main: spool.Range{Log: l.ID(), End: spool.End{To: l.End()}}}
				return s.Commit(spool.Change{Backlogs: map[uint64]*spool.Backlog{id + 1: {Owner: []byte("0"), Parts: []spool.Part{part}}}})
			}
			if disk.On(op, func(string) error { return syscall.EIO }); list() == nil {
				t.Error("the failure was not reported")
			}
			disk.On(op, nil)
			must(t, list())
			if found, err := spool.New(disk.Crash(nil)).Load(); err != nil || len(found.Backlogs) != int(id+1) {
				t.Errorf("Load = %+v, %v", found, err)
			}
		}
	}
}

func TestLoadOfADurableBacklogKeepsRecordedGapsAndFailsOnAReadError(t *testing.T) {
	at := func(n int64) spool.Pos { return spool.Pos{Offset: n * spool.Size(10), Events: n} }
	disk := crashfs.New()
	s := spool.New(disk)
	l := s.NewLog(true)
	for range 5 {
		must(t, appendRecord(l, 10))
	}
	gaps := []spool.Gap{{From: at(1), To: at(2)}}
	backlog := &spool.Backlog{Owner: []byte("0"), Durable: true, Parts: []spool.Part{{Main: spool.Range{Log: l.ID(), Open: true}}}}
	must(t, s.Sync())
	must(t, s.Commit(spool.Change{Backlogs: map[uint64]*spool.Backlog{1: backlog}, Ends: map[uint64]spool.End{l.ID(): {To: at(3), Gaps: gaps}}}))
	found, err := spool.New(disk.Crash(nil)).Load()
	must(t, err)
	if r := found.Backlogs[1].Parts[0].Main; r.To != at(5) || !slices.Equal(r.Gaps, gaps) {
		t.Errorf("range = %+v", r)
	}
	disk.On(crashfs.Read, func(name string) error {
		if strings.HasSuffix(name, ".events") {
			return syscall.EIO
		}
		return nil
	})
	if _, err := spool.New(disk).Load(); !errors.Is(err, syscall.EIO) {
		t.Errorf("Load = %v, although acknowledged events may be missing", err)
	}
}

// Linux reports a failed write only once, and here the writer gets that report while the sync runs.
func TestSyncFailsIfTheWriterWasToldOfAFailureMeanwhile(t *testing.T) {
	disk := crashfs.New()
	s := spool.New(disk)
	must(t, appendRecord(s.NewLog(true), 3<<20))
	disk.On(crashfs.Writeback, func(string) error { return syscall.EIO })
	disk.On(crashfs.Sync, func(string) error {
		disk.On(crashfs.Sync, nil)
		must(t, errors.Join(appendRecord(s.NewLog(true), 3<<20), appendRecord(s.NewLog(true), 3<<20)))
		return nil
	})
	if err := s.Sync(); !errors.Is(err, syscall.EIO) {
		t.Errorf("Sync = %v", err)
	}
	must(t, s.Sync())
	wantStored(t, disk.Crash(nil), 3, 3*spool.Size(3<<20))
}

func TestCrashDuringARepeatedForgetReportsNoDamage(t *testing.T) {
	disk := crashfs.New()
	s := spool.New(disk)
	change := spool.NewChange()
	change.Backlogs[1] = &spool.Backlog{}
	must(t, s.Commit(change))
	must(t, disk.SyncDir())
	disk.On(crashfs.Sync, func(string) error { return syscall.EIO })
	if err := s.Forget(); !errors.Is(err, syscall.EIO) {
		t.Fatalf("Forget = %v", err)
	}
	disk.On(crashfs.Sync, nil)
	random := rand.New(rand.NewPCG(1, 0))
	disk.On(crashfs.Changed, func(string) error {
		for range 50 {
			found, err := spool.New(disk.Crash(random)).Load()
			must(t, errors.Join(err, found.Corrupt))
		}
		return nil
	})
	must(t, s.Forget())
	wantStored(t, disk.Crash(nil), 0, 0)
}
