package rmr

import (
	"context"
	"fmt"
	"net"
	"slices"
	"strings"
	"testing"
	"time"

	"floe/scripts/e2e/internal/harness"
	"floe/scripts/floetest"
	"floe/scripts/rmrapp"
	"floe/transport/rmr/proto"
)

// Message types. relayedType is relayed through floe, while directType goes straight to the receiver.
const (
	relayedType = 1000
	directType  = 1001
	answerType  = 1002
)

// echo replies to every message.
func echo(a *rmrapp.App, r *rmrapp.Received) {
	ctx, cancel := context.WithTimeout(context.Background(), floetest.Patience)
	defer cancel()
	_ = a.Reply(ctx, r, answerType, append([]byte("re: "), r.Payload...)) // the caller reports a missing reply
}

// callEcho makes a call through the application's own table and checks that the reply is an echo. It retries, because a
// call that is in flight when a node dies gets no reply. The timeout is long, because a needless retry would deliver
// the message twice.
func callEcho(t testing.TB, a *rmrapp.App, mtype int32, payload string) *rmrapp.Received {
	t.Helper()
	var answer *rmrapp.Received
	floetest.Eventually(t, floetest.Patience, func() (err error) {
		ctx, cancel := context.WithTimeout(context.Background(), floetest.Patience/3)
		defer cancel()
		answer, err = a.Call(ctx, harness.Message(mtype, payload))
		return err
	})
	if got, want := string(answer.Payload), "re: "+payload; got != want || answer.Type != answerType {
		t.Fatalf("got %d %q, want %d %q", answer.Type, got, answerType, want)
	}
	return answer
}

// Message types with relaying turned on go through the live nodes. Calls and replies work too, even for an application
// whose address is unreachable.
func TestRelayedMessagesUseLiveNodes(t *testing.T) {
	t.Parallel()
	c := harness.StartThreeNodes(t)
	n1, n2, n3 := c.Nodes[0], c.Nodes[1], c.Nodes[2]
	server := harness.StartApp(t, n1, rmrapp.Config{Handle: echo})
	sink := harness.StartApp(t, n2, rmrapp.Config{})
	caller := harness.StartApp(t, n3, rmrapp.Config{})
	hidden := harness.StartApp(t, n2, rmrapp.Config{Name: floetest.NewIP(t), Address: floetest.NewIP(t)})
	text := strings.NewReplacer("SERVER", server.ID(), "SINK", sink.ID()).Replace(
		"newrt|start\nmse|1000|-1|SERVER;SINK\nmse|1001|-1|SERVER\nmse|1003|5|%meid\nnewrt|end|3\nmeid_map|start\nmme_ar|SINK|gnb\nmeid_map|end|1\n")
	harness.LoadRoutes(t, n1, text)
	all := rmrapp.Fleet{server, sink, caller, hidden}
	waitTables(t, all, routeTable(n1))
	n1.Must("routes", "relay", "on", "--mtype", "1000")
	for _, a := range all {
		waitMembers(t, a, relayedType, harness.RMRAddr(n1), harness.RMRAddr(n2), harness.RMRAddr(n3))
		if got := a.Lookup(directType, -1, ""); a != server && (len(got) != 1 || !harness.SameElements(got[0], []string{server.ID()})) {
			t.Errorf("a type that is not relayed goes to %q", got)
		}
	}
	check := func() {
		t.Helper()
		for range 4 { // one round per node, plus one
			for _, a := range []*rmrapp.App{caller, hidden} {
				r := callEcho(t, a, relayedType, "by floe")
				if a == hidden && !slices.Contains([]string{harness.RMRAddr(n1), harness.RMRAddr(n2), harness.RMRAddr(n3)}, r.Peer()) {
					t.Errorf("reply to an unreachable caller came from %s, want a node", r.Peer())
				}
				if got := harness.Receive(t, sink, "by floe"); string(got.Src) != a.ID() {
					t.Errorf("sink: a message from %s has source %q", a.ID(), got.Src)
				}
			}
		}
	}
	check()
	callEcho(t, caller, directType, "direct")
	callEcho(t, hidden, directType, "direct")
	n3.Kill()
	checkWithdrawalTime(t, "a killed node is out of tables", harness.Duration(func() {
		for _, a := range all[:3] {
			waitMembers(t, a, relayedType, harness.RMRAddr(n1), harness.RMRAddr(n2))
		}
	}))
	waitMembers(t, hidden, relayedType, harness.RMRAddr(n1), harness.RMRAddr(n2))
	discardPending(t, caller, sink, n1)
	check()
	n3.Start("--join", c.Peers())
	n3.WaitReady()
	for _, a := range all {
		waitMembers(t, a, relayedType, harness.RMRAddr(n1), harness.RMRAddr(n2), harness.RMRAddr(n3))
	}
	n2.Must("routes", "relay", "off", "--mtype", "1000")
	waitTables(t, all, routeTable(n2))
	send(t, caller, harness.Message(relayedType, "direct again"))
	harness.Receive(t, sink, "direct again")
}

// discardPending sends a marker message and reads from sink until the marker arrives.
func discardPending(t testing.TB, from, sink *rmrapp.App, by *floetest.Node) {
	t.Helper()
	harness.SendTo(t, from, harness.RMRAddr(by), harness.Message(relayedType, "the last"))
	for {
		r, err := sink.Receive(harness.Context(t))
		if err != nil {
			t.Fatal(err)
		}
		if string(r.Payload) == "the last" {
			return
		}
	}
}

