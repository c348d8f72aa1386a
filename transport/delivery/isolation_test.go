package delivery

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"floe/fsm"
	"floe/scripts/floetest/absence"
	"floe/scripts/floetest/memnet"
	"floe/topics"
	"floe/transport/delivery/internal/spool/crashfs"
)

// setVoters gives the group a Raft configuration.
func (g *fakeGroup) setVoters(ids ...raft.ServerID) {
	c := raft.Configuration{Servers: []raft.Server{{ID: "non-voter", Suffrage: raft.Nonvoter}}}
	for _, id := range ids {
		c.Servers = append(c.Servers, raft.Server{ID: id})
	}
	g.StoreConfiguration(g.View().Index+1, c)
}

func TestVerdictReachedInIsolationRemovesNoSubscriber(t *testing.T) {
	for name, c := range map[string]struct {
		retryCount string
		confirmed  bool  // during the cut
		proposal   error // during the cut
		dead       bool
		kept       time.Duration // after the cut
	}{
		"no voter can be asked":      {retryCount: "0", kept: time.Hour},
		"no quorum after confirming": {retryCount: "0", confirmed: true, proposal: errors.New("no quorum"), kept: time.Hour},
		"really dead":                {retryCount: "0", dead: true},
		"its retries count again":    {retryCount: "2", dead: true, kept: 105 * time.Second},
	} {
		memnet.Run(t, name, func(t *testing.T) {
			g, o := newGroup(), newOpener()
			g.setVoters("n1", "n2", "n3")
			g.create("a")
			g.subscribe("a", "s", topics.Setting{Key: "retryCount", Value: c.retryCount})
			var healed atomic.Bool
			h := start(t, Config{Node: "n1", Cluster: g, Opener: o, Confirm: func(context.Context, []byte) (bool, bool) {
				if healed.Load() {
					return !c.dead, true
				}
				return false, c.confirmed
			}})
			g.Fail(c.proposal)
			o.setFail("s", &Failure{Unreachable, errors.New("no route to host")})
			h.Topic("a").Publish(event("x", nil), nil)
			time.Sleep(130 * time.Second)
			healed.Store(true)
			time.Sleep(h.config.ReapEvery) // a confirmed verdict waits this long for its proposal
			g.Fail(nil)
			time.Sleep(c.kept)
			if !g.subscribed("a", "s") {
				t.Fatal("the subscriber was removed for failures during the cut")
			}
			time.Sleep(10 * time.Second)
			o.setFail("s", nil)
			time.Sleep(10 * time.Second)
			if removed, got := !g.subscribed("a", "s"), o.got("a/s"); removed != c.dead || !removed && len(got) != 1 {
				t.Errorf("removed: %v; received %q", removed, got)
			}
		})
	}
}

func TestOnlyVoterRemovesASubscriberWithoutASecondOpinion(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		g, o := newGroup(), newOpener()
		g.setVoters("n1")
		g.create("a")
		g.subscribe("a", "s")
		o.setFail("s", &Failure{Unreachable, errors.New("down")})
		h := start(t, Config{Node: "n1", Cluster: g, Opener: o, Confirm: func(context.Context, []byte) (bool, bool) { return false, false }})
		h.Topic("a").Publish(event("x", nil), nil)
		eventually(t, "the subscriber is removed", func() bool { return !g.subscribed("a", "s") })
	})
}

func TestReceiverThatRecoversWithoutAQuorumIsNotRemoved(t *testing.T) {
	for _, class := range []Class{Hard, Unwilling} {
		absence.Each(t, func(t *testing.T, n *absence.Node) {
			g, o := newGroup(), newOpener()
			g.create("a")
			g.subscribe("a", "s")
			g.Intercept(func(fsm.Op) error { return n.IO() })
			h := start(t, Config{Cluster: g, Opener: o, Presence: n.Watch})
			o.setFail("s", &Failure{class, errors.New("restarting")})
			n.Leave(30 * time.Second)
			h.Topic("a").Publish(event("x", nil), nil)
			time.Sleep(29 * time.Second)
			o.setFail("s", nil)
			time.Sleep(time.Minute)
			if got := o.got("a/s"); !g.subscribed("a", "s") || len(got) != 1 {
				t.Errorf("class %v: subscribed: %v; received %q", class, g.subscribed("a", "s"), got)
			}
		})
	}
}

func TestConfirmationFromBeforeAnAbsenceRemovesNoSubscriber(t *testing.T) {
	absence.Each(t, func(t *testing.T, n *absence.Node) {
		g, o := newGroup(), newOpener()
		g.create("a")
		g.subscribe("a", "s")
		h := start(t, Config{Cluster: g, Opener: o, Presence: n.Watch, Confirm: func(context.Context, []byte) (bool, bool) {
			n.Leave(8 * time.Second)
			time.Sleep(8 * time.Second)
			o.setFail("s", nil)
			return false, true
		}})
		o.setFail("s", &Failure{Unreachable, errors.New("down")})
		h.Topic("a").Publish(event("x", nil), nil)
		time.Sleep(time.Minute)
		if got := o.got("a/s"); len(got) != 1 {
			t.Errorf("received %q", got)
		}
	})
}

