package node

import (
	"fmt"
	"net"
	"testing"

	"floe/cmd/node/internal/cli/clitest"
	"floe/scripts/floetest"
	"floe/scripts/suite/ice"
	"floe/transport/ice/proto"
)

// silentSubscriber returns a proxy with the identity "nobody". A connection to it hangs in Ice's handshake until hangUp is
// called, and then fails.
func silentSubscriber(t *testing.T) (_ proto.Proxy, hangUp func()) {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })

	p, err := proto.ParseProxy(fmt.Sprintf("nobody:tcp -h 127.0.0.1 -p %d", l.Addr().(*net.TCPAddr).Port))
	if err != nil {
		t.Fatal(err)
	}
	return p, func() { l.Close() }
}

// floe settings takes effect immediately: a queue over the new limit drops the excess, and a log over the new threshold
// triggers a snapshot.
func TestSettingsTakeEffect(t *testing.T) {
	r, address := clitest.StartNode(t, "--snapshot-interval", "50ms")
	at, ok := clitest.AwaitMatch(&r.Out, `listening for ice +(\S+)`, nil)
	if !ok {
		t.Fatal(r.Out.String())
	}
	clitest.MustRun(t, address, "create", "A")
	c, err := ice.Dial(at, floetest.Patience)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	subscriber, hangUp := silentSubscriber(t)
	subscribe(t, c, "A", subscriber)
	publishBatch(t, at, publisher(t, c, "A").Identity, 100)
	queued := func() float64 {
		return scrapeNode(t, address).Of("floe_subscriber_queued", "topic", "A", "subscriber", "nobody")
	}
	clitest.WaitFor(t, func() bool { return queued() == 100 })
	clitest.MustRun(t, address, "settings", "queue-events", "30")
	// As in IceStorm, the limit spares the five events that await the first connection, until that has failed.
	if got := queued(); got != 35 {
		t.Errorf("queued events while connecting = %v, want 35", got)
	}
	hangUp()
	clitest.WaitFor(t, func() bool {
		return scrapeNode(t, address).Of("floe_subscriber_state", "topic", "A", "subscriber", "nobody", "state", "retrying") == 1
	})
	if got := queued(); got != 30 {
		t.Errorf("queued events after the failure = %v, want 30", got)
	}

	publishBatch(t, at, publisher(t, c, "A").Identity, 100)
	clitest.WaitFor(t, func() bool {
		now := scrapeNode(t, address)
		return now.Of("floe_subscriber_offered_total", "topic", "A", "subscriber", "nobody") == 200 && now.Of("floe_subscriber_queued", "topic", "A", "subscriber", "nobody") == 30 &&
			now.Of("floe_subscriber_dropped_total", "topic", "A", "subscriber", "nobody") == 170
	})

	for i := range 10 {
		clitest.MustRun(t, address, "create", fmt.Sprint(i))
	}
	if got := scrapeNode(t, address).Of("floe_raft_snapshot_index"); got != 0 {
		t.Fatalf("there is a snapshot at %v already", got)
	}
	clitest.MustRun(t, address, "settings", "snapshot-threshold", "10")
	clitest.WaitFor(t, func() bool { return scrapeNode(t, address).Of("floe_raft_snapshot_index") > 0 })
}
