package delivery

import (
	"context"
	"errors"
	"slices"
	"testing"
	"time"

	"floe/fsm"
	"floe/scripts/floetest/virtual"
	"floe/topics"
)

func (g *fakeGroup) dropPolicy() {
	time.Sleep(time.Second) // until every hub has seen the policy
	g.CommitAt(time.Now(), fsm.DropPolicy{Pattern: "a"})
}

// failAfterThePolicy removes the policy of the holder's topic, and lets a second node fail to deliver three events.
func failAfterThePolicy(t *testing.T, g *fakeGroup, class Class, l Limits) *fakeOpener {
	g.dropPolicy()
	o := newOpener()
	o.setFail("s", &Failure{class, errors.New("down")})
	h := start(t, Config{Cluster: g, Opener: o, Queue: l})
	for range 3 {
		h.Topic("a").Publish(event("later", nil), nil)
	}
	return o
}

func TestOnlyTheHolderOfADurableBacklogRemovesItsSubscriber(t *testing.T) {
	for _, class := range []Class{Unreachable, Hard} {
		virtual.Test(t, func(t *testing.T) {
			_, g, _ := startAbsent(t, Config{}, 0) // holders must not wait for each other
			failAfterThePolicy(t, g, class, Limits{})
			g.expectRemovalIn(t, 24*time.Second)
		})
	}
}

func TestSubscriberGetsItsDurableBacklogAlthoughAnotherNodeGaveUp(t *testing.T) {
	for name, c := range map[string]struct {
		limits Limits
		later  int
		stays  bool
	}{
		"no retries left": {later: 3, stays: true},
		"overrun":         {limits: Limits{Events: 1, Policy: RemoveSubscriber}},
	} {
		virtual.Test(t, func(t *testing.T) {
			_, g, first := startAbsent(t, Config{}, 0)
			second := failAfterThePolicy(t, g, Unreachable, c.limits)
			time.Sleep(10 * time.Second)
			first.setFail("s", nil)
			second.setFail("s", nil)
			time.Sleep(time.Minute)
			if len(first.got("a/s")) != 1 || len(second.got("a/s")) != c.later || g.subscribed("a", "s") != c.stays {
				t.Errorf("%s: received %q and %q; subscribed: %v", name, first.got("a/s"), second.got("a/s"), g.subscribed("a", "s"))
			}
		})
	}
}

func TestEndedPolicyDelaysRemovalsOnlyForItsTopicsAndItsKeep(t *testing.T) {
	for _, kept := range []time.Duration{time.Minute, 10 * time.Second} {
		virtual.Test(t, func(t *testing.T) {
			g, o := newGroup(), newOpener()
			g.create("a", "b")
			g.subscribe("a", "s")
			g.subscribe("b", "s")
			o.setFail("s", &Failure{Unreachable, errors.New("down")})
			g.setPolicy(fsm.Policy{Durable: true, Keep: kept})
			h := start(t, Config{Cluster: g, Opener: o, Interval: time.Second})
			g.dropPolicy()
			h.Topic("a").Publish(event("x", nil), nil)
			g.Commit(fsm.SetPolicy{Policy: fsm.Policy{Pattern: "other", Durable: true}})
			h.Topic("b").Publish(event("x", nil), nil)
			g.subscribe("a", "later")
			o.setFail("later", &Failure{Unreachable, errors.New("down")})
			h.Topic("a").Publish(event("y", nil), nil)
			time.AfterFunc(time.Second, func() {
				if g.subscribed("a", "later") {
					t.Error("a subscriber that came after the policy is kept")
				}
				if g.subscribed("b", "s") {
					t.Error("the subscriber of a topic that never was durable is kept")
				}
			})
			g.expectRemovalIn(t, kept)
		})
	}
}

func TestDurableSerialsCountsABacklogUntilItIsDelivered(t *testing.T) {
	withDurableTopic(t, func(t *testing.T, run *durableRun) {
		run.acknowledged("a", 0, 1)
		serial := run.subscriber().serial
		budget := openBudgetOn(t, BudgetConfig{SpoolDir: "spool", SpoolBytes: 1 << 20, Sync: time.Second}, run.disk.Crash(nil))
		notResumed := start(t, Config{Cluster: run.g, Opener: newOpener(), Budget: budget})
		for _, h := range []*Hub{run.Hub, notResumed} {
			if got := h.DurableSerials([]uint64{serial, serial + 1}); !slices.Equal(got, []uint64{serial}) {
				t.Errorf("got %v, want %d", got, serial)
			}
		}
		run.expect("a/s", 0, 1)
		if got := run.DurableSerials([]uint64{serial}); len(got) > 0 {
			t.Errorf("got %v after the delivery", got)
		}
	})
}

