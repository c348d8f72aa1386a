package backlog

import (
	"context"
	"errors"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"floe/scripts/floetest/virtual"
	"floe/transport/delivery/internal/spool/crashfs"
)

func openDurable(t *testing.T, disk *crashfs.FS, readers int, c Config) *rig {
	g := open(t, disk, 0, c)
	for range readers {
		g.follow(g.log).MakeDurable()
	}
	g.adoptSaved()
	return g
}

// store appends events with add, and waits for their acknowledgement.
func (g *rig) store(from, to, size int, add func(Entry)) error {
	if err := g.Admit(int64((to-from)*size), true); err != nil {
		return err
	}
	ticket := g.Ticket()
	g.emit(from, to, size, add)
	return ticket.Wait(context.Background())
}

func (g *rig) toAll(e Entry) { g.log.Append(e, nil) }

func (g *rig) mustStore(from, to, size int) {
	g.t.Helper()
	if err := g.store(from, to, size, g.toAll); err != nil {
		g.t.Fatal(err)
	}
}

// ledger has the events that each reader must get after a crash.
type ledger struct {
	sync.Mutex
	owed [2]map[int]bool
}

func (l *ledger) set(reader int, numbers []int, owed bool) {
	l.Lock()
	defer l.Unlock()
	for _, n := range numbers {
		if l.owed[reader][n] = true; !owed {
			delete(l.owed[reader], n)
		}
	}
}

// work publishes, takes, confirms and returns at random, and returns the number of the next event.
func (l *ledger) work(g *rig, random *rand.Rand, next int) int {
	var taken [2][]Entry
	for range 30 {
		i, n := random.IntN(2), 1+random.IntN(6)
		switch r, step := g.readers[i], random.IntN(10); {
		case step < 3:
			if g.store(next, next+n, 4+random.IntN(3000), g.toAll) == nil {
				l.set(0, sequence(next, next+n), true)
				l.set(1, sequence(next, next+n), true)
			}
		case step < 4:
			if g.store(next, next+n, 100, r.Append) == nil {
				l.set(i, sequence(next, next+n), true)
			}
		case step < 8:
			taken[i] = slices.DeleteFunc(r.Take(taken[i], 3*n, 1<<20), func(e Entry) bool {
				if random.IntN(4) == 0 {
					return false
				}
				l.set(i, numbersOf([]Entry{e}), false)
				r.Confirm([]Entry{e})
				g.Release(e.Event)
				return true
			})
		case step < 9:
			r.Return(taken[i])
			taken[i] = nil
		default:
			time.Sleep(time.Duration(n) * 300 * time.Millisecond)
		}
		next += n
		time.Sleep(time.Millisecond)
	}
	return next
}

func TestCrashAfterAnyOperationKeepsUnconfirmedDurableEventsInOrder(t *testing.T) {
	for seed := range uint64(6) {
		virtual.Test(t, func(t *testing.T) { crashDurable(t, seed) })
		if testing.Short() {
			break
		}
	}
}

func crashDurable(t *testing.T, seed uint64) {
	type image struct {
		disk *crashfs.FS
		torn bool
		owed [2]map[int]bool
	}
	var images []image
	random, tearing := rand.New(rand.NewPCG(seed, 1)), rand.New(rand.NewPCG(seed, 2))
	l, disk, next := &ledger{owed: [2]map[int]bool{{}, {}}}, crashfs.New(), 0
	disk.On(crashfs.Changed, func(string) error {
		l.Lock()
		defer l.Unlock()
		im := image{disk.Crash(nil), tearing.IntN(2) == 0, [2]map[int]bool{maps.Clone(l.owed[0]), maps.Clone(l.owed[1])}}
		if im.torn {
			im.disk = disk.Crash(tearing)
		}
		images = append(images, im)
		return nil
	})
	var operations atomic.Uint64
	faulty := seed%3 == 2
	for _, op := range []crashfs.Op{crashfs.Sync, crashfs.Write} {
		disk.On(op, func(string) error {
			if faulty && operations.Add(1)%(13+seed%10) == 0 {
				return syscall.EIO
			}
			return nil
		})
	}
	for life := range 3 {
		g := openDurable(t, disk, 2, Config{Memory: 64 << 10, SpoolBytes: 512 << 10, Sync: -time.Duration(seed % 2)})
		if next = l.work(g, random, next); life == 1 {
			g.Save(t.Context())
		}
		g.Close()
	}
	for _, im := range images {
		g := openDurable(t, im.disk, 2, Config{})
		for i, r := range g.readers {
			got := r.drain()
			for _, n := range got {
				delete(im.owed[i], n)
			}
			lost, cause := r.losses()
			if falseAlarm := lost > 0 && !im.torn && !faulty; falseAlarm || len(im.owed[i]) > 0 || !slices.IsSorted(got) {
				t.Fatalf("seed %d: reader %d got %s, lacks %v, and lost %d: %v", seed, i, ranges(got), im.owed[i], lost, cause)
			}
		}
		g.Close()
	}
}

