package backlog

import (
	"errors"
	"slices"
	"syscall"
	"testing"
	"time"

	"floe/scripts/floetest/virtual"
	"floe/transport/delivery/internal/spool/crashfs"
)

// runs returns numbered events for the reader, after a run whose receivers are gone.
func (r *testReader) runs(from, to int, source string, older bool) []Run {
	run := Run{Source: source, Shares: []Share{{Cursor: r.Cursor, To: to - from, Older: older}}}
	r.rig.emit(from, to, 8, func(e Entry) { e.Event.Keep(); run.Entries = append(run.Entries, e) })
	return []Run{{Entries: run.Entries}, run}
}

func TestImportWakesItsReaderAndSurvivesACrashInOrder(t *testing.T) {
	for _, durable := range []bool{false, true} {
		virtual.Test(t, func(t *testing.T) {
			g := open(t, crashfs.New(), 1, Config{})
			r := g.readers[0]
			for _, runs := range [][]Run{r.runs(10, 15, "b", false), r.runs(0, 5, "a", true), r.runs(15, 20, "c", false), r.runs(5, 10, "a", false)} {
				if !durable {
					g.Import(runs)
				} else if r.MakeDurable(); g.ImportDurable(runs) != nil {
					t.Fatal("the import failed")
				}
				<-r.changed
			}
			g.afterCrash().readers[0].expect(sequence(0, 20))
			r.expect(sequence(0, 20))
		})
	}
}

func TestImportsStayInOrderThroughAWriteError(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		g := open(t, crashfs.New(), 1, Config{})
		r := g.readers[0]
		g.Import(r.runs(0, 5, "a", false))
		g.failFor(time.Second, crashfs.Write)
		g.Import(r.runs(5, 10, "a", false))
		time.Sleep(10 * time.Second)
		g.Import(r.runs(10, 15, "a", false))
		r.expect(sequence(0, 15))
	})
}

func TestDurableImportThatCannotBeStoredAddsNothing(t *testing.T) {
	for _, op := range []crashfs.Op{crashfs.Write, crashfs.Sync} {
		virtual.Test(t, func(t *testing.T) {
			g := openDurable(t, crashfs.New(), 1, Config{SpoolBytes: 64 << 10})
			r := g.readers[0]
			time.Sleep(time.Second)
			if err := g.ImportDurable(r.runs(0, 3000, "a", false)); !errors.Is(err, ErrFull) {
				t.Errorf("an import larger than the spool: %v", err)
			}
			g.disk.On(op, func(string) error { return syscall.EIO })
			if err := g.ImportDurable(r.runs(0, 5, "a", false)); err == nil || r.State().Events > 0 {
				t.Errorf("%d events were added, with the error %v", r.State().Events, err)
			}
		})
	}
}

func TestExportKeepsItsSizeLimitAndCanBePutBack(t *testing.T) {
	spooled(t, 100, 1000, func(t *testing.T, g *rig, r *testReader) {
		x := g.NewExport(10_000)
		x.Add(t.Context(), g.cursors(), 1000)
		if removed, err := x.Remove(); err != nil || removed[r.Cursor] < 9 || removed[r.Cursor] > 20 {
			t.Errorf("Remove = %v, %v; want about 10 events", removed, err)
		}
		x.PutBack()
		if more, _ := x.Add(t.Context(), g.cursors(), 1000); len(more) > 0 {
			t.Error("a full export took more events")
		}
		r.expect(sequence(0, 100))
	})
}

func TestExportRemovesNothingThatItHasNotCopied(t *testing.T) {
	for name, fault := range map[string]func(*Export){
		"the walker skips an event": func(x *Export) { x.walkers[0].moved++ },
		"a share is too short":      func(x *Export) { x.runs[0].Shares[0].To-- },
		"a share begins before its run": func(x *Export) {
			x.walkers[0].moved++
			x.runs[0].Shares[0].From--
		},
	} {
		spooled(t, 10, 8, func(t *testing.T, g *rig, r *testReader) {
			x := g.NewExport(1 << 20)
			x.Add(t.Context(), g.cursors(), 5)
			fault(x)
			if _, err := x.Remove(); !errors.Is(err, ErrNotCopied) {
				t.Errorf("%s: Remove = %v, want %v", name, err, ErrNotCopied)
			}
			r.expect(sequence(0, 10))
		})
	}
}

