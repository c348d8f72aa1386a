package ice

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"floe/scripts/e2e/internal/harness"
	"floe/scripts/floetest"
	"floe/scripts/floetest/needs"
	"floe/scripts/peers"
	"floe/scripts/suite/ice"
	"floe/transport/http/api"
	"floe/transport/ice/proto"
)

// All topics, links, costs, subscribers and QoS settings survive a kill of all nodes, and every node delivers events.
func TestGraphSurvivesKillOfAllNodes(t *testing.T) {
	t.Parallel()
	c := harness.StartThreeNodes(t, "--flush-interval", "50ms")
	s := harness.Service(c.Nodes[0])
	names := []string{"t1", "t2", "t3", "t4", "t5"}
	admin(t, s, "create "+strings.Join(names, " "), "link t1 t2 3; link t2 t3 0; link t3 t4 -2; link t4 t5 0; link t5 t1 7")
	var subs []*peers.Subscriber
	for _, mode := range []string{"oneway", "batch"} {
		subs = append(subs, peers.Subscribe(t, s, peers.CPP, strings.Join(names, ","), "--mode", mode, "--identity", mode,
			"--qos", "retryCount=4", "--qos", "connectionCached=1"))
	}
	links, all := harness.List[api.Link](c.Nodes[0], t, "links"), harness.List[api.Subscriber](c.Nodes[0], t, "subscribers")
	c.Kill()
	harness.Restart(t, c)
	for _, n := range c.Nodes {
		if diff := cmp.Diff(links, harness.List[api.Link](n, t, "links")); diff != "" {
			t.Errorf("%s: links (-before +after):\n%s", n.ID, diff)
		}
		if diff := cmp.Diff(all, harness.List[api.Subscriber](n, t, "subscribers")); diff != "" {
			t.Errorf("%s: subscribers (-before +after):\n%s", n.ID, diff)
		}
	}
	for i, name := range names {
		peers.Publish(t, harness.Service(c.Nodes[i%3]), peers.CPP, name, "--cost", "100", "--publisher-kind", "local")
	}
	// Each topic gets its own event, plus the events that cross links of cost 0.
	want := []string{"t1", "t2", "t3", "t3", "t4", "t5", "t5"}
	for _, sub := range subs {
		var got []string
		for _, e := range sub.WaitEvents(len(want)) {
			got = append(got, e.Topic)
		}
		slices.Sort(got)
		if !slices.Equal(got, want) {
			t.Errorf("got %v, want %v", got, want)
		}
	}
}

// If a subscriber moves while a node is down, that node later delivers only to the new address.
func TestRestartedNodeUsesSubscribersNewAddress(t *testing.T) {
	t.Parallel()
	c := harness.StartThreeNodes(t)
	n1, n3 := c.Nodes[0], c.Nodes[2]
	admin(t, harness.Service(n1), "create A")
	old := peers.Subscribe(t, harness.Service(n1), peers.CPP, "A", "--identity", "s1", "--mode", "oneway")
	n3.Stop()
	fresh := peers.Subscribe(t, harness.Service(n1), peers.CPP, "A", "--identity", "s1", "--again", "--qos", "retryCount=3")
	harness.Restart(t, c)
	floetest.Eventually(t, floetest.Patience, func() error {
		if c.WaitLeader() == n3 {
			return nil
		}
		if o := n1.Floe("transfer", n3.ID); o.Exit != 0 {
			return fmt.Errorf("%v", o)
		}
		return fmt.Errorf("%s does not lead yet", n3.ID)
	})
	peers.Publish(t, harness.Service(n3), peers.CPP, "A", "--count", "3", "--publisher-kind", "local")
	fresh.WaitEvents(3)
	if got := old.Events(); len(got) > 0 {
		t.Errorf("the old endpoint got %d events", len(got))
	}
}

// The node that is down holds the only sign that the subscriber has durable events.
func TestSubscriberMovesAfterItsPolicyHasEndedWhileItsBacklogIsOffline(t *testing.T) {
	t.Parallel()
	c := harness.StartThreeNodes(t)
	n, holder := c.WaitLeader(), c.Followers()[0]
	n.Must("create", "A")
	n.Must("policy", "set", "A", "--durable")
	call(t, harness.Service(n), "subscribe", "A", "s1:tcp -h 127.0.0.1 -p 9")
	c.WaitSame()
	peers.Publish(t, harness.Service(holder), peers.CPP, "A", "--count", "3", "--publisher-kind", "local", "--mode", "twoway")
	holder.Kill()
	n.Must("policy", "remove", "A", "--yes")
	moved := peers.Subscribe(t, harness.Service(n), peers.CPP, "A", "--identity", "s1")
	harness.Restart(t, c)
	moved.WaitEvents(3)
}

