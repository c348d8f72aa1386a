package delivery

import (
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"floe/cluster/finding"
	"floe/fsm"
	"floe/scripts/floetest/virtual"
	"floe/topics"
	"floe/transport/delivery/internal/spool/crashfs"
	"floe/transport/ice/proto"
	"floe/transport/internal/failed"
)

// recordingSpool is the size of the spool of withRecording.
const recordingSpool = 4 << 20

// withRecording is withDurableTopic for a node that keeps failed events. Each line is its event's operation.
func withRecording(t *testing.T, test func(*testing.T, *durableRun)) {
	withDurableTopic(t, func(t *testing.T, run *durableRun) {
		run.startRecording(t.TempDir())
		test(t, run)
	})
}

// startRecording cuts the power, and starts a node with its failed events in dir.
func (d *durableRun) startRecording(dir string) {
	d.disk = d.disk.Crash(nil)
	opener := new(pollingOpener)
	d.syncedRun = syncedRun{start(d.t, Config{Cluster: d.g, Opener: opener, Node: "n1",
		Budget: openBudgetOn(d.t, BudgetConfig{SpoolDir: dir, SpoolBytes: recordingSpool, Sync: time.Second}, d.disk),
		Record: func(_ string, _ Recipient, _ time.Time, e proto.Event) []byte {
			return fmt.Appendf(nil, "%s\n", e.Operation)
		},
	}), d.t, opener}
	d.Resume()
}

// store publishes events of 1000 bytes on the topic "a", and confirms them together.
func (d *durableRun) store(from, to int) {
	d.t.Helper()
	var b Burst
	for n := from; n < to; n++ {
		if err := d.Topic("a").PublishAndConfirm(WithBurst(d.t.Context(), &b), numberedEvent(n, 1000)); err != nil {
			d.t.Fatalf("event %d: %v", n, err)
		}
	}
	if err := b.Confirm(d.t.Context()); err != nil {
		d.t.Fatal(err)
	}
}

func (d *durableRun) prune(names ...string) {
	var prune fsm.Batch
	for _, name := range names {
		prune.Ops = append(prune.Ops, fsm.Unsubscribe{Topic: "a", Identity: topics.Identity{Name: name}})
	}
	d.g.Commit(prune)
}

func (d *durableRun) reap(name string) {
	g := d.g.View().Graph
	s := g.FindSubscription("a", topics.Identity{Name: name})
	d.g.Commit(fsm.Reap{Verdicts: []fsm.Verdict{{Topic: g.ID("a"), Identity: s.Identity, Serial: s.Serial}}})
}

func (d *durableRun) orphans() []Orphan {
	d.t.Helper()
	all, err := d.Orphans(d.t.Context())
	if err != nil {
		d.t.Fatal(err)
	}
	return all
}

func (d *durableRun) onlyOrphan(events int) Orphan {
	d.t.Helper()
	all := d.orphans()
	if len(all) != 1 || all[0].Events != events || all[0].Topic != "a" {
		d.t.Fatalf("orphans = %+v, want one of %d events", all, events)
	}
	return all[0]
}

func (d *durableRun) replay(o Orphan) {
	d.t.Helper()
	if events, err := d.ReplayOrphan(o.ID); events != o.Events || err != nil {
		d.t.Fatalf("replayed %d of %d events: %v", events, o.Events, err)
	}
}

func TestReplayDoesNotCountTheEventsThatHaveExpired(t *testing.T) {
	for _, expired := range []int{0, 1, 50, 1999, 2000} {
		withRecording(t, func(t *testing.T, run *durableRun) {
			run.g.setPolicy(fsm.Policy{Durable: true, MaxAge: time.Minute})
			run.store(0, expired)
			time.Sleep(40 * time.Second)
			run.store(expired, 2000)
			run.prune("s")
			o := run.onlyOrphan(2000)
			time.Sleep(40 * time.Second)
			run.g.subscribe("a", "s")

			if events, err := run.ReplayOrphan(o.ID); events != 2000-expired || err != nil {
				t.Errorf("with %d expired events, %d were replayed: %v", expired, events, err)
			}
			time.Sleep(5 * time.Second)
			run.expect("a/s", expired, 2000)
		})
	}
}

