package ice

import (
	"testing"

	"floe/scripts/e2e/internal/harness"
	"floe/scripts/floetest"
	"floe/scripts/peers"
	"floe/transport/http/api"
)

// A removed node sends the publisher to a member. When it joins again, it copies its replica from the start of the log.
func TestOpenConnectionLosesNothingWhileItsNodeJoinsAgain(t *testing.T) {
	t.Parallel()
	c := floetest.StartCluster(t, 2)
	n1, n2 := c.Nodes[0], c.Nodes[1]
	n1.Must("create", "A")
	events := collect(t, c, "A")
	pub := peers.StartPublisher(t, harness.Service(n2), peers.CPP, "A", "--count", "0", "--rate", "2000")
	for range 2 {
		events.waitMore(t, 100)
		if _, err := n1.Client(floetest.Patience).Remove(t.Context(), n2.ID, false); err != nil {
			t.Fatal(err)
		}
		n2.WaitStatus("its removal", func(s api.Status) bool { return s.Role == "removed" })
		n2.Must("join", n1.Peer())
		c.WaitVoters(2)
	}
	events.waitMore(t, 100)
	pub.Stop()
	got := pub.Result()
	events.waitFor(t, got.Count)
	if _, duplicates := events.count(); got.Errors != 0 || duplicates != 0 {
		t.Errorf("%d errors and %d duplicates in %d events", got.Errors, duplicates, got.Count)
	}
}
