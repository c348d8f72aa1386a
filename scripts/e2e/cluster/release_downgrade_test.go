package cluster

import (
	"slices"
	"testing"

	"floe/fsm"
	"floe/scripts/floetest"
)

// While one voter stays on the last release, the others can return to it. Changes and events arrive throughout, and these
// nodes keep a durable and an ordinary backlog that both programs have written to. The last node's upgrade ends that.
func TestDowngradeBeforeTheLastNodeKeepsChangesAndBacklogs(t *testing.T) {
	t.Parallel()
	old := buildLastRelease(t)
	c := startClusterOf(t, old, "--snapshot-threshold", "8", "--snapshot-interval", "1s")
	first := c.Nodes[0]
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
	swap := func(program string, nodes ...*floetest.Node) {
		for _, n := range nodes {
			publishExcept(nil)
			n.Stop()
			publishExcept(n)
			n.Program = program
			n.Start("--join", c.PeersWithout(n))
			c.WaitVoters(3)
			load.wait(t, 10)
		}
	}

	swap(thisBuild, c.Nodes[:2]...)
	makeLeader(c, first)
	awaitVersion(lastReleaseVersion, c.Nodes...)
	swap(old, c.Nodes[:2]...)
	awaitVersion(lastReleaseVersion, c.Nodes...)

	// The old release itself delivers what the newer one has saved.
	returned := serveSubscribersAt(t, absentHost, nil)
	awaitAll := func() {
		for name, received := range map[string]func(string) []int{"present": present, "durable": returned, "ordinary": returned} {
			for number := range published {
				awaitNumber(t, received, name, number)
			}
		}
	}
	awaitAll()
	if got := returned("ordinary"); len(got) != published {
		t.Errorf("ordinary events were repeated: %v", slices.Sorted(slices.Values(got)))
	}

	swap(thisBuild, c.Nodes...)
	awaitVersion(fsm.ProgramVersion, c.Nodes...)
	publishExcept(nil)
	awaitAll()

	made := load.stop()
	for _, n := range c.Nodes {
		checkHasTopics(t, n, made.acked)
	}
}
