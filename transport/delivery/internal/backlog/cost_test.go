package backlog

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"floe/scripts/floetest/virtual"
	"floe/transport/delivery/internal/spool/crashfs"
)

func TestStalledCursorsCostNoVisitsAndNoWrites(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		const readers, events, size = 300, 50, 100
		g, visits := open(t, crashfs.New(), readers, Config{}), 0
		add := func(e Entry) { g.log.Append(e, func(Reader) { visits++ }) }
		g.emit(0, 1, size, add)
		time.Sleep(time.Second)
		before := g.disk.Written()
		for n := 1; n <= events; n++ {
			g.emit(n, n+1, size, add)
			time.Sleep(100 * time.Millisecond)
		}
		time.Sleep(time.Second)
		if written := g.disk.Written() - before; visits != readers || written > 2*events*size {
			t.Errorf("%d visits and %d bytes written, want one visit for each cursor and one copy", visits, written)
		}
		g.disk.On(crashfs.Changed, func(name string) error { t.Errorf("%s is used while nothing moves", name); return nil })
		time.Sleep(time.Minute)
		g.afterCrash().readers[readers-1].expect(sequence(0, events+1))
	})
}

func TestEventsForOneCursorCopyNoSharedEvents(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		const readers, rounds, size = 10, 300, 2000
		g := open(t, crashfs.New(), readers, Config{})
		for n := 0; n < 2*rounds; n += 2 {
			for _, r := range g.readers {
				g.emit(n, n+1, 4, r.Append)
			}
			g.publish(n+1, n+2, size)
			time.Sleep(10 * time.Millisecond)
		}
		time.Sleep(time.Second)
		if used, _ := g.Spool(); used > rounds*size*13/10 || g.Memory() > 0 {
			t.Errorf("%d bytes on disk and %d in memory, want one copy on disk", used, g.Memory())
		}
		g = g.afterCrash()
		runs, _ := g.NewExport(1<<30).Add(t.Context(), g.cursors(), 1<<20)
		if len(runs) != rounds*(readers+1) {
			t.Errorf("an export has %d runs, want each event once", len(runs))
		}
		g.readers[0].expect(sequence(0, 2*rounds))
		g.readers[1].Trim(0, 101, 0)
		g.readers[1].expect(sequence(2*rounds-101, 2*rounds))
	})
}

func TestEventsReturnedByManyCursorsAreStoredOnce(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		g := open(t, crashfs.New(), 20, Config{})
		g.publish(0, 5, 4000)
		for _, r := range g.readers {
			r.Return(r.Take(nil, 5, 1<<20))
		}
		time.Sleep(time.Second)
		if used, _ := g.Spool(); used != 20<<10 {
			t.Errorf("spool = %d bytes, want one copy", used)
		}
		g.afterCrash().readers[19].expect(sequence(0, 5))
	})
}

func TestStreamsThatStallAtDifferentTimesShareTheirEvents(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		g := open(t, crashfs.New(), 0, Config{Memory: 1 << 20})
		starts := []int{100, 0, 1500}
		for range starts {
			g.follow(g.NewLog(false))
		}
		g.emit(0, 4000, 1000, func(e Entry) {
			for i, r := range g.readers {
				if numbersOf([]Entry{e})[0] >= starts[i] {
					r.log.Append(e, nil)
				}
			}
		})
		if used, _ := g.Spool(); used > 5<<20 {
			t.Errorf("spool = %d bytes, want about one copy", used)
		}
		for i, r := range g.readers {
			r.expect(sequence(starts[i], 4000))
			time.Sleep(2 * time.Second)
		}
		g.expectEmpty()
	})
}

// The reader can take 10,000 events per second.
func TestSlowSyncsAndOtherBacklogsDoNotLimitAReader(t *testing.T) {
	for _, c := range []struct {
		others      int
		sync, limit time.Duration
	}{{60, 10 * time.Millisecond, 2300 * time.Millisecond}, {70, 10 * time.Millisecond, 2300 * time.Millisecond}, {0, 2 * time.Second, 2 * time.Minute}} {
		spooled(t, 20_000, 8, func(t *testing.T, g *rig, r *testReader) {
			g.disk.On(crashfs.Sync, func(string) error { time.Sleep(c.sync); return nil })
			for range c.others {
				g.follow(g.NewLog(true))
			}
			began := time.Now()
			for round := range 200 {
				for _, other := range g.readers[1:] {
					g.emit(round, round+1, 8, func(e Entry) { other.log.Append(e, nil) })
				}
				r.take(100)
				time.Sleep(10 * time.Millisecond)
			}
			if took := time.Since(began); took > c.limit {
				t.Errorf("%+v: the backlog drained in %v", c, took)
			}
			if time.Sleep(time.Second); c.others > 0 {
				g.afterCrash().readers[c.others].expect(sequence(0, 200))
			}
		})
	}
}

func TestCrashCostsASlowReaderAtMostTwoSecondsOfItsEvents(t *testing.T) {
	for _, burst := range []int{0, 2000} {
		virtual.Test(t, func(t *testing.T) {
			g := open(t, crashfs.New(), 1, Config{})
			g.publish(0, burst+450, 8)
			g.readers[0].take(burst)
			for taken := 1; taken <= 40; taken++ {
				g.readers[0].take(1)
				if time.Sleep(100 * time.Millisecond); taken < 20 {
					continue
				}
				if lost := 450 - taken - len(g.afterCrash().readers[0].drain()); lost < 0 || lost > 20 {
					t.Fatalf("after %d events at 10 per second, a crash loses %d", taken, lost)
				}
			}
		})
	}
}

