package cluster

import (
	"slices"
	"testing"

	"floe/scripts/floetest"
)

// A cluster returns to the newest release after its last node was upgraded, because its cluster version has not risen. Changes
// and events arrive throughout, and each node keeps a durable and an ordinary backlog that both programs have written to.
func TestDowngradeAfterTheLastNodeKeepsChangesAndBacklogs(t *testing.T) {
	t.Parallel()
	all := releases(t)
	old := floetest.BuildRelease(t, all[len(all)-1].commit)
	c := floetest.NewCluster(t, 3, "--snapshot-threshold", "8", "--snapshot-interval", "1s")
	for _, n := range c.Nodes {
		n.Program = old
		n.Start("--join", c.Peers(), "--bootstrap-expect", "3")
	}
	c.WaitVoters(3)
	first := c.Nodes[0]
	released := first.MustStatus().ClusterVersion
	presentHost, absentHost := first.IP, c.Nodes[1].IP
	present := serveSubscribersAt(t, presentHost, nil)
	first.Must("create", "A", "B")
	first.Must("link", "A", "B")
	first.Must("policy", "set", "A", "--durable")
	subscribeForever(t, first, "A", "present:tcp -h "+presentHost+" -p 10001")
	subscribeForever(t, first, "A", "durable:tcp -h "+absentHost+" -p 10001")
	subscribeForever(t, first, "B", "ordinary:tcp -h "+absentHost+" -p 10001")
	c.WaitSame()

	published := 0
	publishExcept := func(stopped *floetest.Node) {
		for _, n := range c.Nodes {
			if n != stopped {
				publishNumbered(t, n, published, published+20)
				published += 20
			}
		}
	}
	load := startCreateLoad(t, c.Nodes, "load")
	for _, program := range []string{floetest.Binary(), old} {
		for _, n := range c.Nodes {
			publishExcept(nil)
			n.Stop()
			publishExcept(n)
			n.Program = program
			n.Start("--join", c.PeersWithout(n))
			n.WaitReady()
			c.WaitVoters(3)
			load.wait(t, 10)
		}
		if got := first.MustStatus().ClusterVersion; got != released {
			t.Fatalf("the cluster version rose from %d to %d, so the changelog must not promise a way back", released, got)
		}
	}
	made := load.stop()
	for _, n := range c.Nodes {
		checkHasTopics(t, n, made.acked)
	}

	returned := serveSubscribersAt(t, absentHost, nil)
	for name, received := range map[string]func(string) []int{"present": present, "durable": returned, "ordinary": returned} {
		for number := range published {
			awaitNumber(t, received, name, number)
		}
	}
	if got := returned("ordinary"); len(got) != published {
		t.Errorf("ordinary events were repeated: %v", slices.Sorted(slices.Values(got)))
	}
}