func TestBacklogIsSetAsideUnlessItsReceiverIsRemovedByName(t *testing.T) {
	prune := func(d *durableRun) { d.prune("s") }
	reap := func(d *durableRun) { d.reap("s") }
	for name, remove := range map[string]func(*durableRun){
		"pruned":                       prune,
		"pruned with events in flight": func(d *durableRun) { d.takeAll(); prune(d) },
		"pruned with its topic and policy": func(d *durableRun) {
			d.g.Commit(fsm.Batch{Ops: []fsm.Op{fsm.DropPolicy{Pattern: "a"}, fsm.DestroyTopic{Name: "a"}}})
			d.sweep()
			d.g.create("a")
			d.g.setPolicy(fsm.Policy{Durable: true})
		},
		"absent for too long": func(d *durableRun) {
			d.g.setPolicy(fsm.Policy{Durable: true, Keep: time.Hour})
			d.sweep()
			for range 61 {
				d.subscriber().Fail(crashed)
				time.Sleep(time.Minute)
			}
		},
		"removed by another node":    reap,
		"removed during a restart":   func(d *durableRun) { d.restartAfter(func() { reap(d) }) },
		"removed during a hand-over": func(d *durableRun) { d.handOverAfter(func() { reap(d) }) },
		"handed over after its removal": func(d *durableRun) {
			prune(d)
			d.orphans()
			d.handOverAfter(func() { d.g.subscribe("a", "s"); d.unsubscribe() })
		},
		"pruned, and a namesake removed by name, during a restart": func(d *durableRun) {
			d.restartAfter(func() { prune(d); d.g.subscribe("a", "s"); d.unsubscribe() })
		},
		"removed before the history begins": func(d *durableRun) {
			d.crash()
			d.unsubscribe()
			d.disk = d.disk.Crash(nil)
			d.startIn(func(v *fsm.View) { v.History = fsm.History{} })
		},
		"another cluster": func(d *durableRun) {
			d.crash()
			d.disk = d.disk.Crash(nil)
			d.startIn(func(v *fsm.View) { v.ClusterID = "other" })
		},
	} {
		t.Run(name, func(t *testing.T) {
			withDurableTopic(t, func(t *testing.T, run *durableRun) {
				run.acknowledged("a", 0, 3)
				remove(run)
				time.Sleep(5 * time.Second)
				run.wantStatus(`subscriber "s" of topic "a" was removed, and its backlog is set aside on node  (3 events)`, "")
				if found := run.Findings(); len(found) != 1 || found[0].Code != finding.EventsFailed {
					t.Errorf("wrong codes: %q", found)
				}

				run.g.subscribe("a", "s")
				run.cutPower()
				run.acknowledged("a", 3, 5)
				run.replay(run.onlyOrphan(3))
				run.cutPower()
				run.expect("a/s", 0, 5)
				run.wantStatus("", "")
			})
		})
	}
}

// startIn starts the node on its disk, with a changed view.
func (d *durableRun) startIn(change func(*fsm.View)) {
	g, v := &replayingGroup{fakeGroup: d.g}, *d.g.View()
	change(&v)
	g.shown.Store(&v)
	d.syncedRun = startOn(d.t, g, d.budget.config, d.disk)
}

func TestBacklogOfAUUIDIsDroppedOnlyIfFloeRemovesIt(t *testing.T) {
	withDurableTopic(t, func(t *testing.T, run *durableRun) {
		run.unsubscribe()
		run.g.subscribe("a", modelUUID)
		run.acknowledged("a", 0, 3)
		run.reap(modelUUID)
		if all := run.orphans(); len(all) > 0 {
			t.Errorf("orphans = %+v", all)
		}
		run.wantStatus("discarded 3 queued events", "")

		run.g.subscribe("a", modelUUID)
		run.acknowledged("a", 3, 5)
		run.prune(modelUUID)
		run.onlyOrphan(2)
	})
}