func TestPublishersShareOneSyncPerAcknowledgement(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		g := openDurable(t, crashfs.New(), 3, Config{})
		g.mustStore(0, 1, 256)
		var syncs atomic.Int64
		g.disk.On(crashfs.Sync, func(string) error { syncs.Add(1); time.Sleep(time.Millisecond); return nil })
		for n := range 20 {
			g.mustStore(n, n+1, 256)
		}
		if n := syncs.Swap(0); n != 20 {
			t.Errorf("%d syncs for 20 acknowledgements", n)
		}
		var publishers sync.WaitGroup
		for n := range 64 {
			publishers.Go(func() { g.mustStore(n, n+1, 256) })
		}
		if publishers.Wait(); syncs.Load() > 2 {
			t.Errorf("%d syncs for 64 concurrent publishers", syncs.Load())
		}
	})
}

func TestFailedOrHungDiskAcknowledgesAndDeliversNothingUntilItRecovers(t *testing.T) {
	for _, file := range []string{".events", "manifest.new", "."} {
		for _, delay := range []time.Duration{0, 6 * time.Second} {
			virtual.Test(t, func(t *testing.T) {
				disk := crashfs.New()
				disk.On(crashfs.Sync, func(name string) error {
					if !strings.HasSuffix(name, file) {
						return nil
					}
					time.Sleep(delay)
					return syscall.EIO
				})
				g := openDurable(t, disk, 1, Config{})
				early := g.Ticket()
				g.publish(0, 1, 100)
				if early.Wait(t.Context()) == nil || g.Admit(1, true) == nil {
					t.Errorf("%s: an event was acknowledged or admitted", file)
				}
				if file == ".events" && len(g.readers[0].poll(1)) > 0 {
					t.Error("an event was delivered before its sync")
				}
				disk.On(crashfs.Sync, nil)
				time.Sleep(20 * time.Second)
				if early.Wait(t.Context()) == nil {
					t.Errorf("%s: a later sync acknowledged the event", file)
				}
				g.mustStore(1, 2, 100)
				g.afterCrash().readers[0].expect(sequence(0, 2))
			})
		}
	}
}

func TestConfirmedEventsLeaveManifestAndSpool(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		g := openDurable(t, crashfs.New(), 1, Config{Sync: -1})
		g.mustStore(0, 10, 100)
		time.Sleep(time.Second)
		r := g.readers[0]
		taken := r.Take(nil, 10, 1<<20)
		r.Confirm(slices.Concat(taken[:3], taken[4:]))
		time.Sleep(checkpointEvery + time.Millisecond)
		g.afterCrash().readers[0].expect([]int{3})
		r.Confirm(taken[3:4])
		g.releaseAll(taken)
		time.Sleep(3 * time.Second)
		written := g.disk.Written()
		if time.Sleep(time.Minute); g.spool.Used() > 0 || g.disk.Written() != written {
			t.Errorf("an idle cursor keeps %d bytes, and wrote %d", g.spool.Used(), g.disk.Written()-written)
		}
		r.Close()
		g.expectEmpty()
	})
}

