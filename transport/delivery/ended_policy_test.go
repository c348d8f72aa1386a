package delivery

import (
	"context"
	"errors"
	"maps"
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

func TestBelowVersion12OnlyTheHolderOfADurableBacklogRemovesItsSubscriber(t *testing.T) {
	for _, class := range []Class{Unreachable, Hard} {
		virtual.Test(t, func(t *testing.T) {
			_, g, _ := startAbsentIn(t, newGroupAt(fsm.Version11), Config{}, 0) // holders must not wait for each other
			failAfterThePolicy(t, g, class, Limits{})
			g.expectRemovalIn(t, 24*time.Second)
		})
	}
}

func TestBelowVersion12ASubscriberGetsItsBacklogAlthoughAnotherNodeGaveUp(t *testing.T) {
	for name, c := range map[string]struct {
		limits Limits
		later  int
		stays  bool
	}{
		"no retries left": {later: 3, stays: true},
		"overrun":         {limits: Limits{Events: 1, Policy: RemoveSubscriber}},
	} {
		virtual.Test(t, func(t *testing.T) {
			_, g, first := startAbsentIn(t, newGroupAt(fsm.Version11), Config{}, 0)
			second := failAfterThePolicy(t, g, Unreachable, c.limits)
			time.Sleep(10 * time.Second)
			first.setFail("s", nil)
			second.setFail("s", nil)
			time.Sleep(time.Minute)
			if len(first.got("a/s")) != 1 || len(second.got("a/s")) != c.later || !g.subscribed("a", "s") {
				t.Errorf("%s: received %q and %q; subscribed: %v", name, first.got("a/s"), second.got("a/s"), g.subscribed("a", "s"))
			}

			g.Commit(fsm.RaiseVersion{Version: fsm.Version12})
			time.Sleep(time.Minute)
			if g.subscribed("a", "s") != c.stays {
				t.Errorf("%s: subscribed after the upgrade: %v", name, !c.stays)
			}
		})
	}
}

func TestEndedPolicyDelaysOnlyTheRemovalOfItsReceiversAndOnlyUntilTheUpgrade(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		g, o := newGroupAt(fsm.Version11), newOpener()
		g.create("a", "b")
		g.subscribe("a", "s")
		g.subscribe("b", "s")
		g.setPolicy(fsm.Policy{Durable: true})
		g.CommitAt(time.Now().Add(-7*24*time.Hour), fsm.DropPolicy{Pattern: "a"})
		g.subscribe("a", "later")

		o.setFail("s", &Failure{Hard, errors.New("down")})
		o.setFail("later", &Failure{Hard, errors.New("down")})
		h := start(t, Config{Cluster: g, Opener: o, Interval: time.Second})
		h.Topic("a").Publish(event("x", nil), nil)
		h.Topic("b").Publish(event("x", nil), nil)
		time.Sleep(time.Minute)
		if g.subscribed("a", "later") {
			t.Error("a subscriber that came after the policy is kept")
		}
		if g.subscribed("b", "s") {
			t.Error("the subscriber of a topic that never was durable is kept")
		}

		time.AfterFunc(time.Second, func() { g.Commit(fsm.RaiseVersion{Version: fsm.Version12}) })
		g.expectRemovalIn(t, time.Second)
	})
}

func TestTopicOutlastsItsPolicyUntilItsBacklogIsDelivered(t *testing.T) {
	withDurableTopic(t, func(t *testing.T, run *durableRun) {
		want := func(when string, ids ...topics.ID) {
			t.Helper()
			time.Sleep(2 * policyCheck)
			if got := slices.Collect(maps.Values(run.Outlasting())); !slices.Equal(got, ids) {
				t.Errorf("%s: got %v, want %v", when, got, ids)
			}
		}
		id := run.g.View().Graph.ID("a")

		run.acknowledged("a", 0, 1)
		want("under the policy")
		run.g.dropPolicy()
		want("after the policy", id)
		run.cutPower()
		want("after a restart", id)
		run.expect("a/s", 0, 1)
		want("after the delivery")
	})
}

func TestSubscriberGetsItsBacklogFromARunningNodeAlthoughAnotherGaveUp(t *testing.T) {
	for _, responds := range []bool{true, false} {
		virtual.Test(t, func(t *testing.T) {
			holder, g, first := startAbsentIn(t, newGroup(), Config{}, 0)
			g.dropPolicy()
			g.subscribe("a", "later")
			second := newOpener()
			second.setFail("s", &Failure{Hard, errors.New("down")})
			second.setFail("later", &Failure{Hard, errors.New("down")})
			h := start(t, Config{Cluster: g, Opener: second, Outlasting: func(context.Context) map[uint64]topics.ID {
				if !responds {
					return nil
				}
				return holder.Outlasting()
			}})
			h.Topic("a").Publish(event("later", nil), nil)
			time.Sleep(10 * time.Second)
			first.setFail("s", nil)
			time.Sleep(10 * time.Second)
			if got := first.got("a/s"); (len(got) == 1) != responds || g.subscribed("a", "later") {
				t.Errorf("responds = %t: received %q; the other subscriber stays: %t", responds, got, g.subscribed("a", "later"))
			}
		})
	}
}