func TestOrphanGetsNoLaterEventsAndOthersKeepTheirs(t *testing.T) {
	withDurableTopic(t, func(t *testing.T, run *durableRun) {
		run.g.subscribe("a", "other")
		run.acknowledged("a", 0, 3)
		run.prune("s")
		time.Sleep(time.Second)
		run.acknowledged("a", 3, 9)

		run.onlyOrphan(3)
		run.expect("a/other", 0, 9)
		if c := run.Total(); c.Offered != 12 || c.Dropped[Removed] != 3 || c.Queued != 0 {
			t.Errorf("counts = %+v", c)
		}
	})
}

func TestBacklogThatFillsTheSpoolIsReadAndReplayedWhole(t *testing.T) {
	withRecording(t, func(t *testing.T, run *durableRun) {
		events := 0
		for run.Topic("a").PublishAndConfirm(t.Context(), numberedEvent(events, 1000)) == nil {
			events++
		}
		run.prune("s")
		o := run.onlyOrphan(events)
		run.g.subscribe("a", "other")
		if err := run.Topic("a").PublishAndConfirm(t.Context(), numberedEvent(events, 1000)); err == nil {
			t.Error("the spool has room")
		}
		if problems := strings.Join(run.Problems(), "\n"); !strings.Contains(problems, "floe failed discard") {
			t.Errorf("the status lacks the remedy: %s", problems)
		}

		var text []byte
		for last := false; !last; {
			lines, end, err := run.ReadOrphan(t.Context(), o.ID, int64(len(text)), 100_000)
			if err != nil {
				t.Fatal(err)
			}
			text, last = append(text, lines...), end
		}
		for n, line := range strings.Fields(string(text)) {
			if line != fmt.Sprintf("%01000d", n) || len(text) != 1001*events {
				t.Fatalf("line %d of %d bytes is %s", n, len(text), strings.TrimLeft(line, "0"))
			}
		}
		for _, position := range []int64{1, int64(len(text))} {
			if _, _, err := run.ReadOrphan(t.Context(), o.ID, position, 100); !errors.Is(err, failed.ErrGone) {
				t.Errorf("at %d: %v", position, err)
			}
		}

		run.g.subscribe("a", "s")
		run.replay(o)
		run.expect("a/s", 0, events)
	})
}

func TestOrphanStaysUntilItsReceiverCanTakeIt(t *testing.T) {
	withDurableTopic(t, func(t *testing.T, run *durableRun) {
		run.acknowledged("a", 0, 3)
		run.prune("s")
		o := run.onlyOrphan(3)
		refused := func(want error) {
			t.Helper()
			if events, err := run.ReplayOrphan(o.ID); events != 0 || !errors.Is(err, want) {
				t.Errorf("got %d, %v; want %v", events, err, want)
			}
		}

		run.g.subscribe("a", "other")
		run.g.Commit(fsm.Link{From: "a", Remote: &topics.Remote{Identity: o.To.Identity}})
		refused(ErrReceiverGone)
		run.g.Commit(fsm.Unlink{From: "a", Target: o.To.Identity})
		run.g.Commit(fsm.DropPolicy{Pattern: "a"})
		run.g.subscribe("a", "s")
		refused(ErrNotDurable)
		run.g.setPolicy(fsm.Policy{Durable: true})
		resume := run.Pause()
		refused(ErrHandingOver)
		resume()

		run.replay(o)
		refused(failed.ErrGone)
		run.expect("a/s", 0, 3)
	})
}

