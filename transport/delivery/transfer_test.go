package delivery

import (
	"context"
	"io"
	"testing"
	"time"

	"floe/fsm"
	"floe/scripts/floetest/virtual"
	"floe/topics"
	"floe/transport/delivery/internal/spool/crashfs"
)

func (s syncedRun) release(events int) []Parcel {
	s.t.Helper()
	parcels, err := s.Peek(s.t.Context(), events, 1<<20)
	if err == nil && len(parcels) > 0 {
		err = s.Release(s.t.Context())
	}
	if err != nil {
		s.t.Fatal(err)
	}
	return parcels
}

func TestHandOverMovesEachEventOnceAndInOrder(t *testing.T) {
	for _, mode := range []string{"running", "not resumed", "spool off"} {
		virtual.Test(t, func(t *testing.T) {
			g, c := retryForeverGroup("s", "ahead", "gone"), syncedConfig(t)
			if mode == "spool off" {
				c.SpoolBytes = 0
			}
			fromDisk, toDisk := crashfs.New(), crashfs.New()
			fromGroup := &replayingGroup{fakeGroup: g}
			fromGroup.shown.Store(g.View())
			from, to := startOn(t, fromGroup, c, fromDisk), startOn(t, g, c, toDisk)
			from.publish("a", 0, 300, 1000)
			from.Topic("a").PublishTo(topics.Identity{Name: "s"}, numberedEvent(300, 8), nil)
			from.take("a/ahead", 120)
			time.Sleep(2 * time.Second)
			if mode == "not resumed" {
				fromGroup.shown.Store(fsm.New(fsm.Config{}).View())
				fromDisk = fromDisk.Crash(nil)
				from = startOn(t, fromGroup, c, fromDisk)
			}
			g.unsubscribe("a", "gone")
			g.subscribe("a", "new")

			if c := from.Progress()[g.View().Graph.Topic("a").Subscriptions[0].Serial]; c.Queued != 301 || c.Offered != 301 {
				t.Errorf("%s: progress %+v", mode, c)
			}
			from.Pause()
			from.release(30)
			from.PutBack()
			time.Sleep(time.Second)
			gone := 0
			for parcels := from.release(50); len(parcels) > 0; parcels = from.release(50) {
				waiting, _ := from.Backlog()
				if back, _ := startOn(t, fromGroup, c, fromDisk.Crash(nil)).Backlog(); back > waiting {
					t.Fatalf("%s: %d events wait, but a crash brings back %d", mode, waiting, back)
				}
				n, err := to.Adopt(t.Context(), parcels)
				if gone += n; err != nil {
					t.Fatal(err)
				}
			}
			if used := to.budget.Stats().Spool; gone != 300 || used > 360_000 || from.Stats().Total.Lost() > 0 {
				t.Errorf("%s: %d events are gone and the spool has %d bytes, want 300 and one copy", mode, gone, used)
			}
			if mode != "spool off" {
				to = startOn(t, g, c, toDisk.Crash(nil))
			}
			to.expect("a/s", 0, 301)
			to.expect("a/ahead", 120, 300)
			to.expect("a/new", 0, 0)
			eventually(t, "the spool is empty", func() bool { files, _ := fromDisk.List(); return len(files) == 0 })
		})
	}
}

