package nats

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"floe/scripts/e2e/internal/harness"
	"floe/scripts/floetest"
	"floe/scripts/peers"
	"floe/scripts/suite/ice"
	"floe/transport/ice/proto"
)

// Events are published on n1, and most workers are on another node.
func TestDurableGroupWithTLSTokensAndDeny(t *testing.T) {
	t.Parallel()
	s := startGroupSite(t, "orders.answers", "orders.term", "orders.eu.new", "orders.us.new", "orders.ice", "orders.linked",
		"orders.drain", "orders.js", "orders.read", "orders.failover")
	for _, sub := range []struct {
		name string
		run  func(*testing.T)
	}{
		{"Ack, AckSync and Nak", s.testAnswers},
		{"Term and failed replay", s.testTermAndReplay},
		{"role read", s.testRoleRead},
		{"wildcards", s.testWildcards},
		{"Ice publisher and link", s.testIcePublisherAndLink},
		{"Ice client named like the group", s.testIceNamesake},
		{"Drain", s.testDrain},
		{"killed nats.js worker", s.testKilledWorker},
		{"killed node", s.testKilledNode},
	} {
		t.Run(sub.name, sub.run)
	}
}

func (s *groupSite) testRoleRead(t *testing.T) {
	const topic = "orders.read"
	n1, n2 := s.Nodes[0], s.Nodes[1]
	reader := s.connect(t, n2, strings.TrimSpace(n2.Must("token", "add", "laptop", "--subscribe", topic)))
	refused := []groupWorker{joinGroup(reader, topic), joinGroup(reader, "orders.*")}
	if err := reader.LastError(); !errors.Is(err, nats.ErrPermissionViolation) {
		t.Errorf("the reader's error is %v, want a violation", err)
	}

	s.publish(t, n1, topic, numbered(20)...)
	waitGroupBacklog(t, n1, topic, 20)
	if o := n1.Floe("status", "--check"); o.Exit != 1 || !strings.Contains(o.Stdout, "token:laptop has the role read") {
		t.Errorf("want a problem that names the reader: %v", o)
	}

	w := s.goWorker(t, n2, topic)
	w.finish(numbered(20)...)
	w.expectDone(n1, topic)
	reader.flush()
	for _, member := range refused {
		if count, _, _ := member.Pending(); count != 0 {
			t.Errorf("the reader got %d events on %s", count, member.Subject)
		}
	}
}

func (s *groupSite) testAnswers(t *testing.T) {
	const topic = "orders.answers"
	n1 := s.Nodes[0]
	s.publish(t, n1, topic, "early")
	waitGroupBacklog(t, n1, topic, 1)
	w := s.goWorker(t, s.Nodes[1], topic)
	w.finish("early")

	s.publish(t, n1, topic, "refused")
	first := w.expect("refused")
	w.client.must(first.Nak())
	second := w.expect("refused")
	if idOf(t, first) != idOf(t, second) {
		t.Errorf("the id changed from %s to %s", idOf(t, first), idOf(t, second))
	}
	w.client.must(second.AckSync(nats.AckWait(floetest.Patience)))
	w.expectDone(n1, topic)
}

func (s *groupSite) testTermAndReplay(t *testing.T) {
	const topic = "orders.term"
	n1 := s.Nodes[0]
	w := s.goWorker(t, s.Nodes[1], topic)
	s.publish(t, n1, topic, "bad", "good")
	bad := w.expect("bad")
	w.client.must(bad.Term())
	w.finish("good")
	w.expectDone(n1, topic)
	floetest.Eventually(t, floetest.Patience, func() error {
		if list := n1.Must("failed", "list"); !strings.Contains(list, "group/billing") {
			return errors.New("no failed event of the group:\n" + list)
		}
		return nil
	})
	s.Nodes[2].Must("failed", "replay", topic, "group/billing")
	if id := w.finish("bad")["bad"]; id != idOf(t, bad) {
		t.Errorf("the id changed from %s to %s", idOf(t, bad), id)
	}
	w.expectDone(n1, topic)
}

func (s *groupSite) testWildcards(t *testing.T) {
	n1 := s.Nodes[0]
	for _, pattern := range []string{"orders.*.new", "orders.>"} {
		s.publish(t, n1, "orders.eu.new", "eu")
		s.publish(t, s.Nodes[2], "orders.us.new", "us")
		w := s.goWorker(t, n1, pattern)
		w.finish("eu", "us")
		w.expectDone(n1, "orders.eu.new")
		w.expectDone(n1, "orders.us.new")
		w.client.must(w.Unsubscribe())
		w.client.flush()
	}
}