func TestBacklogsOfOneNameAreJoinedInOrderUnderANewID(t *testing.T) {
	withDurableTopic(t, func(t *testing.T, run *durableRun) {
		run.acknowledged("a", 0, 3)
		run.prune("s")
		listed := run.onlyOrphan(3)
		run.g.subscribe("a", "s")
		run.acknowledged("a", 3, 5)
		run.reap("s")

		joined := run.onlyOrphan(5)
		if events, err := run.DiscardOrphan(listed.ID); events != 0 || !errors.Is(err, failed.ErrGone) {
			t.Errorf("discarded %d events that were not all listed: %v", events, err)
		}
		run.g.subscribe("a", "s")
		run.replay(joined)
		run.expect("a/s", 0, 5)
	})
}

func TestJoinedBacklogsAreReadInPagesWithoutAGapOrARepeat(t *testing.T) {
	withRecording(t, func(t *testing.T, run *durableRun) {
		const each, backlogs = 300, 3
		for i := range backlogs {
			if i > 0 {
				run.g.subscribe("a", "s")
			}
			run.store(i*each, (i+1)*each)
			run.prune("s")
			run.onlyOrphan((i + 1) * each)
		}
		time.Sleep(5 * time.Second) // for the manifest; an earlier one may list the last backlog apart
		run.startRecording(t.TempDir())
		o := run.onlyOrphan(backlogs * each)

		var text []byte
		for last := false; !last; {
			lines, end, err := run.ReadOrphan(t.Context(), o.ID, int64(len(text)), 50_000)
			if err != nil {
				t.Fatal(err)
			}
			text, last = append(text, lines...), end
		}
		lines := strings.Fields(string(text))
		for n, line := range lines {
			if line != fmt.Sprintf("%01000d", n) || len(lines) != o.Events {
				t.Fatalf("line %d of %d is %s", n, len(lines), strings.TrimLeft(line, "0"))
			}
		}
	})
}

func TestDestroyingATopicByNameDiscardsItsBacklogsButNotThoseSetAsideBefore(t *testing.T) {
	withDurableTopic(t, func(t *testing.T, run *durableRun) {
		run.g.subscribe("a", "other")
		run.acknowledged("a", 0, 3)
		run.prune("s")
		run.onlyOrphan(3)
		run.g.Commit(fsm.DestroyTopic{Name: "a"})
		time.Sleep(5 * time.Second)
		run.cutPower()
		if o := run.onlyOrphan(3); o.To.Identity.Name != "s" {
			t.Errorf("kept the backlog of %+v", o.To)
		}
	})
}

func TestDiscardedOrphanFreesTheSpoolAndStaysGone(t *testing.T) {
	withDurableTopic(t, func(t *testing.T, run *durableRun) {
		run.acknowledged("a", 0, 3)
		run.prune("s")
		if events, err := run.DiscardOrphan(run.onlyOrphan(3).ID); events != 3 || err != nil {
			t.Fatalf("discarded %d events: %v", events, err)
		}
		run.cutPower()
		time.Sleep(5 * time.Second)
		if used, _ := run.budget.store.Spool(); used != 0 || len(run.orphans()) > 0 {
			t.Errorf("%d bytes and %+v remain", used, run.orphans())
		}
	})
}

// Each dead subscriber leaves an eighth of the spool.
func TestUnattendedSiteKeepsPublishingAndLeavesRoomForTerm(t *testing.T) {
	withRecording(t, func(t *testing.T, run *durableRun) {
		const backlog = 480
		run.unsubscribe()
		for i := range 20 {
			name := fmt.Sprint("pod-", i)
			run.g.subscribe("a", name)
			run.store(i*backlog, (i+1)*backlog)
			run.reap(name)
			time.Sleep(2 * time.Second)
		}

		all := run.orphans()
		if len(all) < 2 || all[0].Events != backlog || all[1].Events < backlog*9/10 || run.budget.spareRoom() < 0 {
			t.Errorf("%d bytes are spare beside %+v", run.budget.spareRoom(), all)
		}
		lost := 20*backlog - run.OrphanedEvents()
		run.wantStatus(fmt.Sprintf("discarded %d queued events for subscriber", lost), "")

		run.g.Commit(fsm.AddGroup{Topic: "a", Name: "workers"})
		run.store(0, 1)
		group := run.receivers()[0]
		virtual.Wait()
		if err := group.TrySetAside([]Refusal{{group.Take(nil, 1, 1)[0], errors.New("term")}}); err != nil {
			t.Error(err)
		}
	})
}