func TestOverrunRemovesItsSubscriberOnceThereIsAQuorum(t *testing.T) {
	absence.Each(t, func(t *testing.T, n *absence.Node) {
		g, o := retryForeverGroup("s"), newOpener()
		g.Intercept(func(fsm.Op) error { return n.IO() })
		h := start(t, Config{Cluster: g, Opener: o, Presence: n.Watch, Queue: Limits{Events: 1, Policy: RemoveSubscriber}})
		o.setFail("s", &Failure{Unreachable, errors.New("down")})
		n.Leave(30 * time.Second)
		for range 5 {
			h.Topic("a").Publish(event("x", nil), nil)
		}
		o.setFail("s", nil)
		time.Sleep(time.Minute)
		if got := o.got("a/s"); g.subscribed("a", "s") || len(got) > 0 {
			t.Errorf("subscribed: %v; received %q after a gap", g.subscribed("a", "s"), got)
		}
	})
}

// startAbsent returns a hub with one event for a durable subscriber that is down, and is kept for 25 s.
func startAbsent(t *testing.T, c Config, maxAge time.Duration) (*Hub, *fakeGroup, *fakeOpener) {
	g := newGroup()
	o := newOpener()
	g.create("a")
	g.subscribe("a", "s")
	g.setPolicy(fsm.Policy{Durable: true, Keep: 25 * time.Second, MaxAge: maxAge})
	c.Cluster, c.Opener, c.Budget = g, o, openBudgetOn(t, syncedConfig(t), crashfs.New())
	c.Ping = func(context.Context, []byte) *Failure {
		o.mu.Lock()
		defer o.mu.Unlock()
		return o.fail["s"]
	}
	h := start(t, c)
	o.setFail("s", &Failure{Unreachable, errors.New("down")})
	h.Topic("a").Publish(event("first", nil), nil)
	return h, g, o
}

// expectRemovalIn checks that the subscriber is removed after d, or at most 8 s later.
func (g *fakeGroup) expectRemovalIn(t *testing.T, d time.Duration) {
	t.Helper()
	time.Sleep(d - time.Millisecond)
	if !g.subscribed("a", "s") {
		t.Fatal("the subscriber was removed early")
	}
	time.Sleep(8 * time.Second)
	if g.subscribed("a", "s") {
		t.Fatal("the subscriber was not removed")
	}
}

func TestKeepStartsAgainAfterTheNodeWasAway(t *testing.T) {
	absence.Each(t, func(t *testing.T, n *absence.Node) {
		_, g, _ := startAbsent(t, Config{Presence: n.Watch}, 0)
		n.Leave(10 * time.Second)
		g.expectRemovalIn(t, 35*time.Second)
	})
}

func TestKeepMeasuresOneAbsenceAlthoughTheBacklogExpires(t *testing.T) {
	memnet.Run(t, "it returns", func(t *testing.T) {
		h, g, o := startAbsent(t, Config{}, 6*time.Second)
		time.Sleep(9 * time.Second)
		o.setFail("s", nil)
		time.Sleep(30 * time.Second)
		o.setFail("s", &Failure{Unreachable, errors.New("down")})
		h.Topic("a").Publish(event("second", nil), nil)
		time.Sleep(2 * time.Second)
		o.setFail("s", nil)
		time.Sleep(time.Minute)
		if got := o.got("a/s"); !g.subscribed("a", "s") || len(got) != 1 {
			t.Errorf("subscribed: %v; received %q", g.subscribed("a", "s"), got)
		}
	})
	memnet.Run(t, "it never returns", func(t *testing.T) {
		_, g, _ := startAbsent(t, Config{}, 6*time.Second)
		g.expectRemovalIn(t, 25*time.Second)
	})
}

func TestLinkWhoseTargetReturnsDuringAnAbsenceKeepsItsBacklog(t *testing.T) {
	absence.Each(t, func(t *testing.T, n *absence.Node) {
		g, o := newGroup(), newOpener()
		g.create("a")
		g.Commit(fsm.Link{From: "a", Remote: &topics.Remote{Identity: topics.Identity{Category: "far", Name: "topic.b"}}})
		g.Intercept(func(fsm.Op) error { return n.IO() })
		h := start(t, Config{Cluster: g, Opener: o, Presence: n.Watch})
		o.setFail("topic.b", &Failure{Hard, errors.New("no such object")})
		n.Leave(30 * time.Second)
		for range 3 {
			h.Topic("a").Publish(event("x", nil), nil)
		}
		time.Sleep(29 * time.Second)
		o.setFail("topic.b", nil)
		time.Sleep(time.Minute)
		if got, links := o.got("a/topic.b"), g.View().Graph.Topic("a").Links; len(links) != 1 || len(got) != 3 {
			t.Errorf("links %v; received %q", links, got)
		}
	})
}

func TestAbsenceDiscardsOnlyTheBacklogThatTheStateHasRemoved(t *testing.T) {
	absence.Each(t, func(t *testing.T, n *absence.Node) {
		g, o := retryForeverGroup("kept", "removed"), newOpener()
		h := start(t, Config{Cluster: g, Opener: o, Presence: n.Watch})
		setBoth := func(f *Failure) {
			o.setFail("kept", f)
			o.setFail("removed", f)
		}
		g.Intercept(func(fsm.Op) error { return n.IO() })
		setBoth(&Failure{Unreachable, errors.New("no route to host")})
		n.Leave(10 * time.Minute)
		h.Topic("a").Publish(event("x", nil), nil)
		time.Sleep(10 * time.Minute)
		g.Commit(fsm.Unsubscribe{Topic: "a", Identity: topics.Identity{Name: "removed"}})
		time.Sleep(time.Second)
		setBoth(nil)
		time.Sleep(2 * time.Minute)
		if kept, removed := o.got("a/kept"), o.got("a/removed"); len(kept) != 1 || len(removed) != 0 {
			t.Errorf("received %q and %q", kept, removed)
		}
	})
}
