package nbi_test

import (
	"context"
	"testing"
	"time"

	"floe/cluster/clustertest"
	"floe/fsm"
	"floe/routing/derive"
	"floe/scripts/floetest/memnet"
	"floe/transport/nbi"
)

// Runs the scenario on three nodes. Each call goes to the next node, and the leader is killed halfway through.
func TestScenarioSurvivesLeaderFailure(t *testing.T) {
	memnet.Test(t, testScenarioSurvivesLeaderFailure)
}

func testScenarioSurvivesLeaderFailure(t *testing.T) {
	t.Cleanup(func() { time.Sleep(time.Minute) }) // let memberlist's last probe finish
	c := clustertest.New(t, 3)
	ctx, cancel := context.WithTimeout(t.Context(), deadline)
	defer cancel()
	propose := func(op fsm.Op) {
		t.Helper()
		if _, err := c.Leader().Propose(ctx, op, ""); err != nil {
			t.Fatal(err)
		}
	}
	if v := c.Leader().View().Version; v < fsm.ProgramVersion {
		propose(fsm.RaiseVersion{Version: fsm.ProgramVersion})
	}
	propose(fsm.ChangeFacts{Changes: []derive.Change{setConfig(t)}})
	appmgr, url := newManager(t, "[]")
	servers := map[*clustertest.Node]*testServer{}
	for _, n := range c.Nodes {
		servers[n] = serve(t, nbi.Config{Cluster: n, CommitWithin: deadline,
			XApps: nbi.NewSources(nbi.SourcesConfig{Cluster: n, URLs: nbi.URLs{XApps: url}, Client: client(t)})})
	}
	turn := 0
	var last *clustertest.Node
	next := func() *testServer {
		for {
			turn++
			if last = c.Nodes[turn%len(c.Nodes)]; last.Running() {
				return servers[last]
			}
		}
	}
	killed := false
	runScenario(t, func() *fsm.View { return last.View() }, appmgr, next, func(step string) {
		if step == "merged" {
			c.Leader().Kill()
			killed = true
		}
	})
	if !killed {
		t.Error("the scenario never killed the leader")
	}
	for _, n := range c.Nodes {
		if n.Running() {
			eventually(t, "the same table on every node", func() bool { return n.View().Routes.State().Digest() == last.View().Routes.State().Digest() })
		}
	}
}