func TestDurableHandOverSurvivesPowerCutsAndFailsWithTheDisk(t *testing.T) {
	for _, op := range []crashfs.Op{crashfs.Write, crashfs.Sync} {
		virtual.Test(t, func(t *testing.T) {
			g, c := retryForeverGroup("s"), syncedConfig(t)
			g.Commit(fsm.SetPolicy{Policy: fsm.Policy{Pattern: "a", Durable: true, Keep: time.Hour}})
			fromDisk, toDisk := crashfs.New(), crashfs.New()
			from := startOn(t, g, c, fromDisk)
			from.publish("a", 0, 100, 1000)
			time.Sleep(time.Second)
			r := from.receivers()[0]
			var taken []*Event
			eventually(t, "an event is taken", func() bool { taken = r.Take(nil, 1, 1<<20); return len(taken) > 0 })
			from.Pause()
			if events, bytes := from.DurableBacklog(); events != 100 || bytes < 99_000 || len(from.release(10)) > 0 {
				t.Fatalf("%d events in %d bytes; want 100, which stay behind the one in flight", events, bytes)
			}
			r.Return(taken)
			parcels, err := from.Peek(t.Context(), 60, 1<<20)
			if err != nil {
				t.Fatal(err)
			}

			plain := retryForeverGroup("s") // the policy is gone
			to := startOn(t, plain, c, toDisk)
			toDisk.On(op, func(string) error { return io.ErrShortWrite })
			if _, err := to.Adopt(t.Context(), parcels); err == nil {
				t.Fatal("adopted on a failing disk")
			}
			toDisk.On(op, nil)
			time.Sleep(5 * time.Second)
			if _, err := to.Adopt(t.Context(), parcels); err != nil {
				t.Fatal(err)
			}
			to = startOn(t, plain, c, toDisk.Crash(nil))
			if events, _ := to.DurableBacklog(); events != 60 || from.Release(t.Context()) != nil {
				t.Fatalf("the taker has %d durable events, want 60", events)
			}
			startOn(t, g, c, fromDisk.Crash(nil)).expect("a/s", 60, 100)
			to.expect("a/s", 0, 60)
		})
	}
}

func TestPausedHubDeliversOnlyAfterItResumes(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		run := startRun(t, retryForeverGroup("s"), syncedConfig(t))
		resume := run.Pause()
		want := run.publish(0, 10)
		time.Sleep(2 * time.Second)
		if waiting, _ := run.Backlog(); waiting != 10 {
			t.Errorf("%d events wait, want 10", waiting)
		}
		resume()
		run.expect(t, "s", want)

		resume = run.Pause()
		run.publish(10, 20)
		syncedRun{Hub: run.Hub, t: t}.release(10)
		resume()
		run.expect(t, "s", append(want, run.publish(20, 21)...))
	})
}

func TestHoldStopsOnlyItsReceiversUntilItEnds(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		g := retryForeverGroup("s", "free")
		run, serial := startRun(t, g, syncedConfig(t)), g.View().Graph.Topic("a").Subscriptions[0].Serial
		run.Hold(map[uint64]bool{serial: true})
		want := run.publish(0, 10)
		time.Sleep(2 * time.Second)
		if c := run.Progress(); c[serial].Queued != 10 || c[serial+1].Delivered != 10 {
			t.Errorf("the receivers have %+v", c)
		}
		run.Hold(nil)
		run.expect(t, "s", want)
	})
}

func TestAdoptRefusesMalformedParcelsAndAStoppingHub(t *testing.T) {
	h, one := New(Config{Cluster: retryForeverGroup("s"), Opener: newOpener()}), []*Event{event("x", nil)}
	for _, p := range []Parcel{
		{Events: one, Shares: []Share{{From: -1, To: 1}}}, {Events: one, Shares: []Share{{From: 1, To: 1}}},
		{Events: one, Shares: []Share{{To: 2}}}, {Events: one, Times: []int64{1, 2}}, {Events: []*Event{nil}},
	} {
		if _, err := h.Adopt(t.Context(), []Parcel{p}); err == nil {
			t.Errorf("Adopt accepted %+v", p)
		}
	}
	h.Suspend()
	if _, err := h.Adopt(t.Context(), []Parcel{{Events: one}}); err == nil {
		t.Error("a suspended hub accepted a parcel")
	}
}

func TestOlderEventsGoBeforeThoseThatTheTakerHasOnDisk(t *testing.T) {
	for _, durable := range []bool{false, true} {
		virtual.Test(t, func(t *testing.T) {
			g, c, disk := retryForeverGroup("s"), syncedConfig(t), crashfs.New()
			if durable {
				g.setPolicy(fsm.Policy{Durable: true})
			}
			to := startOn(t, g, c, disk)
			for _, part := range []struct {
				giver string
				first int
				older bool
			}{{"c", 20, false}, {"b", 10, true}, {"d", 30, false}, {"a", 0, true}} {
				from := startOn(t, g, c, crashfs.New())
				from.publish("a", part.first, part.first+10, 10)
				from.Pause()
				for batch := range 2 {
					p := from.release(5)[0]
					p.Giver, p.Older = part.giver, map[uint64]bool{p.Shares[0].Serial: part.older && batch == 0}
					if _, err := to.Adopt(t.Context(), []Parcel{p}); err != nil {
						t.Fatal(err)
					}
				}
			}
			startOn(t, g, c, disk.Crash(nil)).expect("a/s", 0, 40)
			to.expect("a/s", 0, 40)
		})
	}
}

