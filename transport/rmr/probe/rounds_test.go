package probe

import (
	"context"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"floe/fsm"
	"floe/routing/derive"
	"floe/scripts/floetest/memnet"
)

func subscribe(id int32, endpoint string) fsm.Op {
	return fsm.ChangeFacts{Changes: []derive.Change{{Kind: derive.Subscribe, SubID: id, Endpoint: endpoint}}}
}

// countProbes makes all probes fail, and counts them.
func (p *Prober) countProbes() *atomic.Int64 {
	var probes atomic.Int64
	p.setDial(func(context.Context, string) error {
		probes.Add(1)
		return syscall.ECONNREFUSED
	})
	return &probes
}

func TestProblemFollowsNewReceiversAndOnlyTheLeaderProbesForIt(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		g := newTestCluster(t, "mse|1|-1|x:1\n")
		g.addProbers(t, "n1", "n2")
		leader, follower := g.probers["n1"], g.probers["n2"]
		leader.config.Looks = false
		follower.config.Looks = false
		byLeader, byFollower := leader.countProbes(), follower.countProbes()
		g.start(t)
		time.Sleep(time.Minute)
		for _, endpoint := range []string{"a:1", "b:1"} {
			g.propose(t, subscribe(1, endpoint))
			time.Sleep(3 * statusEvery)
			if got := strings.Join(leader.ReceiverProblems(), "\n"); !strings.Contains(got, endpoint) {
				t.Errorf("problem = %q, want it to name %s", got, endpoint)
			}
		}
		if byLeader.Load() == 0 || byFollower.Load() > 0 {
			t.Errorf("the leader probed %d times and the follower %d times", byLeader.Load(), byFollower.Load())
		}
	})
}

func TestOnlyTheLeaderNamesReceiversEvenInAnOlderCluster(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		g := newTestRIC(t, allNodes...)
		g.fail(syscall.ECONNREFUSED, allNodes...)
		g.start(t)
		time.Sleep(time.Second)
		for id, p := range g.probers {
			got := p.ReceiverProblems()
			if named := len(got) > 0; named != p.config.Cluster.IsLeader() {
				t.Errorf("problems of %s = %q", id, got)
			}
		}
	})
}

// watchedGroup counts how often the prober reads the state.
type watchedGroup struct {
	node
	reads atomic.Int64
}

func (g *watchedGroup) View() *fsm.View {
	g.reads.Add(1)
	return g.node.View()
}

func TestProberWithoutWorkSleeps(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		g := newTestCluster(t, "mse|1|-1|x:1\n")
		group := &watchedGroup{node: node{g, "n1"}}
		g.probers["n1"] = New(Config{Cluster: group})
		g.start(t)
		time.Sleep(time.Minute)
		group.reads.Store(0)
		time.Sleep(time.Minute)
		if reads := group.reads.Load(); reads > 0 {
			t.Errorf("read the state %d times in an idle minute", reads)
		}
	})
}

func TestMemberThatIsAlsoAReceiverNeedsTwoRoundsToBeReported(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		g := newTestCluster(t, "mse|1|-1|a:1,b:1\n")
		g.propose(t, subscribe(1, "a:1"))
		g.addProbers(t, "n1")
		p := g.probers["n1"]
		probes := p.countProbes()
		p.probeAll(t.Context())
		if r := p.report(); probes.Load() != 2 || r.Settled || r.Known > 0 {
			t.Errorf("first round: %d probes and report %+v, want 2 probes and nothing known", probes.Load(), r)
		}
		p.probeAll(t.Context())
		if r := p.report(); !r.Settled || !slices.Equal(r.Dead, []string{"a:1", "b:1"}) {
			t.Errorf("second round: report %+v, want both members dead", r)
		}
	})
}