func (s *groupSite) testIcePublisherAndLink(t *testing.T) {
	n1 := s.Nodes[0]
	n1.Must("link", "orders.ice", "orders.linked")
	peers.Publish(t, harness.Service(n1), peers.CPP, "orders.ice", "--op", "say", "--text", "hello", "--count", "1")
	for _, topic := range []string{"orders.ice", "orders.linked"} {
		w := s.goWorker(t, s.Nodes[1], topic)
		m := w.expect("hello")
		idOf(t, m)
		w.client.must(m.Ack())
		w.expectDone(n1, topic)
	}
	n1.Must("unlink", "orders.ice", "orders.linked")
}

// The client's grant allows it to subscribe and unsubscribe, so only the group's own protection stops it.
func (s *groupSite) testIceNamesake(t *testing.T) {
	const topic = "orders.ice"
	n1 := s.Nodes[0]
	s.publish(t, n1, topic, "kept")
	conn, id := harness.DialIce(t, n1), proto.Identity{Category: "IceStorm", Name: "topic." + topic}
	proxyOf := func(identity string) proto.Proxy {
		proxy, err := proto.ParseProxy(identity + ":tcp -h " + n1.IP + " -p 1")
		if err != nil {
			t.Fatal(err)
		}
		return proxy
	}
	other, namesake := proxyOf("group/other"), proxyOf("group/billing")
	if err := errors.Join(conn.Subscribe(id, nil, other, floetest.Patience), conn.Unsubscribe(id, other, floetest.Patience)); err != nil {
		t.Fatal(err)
	}
	if err := conn.Subscribe(id, nil, namesake, floetest.Patience); err == nil || errors.Is(err, ice.ErrNotSent) {
		t.Errorf("subscribing as the group: %v", err)
	}
	if err := conn.Unsubscribe(id, namesake, floetest.Patience); err == nil || !strings.Contains(err.Error(), "floe group remove") {
		t.Errorf("unsubscribing the group: %v", err)
	}
	w := s.goWorker(t, s.Nodes[1], topic)
	w.finish("kept")
	w.expectDone(n1, topic)
}

// A worker drains its connection while it holds events, and while more are waiting. Its successor gets only the others.
func (s *groupSite) testDrain(t *testing.T) {
	const topic = "orders.drain"
	n1, texts := s.Nodes[0], numbered(200)
	s.publish(t, n1, topic, texts...)
	leaving, handled := s.connect(t, s.Nodes[1], s.workerToken), make(chan string, 2*len(texts))
	leaving.SetClosedHandler(func(*nats.Conn) { close(handled) })
	_, err := leaving.QueueSubscribe(topic, "billing", func(m *nats.Msg) {
		if len(handled) == 0 {
			_ = leaving.Drain() // otherwise the connection stays open, and the test fails
		}
		time.Sleep(time.Millisecond) // the work
		handled <- string(m.Data)
		_ = m.Ack() // otherwise the event is repeated
	})
	leaving.must(err)
	floetest.Eventually(t, floetest.Patience, func() error {
		if !leaving.IsClosed() {
			return fmt.Errorf("the worker is %v", leaving.Status())
		}
		return nil
	})
	open := map[string]bool{}
	for _, text := range texts {
		open[text] = true
	}
	for text := range handled {
		if !open[text] {
			t.Errorf("%s was repeated", text)
		}
		delete(open, text)
	}
	w := s.goWorker(t, s.Nodes[2], topic)
	w.finish(slices.Collect(maps.Keys(open))...)
	w.expectDone(n1, topic)
}

func (s *groupSite) testKilledWorker(t *testing.T) {
	const topic = "orders.js"
	n1, texts := s.Nodes[0], numbered(10)
	gotAll := func(lines []string) bool { return len(lines) > len(texts) }
	hanging := s.jsWorker(t, s.Nodes[1], topic, "hang")
	s.publish(t, n1, topic, texts...)
	hanging.WaitFor("all events", gotAll)
	successor := s.jsWorker(t, s.Nodes[2], topic, "ack")
	hanging.Kill()
	successor.WaitFor("all events", gotAll)
	waitGroupBacklog(t, n1, topic, 0)
	successor.Stop()
	if !harness.SameElements(successor.Lines(), hanging.Lines()) {
		t.Errorf("the killed worker printed %q, and its successor %q", hanging.Lines(), successor.Lines())
	}
}

