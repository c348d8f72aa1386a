package node

import (
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/prometheus/common/expfmt"
	"github.com/prometheus/common/model"

	"floe/cmd/node/internal/cli/clitest"
	"floe/scripts/floetest"
	"floe/scripts/floetest/memnet"
	"floe/scripts/floetest/needs"
	"floe/scripts/floetest/scrape"
	"floe/scripts/suite/ice"
	"floe/transport/ice/proto"
	rmr "floe/transport/rmr/proto"
)

// scrapeNode parses a node's metrics with Prometheus' own parser, and checks the invariants of every scrape.
func scrapeNode(t *testing.T, address string) scrape.Families {
	t.Helper()
	resp, err := http.Get("http://" + address + "/metrics")
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	if err != nil || resp.StatusCode != 200 {
		t.Fatalf("got %d %s, %v", resp.StatusCode, body, err)
	}
	parser := expfmt.NewTextParser(model.UTF8Validation)
	families, err := parser.TextToMetricFamilies(strings.NewReader(string(body)))
	if err != nil {
		t.Fatal(err)
	}
	for _, word := range []string{"# HELP ", "# TYPE "} {
		if got := strings.Count(string(body), word); got != len(families) {
			t.Errorf("%d lines %s for %d families", got, word, len(families))
		}
	}
	all := scrape.Families(families)
	all.CheckSums(t)
	return all
}

// A link counts forwarded events, not batch requests, and each subscriber's counters add up in every scrape.
func TestLinkMetricCountsEventsNotBatches(t *testing.T) {
	r, address := clitest.StartNode(t)
	at, ok := clitest.AwaitMatch(&r.Out, `listening for ice +(\S+)`, nil)
	if !ok {
		t.Fatal(r.Out.String())
	}
	odd := "o\"d\\d\n{x=\"1\"} ä"
	clitest.MustRun(t, address, "create", "A", "B", "C", odd)
	clitest.MustRun(t, address, "link", "A", "B")
	clitest.MustRun(t, address, "pub", odd, "x")
	c, err := ice.Dial(at, floetest.Patience)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	// B has two subscribers: the publisher object of C, and an unreachable one.
	subscribe(t, c, "B", publisher(t, c, "C"))
	subscribe(t, c, "B", unreachableSubscriber(t))
	publishBatch(t, at, publisher(t, c, "A").Identity, 100)

	var now scrape.Families
	clitest.WaitFor(t, func() bool {
		now = scrapeNode(t, address)
		return now.Of("floe_subscriber_delivered_total", "topic", "B", "subscriber", "IceStorm/C.publish") == 100 &&
			now.Of("floe_subscriber_queued", "topic", "B", "subscriber", "nobody") == 100 &&
			now.Of("floe_subscriber_state", "topic", "B", "subscriber", "nobody", "state", "retrying") == 1
	})
	for _, want := range []struct {
		value  float64
		name   string
		labels []string
	}{
		{100, "floe_topic_published_total", []string{"topic", "A"}},
		{100, "floe_link_forwarded_total", []string{"topic", "A", "target", "B"}},
		{100, "floe_topic_published_total", []string{"topic", "C"}},
		{1, "floe_topic_published_total", []string{"topic", odd}},
		{100, "floe_subscriber_offered_total", []string{"topic", "B", "subscriber", "nobody"}},
		{100, "floe_subscriber_queued", []string{"topic", "B", "subscriber", "nobody"}},
		{1, "floe_topic_receivers_failing", []string{"topic", "B"}},
		{200, "floe_events_offered_total", []string{"face", "ice"}},
		{1, "floe_raft_state", []string{"state", "leader"}},
		{1, "floe_links", nil},
		{2, "floe_subscriptions", nil},
		{1, "floe_gossip_members", nil},
		{1, "floe_leader_changes_total", nil},
		{0, "floe_store_failed", nil},
		{0, "floe_connections_refused_total", []string{"listener", "tcp"}},
	} {
		if got := now.Of(want.name, want.labels...); got != want.value {
			t.Errorf("%s%v: got %v, want %v", want.name, want.labels, got, want.value)
		}
	}
	for _, name := range []string{"floe_raft_term", "floe_raft_commit_index", "floe_raft_last_index", "floe_raft_applied_index", "floe_store_bytes"} {
		if now.Of(name) <= 0 {
			t.Errorf("%s: got %v", name, now.Of(name))
		}
	}
	if now.Of("floe_subscriber_oldest_seconds", "topic", "B", "subscriber", "nobody") <= 0 {
		t.Error("floe_subscriber_oldest_seconds <= 0, want > 0")
	}
	_, list, _ := clitest.RunAt(address, "subscribers", "--json", "B")
	if !strings.Contains(list, `"last_error": "`) || !strings.Contains(list, `"queued": 100`) || !strings.Contains(list, `"delivered": 100`) {
		t.Errorf("got %s", list)
	}
}