func TestFullSpoolDropsOrdinaryBacklogsAndThenRefuses(t *testing.T) {
	for _, mayWait := range []bool{true, false} {
		virtual.Test(t, func(t *testing.T) {
			g := openDurable(t, crashfs.New(), 1, Config{Memory: 128 << 10, SpoolBytes: 1 << 20})
			other := g.NewLog(true)
			ordinary := g.follow(other)
			flood := func() {
				g.emit(0, 200, 10_000, func(e Entry) { other.Append(e, nil) })
				time.Sleep(2 * time.Second)
			}
			flood()
			n := 0
			for ; n < 200 && g.Admit(10_000, mayWait) == nil; n++ {
				g.publish(n, n+1, 10_000)
				g.Ticket().Start()
				time.Sleep(time.Millisecond)
			}
			if n < 95 || n > 111 || ordinary.SpooledBytes() > 0 || !errors.Is(g.Admit(10_000, mayWait), ErrFull) {
				t.Errorf("%d events fit beside %d ordinary bytes", n, ordinary.SpooledBytes())
			}
			if owner, held := g.Full(); string(owner) != "0" || held.Events != n {
				t.Errorf("reader %s holds %+v", owner, held)
			}
			flood()
			g.disk.Resize(1300 << 10)
			time.Sleep(2 * time.Second)
			restarted := open(t, g.disk.Crash(nil), 0, Config{SpoolBytes: 256 << 10})
			if err := restarted.Admit(1, true); !errors.Is(err, ErrFull) {
				t.Errorf("a saved backlog gave way: %v", err)
			}
			g.readers[0].expect(sequence(0, n))
			g.mustStore(0, 1, 10_000)
			if owner, _ := g.Full(); owner != nil {
				t.Error("the spool still counts as full")
			}
		})
	}
}

func TestPublisherWithoutAcknowledgementsIsPacedByTheDisk(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		g := openDurable(t, crashfs.New(), 1, Config{Memory: 256 << 10})
		g.disk.On(crashfs.Write, func(string) error { time.Sleep(time.Millisecond); return nil })
		for n := range 500 {
			if err := g.Admit(4000, true); err != nil || g.Memory() > 300<<10 {
				t.Fatalf("%d bytes of memory: %v", g.Memory(), err)
			}
			g.publish(n, n+1, 4000)
		}
		g.readers[0].expect(sequence(0, 500))
	})
}

func TestUnwritableManifestAndUnreadableFilesLoseNoDurableEvent(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		g := openDurable(t, crashfs.New(), 1, Config{})
		ordinary := g.follow(g.log)
		g.mustStore(0, 100, 100)
		time.Sleep(2 * time.Second)
		g.disk.On(crashfs.Read, func(string) error { return syscall.EIO })
		g.disk.On(crashfs.Write, func(name string) error {
			if strings.HasPrefix(name, "manifest") {
				return syscall.EIO
			}
			return nil
		})
		g.mustStore(100, 300, 100)
		for range 130 {
			ordinary.poll(1)
			g.readers[0].poll(1)
			time.Sleep(time.Second)
		}
		g.afterCrash().readers[0].expect(sequence(0, 300))
		g.disk.On(crashfs.Read, nil)
		g.readers[0].expect(sequence(0, 300))
	})
}

func TestClosedStoreAcknowledgesNothing(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		g := openDurable(t, crashfs.New(), 1, Config{})
		g.Close()
		if !errors.Is(g.Ticket().Wait(t.Context()), ErrStopped) || !errors.Is(g.Admit(1, true), ErrStopped) {
			t.Error("an event was acknowledged or admitted")
		}
	})
}

func TestOldEventsExpireInMemoryAndOnDisk(t *testing.T) {
	for _, age := range []time.Duration{100 * time.Millisecond, 10 * time.Second} {
		virtual.Test(t, func(t *testing.T) {
			g := openDurable(t, crashfs.New(), 1, Config{})
			g.follow(g.log)
			g.mustStore(0, 200, 1000)
			for _, r := range g.readers {
				r.SetMaxAge(age)
				g.emit(200, 210, 10, r.Append)
				r.Return(r.Take(nil, 3, 1<<20))
			}
			time.Sleep(age / 2)
			g.mustStore(300, 310, 1000)
			time.Sleep(age/2 + time.Millisecond)
			for _, r := range g.readers {
				if r.expect(sequence(300, 310)); r.State().Expired != 210 || r.State().Lost != 0 {
					t.Errorf("reader %d: %+v", r.name, r.State())
				}
			}
		})
	}
}

