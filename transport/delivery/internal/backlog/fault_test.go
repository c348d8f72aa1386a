package backlog

import (
	"errors"
	"os"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"floe/scripts/floetest/virtual"
	"floe/transport/delivery/internal/spool/crashfs"
)

// spooled runs a test with one reader that has that many events on disk.
func spooled(t *testing.T, events, size int, test func(*testing.T, *rig, *testReader)) {
	t.Helper()
	virtual.Test(t, func(t *testing.T) {
		g := open(t, crashfs.New(), 1, Config{})
		g.publish(0, events, size)
		time.Sleep(time.Second)
		test(t, g, g.readers[0])
	})
}

func (g *rig) failFor(d time.Duration, op crashfs.Op) {
	until := time.Now().Add(d)
	g.disk.On(op, func(string) error {
		if time.Now().Before(until) {
			return syscall.EIO
		}
		return nil
	})
}

func (g *rig) hangFor(d time.Duration, op crashfs.Op) {
	until := time.Now().Add(d)
	g.disk.On(op, func(string) error { time.Sleep(time.Until(until)); return nil })
}

func TestPassingDiskFaultsLoseNothing(t *testing.T) {
	for _, fault := range []func(*rig, time.Duration, crashfs.Op){(*rig).failFor, (*rig).hangFor} {
		for _, op := range []crashfs.Op{crashfs.Open, crashfs.Read, crashfs.Write, crashfs.Sync} {
			spooled(t, 500, 2000, func(t *testing.T, g *rig, r *testReader) {
				fault(g, 55*time.Second, op)
				g.publish(500, 510, 8)
				if r.expect(sequence(0, 510)); g.failures.Load() == 0 {
					t.Errorf("the fault of operation %d was not reported", op)
				}
				time.Sleep(time.Minute)
				g.expectEmpty()
			})
		}
	}
}

func TestOnlyASegmentThatStaysUnreadableIsDropped(t *testing.T) {
	spooled(t, 100, 3000, func(t *testing.T, g *rig, r *testReader) {
		g.publish(100, 200, 3000)
		time.Sleep(time.Second)
		g.disk.On(crashfs.Read, func(name string) error {
			if first := !strings.Contains(name, "-"); first {
				return syscall.EIO
			}
			return nil
		})
		r.expect(sequence(100, 200))
		virtual.Wait()
		if lost, cause := r.losses(); lost != 100 || !errors.Is(cause, syscall.EIO) {
			t.Errorf("reported loss = %d, %v; want 100 and the read error", lost, cause)
		}
	})
}

func TestNewerEventsPassAManifestThatCannotBeSynced(t *testing.T) {
	for _, fault := range []func(*rig, time.Duration, crashfs.Op){(*rig).failFor, (*rig).hangFor} {
		for newer, wait := range map[int]time.Duration{100: minStuck, 99: maxStuck} {
			spooled(t, 100, 8, func(t *testing.T, g *rig, r *testReader) {
				fault(g, 2*time.Minute, crashfs.Sync)
				began := time.Now()
				g.publish(100, 100+newer, 8)
				r.expect(sequence(100, 100+newer))
				if took := time.Since(began); took < wait || took > wait+2*time.Second {
					t.Errorf("%d newer events came after %v, want %v", newer, took, wait)
				}
				g.publish(200, 300, 8)
				time.Sleep(3 * time.Second)
				r.expect(sequence(200, 300))
				time.Sleep(2 * time.Minute)
				g.expectEmpty()
			})
		}
	}
}

func TestFileOfAFailedWriteDoesNotOutlastTheFault(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		g := open(t, crashfs.New(), 1, Config{SpoolBytes: 1 << 20, Memory: 1 << 20})
		for _, op := range []crashfs.Op{crashfs.Write, crashfs.Remove} {
			g.disk.On(op, func(string) error { return syscall.EIO })
		}
		g.publish(0, 10, 8)
		time.Sleep(3 * time.Second)
		g.readers[0].expect(sequence(0, 10))
		time.Sleep(3 * time.Second)
		if files, _ := g.disk.List(); len(files) == 0 {
			t.Fatal("the failed write left no file")
		}
		g.disk.On(crashfs.Write, nil)
		g.disk.On(crashfs.Remove, nil)
		g.expectEmpty()
	})
}

func TestBriefWriteErrorKeepsTheManifest(t *testing.T) {
	spooled(t, 100, 8, func(t *testing.T, g *rig, r *testReader) {
		g.failFor(time.Minute, crashfs.Write)
		r.poll(1)
		time.Sleep(forgetAfter - time.Millisecond)
		g.afterCrash().readers[0].expect(sequence(0, 100))
	})
}

