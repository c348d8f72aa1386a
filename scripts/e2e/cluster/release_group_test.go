package cluster

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"floe/fsm"
	"floe/scripts/floetest"
)

// v0.9.0 is the last release without durable queue groups.
func TestGroupIsRefusedUntilAllNodesAreUpgraded(t *testing.T) {
	t.Parallel()
	all := releases(t)
	old := floetest.BuildRelease(t, all[slices.IndexFunc(all, func(r release) bool { return r.name == "v0.9.0" })].commit)
	c := floetest.NewCluster(t, 3)
	n1, n2, n3 := c.Nodes[0], c.Nodes[1], c.Nodes[2]
	n3.Program = old
	for _, n := range c.Nodes {
		n.Start("--join", c.Peers(), "--bootstrap-expect", "3")
	}
	c.WaitVoters(3)
	n1.Must("policy", "set", "orders", "--durable")
	n1.Must("create", "orders", "plain")
	const current = ""
	swap := func(n *floetest.Node, program string) {
		t.Helper()
		n.Stop()
		n.Program = program
		n.Start("--join", c.PeersWithout(n))
		n.WaitReady()
		c.WaitVoters(3)
	}
	// The cluster learns a node's release shortly after the node is ready, so this first waits for the plan to agree.
	declare := func(n *floetest.Node, topic string, exit int, text string) {
		t.Helper()
		run := func(flags ...string) error {
			o := n.Floe(append([]string{"group", "add", topic, "billing", "--timeout", "60s"}, flags...)...)
			if o.Exit != exit || !strings.Contains(o.Stderr, text) {
				return fmt.Errorf("want exit %d and %q: %v", exit, text, o)
			}
			return nil
		}
		floetest.Eventually(t, floetest.Patience, func() error { return run("--diff") })
		if err := run(); err != nil {
			t.Fatal(err)
		}
	}
	wantVersion := func(want uint32) {
		t.Helper()
		c.WaitSame()
		for _, n := range c.Nodes {
			if got := n.MustStatus().ClusterVersion; got != want {
				t.Fatalf("node %s is at cluster version %d, want %d", n.ID, got, want)
			}
		}
	}

	for _, leader := range []*floetest.Node{n3, n2} {
		if c.WaitLeader() != leader {
			n1.Must("transfer", leader.ID)
		}
		declare(n1, "orders", 1, "first upgrade or remove the nodes that run an older release: n3")
	}
	declare(n3, "orders", 1, "upgrade all nodes first")

	// No refusal closes the way back, even if all nodes are upgraded.
	swap(n3, current)
	declare(n1, "plain", 1, "is not durable")
	swap(n1, old)
	n1.Must("create", "downgraded")
	declare(n2, "orders", 1, "older release: n1")
	wantVersion(fsm.Version9)

	swap(n1, current)
	declare(n1, "orders", 0, "raises the cluster version to 10")
	wantVersion(fsm.Version10)
	if list := n3.Must("group", "list"); !strings.Contains(list, "billing") {
		t.Errorf("the group is missing:\n%s", list)
	}
}
