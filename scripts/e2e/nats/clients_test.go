package nats

import (
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/nats-io/nats.go"

	"floe/scripts/e2e/internal/harness"
	"floe/scripts/floetest"
	"floe/scripts/rmrapp"
	"floe/scripts/suite/ice"
	"floe/transport/http/api"
	"floe/transport/ice/proto"
)

// listClients runs floe clients --json.
func listClients(t *testing.T, n *floetest.Node, flags ...string) (all []api.Client) {
	t.Helper()
	if err := json.Unmarshal([]byte(n.Must(append([]string{"clients", "--json"}, flags...)...)), &all); err != nil {
		t.Fatal(err)
	}
	return all
}

// awaitClient waits until n lists a client for which ok is true.
func awaitClient(t *testing.T, n *floetest.Node, ok func(api.Client) bool) (found api.Client) {
	t.Helper()
	floetest.Eventually(t, floetest.Patience, func() error {
		all := listClients(t, n)
		i := slices.IndexFunc(all, ok)
		if i < 0 {
			return fmt.Errorf("the client is not among %+v", all)
		}
		found = all[i]
		return nil
	})
	return found
}

func named(name string) func(api.Client) bool {
	return func(c api.Client) bool { return c.Name == name }
}

func at(address net.Addr) func(api.Client) bool {
	return func(c api.Client) bool { return c.Address == address.String() }
}

// startSub runs floe sub in the background, and returns once it has subscribed.
func startSub(t *testing.T, n *floetest.Node, name string, args ...string) (api.Client, <-chan floetest.Output) {
	t.Helper()
	done := make(chan floetest.Output, 1)
	go func() {
		o, _ := floetest.RunFloe("", append([]string{"sub", "--addr", n.HTTP(), "--name", name}, args...)...)
		done <- o
	}()
	return awaitClient(t, n, named(name)), done
}

func wantMatch(t *testing.T, text, pattern string) {
	t.Helper()
	if !regexp.MustCompile(pattern).MatchString(text) {
		t.Errorf("no match for %q in:\n%s", pattern, text)
	}
}