func TestDataIsWrittenAgainAfterAFailedSync(t *testing.T) {
	for _, c := range []struct {
		op   crashfs.Op
		file string
		size int
	}{{crashfs.Sync, ".events", 8}, {crashfs.Sync, "manifest", 8}, {crashfs.Writeback, ".events", 1 << 20}} {
		spooled(t, 10, 8, func(t *testing.T, g *rig, _ *testReader) {
			var failed atomic.Bool
			g.disk.On(c.op, func(name string) error {
				if strings.HasSuffix(name, c.file) && !failed.Swap(true) {
					return syscall.EIO
				}
				return nil
			})
			g.publish(10, 20, c.size)
			if time.Sleep(3 * time.Second); !failed.Load() {
				t.Fatalf("%+v: no such operation", c)
			}
			g.afterCrash().readers[0].expect(sequence(0, 20))
		})
	}
}

func TestDroppedEventsDoNotComeBackAfterLaterOnes(t *testing.T) {
	spooled(t, 10, 8, func(t *testing.T, g *rig, r *testReader) {
		g.publish(10, 15, 8)
		r.Trim(0, 5, 0)
		r.expect(sequence(10, 15))
		g.afterCrash().readers[0].expect()
	})
}

func TestEventsShedFromMemoryLeaveTheSpooledOnesThroughRestarts(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		g := open(t, crashfs.New(), 2, Config{Memory: 64 << 10})
		g.publish(0, 10, 1000)
		time.Sleep(time.Second)
		g.failFor(time.Second, crashfs.Write)
		g.publish(10, 200, 1000)
		time.Sleep(3 * time.Second)
		lost, _ := g.readers[0].losses()
		if lost < 120 || lost > 150 {
			t.Fatalf("lost %d events, want those that exceed the memory", lost)
		}
		g = g.afterCrash()
		g.readers[1].Trim(0, 5, 0)
		g.Save(t.Context())
		g = g.afterCrash()
		g.readers[0].expect(sequence(0, 10), sequence(10+lost, 200))
		g.readers[1].expect(sequence(195, 200))
		if again, _ := g.readers[0].losses(); again > 0 {
			t.Errorf("%d events were reported as lost again", again)
		}
	})
}

func TestSpoolGivesWayToOtherFiles(t *testing.T) {
	spooled(t, 100, 3000, func(t *testing.T, g *rig, r *testReader) {
		g.publish(100, 200, 3000)
		time.Sleep(time.Second)
		g.disk.Resize(1 << 20)
		time.Sleep(2 * time.Second)
		g.publish(200, 300, 3000)
		time.Sleep(time.Second)
		if _, cause := r.losses(); cause != errDiskLow || g.full.Load() == 0 {
			t.Errorf("cause = %v, with %d reports of a full spool", cause, g.full.Load())
		}
		r.expect(sequence(100, 300))
	})
}

func TestExportPassesACorruptRecord(t *testing.T) {
	spooled(t, 10, 72, func(t *testing.T, g *rig, r *testReader) {
		f, _ := g.disk.Open("0000000000000001.events", os.O_WRONLY)
		f.WriteAt([]byte("damage"), 350)
		got := ranges(g.export(100)[0])
		if lost, _ := r.losses(); got != "[ 0-2 4-9 ]" || lost != 1 || r.State().Events != 0 {
			t.Errorf("exported %s and lost %d, want all but event 3", got, lost)
		}
	})
}

func TestFailedRemoveLeavesTheExportedEvents(t *testing.T) {
	spooled(t, 10, 8, func(t *testing.T, g *rig, r *testReader) {
		g.failFor(time.Second, crashfs.Sync)
		if g.export(5) != nil {
			t.Error("events were removed without a sync")
		}
		time.Sleep(3 * time.Second)
		g.afterCrash().readers[0].expect(sequence(0, 10))

		taken := r.take(1)
		x := g.NewExport(1 << 20)
		x.Add(t.Context(), g.cursors(), 5)
		g.emit(taken[0], 1, 8, func(e Entry) { g.Retain(e.Event); r.Return([]Entry{e}) })
		time.Sleep(2 * time.Second) // the returned event moves to disk, before the exported ones
		if _, err := x.Remove(); err != ErrChanged {
			t.Errorf("Remove = %v, want %v", err, ErrChanged)
		}
		r.expect(sequence(0, 10))
	})
}

func TestLackOfDescriptorsOrMemoryNeverDropsASegment(t *testing.T) {
	for _, lack := range []error{syscall.EMFILE, syscall.ENFILE, syscall.ENOMEM} {
		spooled(t, 10, 8, func(t *testing.T, g *rig, r *testReader) {
			g.disk.On(crashfs.Read, func(string) error { return lack })
			time.AfterFunc(2*maxUnreadable, func() { g.disk.On(crashfs.Read, nil) })
			r.expect(sequence(0, 10))
		})
	}
}

func TestStopRightAfterADrainLeavesNoFile(t *testing.T) {
	spooled(t, 10, 8, func(t *testing.T, g *rig, r *testReader) {
		r.drain()
		g.Save(t.Context())
		g.expectEmpty()
	})
}
