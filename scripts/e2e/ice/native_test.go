package ice

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"floe/scripts/e2e/internal/harness"
	"floe/scripts/floetest"
	"floe/scripts/peers"
)

// An HTTP ("native") subscriber on one node gets the events that Ice clients publish on another, even over a link. Ice
// subscribers get the events of "floe pub" as one byte sequence or one string.
func TestHTTPAndIceClientsExchangeEvents(t *testing.T) {
	t.Parallel()
	c := harness.StartThreeNodes(t)
	n1, n2, n3 := c.Nodes[0], c.Nodes[1], c.Nodes[2]
	admin(t, harness.Service(n1), "create A B; link A B 5")
	native := make(chan floetest.Output, 1)
	go func() {
		o, err := floetest.RunFloe("", "sub", "B", "--count", "3", "--json", "--addr", n1.HTTP())
		if err != nil {
			o.Stderr += err.Error()
		}
		native <- o
	}()
	harness.WaitMetricEqual(t, n1, 1, "floe_native_subscribers")
	// Publish continuously, because the other nodes learn of the subscriber with a short delay.
	pub := peers.StartPublisher(t, harness.Service(n2), peers.CPP, "A", "--count", "0", "--rate", "20", "--cost", "6,4", "--op", "mark",
		"--publisher-kind", "local")
	o := <-native
	pub.Stop()
	lines := strings.Split(strings.TrimSpace(o.Stdout), "\n")
	if o.Exit != 0 || len(lines) != 3 {
		t.Fatalf("%v, want exit 0 and 3 lines", o)
	}
	for _, line := range lines {
		if !strings.Contains(line, `"cost":4`) || !strings.Contains(line, `"operation":"mark"`) || !strings.Contains(line, `"topic":"B"`) {
			t.Errorf("floe sub: %s, want cost 4, operation mark and topic B", line)
		}
	}

	sub := peers.Subscribe(t, harness.Service(n1), peers.CPP, "B", "--mode", "oneway")
	harness.WaitSubscriberCount(t, c.Nodes, 1)
	n3.Must("pub", "A", "hello", "--cost", "3", "--context", "k=v")
	n3.Must("pub", "A", "world", "--op", "say", "--ice-string")
	var got []string
	for _, e := range sub.WaitEvents(2) {
		got = append(got, fmt.Sprint(e.Op, " ", e.Cost, " ", e.Text, " ", e.Context["k"]))
	}
	if want := []string{"message 3 hello v", "say - world "}; !slices.Equal(got, want) {
		t.Errorf("Ice subscriber: got %q, want %q", got, want)
	}
}

// When its node dies, "floe sub" resumes on the next node in its list and warns that events may be missing.
func TestHTTPSubscriberFailsOverWhenItsNodeIsKilled(t *testing.T) {
	t.Parallel()
	c := harness.StartThreeNodes(t)
	n1, n2, n3 := c.Nodes[0], c.Nodes[1], c.Nodes[2]
	n3.Must("create", "A")
	sub := peers.Server(t, floetest.Binary(), "sub", "A", "--count", "2", "--timeout", "1m", "--addr", n1.HTTP()+","+n2.HTTP())
	harness.WaitMetricEqual(t, n1, 1, "floe_native_subscribers")
	n1.Must("pub", "A", "before")
	// The node's metrics would not do: it counts an event as delivered before it writes the event.
	sub.WaitFor("the first event", func(lines []string) bool { return len(lines) > 0 })

	n1.Kill()
	harness.WaitMetricEqual(t, n2, 1, "floe_native_subscribers")
	n2.Must("pub", "A", "after")

	exit := sub.Wait()
	if want := []string{"A\tmessage\t0\t\tbefore", "A\tmessage\t0\t\tafter"}; exit != 0 || !slices.Equal(sub.Lines(), want) {
		t.Fatalf("exit %d with %q, want %q; stderr: %s", exit, sub.Lines(), want, sub.Stderr())
	}
	stderr := sub.Stderr()
	if want := "events may be missing: the event stream from " + n1.HTTP() + " ended"; !strings.Contains(stderr, want) || !strings.Contains(stderr, "resumed on "+n2.HTTP()) {
		t.Errorf("stderr %q, want %q and the next node's address", stderr, want)
	}
}
