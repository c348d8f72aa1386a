package rmr

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"

	"floe/scripts/e2e/internal/harness"
	"floe/scripts/floetest"
	"floe/scripts/rmrapp"
)

// Types of messages: relayed ones go through floe, direct ones don't.
const (
	relayedType = 1000
	directType  = 1001
	answerType  = 1002
)

// echo answers every message.
func echo(a *rmrapp.App, r *rmrapp.Received) {
	ctx, cancel := context.WithTimeout(context.Background(), floetest.Patience)
	defer cancel()
	_ = a.Reply(ctx, r, answerType, append([]byte("re: "), r.Payload...)) // who waits for it says so
}

// echoed has an application call by its own table until there is an answer, which has to be an echo: a call that was under way
// when a node died has none. Any other has long, as copies of one that is made again come as well.
func echoed(t testing.TB, a *rmrapp.App, mtype int32, payload string) *rmrapp.Received {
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

// Types that are switched to it go through floe, by nodes that live; answers and calls do as well, also from programs whose
// name nobody can resolve.
func TestMessagesThroughTheNodes(t *testing.T) {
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
	waitTables(t, all, shown(n1))
	n1.Must("routes", "relay", "on", "--mtype", "1000")
	for _, a := range all {
		waitMembers(t, a, relayedType, harness.RMRAddr(n1), harness.RMRAddr(n2), harness.RMRAddr(n3))
		if got := a.Lookup(directType, -1, ""); a != server && (len(got) != 1 || !harness.SameElements(got[0], []string{server.ID()})) {
			t.Errorf("a type that is not switched goes to %q", got)
		}
	}
	check := func() {
		t.Helper()
		for range 4 { // each node's turn, and one more
			for _, a := range []*rmrapp.App{caller, hidden} {
				r := echoed(t, a, relayedType, "by floe")
				if a == hidden && !slices.Contains([]string{harness.RMRAddr(n1), harness.RMRAddr(n2), harness.RMRAddr(n3)}, r.Peer()) {
					t.Errorf("an answer to who can't be reached came from %s", r.Peer())
				}
				if got := harness.Receive(t, sink, "by floe"); string(got.Src) != a.ID() {
					t.Errorf("sink: a message of %s came as of %q", a.ID(), got.Src)
				}
			}
		}
	}
	check()
	echoed(t, caller, directType, "direct")
	echoed(t, hidden, directType, "direct")
	n3.Kill()
	promptly(t, "a killed node is out of tables", harness.Duration(func() {
		for _, a := range all[:3] {
			waitMembers(t, a, relayedType, harness.RMRAddr(n1), harness.RMRAddr(n2))
		}
	}))
	waitMembers(t, hidden, relayedType, harness.RMRAddr(n1), harness.RMRAddr(n2))
	drain(t, caller, sink, n1)
	check()
	n3.Start("--join", c.Peers())
	n3.WaitReady()
	for _, a := range all {
		waitMembers(t, a, relayedType, harness.RMRAddr(n1), harness.RMRAddr(n2), harness.RMRAddr(n3))
	}
	n2.Must("routes", "relay", "off", "--mtype", "1000")
	waitTables(t, all, shown(n2))
	send(t, caller, harness.Message(relayedType, "direct again"))
	harness.Receive(t, sink, "direct again")
}

// drain has an application take all that still comes.
func drain(t testing.TB, from, sink *rmrapp.App, by *floetest.Node) {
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

// Messages that a route would send back to the nodes, by other addresses than programs are told, end where they came.
func TestRoutesThatLeadBackToFloe(t *testing.T) {
	t.Parallel()
	c := harness.StartThreeNodes(t, "--rmr-published", "floe.invalid")
	n := c.Nodes[0]
	sink, from := harness.StartApp(t, n, rmrapp.Config{}), harness.StartApp(t, n, rmrapp.Config{})
	spelled := func(n *floetest.Node) string { return "[::ffff:" + n.IP + "]:4560" }
	route := func(mtype int, more string) string {
		return fmt.Sprintf("mse|%d|-1|%s,%s,%s%s\n", mtype, spelled(n), spelled(c.Nodes[1]), harness.RMRAddr(c.Nodes[2]), more)
	}
	if o := n.Floe("routes", "load", harness.TempFile(t, "newrt|start\nmse|1000|-1|floe.invalid:4560\nnewrt|end\n")); o.Exit != 1 || !strings.Contains(o.Stderr, "is a listener of node") {
		t.Errorf("a route to what programs are told: %v", o)
	}
	harness.LoadRoutes(t, n, "newrt|start\n"+route(relayedType, "")+route(directType, ","+sink.ID())+"newrt|end|2\n")
	waitTables(t, rmrapp.Fleet{sink, from}, shown(n))
	const each = 8
	for i := range each {
		harness.SendTo(t, from, harness.RMRAddr(n), harness.Message(relayedType, "round"))
		harness.WaitMetricEqual(t, n, float64(i+1), "floe_messages_dropped_total", `reason="dead_endpoint"`)
	}
	for range each { // all other members are known by now
		harness.SendTo(t, from, harness.RMRAddr(n), harness.Message(directType, "there"))
		harness.Receive(t, sink, "there")
	}
	for _, other := range c.Nodes[1:] {
		if got := harness.MustMetric(t, other, "floe_messages_received_total"); got != 0 {
			t.Errorf("%s got %v messages", other.ID, got)
		}
	}
	harness.WaitMetricEqual(t, n, 2*each, "floe_messages_received_total")
	n.WaitLog("leads back to floe, nothing is sent there: endpoint=" + spelled(n))
}

// T22: a health check that comes before there are any routes is answered.
func TestHealthCheckBeforeAnyRoutes(t *testing.T) {
	t.Parallel()
	n := floetest.StartNode(t, "n1")
	for _, name := range []string{"", floetest.NewIP(t)} {
		a := harness.StartApp(t, n, rmrapp.Config{Name: name})
		m := harness.Message(100, "ping")
		copy(m.XID[:], "health")
		harness.SendTo(t, a, harness.RMRAddr(n), m)
		r, err := a.Receive(harness.Context(t))
		if err != nil {
			t.Fatalf("no answer to a health check of %q: %v", a.ID(), err)
		}
		if r.Type != 101 || r.XID != m.XID {
			t.Errorf("answer of type %d and transaction %q", r.Type, r.XID)
		}
	}
}

// T23: large messages come whole through floe; one above the limit is refused, and the next one passes.
func TestLargeMessages(t *testing.T) {
	t.Parallel()
	n := floetest.StartNode(t, "n1")
	sink := harness.StartApp(t, n, rmrapp.Config{})
	from := harness.StartApp(t, n, rmrapp.Config{})
	harness.LoadRoutes(t, n, "newrt|start\nmse|1000|-1|"+sink.ID()+"\nnewrt|end|1\n")
	waitTables(t, rmrapp.Fleet{sink, from}, shown(n))
	for _, size := range []int{64 << 10, 1 << 20, 8 << 20} {
		payload := strings.Repeat("0123456789abcdef", size/16-1) + "the end of it..."
		harness.SendTo(t, from, harness.RMRAddr(n), harness.Message(relayedType, payload))
		harness.Receive(t, sink, payload)
	}
	const over = 17 << 20
	_ = from.SendTo(harness.Context(t), harness.RMRAddr(n), harness.Message(relayedType, strings.Repeat("x", over))) // costs its connection, before or after all was sent
	n.WaitLog("length 17826126 is not")
	harness.SendTo(t, harness.StartApp(t, n, rmrapp.Config{}), harness.RMRAddr(n), harness.Message(relayedType, "after it"))
	harness.Receive(t, sink, "after it")
}
