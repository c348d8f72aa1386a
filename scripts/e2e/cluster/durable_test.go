package cluster

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"floe/scripts/floetest"
	"floe/scripts/floetest/needs"
	"floe/transport/http/api"
)

// wantNumbered checks that a subscriber gets the first events in order, apart from repeats.
func wantNumbered(t *testing.T, received func(string) []int, subscriber string, events int) {
	t.Helper()
	awaitNumber(t, received, subscriber, events-1)
	next := 0
	for _, n := range received(subscriber) {
		if n > next {
			t.Fatalf("%s got event %d before %d", subscriber, n, next)
		}
		next = max(next, n+1)
	}
}

// A link notices v0.5.0 before it connects, and v0.6.0 by its first reply.
func TestLinkToAnOlderReleaseKeepsItsBacklogUntilTheUpgrade(t *testing.T) {
	needs.Soak(t, "long")
	for _, r := range releases(t) {
		if r.name == "v0.5.0" || r.name == "v0.6.0" {
			t.Run(r.name, r.checkLinkWaits)
		}
	}
}

func (r release) checkLinkWaits(t *testing.T) {
	c, east := floetest.NewCluster(t, 3), floetest.NewNode(t, "east")
	first := c.Nodes[0]
	east.Program = r.program(t)
	east.Start()
	for _, n := range c.Nodes {
		n.Start("--join", c.Peers(), "--bootstrap-expect", "3")
	}
	c.WaitVoters(3)
	east.WaitReady()
	for n, topic := range map[*floetest.Node]string{first: "A", east: "B"} {
		n.Must("create", topic)
		subscribeForever(t, n, topic, topic+":tcp -h "+spoolHost+" -p 10001")
	}
	first.Must("clusters", "add", "east", east.Peer())
	first.Must("link", "A", "east/B")

	publishNumbered(t, first, 0, 50)
	first.WaitStatus("the remedy", func(s api.Status) bool {
		return strings.Contains(fmt.Sprint(s.Problems), "upgrade all its nodes")
	})
	first.Must("policy", "set", "A", "--durable")
	publishNumbered(t, first, 50, 100)
	first.Kill()
	first.Start()
	c.WaitVoters(3)
	first.WaitReady()
	first.Must("leave")

	east.Stop()
	east.Program = ""
	east.Start()
	received := serveSubscribers(t, 0)
	wantNumbered(t, received, "A", 100)
	wantNumbered(t, received, "B", 100)
}

func TestDurableTopicFollowsGrants(t *testing.T) {
	needs.Soak(t, "long")
	n := floetest.NewNode(t, "n1")
	n.Start()
	n.WaitReady()
	n.Must("create", "A")
	n.Must("policy", "set", "A", "--durable")
	addToken := func(args ...string) string {
		file := filepath.Join(t.TempDir(), "token")
		if err := os.WriteFile(file, []byte(n.Must(append([]string{"token", "add"}, args...)...)), 0o600); err != nil {
			t.Fatal(err)
		}
		return file
	}
	token := addToken("admin", "--role", "cluster")
	grant := func(flags ...string) floetest.Output {
		return n.Floe(append([]string{"access", "grant", "127.0.0.0/8", "--token-file", token}, flags...)...)
	}
	wantExit(t, grant("--publish", "A", "--subscribe", "A"), 0, "")
	for _, name := range []string{"A", "gone"} {
		subscribeForever(t, n, "A", name+":tcp -h "+spoolHost+" -p 10001")
	}
	publishNumbered(t, n, 0, 20)
	n.Kill()
	n.Start()
	n.WaitReady()

	team := addToken("team", "--manage", "A", "--subscribe", "A", "--token-file", token)
	wantExit(t, n.Floe("pub", "A", "denied", "--token-file", team), 1, "permission denied")
	wantExit(t, n.Floe("policy", "remove", "A", "--token-file", team), 1, "permission denied")
	wantExit(t, n.Floe("unsubscribe", "A", "gone", "--token-file", team), 0, "discarded 20 queued events")
	wantExit(t, grant("--publish", "A", "--check"), 0, "would discard 20 queued events")
	t.Run("subscriber returns", func(t *testing.T) { wantNumbered(t, serveSubscribers(t, 0), "A", 20) })
	publishNumbered(t, n, 20, 25)
	wantExit(t, grant("--publish", "A"), 0, "discarded")
}