func TestExportRemovesNothingAfterItsBacklogHasChanged(t *testing.T) {
	for _, change := range []func(*rig, *testReader){
		func(g *rig, r *testReader) { g.Import(r.runs(100, 105, "a", true)) },
		func(g *rig, _ *testReader) {
			g.writing.Lock()
			defer g.writing.Unlock()
			g.dropSegments(1, errSpoolFull)
		},
	} {
		spooled(t, 10, 8, func(t *testing.T, g *rig, r *testReader) {
			x := g.NewExport(1 << 20)
			x.Add(t.Context(), g.cursors(), 5)
			change(g, r)
			if _, err := x.Remove(); err != ErrChanged {
				t.Errorf("Remove = %v, want %v", err, ErrChanged)
			}
		})
	}
}

func TestCrashKeepsExportedEventsOnlyIfTheirRemovalFailed(t *testing.T) {
	for _, fails := range []bool{false, true} {
		spooled(t, 10, 8, func(t *testing.T, g *rig, r *testReader) {
			x := g.NewExport(1 << 20)
			x.Add(t.Context(), g.cursors(), 5)
			if fails {
				x.walkers[0].reordered--
			}
			if _, err := x.Remove(); (err != nil) != fails {
				t.Fatalf("Remove = %v; want a failure: %v", err, fails)
			}

			first := 5
			if fails {
				first = 0
				time.Sleep(5 * time.Second)
			}
			g.afterCrash().readers[0].expect(sequence(first, 10))
		})
	}
}

func TestSaveKeepsReturnedAndOwnEventsInOrderAndNoStream(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		g := open(t, crashfs.New(), 2, Config{})
		r, stream := g.readers[1], g.NewLog(false)
		g.follow(stream)
		g.emit(0, 5, 8, func(e Entry) { stream.Append(e, nil) })
		g.publish(0, 5, 8)
		g.emit(5, 7, 8, r.Append)
		g.publish(7, 10, 8)
		r.Return(r.Take(nil, 3, 1<<20))
		if saved, committed, err := g.Save(t.Context()); saved != 18 || !committed || err != nil {
			t.Errorf("Save = %d, %v, %v", saved, committed, err)
		}
		next := g.afterCrash()
		next.readers[0].expect(sequence(0, 5), sequence(7, 10))
		next.readers[1].expect(sequence(0, 10))
		next.readers[2].expect()
	})
}

func TestSaveIntoAFullSpoolKeepsTheNewestEvents(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		g := open(t, crashfs.New(), 1, Config{SpoolBytes: 256 << 10, Sync: -1})
		g.publish(0, 500, 1000)
		saved, _, cause := g.Save(t.Context())
		if got := g.afterCrash().readers[0].drain(); saved < 100 || cause == nil || !slices.Equal(got, sequence(500-saved, 500)) {
			t.Errorf("saved %d (%v), and got %s", saved, cause, ranges(got))
		}
	})
}

func TestExportMovesABacklogOfOnlyReturnedEvents(t *testing.T) {
	spooled(t, 10, 8, func(t *testing.T, g *rig, r *testReader) {
		var taken []Entry
		for len(taken) < 10 {
			taken = r.Take(taken, 10, 1<<20)
			virtual.Wait()
		}
		r.Return(taken)

		x := g.NewExport(1 << 20)
		runs, addErr := x.Add(t.Context(), g.cursors(), 100)
		removed, err := x.Remove()
		if err := errors.Join(addErr, err); err != nil || len(runs) != 1 || removed[r.Cursor] != 10 {
			t.Errorf("got %d runs, removed %v, error %v; want 10 events in one run", len(runs), removed, err)
		}
	})
}
