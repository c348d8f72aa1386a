package delivery

import (
	"errors"
	"testing"
	"time"

	"floe/fsm"
	"floe/scripts/floetest/virtual"
	"floe/topics"
	"floe/transport/delivery/internal/spool/crashfs"
)

func TestOnlyAnEventThatReachesADurableReceiverWaitsForASyncAndGetsAnID(t *testing.T) {
	withDurableTopic(t, func(t *testing.T, run *durableRun) {
		run.g.create("b")
		run.g.create("c")
		run.g.subscribe("b", "s")
		run.g.link("b", "a", 5)
		run.g.link("b", "c", 0)
		for i, c := range []struct {
			publish         func(*Event, *Burst)
			cost            string
			ack, id, synced bool
		}{
			{run.Topic("b").Publish, "5", true, true, true}, {run.Topic("b").Publish, "5", false, true, false},
			{run.Topic("b").Publish, "6", true, false, false}, {run.Topic("b").Deliver, "5", true, false, false},
		} {
			var b Burst
			c.publish(event("e", map[string]string{"cost": c.cost}), &b)
			provisional, err := b.Accepted(c.ack)
			r, _ := run.opener.receivers.Load("b/s")
			got := r.(*Receiver).Take(nil, 1, 1<<20)[0]
			if _, id := got.Parts().Context.Lookup(keyID); provisional != c.synced || id != c.id || got.Foreign() || err != nil {
				t.Errorf("case %d: provisional %v, %v, event %q", i, provisional, err, got.Tail)
			}
		}
	})
}

func TestMessageOfALinkIsAdmittedOrRefusedAsAUnit(t *testing.T) {
	withDurableTopic(t, func(t *testing.T, run *durableRun) {
		var b Burst
		a := run.Topic("a")
		for bytes, want := range map[int]error{2 << 20: ErrNotAccepted, 1000: nil} {
			a.AdmitBatch(bytes, &b)
			if provisional, err := b.Accepted(true); !errors.Is(err, want) || provisional != (want == nil) {
				t.Errorf("%d bytes: %v, %v", bytes, provisional, err)
			}
		}
		for n := range 12 { // more than the spool takes
			a.Deliver(numberedEvent(n, 90_000), &b)
		}
		if _, err := b.Accepted(true); err != nil || b.Confirm(t.Context()) != nil {
			t.Fatal("the end of an admitted message was refused: ", err)
		}
		run.expect("a/s", 0, 12)
	})
}

func TestStoppedHubAcknowledgesNoDurableEvent(t *testing.T) {
	withDurableTopic(t, func(t *testing.T, run *durableRun) {
		run.closeAll()
		if err := run.Topic("a").PublishAndConfirm(t.Context(), event("e", nil)); !errors.Is(err, ErrNotAccepted) {
			t.Errorf("got %v", err)
		}
	})
}

func TestDurabilityEndsOnlyAfterTheLastAcknowledgedEvent(t *testing.T) {
	withDurableTopic(t, func(t *testing.T, run *durableRun) {
		wantDurable := func(want bool) {
			t.Helper()
			if time.Sleep(3 * time.Second); run.subscriber().Durable() != want || run.Topic("a").current().durable != want {
				t.Fatalf("want durable = %v", want)
			}
		}
		run.acknowledged("a", 0, 2)
		run.g.Commit(fsm.DropPolicy{Pattern: "a"})
		wantDurable(true)
		run.acknowledged("a", 2, 4)
		run.g.Commit(fsm.SetPolicy{Policy: fsm.Policy{Pattern: "other", Durable: true}})
		eventually(t, "the events are read", func() bool { return len(run.subscriber().Take(nil, 2, 1<<20)) == 2 })
		wantDurable(true)
		run.subscriber().Done(2)
		wantDurable(false)
		run.expect("a/s", 2, 4)
	})
}

func TestEmptyViewEndsNoPolicy(t *testing.T) {
	withDurableTopic(t, func(t *testing.T, run *durableRun) {
		g := &replayingGroup{fakeGroup: run.g}
		run.syncedRun = startOn(t, g, syncedConfig(t), run.disk.Crash(nil))
		run.acknowledged("a", 0, 1)
		run.expect("a/s", 0, 1)
		g.shown.Store(fsm.New(fsm.Config{}).View())
		if run.sweep(); !run.subscriber().Durable() {
			t.Error("the receiver is no longer durable")
		}
	})
}

