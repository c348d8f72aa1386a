package cli

import (
	"fmt"
	"testing"

	"floe/scripts/floetest"
	"floe/scripts/suite/ice"
)

// U06: what is set by the command line takes effect while the node runs: a
// queue that is longer than the new bound drops what is over, and a log that is
// longer than the new threshold leads to a snapshot.
func TestSettingsTakeEffect(t *testing.T) {
	r, address := start(t, "--snapshot-interval", "50ms")
	at, ok := r.out.await(`listening for ice +(\S+)`, nil)
	if !ok {
		t.Fatal(r.out.String())
	}
	do := func(args ...string) {
		t.Helper()
		if code, _, errs := runLive(address, args...); code != 0 {
			t.Fatal(args, errs)
		}
	}
	do("create", "A")
	c, err := ice.Dial(at, floetest.Patience)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	subscribe(t, c, "A", nobody(t))
	publishBatch(t, at, publisher(t, c, "A").Identity, 100)
	queued := func() float64 {
		return scrapeNode(t, address).Of("floe_subscriber_queued", "topic", "A", "subscriber", "nobody")
	}
	waitFor(t, func() bool { return queued() == 100 })
	do("settings", "queue-events", "30")
	if got := queued(); got != 30 {
		t.Errorf("%v events are queued, and 30 may be", got)
	}
	publishBatch(t, at, publisher(t, c, "A").Identity, 100)
	waitFor(t, func() bool {
		now := scrapeNode(t, address)
		return now.Of("floe_subscriber_offered_total", "topic", "A", "subscriber", "nobody") == 200 && now.Of("floe_subscriber_queued", "topic", "A", "subscriber", "nobody") == 30 &&
			now.Of("floe_subscriber_dropped_total", "topic", "A", "subscriber", "nobody") == 170
	})

	for i := range 10 {
		do("create", fmt.Sprint(i))
	}
	if got := scrapeNode(t, address).Of("floe_raft_snapshot_index"); got != 0 {
		t.Fatalf("there is a snapshot at %v already", got)
	}
	do("settings", "snapshot-threshold", "10")
	waitFor(t, func() bool { return scrapeNode(t, address).Of("floe_raft_snapshot_index") > 0 })
}