// The killed node has a worker with unanswered events, and a backlog of its own, which waits for the restart.
func (s *groupSite) testKilledNode(t *testing.T) {
	const topic = "orders.failover"
	n1, n2 := s.Nodes[0], s.Nodes[1]
	w := s.goWorker(t, n2, topic)
	floetest.Eventually(t, floetest.Patience, func() error {
		if len(w.client.Servers()) != len(s.Nodes) {
			return fmt.Errorf("the worker knows only %q", w.client.Servers())
		}
		return nil
	})
	want := map[string]string{}
	for _, n := range []*floetest.Node{n1, n2} {
		s.publish(t, n, topic, n.ID)
		want[n.ID] = idOf(t, w.expect(n.ID))
	}
	n2.Kill()
	w.client.waitReconnected()
	got := w.finish("n1")
	n2.Start("--join", s.PeersWithout(n2))
	maps.Copy(got, w.finish("n2"))
	if !maps.Equal(got, want) {
		t.Errorf("the ids changed from %v to %v", want, got)
	}
	w.expectDone(n1, topic)
}

// Both events come from another cluster. The one without InProgress shows that the time is up.
func TestDurableGroupBehindALinkWaitsForAWorkerInProgress(t *testing.T) {
	t.Parallel()
	west, east := floetest.StartNode(t, "n1"), floetest.StartNode(t, "n1", withNATS, "--send-timeout", "3s")
	for _, n := range []*floetest.Node{west, east} {
		n.Must("policy", "set", ">", "--durable", "--retry", "1h")
		n.Must("create", "long", "forgotten")
	}
	west.Must("clusters", "add", "east", east.Peer())
	workers := map[string]groupWorker{}
	for _, topic := range []string{"long", "forgotten"} {
		east.Must("group", "add", topic, "billing")
		west.Must("link", topic, "east/"+topic)
		workers[topic] = joinGroup(connectNATS(t, east), topic)
	}
	busy, idle := workers["long"], workers["forgotten"]
	west.Must("pub", "long", "long")
	long, done := busy.expect("long"), make(chan struct{})
	var working sync.WaitGroup
	working.Go(func() {
		for long.InProgress() == nil {
			select {
			case <-done:
				return
			case <-time.After(100 * time.Millisecond):
			}
		}
	})
	west.Must("pub", "forgotten", "forgotten")
	if id := idOf(t, idle.expect("forgotten")); idle.finish("forgotten")["forgotten"] != id {
		t.Errorf("the repeat lacks the id %s", id)
	}
	close(done)
	working.Wait()
	busy.client.must(long.Ack())
	busy.expectDone(east, "long")
}

// The worker is on another node than the backlog. It refuses one event, which must come again.
func TestWorkerGetsTheBacklogOfItsGroupAfterAKill(t *testing.T) {
	t.Parallel()
	c := floetest.StartCluster(t, 3, withNATS)
	n1 := c.Nodes[0]
	n1.Must("create", "orders")
	n1.Must("policy", "set", "orders", "--durable", "--retry", "1h")
	n1.Must("group", "add", "orders", "billing")
	n1.Must("pub", "orders", "stored")
	n1.Kill()
	n1.Start("--join", c.PeersWithout(n1))
	n1.WaitReady()

	w := joinGroup(connectNATS(t, c.Nodes[1]), "orders")
	refused := w.expect("stored")
	w.client.must(refused.Nak())
	if id := w.finish("stored")["stored"]; id != idOf(t, refused) {
		t.Errorf("the id changed from %s to %s", idOf(t, refused), id)
	}
	w.expectDone(n1, "orders")
}

func TestFailedEventsOfTheLargestSizeAreReplayed(t *testing.T) {
	t.Parallel()
	const topic = "orders.large"
	s := startGroupSite(t, topic)
	n1 := s.Nodes[0]
	w := s.goWorker(t, s.Nodes[1], topic)
	size := int(w.client.MaxPayload())
	texts := append([]string{strings.Repeat("x", size), strings.Repeat("\x00", size), strings.Repeat("\xff", size)}, numbered(20)...)
	s.publish(t, n1, topic, texts...)
	for range texts {
		w.client.must(w.next().Term())
	}
	w.expectDone(n1, topic)
	s.Nodes[2].Must("failed", "replay", topic)
	w.finish(texts...)
	w.expectDone(n1, topic)
}
