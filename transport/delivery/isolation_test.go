package delivery

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"floe/scripts/floetest/memnet"
	"floe/topics"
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
			h := start(t, Config{Node: "n1", Group: g, Opener: o, Confirm: func(context.Context, []byte) (bool, bool) {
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
		h := start(t, Config{Node: "n1", Group: g, Opener: o, Confirm: func(context.Context, []byte) (bool, bool) { return false, false }})
		h.Topic("a").Publish(event("x", nil), nil)
		eventually(t, "the subscriber is removed", func() bool { return !g.subscribed("a", "s") })
	})
}