func TestClientsOfAllNodesAreListed(t *testing.T) {
	t.Parallel()
	c := floetest.StartCluster(t, 3, withNATS)
	n1, n2, n3 := c.Nodes[0], c.Nodes[1], c.Nodes[2]
	n1.Must("create", "orders.new", "quiet")
	harness.SubscribeProxy(t, n1, "orders.new", "shop/till:tcp -h "+n1.IP+" -p 1", map[string]string{"retryCount": "-1"})
	billing := connectNATS(t, n2, nats.Name("bill\x1b[2Jing"), nats.NoReconnect())
	received := billing.sub("orders.*")
	billing.sub("orders.>")
	_, err := billing.QueueSubscribeSync("jobs", "workers")
	billing.must(err)
	shop := connectNATS(t, n3, nats.Name("shop"), nats.NoReconnect())
	shop.sub("other")
	_, watcher := startSub(t, n3, "watcher", "orders.new", "--count", "4")
	waitNATSMesh(t, c.Nodes)
	c.WaitSame()
	shop.pub("orders.new", "1")
	shop.pub("orders.new", "2")
	shop.flush()
	received.expect("1", "2")
	n2.Must("pub", "orders.new", "3")

	got := awaitClient(t, n1, func(c api.Client) bool { return c.Delivered == 6 && c.Name != "" })
	if got.Protocol != "nats" || got.Node != "n2" || got.Address != billing.LocalAddr() || got.Name != "bill\x1b[2Jing" ||
		!strings.HasPrefix(got.Library, "go ") || fmt.Sprint(got.Subscriptions) != "[jobs orders.* orders.>]" ||
		fmt.Sprint(got.QueueGroups) != "map[jobs:[workers]]" || got.Since.IsZero() {
		t.Errorf("billing = %+v", got)
	}
	awaitClient(t, n1, func(c api.Client) bool { return c.Name == "shop" && c.Published == 2 })
	// The events for the Ice subscriber wait on n2 and n3.
	if top := listClients(t, n1, "--sort", "backlog", "--limit", "1")[0]; top.Name != "shop/till" || top.Backlog != 3 ||
		top.Node != "n3" || top.Address != n1.IP+":1" {
		t.Errorf("the largest backlog = %+v", top)
	}
	var names []string
	for _, c := range listClients(t, n1, "--topic", "orders.new") {
		names = append(names, fmt.Sprint(c.Protocol, c.Matching))
	}
	if got, want := fmt.Sprint(names), "[ice[orders.new] nats[orders.* orders.>] http[orders.new]]"; got != want {
		t.Errorf("the subscribers of orders.new = %s, want %s", got, want)
	}
	counts, err := n1.Client(floetest.Patience).SubscriberCounts(t.Context(), "orders.new", "quiet")
	want := "{[{orders.new 3 map[http:1 ice:1 nats:1]} {quiet 0 map[]}] []}"
	if err != nil || fmt.Sprint(counts) != want {
		t.Errorf("counts = %v, %v, want %s", counts, err, want)
	}
	o := n1.Floe("subscribers", "orders.new")
	wantMatch(t, o.Stdout, `^orders.new: subscribers:\n\tshop/till\n$`)
	wantMatch(t, o.Stderr, `n2/nats-\d+ \(bill\\u001b\[2Jing, .*backlog 0\)\n\tn3/http-\d+ \(watcher, `)
	wantMatch(t, n1.Must("subscribers", "--all"), `shop/till\n\tn2/nats-.*\n\tn3/http-`)
	wantMatch(t, n1.Must("clients"), `(?m)^n2/nats-\d+ +[\d.:]+ +bill\\u001b\[2Jing .* jobs \(queue workers\), orders`)

	n1.Must("pub", "orders.new", "4")
	<-watcher
	n3.Kill()
	o = n1.Floe("clients", "--json", "--timeout", "60s")
	wantMatch(t, o.Stderr, `^warning: the clients of node n3 are missing: it d.*\n$`)
	if o.Exit != 0 || !strings.Contains(o.Stdout, got.ID) {
		t.Errorf("without n3: %v", o)
	}
	for _, only := range []string{"--node=n3", "n3/http-1"} {
		o = n1.Floe("clients", only, "--json", "--timeout", "60s")
		if o.Exit != 4 || o.Stdout != "" || !strings.HasPrefix(o.Stderr, "error: the clients of node n3 are missing") {
			t.Errorf("clients %s without n3: %v", only, o)
		}
	}
}