func publisher(t *testing.T, c *ice.Conn, topic string) proto.Proxy {
	t.Helper()
	p, err := c.Publisher(proto.Identity{Name: "topic." + topic, Category: "IceStorm"}, floetest.Patience)
	if err != nil {
		t.Fatal(err)
	}
	return p
}

func subscribe(t *testing.T, c *ice.Conn, topic string, subscriber proto.Proxy) {
	t.Helper()
	err := c.Subscribe(proto.Identity{Name: "topic." + topic, Category: "IceStorm"}, map[string]string{"retryCount": "-1"}, subscriber, floetest.Patience)
	if err != nil {
		t.Fatal(err)
	}
}

// unreachableSubscriber returns a proxy with the identity "nobody", at a port on which nothing listens.
func unreachableSubscriber(t *testing.T) proto.Proxy {
	t.Helper()
	p, err := proto.ParseProxy("nobody:tcp -h " + strings.Replace(memnet.RefusingAddress(t), ":", " -p ", 1))
	if err != nil {
		t.Fatal(err)
	}
	return p
}

// publishBatch publishes n events in one batch request.
func publishBatch(t *testing.T, address string, target proto.Identity, n int) {
	t.Helper()
	conn, err := net.Dial("tcp", address)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	if _, err := io.ReadFull(conn, make([]byte, proto.HeaderSize)); err != nil {
		t.Fatal(err)
	}
	if _, err := conn.Write(eventBatch(target, n)); err != nil {
		t.Fatal(err)
	}
	if _, err := conn.Write(proto.AppendClose(nil)); err != nil {
		t.Fatal(err)
	}
	_, _ = io.Copy(io.Discard, conn) // until the server has read it all
}