func TestNodeThatStartsAfterAPolicyHasEndedWaitsForItsKeep(t *testing.T) {
	drop := fsm.DropPolicy{Pattern: "a"}
	for _, end := range []fsm.Op{
		drop,
		fsm.SetPolicy{Policy: fsm.Policy{Pattern: "a", MaxAge: time.Hour}},
		fsm.Batch{Ops: []fsm.Op{drop, fsm.SetPolicy{Policy: fsm.Policy{Pattern: "other", Durable: true}}}},
	} {
		virtual.Test(t, func(t *testing.T) {
			g, o := newGroup(), newOpener()
			g.create("a", "b")
			g.subscribe("a", "s")
			g.subscribe("b", "s")
			o.setFail("s", &Failure{Unreachable, errors.New("down")})
			g.setPolicy(fsm.Policy{Durable: true, Keep: fsm.DefaultKeep})
			time.Sleep(time.Hour)
			g.CommitAt(time.Now(), end)
			time.Sleep(fsm.DefaultKeep - time.Minute)
			h := start(t, Config{Cluster: g, Opener: o, Interval: time.Second})
			h.Topic("a").Publish(event("x", nil), nil)
			h.Topic("b").Publish(event("x", nil), nil)
			time.AfterFunc(time.Second, func() {
				if g.subscribed("b", "s") {
					t.Error("the subscriber of a topic that never was durable is kept")
				}
			})
			g.expectRemovalIn(t, time.Minute)
		})
	}
}

func TestDurableSerialsOmitsAnOrdinaryBacklog(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		g, o := newGroup(), newOpener()
		g.create("a")
		g.subscribe("a", "s", topics.Setting{Key: "retryCount", Value: "-1"})
		o.setFail("s", &Failure{Unreachable, errors.New("down")})
		h := start(t, Config{Cluster: g, Opener: o})
		h.Topic("a").Publish(event("x", nil), nil)
		time.Sleep(time.Second)
		waiting, _ := h.Backlog()
		if got := h.DurableSerials([]uint64{h.receivers()[0].serial}); waiting != 1 || len(got) > 0 {
			t.Errorf("got %v with a backlog of %d, want none with 1", got, waiting)
		}
	})
}

func TestDurableBacklogOutlastsAPolicyThatEndedLongAgoByTheWallClock(t *testing.T) {
	for name, c := range map[string]struct {
		isDelivered bool
		removedIn   time.Duration
	}{
		"the holder waits for Keep": {removedIn: 24 * time.Second},
		"no node has events left":   {isDelivered: true, removedIn: time.Millisecond},
	} {
		t.Run(name, func(t *testing.T) {
			virtual.Test(t, func(t *testing.T) {
				holder, g, first := startAbsent(t, Config{}, 0)
				time.Sleep(time.Second)
				g.CommitAt(time.Now().Add(-7*24*time.Hour), fsm.DropPolicy{Pattern: "a"})
				if c.isDelivered {
					first.setFail("s", nil)
					time.Sleep(10 * time.Second)
				}

				o := newOpener()
				o.setFail("s", &Failure{Hard, errors.New("down")})
				askHolder := func(_ context.Context, serials []uint64) ([]uint64, bool) {
					return holder.DurableSerials(serials), true
				}
				h := start(t, Config{Cluster: g, Opener: o, DurableElsewhere: askHolder})
				h.Topic("a").Publish(event("later", nil), nil)
				g.expectRemovalIn(t, c.removedIn)
			})
		})
	}
}

func TestSilentMemberKeepsOnlyTheSubscribersThatAPolicyHadCovered(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		g, o := newGroup(), newOpener()
		g.create("a", "b")
		g.subscribe("a", "s")
		g.subscribe("b", "s")
		g.setPolicy(fsm.Policy{Durable: true})
		g.CommitAt(time.Now().Add(-7*24*time.Hour), fsm.DropPolicy{Pattern: "a"})

		o.setFail("s", &Failure{Hard, errors.New("down")})
		noReply := func(context.Context, []uint64) ([]uint64, bool) { return nil, false }
		h := start(t, Config{Cluster: g, Opener: o, DurableElsewhere: noReply})
		h.Topic("a").Publish(event("x", nil), nil)
		h.Topic("b").Publish(event("x", nil), nil)
		time.Sleep(time.Minute)

		if !g.subscribed("a", "s") || g.subscribed("b", "s") {
			t.Errorf("subscribed to a: %t, to b: %t; want only a", g.subscribed("a", "s"), g.subscribed("b", "s"))
		}
	})
}