func TestHandedOverEventsKeepTheirAgeAndTheirNotes(t *testing.T) {
	withDurableTopic(t, func(t *testing.T, run *durableRun) {
		run.g.setPolicy(fsm.Policy{Durable: true, MaxAge: time.Minute})
		run.acknowledged("a", 0, 3)
		resume := run.Pause()
		p := run.release(3)[0]
		resume()
		p.Times[0] -= int64(time.Hour)
		p.Times[2] += int64(time.Hour) // by a clock that is ahead
		p.Events[1] = p.Events[1].WithNote([]byte("old")).WithNote([]byte("path"))
		if _, err := run.Adopt(t.Context(), []Parcel{p}); err != nil {
			t.Fatal(err)
		}
		run.cutPower()
		var taken []*Event
		eventually(t, "an event is taken", func() bool { taken = run.subscriber().Take(nil, 1, 1<<20); return len(taken) > 0 })
		if tail, note := taken[0].Split(); string(note) != "path" || len(tail) != len(p.Events[0].Tail) {
			t.Errorf("got %q with the note %q", tail, note)
		}
		if time.Sleep(2 * time.Minute); run.Stats().Total.Expired != 2 {
			t.Errorf("counts = %+v", run.Stats().Total)
		}
	})
}

func TestFailedPeekLeavesNothingToRelease(t *testing.T) {
	withDurableTopic(t, func(t *testing.T, run *durableRun) {
		run.acknowledged("a", 0, 3)
		resume := run.Pause()
		canceled, cancel := context.WithCancel(t.Context())
		cancel()
		run.Peek(t.Context(), 3, 1<<20)
		if run.Release(canceled) == nil {
			t.Error("released after the cancellation")
		}
		run.Peek(t.Context(), 3, 1<<20)
		if _, err := run.Peek(canceled, 3, 1<<20); err == nil || run.Release(t.Context()) == nil {
			t.Errorf("released after Peek returned %v", err)
		}
		resume()
		run.expect("a/s", 0, 3)
	})
}

func TestDurableBacklogCountsEventsThatAreNotResumed(t *testing.T) {
	withDurableTopic(t, func(t *testing.T, run *durableRun) {
		run.acknowledged("a", 0, 3)
		empty := &replayingGroup{fakeGroup: run.g}
		empty.shown.Store(fsm.New(fsm.Config{}).View())
		if events, _ := startOn(t, empty, syncedConfig(t), run.disk.Crash(nil)).DurableBacklog(); events != 3 {
			t.Errorf("%d events, want 3", events)
		}
	})
}

func TestHeldReceiverIsNotRemovedForAFailure(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		run := startOn(t, retryForeverGroup("s"), syncedConfig(t), crashfs.New())
		run.publish("a", 0, 3, 10)
		resume := run.Pause()
		run.receivers()[0].Fail(Failure{Class: Hard, Err: io.EOF})
		time.Sleep(time.Minute)
		resume()
		run.expect("a/s", 0, 3)
	})
}

func TestSaveCountsBacklogsThatWereNotResumed(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		g, disk := retryForeverGroup("s"), crashfs.New()
		startOn(t, g, syncedConfig(t), disk).publish("a", 0, 3, 10)
		time.Sleep(time.Minute)
		empty := &replayingGroup{fakeGroup: g}
		empty.shown.Store(fsm.New(fsm.Config{}).View())
		run := startOn(t, empty, syncedConfig(t), disk.Crash(nil))
		run.Suspend()
		if saved, lost := run.Save(t.Context()); saved != 3 || lost != 0 {
			t.Errorf("%d saved and %d lost, want 3 and 0", saved, lost)
		}
	})
}
