package cluster

import (
	"path/filepath"
	"testing"
	"time"

	"floe/scripts/floetest"
	"floe/transport/http/api"
)

const (
	// These addresses are stored in the hand-over fixtures; see spoolHost. The subscriber is at takerHost.
	takerHost = "127.254.0.4"
	giverHost = "127.254.0.7"

	handoverEvents = 3000
)

// handoverNodes returns the taker and the giver of the fixtures, which are not started yet.
func handoverNodes(t *testing.T) *floetest.Cluster {
	serveSubscribersAt(t, giverHost, nil) // keeps other runs of this test off the addresses
	c := floetest.NewCluster(t, 2)
	c.Nodes[0].IP, c.Nodes[1].IP = takerHost, giverHost
	return c
}

// startPair bootstraps a cluster of two nodes, with a subscriber at host on the durable topic A.
func startPair(t *testing.T, c *floetest.Cluster, host, firstProgram, secondProgram string) (first, second *floetest.Node) {
	first, second = c.Nodes[0], c.Nodes[1]
	first.Program, second.Program = firstProgram, secondProgram
	for _, n := range c.Nodes {
		n.Start("--join", c.Peers(), "--bootstrap-expect", "2")
	}
	c.WaitVoters(2)
	second.Must("create", "A")
	second.Must("policy", "set", "A", "--durable", "--keep", fixtureKeep)
	subscribeForever(t, second, "A", "A:tcp -h "+host+" -p 10001")
	return first, second
}

// writeHandover kills two nodes while one hands a durable backlog to the other, and saves both directories.
func (r release) writeHandover(t *testing.T) {
	program := r.program(t)
	taker, giver := startPair(t, handoverNodes(t), takerHost, program, program)
	publishNumbered(t, giver, 0, handoverEvents)
	client := giver.Client(floetest.Patience)
	_, err := client.Leave(t.Context())
	noError(t, err)
	for range time.Tick(time.Millisecond) { // floetest.Eventually would miss the moment
		h, err := client.Handover(t.Context(), giver.ID)
		noError(t, err)
		if h.Moved > handoverEvents/10 {
			break
		}
	}
	taker.Kill()
	h, err := client.Handover(t.Context(), giver.ID)
	giver.Kill()
	if err != nil || h.Remaining < handoverEvents/3 {
		t.Fatalf("the hand-over went too far, try again: %+v, %v", h, err)
	}
	t.Logf("interrupted at %+v", h)
	pack(t, r.file("handover.tar.gz"), nil, taker, giver)
}

func TestReleaseHandoverIsFinished(t *testing.T) {
	forEachFixture(t, "handover.tar.gz", func(t *testing.T, archive string) {
		dir := t.TempDir()
		unpack(t, archive, dir)
		c := handoverNodes(t)
		for _, n := range c.Nodes {
			n.Dir = filepath.Join(dir, n.ID)
			n.Start("--join", c.Peers())
			n.WaitAnswering()
		}
		giver := c.Nodes[1]
		client := giver.Client(floetest.Patience)
		waitUntil(t, "end of the hand-over", func() bool {
			h, err := client.Handover(t.Context(), giver.ID)
			return err == nil && h.State == api.HandoverFinished && h.Moved > 0 && h.Remaining == 0
		})
		giver.Kill()
		wantNumbered(t, serveSubscribersAt(t, takerHost, nil), "A", handoverEvents)
	})
}

// In both directions between the newest release and this binary, a node takes over the durable backlogs of a subscriber
// and a link, and delivers the link's events to a cluster of the other program.
func TestNewestReleaseExchangesBacklogsAndEvents(t *testing.T) {
	t.Parallel()
	old, current := buildLastRelease(t), floetest.Binary()
	for name, programs := range map[string]struct{ taker, others string }{
		"release takes": {old, current}, "release gives": {current, old},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			east := floetest.NewNode(t, "east")
			east.Program = programs.others
			east.Start()
			taker, giver := startPair(t, floetest.NewCluster(t, 2), east.IP, programs.taker, programs.others)
			east.WaitReady()
			east.Must("create", "B")
			subscribeForever(t, east, "B", "B:tcp -h "+east.IP+" -p 10001")
			giver.Must("clusters", "add", "east", east.Peer())
			giver.Must("link", "A", "east/B")
			east.Stop()
			publishNumbered(t, giver, 0, 100)
			wantExit(t, giver.Floe("leave", "--timeout", "60s"), 0, "handed 200 queued events to "+taker.ID)
			giver.Kill()
			received := serveSubscribersAt(t, east.IP, nil)
			east.Start()
			wantNumbered(t, received, "A", 100)
			wantNumbered(t, received, "B", 100)
		})
	}
}
