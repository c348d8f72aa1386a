package cluster_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"floe/cluster/clustertest"
	"floe/cluster/finding"
)

func reportsProblem(n *clustertest.Node, text string) bool {
	return strings.Contains(strings.Join(n.Problems(), "\n"), text)
}

func statesSetAside(n *clustertest.Node) []string {
	dirs, _ := filepath.Glob(filepath.Join(n.Config.DataDir, "backup-before-join-*"))
	return dirs
}

func TestDisplacedMajorityIsReportedAndCanBeRecoveredAfterItHasJoined(t *testing.T) {
	changesRaftAddress(t)
	bubble(t, func(t *testing.T) {
		c := lostMajority(t)
		n, majority := c.Nodes[0], c.Nodes[1:]
		startAll(majority...)
		c.WaitReady()
		mustPropose(t, majority[0], create("newer"))
		waitTopics(c, 6)
		recoverNode(t, n, "n1="+n.Address)
		n.Start()
		for _, old := range majority {
			waitRemoved(c, old)
		}
		if !reportsProblem(n, "displaced a running majority") || !n.Findings().Has(finding.Membership) {
			t.Errorf("the recovered node reports %q", n.Problems())
		}
		majority[1].Stop()
		majority[1].Config.Join = []string{n.Address}
		majority[1].Config.Rejoin = true
		majority[1].Start()
		time.Sleep(time.Minute)
		must(t, os.Remove(filepath.Join(majority[0].Config.DataDir, "displaced"))) // v0.6.0 does not write it
		for _, old := range majority {
			if !reportsProblem(old, "floe recover --start-over on each node of the old cluster") {
				t.Errorf("a displaced node reports %q", old.Problems())
			}
			if !reportsProblem(old, "To undo the recovery") {
				t.Errorf("%s reports %q", old.Name, old.Problems())
			}
			if found := old.Findings(); !found.Has(finding.Membership) {
				t.Errorf("%s has the findings %q, want the code membership", old.Name, found)
			}
			must(t, old.Join(t.Context(), n.Address, "test"))
			if dirs := statesSetAside(old); len(dirs) != 1 {
				t.Fatalf("%s has set aside %q, want one directory", old.Name, dirs)
			}
		}
		waitTopics(c, 5)
		if reportsProblem(n, "displaced") {
			t.Errorf("after the joins, the recovered node reports %q", n.Problems())
		}

		clustertest.Kill(c.Nodes...)
		for _, old := range majority {
			old.Config.DataDir = statesSetAside(old)[0]
			recoverNode(t, old, old.Name+"="+old.Address)
			old.Start()
			c.WaitReady()
			waitTopics(c, 6)
			old.Kill()
		}
	})
}

func TestOldNodesThatReturnAreNoDisplacedMajority(t *testing.T) {
	changesRaftAddress(t)
	bubble(t, func(t *testing.T) {
		c := lostMajority(t)
		n := c.Nodes[0]
		recoverNode(t, n, "n1="+n.Address)
		n.Start()
		c.WaitReady()
		startAll(c.Nodes[1:]...)
		for _, old := range c.Nodes[1:] {
			waitRemoved(c, old)
		}
		if problems := n.Problems(); len(problems) > 0 {
			t.Errorf("the recovered node reports %q", problems)
		}
	})
}

func TestRemovedNodeReportsNoRecoveryAndReturnsWithoutACopy(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c := clustertest.New(t, 3)
		n := c.Nodes[2]
		_, err := c.Nodes[0].Remove(t.Context(), n.Name, false, "test")
		must(t, err)
		waitRemoved(c, n)
		if reportsProblem(n, "recover") {
			t.Errorf("the removed node reports %q", n.Problems())
		}
		must(t, n.Join(t.Context(), c.Nodes[0].Address, "test"))
		if dirs := statesSetAside(n); len(dirs) > 0 {
			t.Errorf("the node has set aside %q", dirs)
		}
	})
}

func TestNodeThatLeftCanBeRecovered(t *testing.T) {
	changesRaftAddress(t)
	bubble(t, func(t *testing.T) {
		c := clustertest.New(t, 3)
		n := c.Nodes[2]
		mustPropose(t, n, create("before"))
		must(t, n.Leave(t.Context(), "test"))
		clustertest.Kill(c.Nodes...)
		if r := recoverNode(t, n, "n3="+n.Address); r.Membership != "left" || r.StateTime.IsZero() {
			t.Errorf("membership %q, state of %v", r.Membership, r.StateTime)
		}
		n.Start()
		c.WaitReady()
		mustPropose(t, n, create("after"))
		waitTopics(c, 2)
	})
}