// A route may lead back to floe through an address other than the published one. Such messages are dropped at the first
// node instead of looping.
func TestMessagesRoutedBackToFloeAreDropped(t *testing.T) {
	t.Parallel()
	c := harness.StartThreeNodes(t, "--rmr-published", "floe.invalid")
	n := c.Nodes[0]
	sink, from := harness.StartApp(t, n, rmrapp.Config{}), harness.StartApp(t, n, rmrapp.Config{})
	spelled := func(n *floetest.Node) string { return "[::ffff:" + n.IP + "]:4560" }
	route := func(mtype int, more string) string {
		return fmt.Sprintf("mse|%d|-1|%s,%s,%s%s\n", mtype, spelled(n), spelled(c.Nodes[1]), harness.RMRAddr(c.Nodes[2]), more)
	}
	if o := n.Floe("routes", "load", harness.TempFile(t, "newrt|start\nmse|1000|-1|floe.invalid:4560\nnewrt|end\n")); o.Exit != 1 || !strings.Contains(o.Stderr, "is a listener of node") {
		t.Errorf("a route to the published address: %v", o)
	}
	harness.LoadRoutes(t, n, "newrt|start\n"+route(relayedType, "")+route(directType, ","+sink.ID())+"newrt|end|2\n")
	waitTables(t, rmrapp.Fleet{sink, from}, routeTable(n))
	const each = 8
	for i := range each {
		harness.SendTo(t, from, harness.RMRAddr(n), harness.Message(relayedType, "round"))
		harness.WaitMetricEqual(t, n, float64(i+1), "floe_messages_dropped_total", `reason="dead_endpoint"`)
	}
	for range each { // by now floe has recognized the other members as its own nodes
		harness.SendTo(t, from, harness.RMRAddr(n), harness.Message(directType, "there"))
		harness.Receive(t, sink, "there")
	}
	for _, other := range c.Nodes[1:] {
		if got := harness.MustMetric(t, other, "floe_messages_received_total"); got != 0 {
			t.Errorf("%s got %v messages, want 0", other.ID, got)
		}
	}
	harness.WaitMetricEqual(t, n, 2*each, "floe_messages_received_total")
	n.WaitLog("leads back to floe, nothing is sent there: endpoint=" + spelled(n))
}

func TestHealthCheckGetsReplyWithoutRoutes(t *testing.T) {
	t.Parallel()
	n := floetest.StartNode(t, "n1")
	for _, name := range []string{"", floetest.NewIP(t)} {
		a := harness.StartApp(t, n, rmrapp.Config{Name: name})
		m := harness.Message(100, "ping")
		copy(m.XID[:], "health")
		harness.SendTo(t, a, harness.RMRAddr(n), m)
		r, err := a.Receive(harness.Context(t))
		if err != nil {
			t.Fatalf("no reply to a health check from %q: %v", a.ID(), err)
		}
		if r.Type != 101 || r.XID != m.XID {
			t.Errorf("reply has type %d and transaction %q", r.Type, r.XID)
		}
	}
}

// Large messages are relayed intact. A message over the limit is refused, and the next one is relayed.
func TestLargeMessagesAreRelayedUpToLimit(t *testing.T) {
	t.Parallel()
	n := floetest.StartNode(t, "n1")
	sink := harness.StartApp(t, n, rmrapp.Config{})
	from := harness.StartApp(t, n, rmrapp.Config{})
	harness.LoadRoutes(t, n, "newrt|start\nmse|1000|-1|"+sink.ID()+"\nnewrt|end|1\n")
	waitTables(t, rmrapp.Fleet{sink, from}, routeTable(n))
	for _, size := range []int{64 << 10, 1 << 20, 8 << 20} {
		payload := strings.Repeat("0123456789abcdef", size/16-1) + "the end of it..."
		harness.SendTo(t, from, harness.RMRAddr(n), harness.Message(relayedType, payload))
		harness.Receive(t, sink, payload)
	}
	const over = 17 << 20
	// The node closes the connection, possibly before the send completes.
	_ = from.SendTo(harness.Context(t), harness.RMRAddr(n), harness.Message(relayedType, strings.Repeat("x", over)))
	n.WaitLog("length 17826126, want")
	harness.SendTo(t, harness.StartApp(t, n, rmrapp.Config{}), harness.RMRAddr(n), harness.Message(relayedType, "after it"))
	harness.Receive(t, sink, "after it")
}

func TestDrainWaitsForRelayedMessages(t *testing.T) {
	t.Parallel()
	n := floetest.StartNode(t, "n1")
	l, err := net.Listen("tcp", floetest.NewIP(t)+":0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	harness.LoadRoutes(t, n, "newrt|start\nmse|1000|-1|"+l.Addr().String()+"\nnewrt|end|1\n")
	sender := harness.StartApp(t, n, rmrapp.Config{})
	waitTables(t, rmrapp.Fleet{sender}, routeTable(n))
	payload := strings.Repeat("x", 12<<20) // more than a receive buffer holds
	harness.SendTo(t, sender, harness.RMRAddr(n), harness.Message(relayedType, payload))
	_ = l.(*net.TCPListener).SetDeadline(time.Now().Add(floetest.Patience))
	slow, err := l.Accept()
	if err != nil {
		t.Fatal(err)
	}
	defer slow.Close()

	floetest.Eventually(t, floetest.Patience, func() error { // on a busy machine, an earlier step can time out
		if o := n.Floe("drain", "--timeout", "1s"); !strings.Contains(o.Stderr, "drained except for 1 slow RMR application") {
			return fmt.Errorf("drain before the application reads: %v", o)
		}
		return nil
	})
	_ = slow.SetDeadline(time.Now().Add(floetest.Patience))
	if frame, err := proto.NewReader(slow, 0).Next(); len(frame) < len(payload) {
		t.Errorf("received %d bytes, %v; want the whole message", len(frame), err)
	}
	n.Must("drain")
}