func TestDisconnectEachProtocol(t *testing.T) {
	t.Parallel()
	c := floetest.StartCluster(t, 2, withNATS)
	operator, n := c.Nodes[0], c.Nodes[1]
	n.Must("create", "A")
	disconnect := func(c api.Client) {
		t.Helper()
		wantMatch(t, operator.Must("disconnect", c.ID), "^disconnected "+c.ID+" at "+c.Address)
		floetest.Eventually(t, floetest.Patience, func() error {
			if o := operator.Floe("clients", c.ID); o.Exit != 1 || !strings.Contains(o.Stderr, "no client") {
				return fmt.Errorf("still listed: %v", o)
			}
			return nil
		})
	}

	bystander, billing := connectNATS(t, n, nats.NoReconnect()), connectNATS(t, n, nats.Name("billing"))
	target := awaitClient(t, operator, named("billing"))
	disconnect(target)
	billing.waitReconnected()
	bystander.flush()
	operator.WaitLog(`call="DELETE /v1/clients" what="disconnect ` + target.ID + ` at ` + target.Address)

	stream, ended := startSub(t, n, "watcher", "--match", ">")
	disconnect(stream)
	if o := <-ended; o.Exit != 1 || !strings.Contains(o.Stderr, "an operator has disconnected this client") {
		t.Errorf("floe sub: %v", o)
	}

	publisher := harness.DialIce(t, n)
	event := ice.Request{Identity: proto.Identity{Category: "IceStorm", Name: "A.publish"}, Operation: "say",
		Encaps: ice.Text("hello")}
	if _, err := publisher.Call(event, floetest.Patience); err != nil {
		t.Fatal(err)
	}
	disconnect(awaitClient(t, operator, func(c api.Client) bool { return c.Protocol == "ice" && c.Published == 1 }))
	if _, err := publisher.Call(event, floetest.Patience); err == nil {
		t.Error("the Ice connection is still open")
	}

	app := harness.StartApp(t, n, rmrapp.Config{})
	harness.LoadRoutes(t, n, "newrt|start\nmse|500|-1|"+app.DataAddress()+"\nnewrt|end|1\n")
	sender, message := harness.DialRMR(t, "127.0.0.1", harness.RMRAddr(n)), harness.Message(500, "hello")
	message.Src = []byte("xapp:4560")
	sender.Send(message)
	harness.Receive(t, app, "hello")
	disconnect(awaitClient(t, operator, func(c api.Client) bool {
		return at(sender.Conn.LocalAddr())(c) && c.Name == "xapp:4560" && c.Published == 1
	}))
	if _, err := io.ReadAll(sender.Conn); err != nil {
		t.Errorf("the RMR connection: %v", err)
	}
	awaitClient(t, operator, func(c api.Client) bool { return c.Kind == "endpoint" && c.Delivered == 1 })
	disconnect(awaitClient(t, operator, func(c api.Client) bool { return c.Kind == "control" && c.Name != "" }))

	harness.SubscribeProxy(t, n, "A", "till:tcp -h "+n.IP+" -p 1", nil)
	refusals := map[string]string{
		awaitClient(t, operator, named("till")).ID: `unsubscribe "till" from topic "A"`,
		target.ID: "no client", "n9/nats-1": "no node", "billing": "not the id of a client",
	}
	for _, id := range slices.Sorted(maps.Keys(refusals)) {
		if o := operator.Floe("disconnect", id); o.Exit != 1 || !strings.Contains(o.Stderr, refusals[id]) {
			t.Errorf("want a refusal with %q: %v", refusals[id], o)
		}
	}
}

func TestSlowClientIsNamed(t *testing.T) {
	t.Parallel()
	n := floetest.StartNode(t, "n1", withNATS)
	slow := harness.DialFrom(t, "127.0.0.1", "tcp", natsOf(n))
	defer slow.Close()
	fmt.Fprint(slow, "CONNECT {\"name\":\"billing\",\"version\":7,\"verbose\":false}\r\nSUB orders.* 1\r\n")
	awaitClient(t, n, func(c api.Client) bool { return c.SubscriptionCount == 1 })
	publisher := connectNATS(t, n)
	for range 40 {
		publisher.pub("orders.new", strings.Repeat("x", 500_000))
	}
	publisher.flush()
	address := slow.LocalAddr().String()
	n.WaitLog(`backlog is waiting: kind=stream topic="" receiver=nats-1 name=billing address=` + address)
	wantMatch(t, n.Floe("status").Stdout, `stream nats-1 \(billing at `+address+`\)`)
	if top := listClients(t, n, "--sort", "backlog")[0]; top.ID != "n1/nats-1" || top.BacklogBytes < 1_000_000 ||
		top.OldestSeconds < 1 {
		t.Errorf("the largest backlog = %+v", top)
	}
	n.Must("disconnect", "n1/nats-1")
	floetest.Eventually(t, floetest.Patience, func() error {
		if status := n.Floe("status").Stdout; strings.Contains(status, "backlogs:") {
			return fmt.Errorf("the backlog is still there:\n%s", status)
		}
		return nil
	})
}