func TestMaxAgeAppliesToAnUnusedQueueAndEndsWithItsPolicy(t *testing.T) {
	withDurableTopic(t, func(t *testing.T, run *durableRun) {
		run.g.setPolicy(fsm.Policy{MaxAge: 2 * time.Second})
		run.acknowledged("a", 0, 3)
		r := run.subscriber()
		if time.Sleep(4 * time.Second); r.queue.cursor.State().Expired != 3 || r.MaxAge() != 2*time.Second {
			t.Errorf("state = %+v", r.queue.cursor.State())
		}
		run.g.Commit(fsm.DropPolicy{Pattern: "a"})
		run.acknowledged("a", 3, 6)
		time.Sleep(time.Minute)
		run.expect("a/s", 3, 6)
	})
}

func TestDurableSubscriberIsRetriedWhileItIsKept(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		g := newGroup()
		g.create("a")
		g.subscribe("a", "s", topics.Setting{Key: "retryCount", Value: "0"})
		g.setPolicy(fsm.Policy{Durable: true})
		run := startSynced(t, g, syncedConfig(t))
		run.publish("a", 0, 3, 8)
		run.receivers()[0].Fail(Failure{Class: Unreachable, Err: errors.New("down")})
		run.expect("a/s", 0, 3)
	})
}

func TestQueueLimitsApplyAgainOnceDurabilityHasEnded(t *testing.T) {
	withDurableTopic(t, func(t *testing.T, run *durableRun) {
		run.SetQueue(Limits{Events: 2})
		run.acknowledged("a", 0, 5)
		run.expect("a/s", 0, 5)
		run.g.Commit(fsm.DropPolicy{Pattern: "a"})
		run.acknowledged("a", 5, 10)
		if queued := run.Stats().Total.Queued; queued > 2 {
			t.Errorf("%d events are queued", queued)
		}
		run.SetQueue(Limits{Events: 1})
		run.acknowledged("a", 10, 15)
		if queued := run.Stats().Total.Queued; queued > 1 {
			t.Errorf("%d events are queued under a new limit", queued)
		}
	})
}

func TestReceiverThatInheritsADurableBacklogStaysDurableUntilItHasArrived(t *testing.T) {
	withDurableTopic(t, func(t *testing.T, run *durableRun) {
		run.g.Commit(fsm.DropPolicy{Pattern: "a"})
		run.acknowledged("a", 0, 1)
		run.expect("a/s", 0, 1)
		run.Hub.mu.Lock()
		run.subscriber().inheritDurable(time.Hour, 0)
		run.adoptions++
		run.Hub.mu.Unlock()
		if time.Sleep(3 * time.Second); !run.Topic("a").current().durable {
			t.Error("publishers do not wait for a sync")
		}
		run.endAdoption()
		if time.Sleep(3 * time.Second); run.Topic("a").current().durable {
			t.Error("the topic is still durable")
		}
	})
}

func TestOnlyRMRMessagesNeverWaitForTheDisk(t *testing.T) {
	for came, waits := range map[Came]bool{Published: true, AsMessage: false} {
		withDurableTopic(t, func(t *testing.T, run *durableRun) {
			run.acknowledged("a", 0, 1)
			run.disk.On(crashfs.Sync, func(string) error { time.Sleep(time.Millisecond); return nil })
			began := time.Now()
			for n := range 30 { // more than the spool holds
				if ev := numberedEvent(n, 50_000); came == AsMessage {
					run.DeliverMessage("a", ev)
				} else {
					run.Topic("a").Publish(ev, new(Burst))
				}
			}
			if took := time.Since(began); took > 0 != waits {
				t.Errorf("path %v took %v", came, took)
			}
			run.disk.On(crashfs.Sync, nil)
			time.Sleep(time.Second)
		})
	}
}

func TestDurableTopicWithoutReceiversStillGivesItsEventsAnID(t *testing.T) {
	withDurableTopic(t, func(t *testing.T, run *durableRun) {
		run.g.Commit(fsm.Unsubscribe{Topic: "a", Identity: topics.Identity{Name: "s"}})
		run.g.create("b")
		run.g.subscribe("b", "s")
		run.g.link("a", "b", 0)
		run.acknowledged("a", 0, 1)
		r, _ := run.opener.receivers.Load("b/s")
		if id, _ := r.(*Receiver).Take(nil, 1, 1<<20)[0].Parts().Context.Lookup(keyID); len(id) == 0 {
			t.Error("the event has no id")
		}
	})
}
