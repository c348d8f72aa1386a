package cluster

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"floe/fsm"
	"floe/scripts/floetest"
)

// thisBuild is the Program of a node that runs the binary under test.
const thisBuild = ""

// mixedCluster has three nodes, and the topics "orders", which is durable, and "plain".
type mixedCluster struct {
	*floetest.Cluster
	t   *testing.T
	old string // the binary of an earlier release, with which the third node starts
}

func startMixedCluster(t *testing.T, name string) mixedCluster {
	all := releases(t)
	old := floetest.BuildRelease(t, all[slices.IndexFunc(all, func(r release) bool { return r.name == name })].commit)
	c := mixedCluster{Cluster: floetest.NewCluster(t, 3), t: t, old: old}
	c.Nodes[2].Program = old
	for _, n := range c.Nodes {
		n.Start("--join", c.Peers(), "--bootstrap-expect", "3")
	}
	c.WaitVoters(3)
	c.Nodes[0].Must("policy", "set", "orders", "--durable")
	c.Nodes[0].Must("create", "orders", "plain")
	return c
}

func (c mixedCluster) swap(n *floetest.Node, program string) {
	c.t.Helper()
	n.Stop()
	n.Program = program
	n.Start("--join", c.PeersWithout(n))
	n.WaitReady()
	c.WaitVoters(3)
}

// expect runs a command, and checks its exit code and standard error. The cluster learns a node's release shortly after the
// node is ready, so this first waits for the plan to agree.
func (c mixedCluster) expect(n *floetest.Node, command string, exit int, text string) {
	c.t.Helper()
	run := func(flags string) error {
		o := n.Floe(strings.Fields(command + " --timeout 60s " + flags)...)
		if o.Exit != exit || !strings.Contains(o.Stderr, text) {
			return fmt.Errorf("want exit %d and %q: %v", exit, text, o)
		}
		return nil
	}
	floetest.Eventually(c.t, floetest.Patience, func() error { return run("--diff") })
	if err := run(""); err != nil {
		c.t.Fatal(err)
	}
}

// wantVersion also waits until all nodes have the same digest.
func (c mixedCluster) wantVersion(want uint32) {
	c.t.Helper()
	c.WaitSame()
	for _, n := range c.Nodes {
		if got := n.MustStatus().ClusterVersion; got != want {
			c.t.Fatalf("node %s is at cluster version %d, want %d", n.ID, got, want)
		}
	}
}

// v0.9.0 is the last release without durable queue groups.
func TestGroupIsRefusedUntilAllNodesAreUpgraded(t *testing.T) {
	t.Parallel()
	c := startMixedCluster(t, "v0.9.0")
	n1, n2, n3 := c.Nodes[0], c.Nodes[1], c.Nodes[2]
	const declare = "group add orders billing"
	for _, leader := range []*floetest.Node{n3, n2} {
		if c.WaitLeader() != leader {
			n1.Must("transfer", leader.ID)
		}
		c.expect(n1, declare, 1, "first upgrade or remove the nodes that run an older release: n3")
	}

	// No refusal closes the way back, even if all nodes are upgraded.
	c.swap(n3, thisBuild)
	c.expect(n1, "group add plain billing", 1, "is not durable")
	c.swap(n1, c.old)
	n1.Must("create", "downgraded")
	c.expect(n2, declare, 1, "older release: n1")
	c.wantVersion(fsm.Version9)

	c.swap(n1, thisBuild)
	c.expect(n1, declare, 0, "raises the cluster version to 10")
	c.wantVersion(fsm.Version10)
	if list := n3.Must("group", "list"); !strings.Contains(list, "billing") {
		t.Errorf("the group is missing:\n%s", list)
	}
}

// v0.10.0 is the last release without receipts and a prefetch.
func TestReceiptsAndPrefetchAreRefusedUntilAllNodesAreUpgraded(t *testing.T) {
	t.Parallel()
	c := startMixedCluster(t, "v0.10.0")
	n1, n2, n3 := c.Nodes[0], c.Nodes[1], c.Nodes[2]
	const prefetch, receipts = "group add orders billing --prefetch 1", "policy set orders --durable --receipts"
	c.expect(n1, "group add orders billing --prefetch 0", 0, "raises the cluster version to 10")
	for _, command := range []string{prefetch, receipts} {
		c.expect(n1, command, 1, "version 11; first upgrade or remove the nodes that run an older release: n3")
	}
	c.wantVersion(fsm.Version10)

	// No refusal closes the way back, even if all nodes are upgraded.
	c.swap(n3, thisBuild)
	c.expect(n1, "group add plain billing --prefetch 1", 1, "is not durable")
	c.swap(n1, c.old)
	n1.Must("group", "add", "orders", "audit")
	c.expect(n2, receipts, 1, "older release: n1")
	c.wantVersion(fsm.Version10)

	c.swap(n1, thisBuild)
	c.expect(n1, prefetch, 0, "raises the cluster version to 11")
	n2.Must(strings.Fields(receipts)...)
	c.swap(n3, thisBuild)
	c.wantVersion(fsm.Version11)
	if list := n3.Must("group", "list", "--stale", "--json"); !strings.Contains(list, `"prefetch": 1`) {
		t.Errorf("the prefetch is missing after a restart:\n%s", list)
	}
}