func TestRemovedSubscriberKeepsItsNewestEventsInSpareRoom(t *testing.T) {
	withRecording(t, func(t *testing.T, run *durableRun) {
		run.store(0, 2000)
		run.reap("s")
		o := run.orphans()[0]
		if o.Events < 900 || o.Events > recordingSpool/4/1000 {
			t.Errorf("%d events are kept", o.Events)
		}

		run.g.subscribe("a", "s")
		run.replay(o)
		run.expect("a/s", 2000-o.Events, 2000)
	})
}

func TestOrphansThatShareEventsTakeTheirRoomOnce(t *testing.T) {
	withRecording(t, func(t *testing.T, run *durableRun) {
		var names []string
		for i := range 30 {
			names = append(names, fmt.Sprint("s", i))
			run.g.subscribe("a", names[i])
		}
		run.store(0, 400)
		run.prune(names[:15]...)
		for _, name := range names[15:] {
			run.reap(name)
		}
		if all := run.orphans(); len(all) != 30 || run.OrphanedEvents() != 30*400 {
			t.Errorf("orphans = %+v", all)
		}

		run.expect("a/s", 0, 400)
		run.store(0, 2400) // an ordinary amount for a node whose orphans take a tenth of its spool
	})
}

// changingCluster runs change once, right after it has returned a view.
type changingCluster struct {
	*fakeGroup
	change atomic.Pointer[func()]
}

func (c *changingCluster) View() *fsm.View {
	v := c.fakeGroup.View()
	if change := c.change.Swap(nil); change != nil {
		(*change)()
	}
	return v
}

func TestEventGetsNoReceiptIfItsLastReceiverGoesWhileItIsPublished(t *testing.T) {
	for _, other := range []bool{false, true} {
		withDurableTopic(t, func(t *testing.T, run *durableRun) {
			g := &changingCluster{fakeGroup: run.g}
			run.syncedRun = startOn(t, g, run.budget.config, crashfs.New())
			if other {
				run.g.subscribe("a", "other")
			}
			run.acknowledged("a", 0, 1)
			a := run.Topic("a")
			virtual.Wait()

			g.change.Store(new(func() { run.prune("s"); run.onlyOrphan(1) }))
			var b Burst
			a.StoreVia(numberedEvent(1, 10), &b, noSink{})
			if _, err := b.Accepted(true); (err == nil) != other {
				t.Errorf("with another subscriber %t: %v", other, err)
			}
		})
	}
}

func TestOrphanKeepsAnIdentityWithSlashes(t *testing.T) {
	for _, id := range []topics.Identity{{Name: "a/b"}, {Category: "a/b", Name: "c"}, {Category: "a", Name: "b/c"}} {
		withDurableTopic(t, func(t *testing.T, run *durableRun) {
			run.unsubscribe()
			run.g.Commit(fsm.Subscribe{Topic: "a", Subscription: topics.Subscription{Identity: id}})
			run.acknowledged("a", 0, 3)
			run.handOverAfter(func() { run.g.Commit(fsm.Batch{Ops: []fsm.Op{fsm.Unsubscribe{Topic: "a", Identity: id}}}) })
			run.orphans()
			run.restartAfter(func() {})

			if got := run.onlyOrphan(3).To.Identity; got != id {
				t.Errorf("got %+v, want %+v", got, id)
			}
		})
	}
}
