package manager

import (
	"context"
	"encoding/json"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"floe/cluster/clustertest"
	"floe/fsm"
	"floe/scripts/floetest/memnet"
	"floe/scripts/rmrapp"
)

var standbyOn, standbyOff = fsm.SetStandby{On: true}, fsm.SetStandby{}

// peerWithMode adds the response of n2 to modeMethod. n3 never responds, nor does n2 while the mode is nil.
type peerWithMode struct {
	*fakeNode
	mode atomic.Pointer[mode]
}

func (g *peerWithMode) Call(ctx context.Context, node, name string, body []byte) ([]byte, error) {
	if node == "n1" {
		return g.fakeNode.Call(ctx, node, name, body)
	}
	if m := g.mode.Load(); node == "n2" && m != nil {
		return json.Marshal(m)
	}
	<-ctx.Done()
	return nil, ctx.Err()
}

func TestNodeWithoutALeaderFollowsTheNewestModeOfItsPeers(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		g := &peerWithMode{fakeNode: newFakeCluster(t, 3)}
		g.load(t, "mse|100|-1|a:1")
		g.must(t, standbyOn, standbyOff)
		g.setQuorum(false)
		m, id, at := serve(t, g), g.View().ClusterID, g.View().Index
		for _, c := range []struct {
			peer   *mode
			served bool
		}{
			{nil, true}, {&mode{id, true, at - 1}, true}, {&mode{"other", true, at + 1}, true},
			{&mode{id, true, at + 1}, false}, {nil, false}, {&mode{id, false, at + 2}, true},
		} {
			g.mode.Store(c.peer)
			apps := []*rmrapp.App{start(t, m.address), start(t, m.address), start(t, m.address)}
			time.Sleep(2 * modeTimeout)
			for _, a := range apps {
				if a.Ready() != c.served {
					t.Errorf("peer's mode %v: served = %v", c.peer, !c.served)
				}
				a.Close()
			}
			time.Sleep(2 * modeValidity)
		}
	})
}

func TestNodeThatGetsNoLogLearnsOfStandbyFromItsPeers(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		c := newTestCluster(t, shortLease)
		c.load("mse|100|-1|a:1")
		time.Sleep(time.Second)
		stale := c.Follower()
		for _, n := range c.Nodes {
			c.Network.Cut(n.Name, stale.Name, clustertest.Raft)
		}
		c.propose(standbyOn)
		time.Sleep(2 * shortLease)
		a := start(t, c.managers[stale.Name].address)
		time.Sleep(3 * time.Second)
		if knows := stale.View().Distribution.Standby; a.Ready() || knows {
			t.Errorf("served: %v; the replica has the switch: %v", a.Ready(), knows)
		}
	})
}

func TestStandbyFlagSwitchesOnlyAClusterThatIsUnused(t *testing.T) {
	const ignored, held = "to stop sending tables", "floe routes standby off"
	for name, c := range map[string]struct {
		before  []fsm.Op
		warning string
	}{
		"unused":       {[]fsm.Op{addE2T("e:1")}, held},
		"switched off": {[]fsm.Op{standbyOn, standbyOff}, ""},
		"serving":      {[]fsm.Op{fsm.RegisterApp{Name: "a:1", Node: "n1"}}, ignored},
	} {
		memnet.Run(t, name, func(t *testing.T) {
			g := newFakeCluster(t, 1)
			g.load(t, "mse|100|-1|a:1")
			g.must(t, c.before...)
			g.setQuorum(false)
			m := serve(t, g, func(c *Config) { c.Standby = true })
			passive := start(t, "")
			a := start(t, m.address)
			time.Sleep(time.Second)
			if a.Ready() == (c.warning == held) {
				t.Errorf("served without a quorum: %v", a.Ready())
			}
			g.setQuorum(true)
			g.must(t, fsm.ChangeListeners{Add: []string{passive.ControlAddress()}})
			time.Sleep(30 * time.Second)
			wantWarning(t, m, c.warning)
			time.Sleep(time.Second)
			if got := []bool{g.View().Distribution.Standby, !a.Ready(), !passive.Ready()}; slices.Contains(got, c.warning != held) {
				t.Errorf("standby, and the apps without a table: %v", got)
			}
			g.must(t, standbyOff)
			routed(t, a, 100, "a:1")
		})
	}
}

func TestClusterWithAnAcknowledgingPassiveAppIsInUse(t *testing.T) {
	if isUnused(&fsm.View{Apps: []fsm.App{{Dialed: true, Acked: 1}}}) {
		t.Error("it counts as unused")
	}
}

func TestVotersAreAskedForTheModeOnlyWithoutALease(t *testing.T) {
	for _, c := range []struct {
		lease time.Duration
		calls int32
	}{{0, 1}, {time.Hour, 0}} {
		g := &callCounter{fakeNode: newFakeNode(t)}
		m := New(Config{Cluster: g})
		m.lease.extend(time.Now().Add(c.lease), 0)
		m.missedStandby(&fsm.View{Servers: []fsm.Server{{ID: "n2", Voter: true}, {ID: "n3"}}})
		if m.stop(); g.calls.Load() != c.calls {
			t.Errorf("%+v: %d calls", c, g.calls.Load())
		}
	}
}

func TestStandbyFlagStaysIgnoredWhenTheLastAppLeaves(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		g := newFakeNode(t)
		g.must(t, fsm.RegisterApp{Name: "a:1", Node: "n1"})
		m := serve(t, g, func(c *Config) { c.Standby = true })
		time.Sleep(time.Second)
		g.must(t, fsm.ForgetApps{Apps: []fsm.AppRef{refOf(g.View().Apps[0])}})
		if time.Sleep(time.Second); m.inStandby() {
			t.Error("the node is in standby")
		}
	})
}
