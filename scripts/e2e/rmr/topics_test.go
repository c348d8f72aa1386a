package rmr

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"floe/scripts/e2e/internal/harness"
	"floe/scripts/floetest"
	"floe/scripts/peers"
	"floe/scripts/rmrapp"
	"floe/transport/http/api"
	"floe/transport/rmr/proto"
)

// nativeSubscriber receives events over the HTTP API.
type nativeSubscriber struct {
	t      testing.TB
	events chan api.Event
	failed chan error
}

// subscribeNative subscribes to topics at n, and returns once all nodes know of the subscription.
func subscribeNative(t testing.TB, c *floetest.Cluster, n *floetest.Node, topics ...string) *nativeSubscriber {
	t.Helper()
	s, err := n.Client(floetest.Patience).Subscribe(context.Background(), topics)
	if err != nil {
		t.Fatal(err)
	}
	l := &nativeSubscriber{t, make(chan api.Event, 1000), make(chan error, 1)}
	t.Cleanup(s.Close)
	go func() {
		for {
			e, err := s.Next()
			if err != nil {
				l.failed <- err
				return
			}
			l.events <- e
		}
	}()
	for _, n := range c.Nodes {
		for _, topic := range topics {
			l.waitKnown(n, topic)
		}
	}
	return l
}

const probePrefix = "hello from "

// waitKnown publishes probe events at n until one arrives. Events that n accepts before it learns of the subscriber are
// not delivered.
func (l *nativeSubscriber) waitKnown(n *floetest.Node, topic string) {
	l.t.Helper()
	c := n.Client(floetest.Patience)
	floetest.Eventually(l.t, floetest.Patience, func() error {
		if err := c.Publish(context.Background(), api.Publish{Topic: topic, Data: []byte(probePrefix + n.ID)}); err != nil {
			return err
		}
		for {
			select {
			case e := <-l.events:
				if r := e.Received; r != nil && r.Topic == topic && string(r.Data) == probePrefix+n.ID {
					return nil
				}
			default:
				return fmt.Errorf("node %s does not know of a subscriber to %s", n.ID, topic)
			}
		}
	})
}

// next waits for the next event and checks its payload. It skips probe events.
func (l *nativeSubscriber) next(payload string) *api.Received {
	l.t.Helper()
	for late := harness.Context(l.t); ; {
		select {
		case e := <-l.events:
			switch r := e.Received; {
			case r != nil && string(r.Data) == payload:
				return r
			case r != nil && strings.HasPrefix(string(r.Data), probePrefix), e.Subscribed:
			default:
				l.t.Fatalf("got %+v (%+v), want %q", e, e.Received, payload)
			}
		case err := <-l.failed:
			l.t.Fatal(err)
		case <-late.Done():
			l.t.Fatalf("%q did not arrive", payload)
		}
	}
}

