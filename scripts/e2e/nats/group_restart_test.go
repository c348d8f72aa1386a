package nats

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"floe/scripts/floetest"
	"floe/transport/http/api"
)

func declareOrdersGroup(n *floetest.Node) {
	n.Must("create", "orders")
	n.Must("policy", "set", "orders", "--durable", "--retry", "1h")
	n.Must("group", "add", "orders", "billing")
}

func TestDeferredEventDoesNotStopAGroupOnANodeThatHasRejoined(t *testing.T) {
	t.Parallel()
	c := floetest.NewCluster(t, 2, withNATS)
	n1 := c.Nodes[0]
	n2 := c.Nodes[1]
	n1.Start()
	n1.WaitReady()
	n2.Start("--join", n1.Peer(), "--leave-on-stop", "--rejoin")
	c.WaitVoters(2)
	declareOrdersGroup(n2)

	n2.Must("pub", "orders", "deferred")
	n2.Stop()
	w := joinGroup(connectNATS(t, n1), "orders")
	w.client.must(w.expect("deferred").NakWithDelay(10 * time.Minute))

	n2.Start("--join", n1.Peer(), "--rejoin")
	c.WaitVoters(2)
	n2.Must("pub", "orders", "later")
	w.finish("later")
}

func TestStatusNamesTheFailedEventsOfAFormerSpoolUntilTheyAreGone(t *testing.T) {
	t.Parallel()
	n := floetest.StartNode(t, "n1", withNATS)
	declareOrdersGroup(n)
	n.Must("pub", "orders", "bad")
	w := joinGroup(connectNATS(t, n), "orders")
	w.client.must(w.expect("bad").Term())
	w.expectDone(n, "orders")
	w.client.Close()

	n.Stop()
	n.Start("--spool-dir", t.TempDir())
	n.WaitReady()
	problem := regexp.MustCompile(`failed events in (\S+) .* floe pub --replay FILE --speed max`)
	find := func(s api.Status) []string { return problem.FindStringSubmatch(strings.Join(s.Problems, "\n")) }
	status := n.WaitStatus("a problem about the failed events", func(s api.Status) bool { return find(s) != nil })
	files, err := filepath.Glob(filepath.Join(find(status)[1], "*"))
	if err != nil || len(files) != 1 {
		t.Fatalf("the named directory has %q: %v", files, err)
	}

	w = joinGroup(connectNATS(t, n), "orders")
	n.Must("pub", "--replay", files[0], "--speed", "max")
	w.finish("bad")

	if err := os.Remove(files[0]); err != nil {
		t.Fatal(err)
	}
	n.WaitStatus("no problem", func(s api.Status) bool { return len(s.Problems) == 0 })
}