func TestReservationOutrunsTheDropsOfAFullQueue(t *testing.T) {
	spooled(t, 20_000, 8, func(t *testing.T, g *rig, r *testReader) {
		g.disk.On(crashfs.Sync, func(string) error { time.Sleep(20 * time.Millisecond); return nil })
		got := 0
		for round := range 200 {
			r.Trim(0, 20_000-50*round, 0)
			got += len(r.poll(1))
			time.Sleep(10 * time.Millisecond)
		}
		if got < 170 {
			t.Errorf("the reader got an event in %d of 200 attempts", got)
		}
	})
}

func TestOnlyACursorThatIsFarBehindMovesToDiskAtOnce(t *testing.T) {
	for _, perRound := range []int{0, 1, 2, 8} {
		virtual.Test(t, func(t *testing.T) {
			g := open(t, crashfs.New(), 2, Config{})
			for round := range 40 {
				g.publish(16*round, 16*round+16, 64<<10)
				virtual.Wait()
				g.readers[0].poll(perRound)
				if got := g.readers[1].poll(16); len(got) != 16 {
					t.Fatalf("a reader that keeps up had to wait for the disk in round %d", round)
				}
			}
			if inMemory := g.Memory() > 2*writeBehind; perRound != 1 && inMemory != (perRound > 0) || g.disk.Written() > 0 != (perRound < 2) {
				t.Errorf("with a reader that takes %d of 16 events, memory = %d", perRound, g.Memory())
			}
		})
	}
}

func TestManifestOfAMovingCursorStaysSmall(t *testing.T) {
	spooled(t, 1500, 8, func(t *testing.T, g *rig, r *testReader) {
		for range 1400 {
			r.take(1)
			time.Sleep(2 * time.Second)
		}
		if files, _ := g.disk.List(); files["manifest"] > 257<<10 || g.disk.Written() < 350<<10 {
			t.Errorf("the manifest has %d bytes after %d were written", files["manifest"], g.disk.Written())
		}
		g.afterCrash().readers[0].expect(sequence(1400, 1500))
	})
}

func TestAlarmWakesACursorOnceAtItsThreshold(t *testing.T) {
	l := (*Store)(nil).NewLog(false)
	var woken []string
	for name, alarm := range [][2]int{{3, 1 << 30}, {1 << 30, 5 * 100}} {
		l.Follow(&testReader{name: name}).SetAlarm(alarm[0], alarm[1])
	}
	for n := 1; n < 10; n++ {
		l.Append(Entry{Event: &Event{Tail: make([]byte, 36)}}, func(r Reader) { woken = append(woken, fmt.Sprintf("%s at %d", r.Owner(), n)) })
	}
	if want := []string{"0 at 1", "1 at 1", "0 at 4", "1 at 6"}; !slices.Equal(woken, want) {
		t.Errorf("woken = %q, want %q", woken, want)
	}
}

func TestWrittenEventsStayInSpareMemoryWhileTheirReaderMoves(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		const memory = 1 << 20
		g := open(t, crashfs.New(), 1, Config{Memory: memory})
		g.publish(0, 500, 1000)
		for range 20 {
			g.readers[0].take(1)
			time.Sleep(100 * time.Millisecond)
		}
		if used := g.Memory(); used < memory/16*(cacheMark-2) || used > memory/16*(cacheMark+1) {
			t.Errorf("memory = %d while the reader moves", used)
		}
		if time.Sleep(time.Second); g.readers[0].SpooledBytes() != g.readers[0].State().Bytes {
			t.Errorf("memory = %d after the reader has stalled", g.Memory())
		}
	})
}

// The backlog is constant and larger than cacheMark. The reader takes it in half a second, or in five.
func TestOnlyAReaderLessThanASecondBehindReturnsFromDisk(t *testing.T) {
	const backlog, size, rounds = 100, 64 << 10, 40
	for perRound, returns := range map[int]bool{10: true, 1: false} {
		virtual.Test(t, func(t *testing.T) {
			g := open(t, crashfs.New(), 1, Config{Memory: 24 << 20})
			g.publish(0, backlog, size)
			time.Sleep(2 * time.Second)
			next := 0
			flow := func() {
				for range rounds {
					g.publish(backlog+next, backlog+next+perRound, size)
					if got := g.readers[0].take(perRound); !slices.Equal(got, sequence(next, next+perRound)) {
						t.Fatalf("took %s, want %d events from %d", ranges(got), perRound, next)
					}
					next += perRound
					time.Sleep(50 * time.Millisecond)
				}
			}
			flow()
			before := g.disk.Written()
			flow()
			written, onDisk := g.disk.Written()-before, g.readers[0].SpooledBytes()
			if returned := written < size && onDisk == 0; returned != returns {
				t.Errorf("at %d events a round, %d bytes were written and %d are only on disk", perRound, written, onDisk)
			}
		})
	}
}

func TestCopyFromDiskIsRecycledOnlyIfTheOriginalCouldBe(t *testing.T) {
	for original, want := range map[*Event]bool{Borrow(0, 8): true, new(Event): false} {
		copied := entryOf(new(Entry{Event: original}.record(true)), true)
		if got := copied.Event.refs&reusable != 0; got != want || copied.Tag != 0 {
			t.Errorf("reusable = %t with tag %d, want %t and 0", got, copied.Tag, want)
		}
	}
}
