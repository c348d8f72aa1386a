package ice

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"floe/scripts/e2e/internal/harness"
	"floe/scripts/floetest"
	"floe/scripts/peers"
)

func TestRecordingOfALinkReplaysEachEventOnceToAnIceSubscriber(t *testing.T) {
	t.Parallel()
	const events, slice = 6, "--slice=../../peers/slice/Peer.ice"
	n := floetest.StartCluster(t, 1).Nodes[0]
	n.Must("create", "A", "B")
	n.Must("link", "A", "B")
	sub := peers.Subscribe(t, harness.Service(n), peers.CPP, "B", "--mode", "oneway")
	recorded := make(chan floetest.Output, 1)
	go func() {
		o, _ := floetest.RunFloe("", "sub", "--json", "--match", ">", "--count", "12", "--addr", n.HTTP(), slice)
		recorded <- o
	}()
	floetest.Eventually(t, floetest.Patience, func() error {
		if out := n.Must("clients"); !strings.Contains(out, "floe sub") {
			return fmt.Errorf("no recorder in %s", out)
		}
		return nil
	})
	peers.Publish(t, harness.Service(n), peers.CPP, "A", "--count", "2", "--op", "mark", "--cost", "4")
	peers.Publish(t, harness.Service(n), peers.CPP, "A", "--count", "2", "--op", "count")
	sub.WaitEvents(4)
	for range 2 {
		n.Must("pub", "A", slice, "--op", "say", `{"text":"same"}`, "--context", "k= a\n%0A")
	}
	want, o := slices.Clone(sub.WaitEvents(events)), <-recorded
	if strings.Count(o.Stdout, `"args":{"number":`) != 4 || want[5].Text != "same" {
		t.Fatalf("recorded %v, received %+v", o, want)
	}
	if o := floetest.FloeInput(t, o.Stdout, "pub", "--replay", "-", "--speed", "max", "--addr", n.HTTP()); o.Exit != 0 {
		t.Fatal(o)
	}
	n.Must("pub", "B", "end")
	got := sub.WaitEvents(2*events + 1)[events:]
	if d := cmp.Diff(want, got[:events], cmpopts.IgnoreFields(peers.Event{}, "Latency")); d != "" || got[events].Text != "end" {
		t.Errorf("%s\nfollowed by %+v", d, got[events])
	}
}
