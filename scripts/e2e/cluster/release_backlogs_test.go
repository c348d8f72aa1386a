package cluster

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"floe/scripts/e2e/internal/harness"
	"floe/scripts/floetest"
	"floe/scripts/rmrapp"
	"floe/transport/http/api"
)

// These are the addresses of the receivers in the fixtures; see spoolHost.
const (
	orphanHost   = "127.254.0.50"
	messagesHost = "127.254.0.51"
)

func addDurableSubscriber(t *testing.T, n *floetest.Node) {
	n.Must("create", "A")
	n.Must("policy", "set", "A", "--durable")
	subscribeForever(t, n, "A", "A:tcp -h "+orphanHost+" -p 10001")
}

func awaitSetAside(t *testing.T, n *floetest.Node) {
	waitUntil(t, "failed events", func() bool { return strings.Count(n.Must("failed", "show"), "\n") == durableEvents })
}

// writeOrphan stops a node that has set a backlog aside, because a revert has removed its topic. Up to v0.15.0,
// a prune did that.
func (r release) writeOrphan(t *testing.T) {
	n := r.startNode(t)
	n.Must("create", "B")
	withoutA, err := n.Status()
	noError(t, err)
	addDurableSubscriber(t, n)
	publishNumbered(t, n, 0, durableEvents)
	r.run(t, "revert", "--addr", n.HTTP(), "--to", fmt.Sprint(withoutA.AppliedIndex), "--yes")
	awaitSetAside(t, n)
	n.Stop()
	pack(t, r.file("orphan.tar.gz"), nil, n)
}

func TestReleaseBacklogOfAPrunedTopicReplays(t *testing.T) {
	forEachFixture(t, "orphan.tar.gz", func(t *testing.T, archive string) {
		received := serveSubscribersAt(t, orphanHost, nil)
		n, _ := startUnpacked(t, archive)
		awaitSetAside(t, n)
		addDurableSubscriber(t, n)
		n.Must("failed", "replay", "A")
		wantNumbered(t, received, "A", durableEvents)
	})
}

func messagePayload(i int) string { return fmt.Sprint(i, strings.Repeat(".", 100_000)) }

func startMessageReceiver(t *testing.T) *rmrapp.App {
	serveSubscribersAt(t, messagesHost, nil) // keeps other runs of this test off the address
	app, err := rmrapp.Start(rmrapp.Config{Listen: messagesHost + ":4560", Control: messagesHost + ":4561"})
	noError(t, err)
	t.Cleanup(app.Close)
	return app
}

// writeMessages stops a node whose link to RMR messages has a backlog. The fixture lists the numbers of its first and last event.
func (r release) writeMessages(t *testing.T) {
	app := startMessageReceiver(t)
	n := floetest.NewNode(t, "n1", "--stop-timeout=100ms")
	n.Program = r.program(t)
	n.Start()
	n.WaitReady()
	n.Must("create", "A")
	n.Must("link", "A", "--to-messages", "600")
	harness.LoadRoutes(t, n, "newrt|start\nmse|600|-1|"+app.ID()+"\nnewrt|end|1\n")

	published, client := 0, n.Client(floetest.Patience)
	publish := func() {
		noError(t, client.Publish(t.Context(), api.Publish{Topic: "A", Data: []byte(messagePayload(published))}))
		published++
	}
	publish()
	harness.Receive(t, app, messagePayload(0))
	app.StopReading(true)
	queued := 0
	for queued < 20 {
		publish()
		queued = int(harness.MustMetric(t, n, "floe_link_queued"))
	}
	n.Stop()
	pack(t, r.file("messages.tar.gz"), map[string]string{"backlog.txt": fmt.Sprint(published-queued, published-1)}, n)
}

func TestReleaseBacklogOfALinkToMessagesIsDelivered(t *testing.T) {
	forEachFixture(t, "messages.tar.gz", func(t *testing.T, archive string) {
		app := startMessageReceiver(t)
		_, dir := startUnpacked(t, archive)
		var first, last int
		_, err := fmt.Sscan(harness.ReadFile(t, filepath.Join(dir, "backlog.txt")), &first, &last)
		noError(t, err)
		for i := first; i <= last; i++ {
			harness.Receive(t, app, messagePayload(i))
		}
	})
}