func TestSavedBacklogStaysDurableThroughACleanStop(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		g := openDurable(t, crashfs.New(), 1, Config{})
		g.mustStore(0, 3, 100)
		g.readers[0].Take(nil, 2, 1<<20)
		if saved, _, err := g.Save(t.Context()); saved != 3 || !open(t, g.disk, 0, Config{}).saved[0].Cursor.Durable() {
			t.Errorf("%d events were saved, or not as durable: %v", saved, err)
		}
	})
}

func TestCrashBeforeAnAdoptionIsCommittedKeepsTheOrder(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		g := openDurable(t, crashfs.New(), 1, Config{})
		g.mustStore(0, 3, 100)
		g = open(t, g.disk.Crash(nil), 0, Config{})
		g.follow(g.log).MakeDurable()
		g.mustStore(3, 6, 100)
		g.afterCrash().readers[0].expect(sequence(0, 6))
	})
}

func TestSyncWakesARestingDurableCursorAndKeepsTheFileSize(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		g := openDurable(t, crashfs.New(), 1, Config{})
		rested := g.readers[0].Rest()
		g.mustStore(0, 1, 100)
		if !rested || len(g.readers[0].changed) == 0 {
			t.Error("the cursor was not woken")
		}
		before, _ := g.disk.List()
		g.mustStore(1, 2, 100)
		if after, _ := g.disk.List(); !maps.Equal(before, after) {
			t.Errorf("the files grew from %v to %v", before, after)
		}
	})
}

func TestEventsTakenBeforeACursorBecameDurableReturnInOrder(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		g := open(t, crashfs.New(), 1, Config{})
		r := g.readers[0]
		g.publish(0, 2, 100)
		taken := r.Take(nil, 1, 1<<20)
		r.MakeDurable()
		g.mustStore(2, 4, 100)
		r.Return(r.Take(taken, 2, 1<<20))
		r.expect(sequence(0, 4))
	})
}

func TestEventLargerThanTheSpoolDropsNoOrdinaryBacklog(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		g := open(t, crashfs.New(), 1, Config{SpoolBytes: 1 << 20})
		g.publish(0, 10, 1000)
		time.Sleep(2 * time.Second)
		if err := g.Admit(2<<20, true); !errors.Is(err, ErrFull) {
			t.Errorf("got %v", err)
		}
		g.readers[0].expect(sequence(0, 10))
	})
}

func TestAdoptedBacklogMakesItsCursorDurableOnlyIfItWas(t *testing.T) {
	for _, durable := range []bool{true, false} {
		virtual.Test(t, func(t *testing.T) {
			g := open(t, crashfs.New(), 1, Config{})
			if durable {
				g.readers[0].MakeDurable()
			}
			g.publish(0, 3, 100)
			if saved, _, err := g.Save(t.Context()); saved != 3 || err != nil {
				t.Fatalf("saved %d events: %v", saved, err)
			}

			adopter := g.afterCrash().readers[0]
			defer adopter.lock().mu.Unlock()
			if adopter.durable != durable {
				t.Errorf("the cursor is durable: %v, want %v", adopter.durable, durable)
			}
		})
	}
}

func TestDurableEventWaitsForTheDeletionsThatFreeTheDisk(t *testing.T) {
	for _, deletion := range []error{nil, syscall.EIO} {
		virtual.Test(t, func(t *testing.T) {
			g := openDurable(t, crashfs.New(), 1, Config{Memory: 128 << 10, SpoolBytes: 1 << 20})
			n := 0
			for g.store(n, n+1, 10_000, g.toAll) == nil {
				n++
			}
			g.disk.Resize(1100 << 10)
			time.Sleep(2 * time.Second)
			g.disk.On(crashfs.Remove, func(string) error { time.Sleep(10 * time.Millisecond); return deletion })
			g.readers[0].expect(sequence(0, n))
			began := time.Now()
			err := g.store(0, 1, 10_000, g.toAll)
			if deletion == nil && err != nil || deletion != nil && !errors.Is(err, ErrFull) || time.Since(began) > 100*time.Millisecond {
				t.Errorf("with the deletion error %v: %v after %v", deletion, err, time.Since(began))
			}
			g.disk.On(crashfs.Remove, nil)
			time.Sleep(time.Second)
		})
	}
}