// Without quorum, a subscribe call fails in bounded time. Once quorum is back, the same identity can subscribe exactly
// once, and no node needs a restart.
func TestSubscribeFailsWithoutQuorumAndWorksAfterwards(t *testing.T) {
	t.Parallel()
	c := harness.StartThreeNodes(t)
	leader, followers := c.WaitLeader(), c.Followers()
	s := harness.Service(leader)
	admin(t, s, "create A")
	const proxy = "s1 -o:tcp -h 127.0.0.1 -p 9"
	for _, n := range followers {
		n.Signal(syscall.SIGSTOP)
	}
	var lines []string
	var exit int
	d := harness.Duration(func() { lines, exit = peers.Call(t, s, "subscribe", "A", proxy) })
	failure := lines[len(lines)-1]
	floetest.CheckTime(t, "the refusal", d, 25*time.Second)
	if exit != 1 || !strings.Contains(failure, "1 of 3 voters reachable") && !strings.Contains(failure, "unknown") {
		t.Errorf("after %v: exit %d, %q, want exit 1 for lack of quorum or an unknown outcome", d, exit, failure)
	}
	for _, n := range followers {
		n.Signal(syscall.SIGCONT)
	}
	c.WaitLeader()
	c.WaitVoters(3)
	lines, exit = peers.Call(t, s, "subscribe", "A", proxy)
	if exit != 0 && !strings.Contains(lines[len(lines)-1], "AlreadySubscribed") {
		t.Errorf("with quorum again: %q", lines)
	}
	waitSubscribers(t, c.Nodes, "A", "s1")
	call(t, s, "unsubscribe", "A", proxy)
	call(t, s, "subscribe", "A", proxy)
	waitSubscribers(t, c.Nodes, "A", "s1")
}

// Destroying a topic races with subscribing to it and linking it, on three different nodes. No trace of the topic
// remains, even after all nodes restart.
func TestDestroyRacesWithSubscribeAndLink(t *testing.T) {
	needs.Heavy(t)
	t.Parallel()
	const rounds = 200
	c := harness.StartThreeNodes(t)
	names := []string{}
	for i := range rounds {
		names = append(names, fmt.Sprintf("t%d", i))
	}
	admin(t, harness.Service(c.Nodes[0]), "create u v "+strings.Join(names, " "))
	call(t, harness.Service(c.Nodes[0]), "subscribe", "v", "s1 -o:tcp -h 127.0.0.1 -p 9")
	c.WaitSame()
	admin(t, harness.Service(c.Nodes[1]), "destroy v")
	c.WaitSame()
	conns := []*ice.Conn{harness.DialIce(t, c.Nodes[0]), harness.DialIce(t, c.Nodes[1])}
	linker := c.Nodes[2].Client(floetest.Patience)
	subscriber, err := proto.ParseProxy("s1 -o:tcp -h 127.0.0.1 -p 9")
	if err != nil {
		t.Fatal(err)
	}
	subscribed, linked := 0, 0
	for _, name := range names {
		topic := proto.Identity{Category: "IceStorm", Name: "topic." + name}
		var destroyed, subscription, link error
		var racers sync.WaitGroup
		racers.Go(func() {
			_, destroyed = conns[0].Call(ice.Request{Identity: topic, Operation: "destroy"}, floetest.Patience)
		})
		racers.Go(func() { subscription = conns[1].Subscribe(topic, nil, subscriber, floetest.Patience) })
		racers.Go(func() {
			_, link = linker.Link(context.Background(), api.NewLink{From: name, To: "u"})
		})
		racers.Wait()
		if destroyed != nil {
			t.Fatalf("destroy %s: %v", name, destroyed)
		}
		if subscription == nil {
			subscribed++
		}
		if link == nil {
			linked++
		}
	}
	t.Logf("of %d rounds %d subscribed and %d linked before the topic was destroyed", rounds, subscribed, linked)
	checkOnlyU := func() {
		t.Helper()
		defer logReplicas(t, c)
		c.WaitSame()
		for _, n := range c.Nodes {
			if got := n.Must("topics") + n.Must("links") + n.Must("subscribers"); got != "u\n" {
				t.Errorf("%s: topics, links and subscribers: got %q, want only u", n.ID, got)
			}
		}
	}
	checkOnlyU()
	c.Kill()
	harness.Restart(t, c)
	checkOnlyU()
}

// logReplicas logs each node's local replica if the test failed.
func logReplicas(t *testing.T, c *floetest.Cluster) {
	if !t.Failed() {
		return
	}
	for _, n := range c.Running() {
		status, err := n.Status()
		_, graph := floetest.Get(n.HTTP(), "/v1/graph?stale=1")
		_, subscribers := floetest.Get(n.HTTP(), "/v1/subscribers?stale=1")
		t.Logf("%s: index %d, digest %s (%v)\n%s\n%s", n.ID, status.AppliedIndex, status.Digest, err, graph, subscribers)
	}
}

// A node stops within --stop-timeout even if calls to unresponsive hosts are in flight.
func TestUnresponsiveSubscribersDoNotBlockStop(t *testing.T) {
	t.Parallel()
	n := floetest.StartNode(t, "n1", "--stop-timeout", "2s")
	s := harness.Service(n)
	admin(t, s, "create A")
	host, port := blackholeAddress(t)
	for i := range 20 {
		call(t, s, "subscribe", "A", fmt.Sprintf("s%d -t:%s", i, harness.Endpoint("tcp", host, port)), "retryCount=-1")
	}
	peers.Publish(t, s, peers.CPP, "A", "--count", "10")
	floetest.CheckTime(t, "the stop", harness.Duration(n.Stop), 20*time.Second) // the calls are retried forever
	if !strings.Contains(n.Log(), "200 events were left undelivered") {
		t.Errorf("the log lacks the count of undelivered events:\n%s", n.Tail())
	}
}