// A route can lead to a topic. A message, whether sent directly or relayed, reaches the subscribers on every node once,
// carries its header fields in the event context, and crosses no link.
func TestMessagesReachTopics(t *testing.T) {
	t.Parallel()
	c := harness.StartThreeNodes(t)
	n1, n2, n3 := c.Nodes[0], c.Nodes[1], c.Nodes[2]
	n1.Must("create", "T", "U")
	n1.Must("link", "T", "U")
	app := harness.StartApp(t, n2, rmrapp.Config{})
	other := harness.StartApp(t, n1, rmrapp.Config{})
	harness.LoadRoutes(t, n1, "newrt|start\nmse|500|7|topic:T\nmse|501|-1|topic:T;"+other.ID()+"\nnewrt|end|2\n")
	native, beyond := subscribeNative(t, c, n3, "T"), subscribeNative(t, c, n3, "U")
	ice := peers.Subscribe(t, harness.Service(n1), peers.CPP, "T", "--mode", "oneway")
	harness.WaitSubscriberCount(t, c.Nodes, 1)
	if err := app.Wait(harness.Context(t), "routing to the topic listeners", func(a *rmrapp.App) bool {
		g := a.Lookup(500, 7, "")
		return len(g) == 1 && harness.SameElements(g[0], []string{harness.RMRTopicsAddr(n1), harness.RMRTopicsAddr(n2), harness.RMRTopicsAddr(n3)}) && g[0][0] == harness.RMRTopicsAddr(n2)
	}); err != nil {
		t.Fatalf("%v; its table has %q", err, app.Lookup(500, 7, ""))
	}
	want := map[string]string{"mtype": "500", "subid": "7", "meid": "gnb_1", "source": app.ID()}
	m := proto.Message{Type: 500, SubID: 7, MEID: []byte("gnb_1")}
	var texts []string
	for i := range 3 { // round-robin reaches each node once
		m.Payload = fmt.Appendf(nil, "by table %d", i)
		send(t, app, m)
		texts = append(texts, string(m.Payload))
		if got := native.next(texts[i]); fmt.Sprint(got.Context) != fmt.Sprint(want) || got.Topic != "T" || got.Operation != "message" {
			t.Errorf("event: got %+v, want the context %v", got, want)
		}
	}
	m.Payload = []byte("by floe")
	harness.SendTo(t, app, harness.RMRAddr(n1), m)
	native.next("by floe")
	send(t, app, harness.Message(501, "for both"))
	native.next("for both")
	if got := harness.Receive(t, other, "for both"); string(got.Src) != app.ID() {
		t.Errorf("the endpoint got the message from %q", got.Src)
	}
	harness.SendTo(t, app, harness.RMRAddr(n3), harness.Message(501, "for both by floe"))
	native.next("for both by floe")
	harness.Receive(t, other, "for both by floe")
	n3.Must("pub", "T", "the last") // an event crosses the link
	native.next("the last")
	beyond.next("the last") // no message crossed the link before it
	texts = append(texts, "by floe", "for both", "for both by floe", "the last")
	var received []string
	for _, e := range ice.WaitEvents(len(texts)) { // events through different nodes arrive in any order
		received = append(received, e.Text)
		if strings.HasPrefix(e.Text, "by ") && fmt.Sprint(e.Context) != fmt.Sprint(want) {
			t.Errorf("Ice subscriber: context %v, want %v", e.Context, want)
		}
	}
	if !harness.SameElements(received, texts) {
		t.Errorf("Ice subscriber: got %q, want %q", received, texts)
	}
	send(t, app, harness.Message(501, "to the end"))
	harness.Receive(t, other, "to the end")
	if got := other.Stats().Received; got != 3 {
		t.Errorf("the endpoint got %d messages, want 3", got)
	}

	if o := n1.Floe("destroy", "T"); o.Exit != 1 || !strings.Contains(o.Stderr, "500") && !strings.Contains(o.Stderr, "route") {
		t.Errorf("destroying a route's target topic: want a refusal that names the route, got: %v", o)
	}
	n1.Must("destroy", "T", "--force")
	harness.SendTo(t, app, harness.RMRAddr(n1), m)
	harness.SendTo(t, app, harness.RMRTopicsAddr(n1), harness.Message(501, "for nobody"))
	harness.SendTo(t, app, harness.RMRAddr(n1), harness.Message(501, "goes on"))
	harness.Receive(t, other, "goes on")
}

// A topic can forward its events as RMR messages. A route back to the same topic causes neither loops nor duplicates.
func TestTopicForwardsEventsAsRMRMessages(t *testing.T) {
	t.Parallel()
	c := harness.StartThreeNodes(t)
	n1, n2, n3 := c.Nodes[0], c.Nodes[1], c.Nodes[2]
	n1.Must("create", "T")
	native := subscribeNative(t, c, n3, "T")
	n1.Must("link", "T", "--to-messages", "600/3", "5")
	app := harness.StartApp(t, n2, rmrapp.Config{})
	sender := harness.StartApp(t, n3, rmrapp.Config{})
	harness.LoadRoutes(t, n1, "newrt|start\nmse|600|3|topic:T;"+app.ID()+"\nnewrt|end|1\n")
	c.WaitSame()
	n3.Must("pub", "T", "event", "--context", "meid=gnb_1", "--cost", "5")
	n3.Must("pub", "T", "too dear", "--cost", "6")
	native.next("event")
	native.next("too dear")
	r := harness.Receive(t, app, "event")
	if r.Type != 600 || r.SubID != 3 || string(r.MEID) != "gnb_1" {
		t.Errorf("message %d/%d of %q, want 600/3 of gnb_1", r.Type, r.SubID, r.MEID)
	}
	m := proto.Message{Type: 600, SubID: 3, Payload: []byte("message")}
	for _, n := range c.Nodes {
		harness.SendTo(t, sender, harness.RMRAddr(n), m)
		native.next("message")
		harness.Receive(t, app, "message")
	}
	n3.Must("pub", "T", "the last")
	native.next("the last")
	harness.Receive(t, app, "the last")
	if got := app.Stats().Received; got != 5 {
		t.Errorf("the endpoint got %d messages, want 5", got)
	}
}

// A route to a listener of any floe node would loop, so every node refuses it.
func TestRoutesToFloeItselfAreRefused(t *testing.T) {
	t.Parallel()
	c := harness.StartThreeNodes(t)
	for i, to := range []string{harness.RMRAddr(c.Nodes[1]), harness.RMRTopicsAddr(c.Nodes[2])} {
		file := harness.TempFile(t, "newrt|start\nmse|1|-1|a:1,"+to+"\nnewrt|end|1\n")
		if o := c.Nodes[i].Floe("routes", "load", file); o.Exit != 1 || !strings.Contains(o.Stderr, to) {
			t.Errorf("%v, want exit 1 and an error that names the endpoint", o)
		}
	}
	if got := routeTable(c.Nodes[0]); strings.Contains(got, "mse") {
		t.Errorf("routes are\n%s", got)
	}
}
