package cluster

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"floe/fsm"
	"floe/scripts/floetest"
	"floe/scripts/floetest/needs"
	"floe/scripts/suite/ice"
	"floe/transport/http/api"
)

// forEachTooOldRelease runs a test with the binaries of two releases that this one cannot work with. The first has an
// older format of the spool, and the second is the first whose cluster version is still served.
func forEachTooOldRelease(t *testing.T, test func(t *testing.T, old string)) {
	t.Parallel()
	for _, name := range []string{"v0.4.0", "v0.8.0"} {
		t.Run(name, func(t *testing.T) { test(t, buildRelease(t, name)) })
	}
}

// awaitProblem waits until the node's status has a problem with this text.
func awaitProblem(n *floetest.Node, text string) {
	n.WaitStatus("with the problem "+text, func(s api.Status) bool { return strings.Contains(fmt.Sprint(s.Problems), text) })
}

// The voter that is down may run any release, so the version stops at the one that every peer must support.
func TestReleaseDataIsRaisedByTwoOfThreeVoters(t *testing.T) {
	needs.Heavy(t)
	t.Parallel()
	for _, r := range releasesWithClusters(t) {
		if r.name == "v0.15.0" { // from here on, the data is above that version
			break
		}
		t.Run(r.name, func(t *testing.T) {
			c, dir := unpackCluster(t, r.archive())
			useToken(c, dir)
			majority := c.Nodes[:2]
			for _, n := range majority {
				n.Start("--join", c.Peers())
			}
			c.WaitVoters(3)
			wantContent(t, dir, majority...)
			awaitVersion(fsm.OldestPeer, majority...)

			c.Restart()
			wantSavedState(t, dir, c.Nodes...)
			c.WaitSame()
		})
	}
}

func TestReleaseDataBelowVersion9IsNotServedWithoutAMajority(t *testing.T) {
	needs.Heavy(t)
	t.Parallel()
	c, dir := unpackCluster(t, release{name: "v0.7.0"}.archive())
	useToken(c, dir)
	lone := c.Nodes[0]
	lone.Start("--join", c.Peers())

	const reason = "the data is of cluster version 8, so this node serves no clients until a leader with this release is elected"
	awaitProblem(lone, reason)
	if o := lone.Floe("status"); !strings.Contains(o.Stdout, reason) || strings.Contains(o.Stdout, "still flow") {
		t.Errorf("want only the reason why no client is served: %v", o)
	}
	for _, command := range []string{"ready", "topics", "create new", "pub A x", "topics --stale"} {
		wantExit(t, lone.Floe(strings.Fields(command+" --timeout 2s")...), 4)
	}
	if conn, err := ice.Dial(lone.Ice(), time.Second); err == nil {
		conn.Close()
		t.Error("an Ice client is served")
	}

	c.Nodes[1].Start("--join", c.Peers())
	c.WaitVoters(3)
	wantContent(t, dir, lone)
	lone.Must("pub", "A", "x")
}

func TestNodeExitsBesideATooOldReleaseAndLeavesItsDataToIt(t *testing.T) {
	forEachTooOldRelease(t, func(t *testing.T, old string) {
		const events = 20
		c := startClusterOf(t, old)
		n := c.Nodes[0]
		version := n.MustStatus().ClusterVersion
		n.Must("create", "A")
		subscribeForever(t, n, "A", "A:tcp -h "+n.IP+" -p 10001")
		publishNumbered(t, n, 0, events)
		n.Stop()

		n.Program = thisBuild
		const remedy = "Stop all nodes and start them on this release, or first upgrade them one by one to v0.13.0"
		wantExit(t, n.StartRefused("--join", c.Nodes[1].Peer()), 1, "runs only beside v0.11.0 or later", remedy)
		o := n.StartRefused()
		wantExit(t, o, 1, remedy)
		names := func(other *floetest.Node) bool {
			return strings.Contains(o.Stderr, fmt.Sprintf("node %s at %s runs floe ", other.ID, other.Peer()))
		}
		if !names(c.Nodes[1]) && !names(c.Nodes[2]) {
			t.Errorf("no old node is named: %v", o)
		}

		n.Program = old
		c.Restart()
		wantNumbered(t, serveSubscribersAt(t, n.IP, nil), "A", events)
		n.Must("create", "afterwards")
		c.WaitSame()
		awaitVersion(version, c.Nodes...)
	})
}

func TestTooOldVoterHaltsAtTheRaiseAndCatchesUpAfterItsUpgrade(t *testing.T) {
	forEachTooOldRelease(t, func(t *testing.T, old string) {
		c := startClusterOf(t, old)
		upgraded, late := c.Nodes[:2], c.Nodes[2]
		late.Must("create", "before")
		for _, n := range c.Nodes {
			n.Stop()
		}
		for _, n := range upgraded {
			n.Program = thisBuild
			n.Start("--join", c.Peers())
		}
		awaitVersion(fsm.OldestPeer, upgraded...)
		upgraded[0].Must("create", "raised")

		late.Start("--join", c.Peers())
		late.WaitLog("stopped applying")
		const remedy = "which is too old to follow this cluster; restart it on this release"
		awaitProblem(upgraded[0], remedy)
		o := upgraded[0].Floe("status")
		if !strings.Contains(o.Stdout, "node n3 runs floe ") || !strings.Contains(o.Stdout, remedy) {
			t.Errorf("want the old node and the remedy: %v", o)
		}
		if s := late.MustStatus(); s.ClusterVersion >= fsm.OldestPeer {
			t.Errorf("the old node went on to cluster version %d", s.ClusterVersion)
		}

		upgraded[1].Stop()
		upgraded[1].Start("--join", c.Peers())
		upgraded[1].WaitReady()
		upgraded[1].Must("create", "restarted")

		restartOn(c, late, thisBuild)
		awaitVersion(fsm.ProgramVersion, c.Nodes...)
		checkHasTopics(t, late, []string{"before", "raised", "restarted"})
		c.WaitSame()
	})
}