// Offered equals delivered plus dropped plus queued in every scrape, even under load that overflows the queues of Ice
// subscribers, native subscribers, a link to another cluster, and RMR endpoints.
func TestSumsHoldUnderLoad(t *testing.T) {
	needs.Time(t)
	r, address := clitest.StartNode(t, "--queue-events", "50")
	east, eastAddress := clitest.StartNode(t)
	eastAt, there := clitest.AwaitMatch(&east.Out, `listening for peer +(\S+)`, nil)
	iceAt, ok := clitest.AwaitMatch(&r.Out, `listening for ice +(\S+)`, nil)
	rmrAt, too := clitest.AwaitMatch(&r.Out, `listening for rmr +(\S+)`, nil)
	if !ok || !too || !there {
		t.Fatal(r.Out.String(), east.Out.String())
	}
	clitest.MustRun(t, eastAddress, "create", "D")
	for _, args := range [][]string{{"create", "A", "B", "C"}, {"link", "A", "B"}, {"routes", "relay", "on"}, {"clusters", "add", "east", eastAt}, {"link", "A", "east/D"}} {
		clitest.MustRun(t, address, args...)
	}
	gone := unreachableSubscriber(t).Endpoints[0]
	routes := filepath.Join(t.TempDir(), "routes.rt")
	if err := os.WriteFile(routes, fmt.Appendf(nil, "newrt|start\nmse|1|-1|%s:%d\nmse|2|-1|topic:A\nnewrt|end\n", gone.Host, gone.Port), 0o600); err != nil {
		t.Fatal(err)
	}
	clitest.MustRun(t, address, "routes", "load", routes)
	c, err := ice.Dial(iceAt, floetest.Patience)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	subscribe(t, c, "B", publisher(t, c, "C"))
	subscribe(t, c, "B", unreachableSubscriber(t))
	stream, err := http.Get("http://" + address + "/v1/events?topic=B")
	if err != nil {
		t.Fatal(err)
	}
	var reader sync.WaitGroup
	reader.Go(func() { _, _ = io.Copy(io.Discard, stream.Body) }) // returns when the stream closes
	defer reader.Wait()
	defer stream.Body.Close()

	events := eventBatch(publisher(t, c, "A").Identity, 100)
	var messages []byte
	for i := range 100 {
		if messages, err = rmr.Append(messages, &rmr.Message{Type: int32(i%3 + 1), SubID: -1, Src: []byte("load:1"), Payload: []byte("x")}); err != nil {
			t.Fatal(err)
		}
	}
	stop := make(chan struct{})
	var load sync.WaitGroup
	for at, bytes := range map[string][]byte{iceAt: events, rmrAt: messages} {
		load.Go(func() { flood(t, at, bytes, stop) })
	}
	stopLoad := sync.OnceFunc(func() { close(stop); load.Wait() })
	defer stopLoad()

	var now scrape.Families
	scrapes, enough, toIce := 0, 20, 100.0 // the short queue limits the Ice subscriber's rate
	if needs.Soaking("long") {
		enough, toIce = 100, 1000
	}
	clitest.WaitFor(t, func() bool {
		now = scrapeNode(t, address)
		scrapes++
		return scrapes >= enough && now.Of("floe_subscriber_delivered_total", "topic", "B", "subscriber", "IceStorm/C.publish") > toIce &&
			now.Of("floe_subscriber_dropped_total", "topic", "B", "subscriber", "nobody") > 1000 && now.Of("floe_messages_dropped_total", "reason", "no_entry") > 1000 &&
			now.Of("floe_events_delivered_total", "face", "native") > 1000 && now.Of("floe_events_dropped_total", "face", "native", "reason", "queue_full") > 0 &&
			now.Of("floe_link_delivered_total", "topic", "A", "target", "east/D") > 1000 &&
			now.Of("floe_messages_published_total") > 1000 && now.Of("floe_endpoint_dropped_total", "endpoint", fmt.Sprintf("%s:%d", gone.Host, gone.Port)) > 0
	})
	if t.Failed() {
		t.Logf("after %d scrapes: %v", scrapes, now)
	}
	// A scrape reads these two counters at different moments, so they need to agree only once the load has ended.
	stopLoad()
	var went, came float64
	clitest.WaitFor(t, func() bool {
		now = scrapeNode(t, address)
		went, came = now.Of("floe_route_messages_total", "mtype", "2", "subid", "-1"), now.Of("floe_messages_received_total", "listener", "rmr")
		return went > 1000 && came >= 3*went-300
	})
	if t.Failed() {
		t.Errorf("messages routed to the topic = %v, want more than 1000 and about a third of the %v received", went, came)
	}
}

// flood writes b repeatedly until stop is closed, and discards the responses.
func flood(t *testing.T, at string, b []byte, stop <-chan struct{}) {
	conn, err := net.Dial("tcp", at)
	if err != nil {
		t.Error(err)
		return
	}
	var answers sync.WaitGroup
	answers.Go(func() { _, _ = io.Copy(io.Discard, conn) }) // returns when the connection closes
	defer answers.Wait()
	defer conn.Close()
	for {
		select {
		case <-stop:
			return
		default:
		}
		if _, err := conn.Write(b); err != nil {
			t.Error(err)
			return
		}
	}
}

// eventBatch returns an Ice batch request of n events.
func eventBatch(target proto.Identity, n int) []byte {
	b, at := proto.BeginBatch(nil)
	for range n {
		b = append(append(b, proto.AppendTarget(nil, target, "")...), proto.AppendTail(nil, "message", proto.ModeNormal, proto.Context{}, ice.Text("x"))...)
	}
	return proto.EndBatch(b, at, n, 0)
}

// Each plaintext listener has a counter of rejected connections from the start.
func TestPlaintextListenersExportRejectionCounters(t *testing.T) {
	_, address := clitest.StartNode(t, "--allow-from", "10.1.0.0/16", "--ice-ws", "127.0.0.1:0", "--nbi", "127.0.0.1:0", "--metrics", "127.0.0.1:0")
	now := scrapeNode(t, address)
	for _, name := range []string{"tcp", "udp", "ws", "rmr", "rmr-topics", "rtg", "nbi", "metrics"} {
		if got := now.Of("floe_connections_not_allowed_total", "listener", name); got != 0 {
			t.Errorf("%s: got %v", name, got)
		}
	}
	if got := len(now["floe_connections_not_allowed_total"].GetMetric()); got != 8 {
		t.Errorf("%d listeners are counted", got)
	}
}
