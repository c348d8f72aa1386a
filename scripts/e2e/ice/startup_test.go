package ice

import (
	"context"
	"encoding/binary"
	"fmt"
	"strings"
	"testing"
	"time"

	"floe/scripts/e2e/internal/harness"
	"floe/scripts/floetest"
	"floe/scripts/suite/ice"
	"floe/transport/http/api"
	"floe/transport/ice/proto"
)

// A restarting node accepts no event until it has restored both its snapshot and its log. Every event that it
// acknowledges therefore reaches the most recently added subscriber.
func TestRestartingNodeAcceptsNoEventBeforeStateIsRestored(t *testing.T) {
	t.Parallel()
	c := floetest.StartCluster(t, 1, "--snapshot-threshold", "40", "--snapshot-interval", "100ms")
	n := c.Nodes[0]
	admin(t, harness.Service(n), "create A")
	table := harness.TempFile(t, manyRoutes(20_000))
	n.Must("routes", "load", table)
	// The first subscribers end up in the snapshot, while the collector is only in the log.
	topic, conn := proto.Identity{Category: "IceStorm", Name: "topic.A"}, harness.DialIce(t, n)
	for i := range 50 {
		early, err := proto.ParseProxy(fmt.Sprintf("early%d -o:tcp -h 127.0.0.1 -p 9", i))
		if err == nil {
			err = conn.Subscribe(topic, map[string]string{"retryCount": "-1"}, early, floetest.Patience)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	events := collect(t, c, "A")
	publisher, err := conn.Publisher(topic, floetest.Patience)
	if err != nil {
		t.Fatal(err)
	}
	const rounds, each = 3, 100
	for round := range uint32(rounds) {
		n.Kill()
		acked := make(chan int, 1)
		ctx, cancel := context.WithTimeout(t.Context(), floetest.Patience)
		go func() { acked <- publishFrom(ctx, n.Ice(), publisher.Identity, round*each, each) }()
		n.Start()
		if got := <-acked; got != each {
			t.Fatalf("round %d: %d of %d events were acknowledged", round, got, each)
		}
		cancel()
		events.waitFor(t, int(round+1)*each)
	}
	if got, duplicates := events.count(); got != rounds*each || duplicates > 0 {
		t.Errorf("events = %d with %d duplicates, want %d without duplicates", got, duplicates, rounds*each)
	}
}

// A node that has not joined its cluster yet closes Ice and RMR connections, so that clients try other nodes, and
// returns an error over HTTP at once. It serves clients after it has joined.
func TestNodeTurnsClientsAwayUntilItHasJoined(t *testing.T) {
	t.Parallel()
	n := floetest.StartNode(t, "n1")
	admin(t, harness.Service(n), "create A")
	late := floetest.NewNode(t, "late", "--join", n.Peer())
	lost := floetest.NewNode(t, "lost", "--join", late.Peer())
	lost.Start()
	lost.WaitAnswering()
	s := harness.Service(lost, n)
	s.Properties = []string{"--Ice.Default.EndpointSelection=Ordered"}
	if got := admin(t, s, "topics"); got != "A\n" {
		t.Errorf("topics by both nodes: %q", got)
	}
	for _, address := range []string{lost.Ice(), harness.RMRAddr(lost), harness.RMRTopicsAddr(lost), harness.RTGAddr(lost)} {
		if err := harness.CheckClosed(address); err != nil {
			t.Error(err)
		}
	}
	o := lost.Floe("pub", "A", "x")
	if o.Exit != api.ExitUnreachable || o.Stderr != "error: no quorum: node lost is in no cluster yet; it is contacting "+late.Peer()+", and floe status shows the progress\n" {
		t.Errorf("%v, want a no-quorum error that names the --join address", o)
	}
	late.Start()
	lost.WaitReady()
	if got := admin(t, harness.Service(lost), "topics"); got != "A\n" {
		t.Errorf("topics of the node that joined: %q", got)
	}
	lost.Must("pub", "A", "x")
}

// publishFrom connects as soon as address accepts connections, and publishes count events numbered from first. It
// returns how many were acknowledged before the first failure.
func publishFrom(ctx context.Context, address string, publisher proto.Identity, first uint32, count int) (acked int) {
	retry := time.NewTicker(time.Millisecond)
	defer retry.Stop()
	conn, err := ice.Dial(address, floetest.Patience)
	for err != nil { // refused until the node listens
		select {
		case <-retry.C:
			conn, err = ice.Dial(address, floetest.Patience)
		case <-ctx.Done():
			return 0
		}
	}
	defer conn.Close()
	for i := range count {
		if _, err := conn.Call(ice.Request{Identity: publisher, Operation: "event", Encaps: encodeEvent(first + uint32(i))}, floetest.Patience); err != nil {
			return i
		}
	}
	return count
}

// encodeEvent encodes an event as icepeer does: an 8-byte timestamp, the sequence number and 4 more bytes.
func encodeEvent(n uint32) []byte {
	b, start := proto.BeginEncapsulation(nil, proto.Encoding11)
	b = append(proto.AppendSize(b, 16), make([]byte, 8)...)
	b = binary.LittleEndian.AppendUint32(b, n)
	return proto.EndEncapsulation(append(b, 0, 0, 0, 0), start)
}

// manyRoutes returns a table with the given number of entries.
func manyRoutes(entries int) string {
	var b strings.Builder
	b.WriteString("newrt|start\n")
	for i := range entries {
		fmt.Fprintf(&b, "mse|%d|-1|app%d:4560\n", 1000+i, i%100)
	}
	fmt.Fprintf(&b, "newrt|end|%d\n", entries)
	return b.String()
}
