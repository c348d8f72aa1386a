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
// older format of the spool, and the second is the newest such release.
func forEachTooOldRelease(t *testing.T, test func(t *testing.T, old string)) {
	t.Parallel()
	for _, name := range []string{"v0.4.0", "v0.15.0"} {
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
		t.Run(r.name, func(t *testing.T) {
			c, dir := unpackCluster(t, r.archive())
			useToken(c, dir)
			majority := c.Nodes[:2]
			for _, n := range majority {
				n.Start("--join", c.Peers())
			}
			c.WaitVoters(3)
			wantContent(t, dir, majority...)
			version := uint32(fsm.OldestPeer)
			if r.commit == "" { // this build wrote the data
				version = fsm.ProgramVersion
			}
			awaitVersion(version, majority...)

			c.Restart()
			wantSavedState(t, dir, c.Nodes...)
			c.WaitSame()
		})
	}
}

func TestReleaseDataOfAnOldVersionIsNotServedWithoutAMajority(t *testing.T) {
	needs.Heavy(t)
	t.Parallel()
	c, dir := unpackCluster(t, release{name: "v0.11.0"}.archive())
	useToken(c, dir)
	lone := c.Nodes[0]
	lone.Start("--join", c.Peers())

	const reason = "the data is of cluster version 9, so this node serves no clients until a leader with this release is elected"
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
		const remedy = "Stop all nodes and start them on this release, or first upgrade them one by one to v0.16.0"
		wantExit(t, n.StartRefused("--join", c.Nodes[1].Peer()), 1, "runs only beside v0.16.0 or later", remedy)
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

// startHeldCluster returns a cluster whose third voter has stopped on v0.15.0. That keeps the others, which run v0.16.0,
// at cluster version 12. There are five voters, so that the first stays the leader while another restarts.
func startHeldCluster(t *testing.T) *floetest.Cluster {
	t.Helper()
	next := buildRelease(t, "v0.16.0")
	c := startClusterOf(t, buildRelease(t, "v0.15.0"))
	c.Nodes[0].Must("create", "before")
	for _, n := range c.Nodes[:2] {
		restartOn(c, n, next)
	}
	for _, id := range []string{"n4", "n5"} {
		n := floetest.NewNode(t, id)
		n.Program = next
		n.Start("--join", c.Nodes[0].Peer())
		c.Nodes = append(c.Nodes, n)
	}
	c.WaitVoters(5)

	makeLeader(c, c.Nodes[0])
	awaitVersion(fsm.Version12, c.Nodes...)
	c.Nodes[2].Stop()
	return c
}

func TestUpgradedFollowerNamesTheDeadVoterThatHoldsTheVersionBack(t *testing.T) {
	t.Parallel()
	for name, remedy := range map[string]func(t *testing.T, c *floetest.Cluster){
		"remove": func(_ *testing.T, c *floetest.Cluster) { c.Nodes[1].Must("remove", "n3") },
		"upgrade": func(t *testing.T, c *floetest.Cluster) {
			c.Nodes[2].Program = buildRelease(t, "v0.16.0")
			c.Nodes[2].Start("--join", c.Peers())
		},
	} {
		t.Run(name, func(t *testing.T) {
			c := startHeldCluster(t)
			leader, upgraded := c.Nodes[0], c.Nodes[1]
			upgraded.Stop()
			upgraded.Program = thisBuild
			upgraded.Start("--join", leader.Peer())
			const advice = "voter n3 last ran a release before v0.16.0 and holds the cluster at version 12; " +
				"start it on v0.16.0 or, if it is permanently lost, run floe remove n3"
			awaitProblem(upgraded, advice)
			for _, o := range []floetest.Output{upgraded.Floe("ready", "--timeout", "2s"), leader.Floe("transfer", upgraded.ID)} {
				if o.Exit == 0 || !strings.Contains(o.Stdout+o.Stderr, advice) {
					t.Errorf("want a refusal with the advice: %v", o)
				}
			}

			remedy(t, c)
			upgraded.WaitReady()
			awaitVersion(fsm.Version13, leader, upgraded)
			checkHasTopics(t, upgraded, []string{"before"})
		})
	}
}
