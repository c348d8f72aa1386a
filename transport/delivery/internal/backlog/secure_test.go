package backlog

import (
	"errors"
	"syscall"
	"testing"
	"time"

	"floe/scripts/floetest/virtual"
	"floe/transport/delivery/internal/spool/crashfs"
)

func withDurable(t *testing.T, c Config, test func(*testing.T, *rig, *testReader)) {
	virtual.Test(t, func(t *testing.T) {
		g := openDurable(t, crashfs.New(), 1, c)
		test(t, g, g.readers[0])
	})
}

func TestCursorStaysDurableWhileItHasAnOlderEventAndThenRepeatsNothing(t *testing.T) {
	withDurable(t, Config{}, func(t *testing.T, g *rig, r *testReader) {
		g.mustStore(0, 1, 8)
		until := g.Now()
		time.Sleep(time.Millisecond)
		g.mustStore(1, 3, 8)
		var taken []Entry
		for i, step := range []func(){func() {}, func() { taken = r.Take(nil, 1, 1<<20) }, func() { r.Return(taken) }} {
			if step(); r.EndDurable(until) {
				t.Fatalf("it ended at step %d", i)
			}
		}
		r.take(1)
		if !r.EndDurable(until) || r.Durable() || g.log.durables != 0 {
			t.Fatal("it is still durable")
		}
		r.expect(sequence(1, 3))
		g.afterCrash().readers[0].expect()
		g.expectEmpty()
	})
}

func TestCrashRepeatsExactlyTheUnconfirmedLoans(t *testing.T) {
	withDurable(t, Config{}, func(t *testing.T, g *rig, r *testReader) {
		g.mustStore(0, 5, 8)
		taken := r.Take(nil, 5, 1<<20)
		r.MakeDurable() // as for a changed policy
		r.Confirm(taken[2:3])
		time.Sleep(time.Second)
		g.afterCrash().readers[0].expect([]int{0, 1, 3, 4})
	})
}

func TestEventsWithoutATicketAreSyncedAndDelivered(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		g := open(t, crashfs.New(), 1, Config{Sync: -1})
		g.publish(0, 3, 8)
		g.readers[0].MakeDurable()
		g.readers[0].expect(sequence(0, 3))
		time.Sleep(time.Second)
		g.publish(3, 6, 8)
		g.readers[0].expect(sequence(3, 6))
	})
}

func TestFirstEventForOneDurableCursorIsListedBeforeItsAcknowledgement(t *testing.T) {
	withDurable(t, Config{}, func(t *testing.T, g *rig, r *testReader) {
		time.Sleep(time.Second)
		if err := g.store(0, 1, 8, r.Append); err != nil {
			t.Fatal(err)
		}
		g.afterCrash().readers[0].expect(sequence(0, 1))
	})
}

func TestFailedWriteIsNotAcknowledgedAndIsRetried(t *testing.T) {
	withDurable(t, Config{Sync: -1}, func(t *testing.T, g *rig, r *testReader) {
		g.mustStore(0, 1, 8)
		time.Sleep(time.Second)
		g.disk.On(crashfs.Write, func(string) error { return syscall.EIO })
		if err := g.store(1, 2, 8, g.toAll); !errors.Is(err, syscall.EIO) {
			t.Errorf("got %v", err)
		}
		time.Sleep(5 * time.Second)
		g.disk.On(crashfs.Write, nil)
		r.expect(sequence(0, 2))
	})
}

func TestFullSpoolNamesTheLargestDurableBacklogUntilThereIsRoom(t *testing.T) {
	withDurable(t, Config{SpoolBytes: 256 << 10}, func(t *testing.T, g *rig, r *testReader) {
		g.mustStore(0, 100, 1000)
		g.follow(g.log).MakeDurable()
		g.mustStore(100, 101, 1000)
		taken := r.Take(nil, 101, 1<<20)
		if !errors.Is(g.Admit(200_000, false), ErrFull) || !errors.Is(g.Admit(200_000, true), ErrFull) {
			t.Fatal("the event was admitted")
		}
		if owner, held := g.Full(); string(owner) != "0" || held.Events != 101 || held.Bytes < 101_000 {
			t.Errorf("Full = %s, %+v", owner, held)
		}
		r.Confirm(taken)
		time.Sleep(3 * time.Second)
		if owner, _ := g.Full(); owner != nil {
			t.Errorf("Full = %s", owner)
		}
	})
}

func TestOrdinaryBacklogGivesUpOnlyTheSpaceThatIsNeeded(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		g := open(t, crashfs.New(), 1, Config{SpoolBytes: 1 << 20})
		g.publish(0, 700, 1000)
		time.Sleep(10 * time.Second)
		err := g.Admit(500_000, true)
		if lost, _ := g.readers[0].losses(); err != nil || lost == 0 || lost > 400 {
			t.Errorf("Admit = %v, and %d events were dropped", err, lost)
		}
	})
}

func TestExpiryKeepsYoungerEventsWhereverTheyWait(t *testing.T) {
	for _, place := range []string{"memory", "returned", "disk"} {
		virtual.Test(t, func(t *testing.T) {
			g := open(t, crashfs.New(), 1, Config{Sync: -1})
			g.publish(0, 3, 8)
			time.Sleep(10 * time.Second)
			g.publish(3, 6, 8)
			if place == "disk" {
				g.Save(t.Context())
				g = g.afterCrash()
			}
			r := g.readers[0]
			if place == "returned" {
				r.Return(r.Take(nil, 5, 1<<20))
			}
			r.SetMaxAge(5 * time.Second)
			for range 2 { // the first call may only start a read
				r.Expire()
				virtual.Wait()
			}
			if s := r.State(); s.Expired != 3 {
				t.Errorf("%s: state = %+v", place, s)
			}
			r.expect(sequence(3, 6))
		})
	}
}

func TestAdmissionBoundsTheBytesThatWaitForAFailingDisk(t *testing.T) {
	withDurable(t, Config{Memory: 256 << 10}, func(t *testing.T, g *rig, _ *testReader) {
		g.mustStore(0, 1, 8)
		g.disk.On(crashfs.Write, func(string) error { time.Sleep(time.Second); return syscall.EIO })
		g.publish(1, 11, 4000)
		if err := g.Admit(8, false); err != nil {
			t.Errorf("a sender that cannot wait was refused below the limit: %v", err)
		}
		g.publish(11, 21, 4000)
		if err := g.Admit(8, false); !errors.Is(err, errTooFast) {
			t.Errorf("above the limit, it got %v", err)
		}
		if err := g.Admit(8, true); !errors.Is(err, syscall.EIO) {
			t.Errorf("a publisher that waited for the failed write got %v", err)
		}
		g.disk.On(crashfs.Write, nil)
		time.Sleep(10 * time.Second)
	})
}

// The event for one reader starts at the position in its own file at which the shared event ends in the topic's.
func TestLoansFromTwoFilesAreNotMerged(t *testing.T) {
	withDurable(t, Config{}, func(t *testing.T, g *rig, r *testReader) {
		for n, add := range []func(Entry){r.Append, g.toAll, r.Append} {
			if err := g.store(n, n+1, 8, add); err != nil {
				t.Fatal(err)
			}
			time.Sleep(time.Millisecond)
		}
		r.Return(r.Take(nil, 3, 1<<20))
		r.expect(sequence(0, 3))
	})
}

func TestPublisherThatWaitedForTheDiskIsStillRefusedByAFullSpool(t *testing.T) {
	withDurable(t, Config{SpoolBytes: 256 << 10}, func(t *testing.T, g *rig, _ *testReader) {
		g.mustStore(0, 1, 8)
		g.disk.On(crashfs.Write, func(string) error { time.Sleep(time.Millisecond); return nil })
		g.publish(1, 21, 10_000)
		if err := g.Admit(100_000, true); !errors.Is(err, ErrFull) {
			t.Errorf("err = %v", err)
		}
	})
}

func TestLogWritesNothingAfterItsLastDurableCursorHasClosed(t *testing.T) {
	withDurable(t, Config{Sync: -1}, func(t *testing.T, g *rig, r *testReader) {
		ordinary := g.follow(g.log)
		r.Close()
		time.Sleep(time.Second)
		written := g.disk.Written()
		g.publish(0, 3, 8)
		if time.Sleep(time.Second); g.disk.Written() != written {
			t.Errorf("%d bytes were written", g.disk.Written()-written)
		}
		ordinary.expect(sequence(0, 3))
	})
}
