package ice

import (
	"bytes"
	"fmt"
	"io"
	"net"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"floe/scripts/e2e/internal/harness"
	"floe/scripts/floetest"
	"floe/scripts/floetest/needs"
	"floe/scripts/peers"
	"floe/transport/ice/proto"
)

// Any retryCount value is accepted, and none prevents the identity from subscribing again.
func TestMalformedRetryCountsAreAccepted(t *testing.T) {
	t.Parallel()
	n := floetest.StartNode(t, "n1")
	s := harness.Service(n)
	admin(t, s, "create A")
	for i, text := range []string{"abc", "", "10abc", "-2"} {
		proxy := fmt.Sprintf("s%d -t:tcp -h 127.0.0.1 -p 9", i)
		call(t, s, "subscribe", "A", proxy, "retryCount="+text)
		call(t, s, "unsubscribe", "A", proxy)
		call(t, s, "subscribe", "A", proxy, "retryCount=3")
	}
	waitSubscribers(t, []*floetest.Node{n}, "A", "s0", "s1", "s2", "s3")
}

// An identity cannot subscribe twice, whatever its proxy. After it unsubscribes and subscribes again, every node uses
// the new address.
func TestMovedSubscriberMustUnsubscribeFirst(t *testing.T) {
	t.Parallel()
	c := harness.StartThreeNodes(t)
	n1, n2 := harness.Service(c.Nodes[0]), harness.Service(c.Nodes[1])
	admin(t, n1, "create A")
	old := peers.Subscribe(t, n1, peers.CPP, "A", "--identity", "s1", "--mode", "oneway")
	old.Kill()
	for _, proxy := range []string{"s1 -t:tcp -h 127.0.0.1 -p 9", "s1 -o:tcp -h 127.0.0.1 -p 9", "s1 -f facet:tcp -h 127.0.0.1 -p 9"} {
		lines, exit := peers.Call(t, n2, "subscribe", "A", proxy)
		if exit != 1 || !strings.Contains(lines[len(lines)-1], "AlreadySubscribed") {
			t.Errorf("second subscription of %s = %q, want AlreadySubscribed", proxy, lines)
		}
	}
	fresh := peers.Subscribe(t, n2, peers.CPP, "A", "--identity", "s1", "--mode", "oneway", "--again")
	c.WaitSame()
	for _, n := range c.Nodes {
		peers.Publish(t, harness.Service(n), peers.CPP, "A", "--publisher-kind", "local")
	}
	fresh.WaitEvents(len(c.Nodes))
	waitSubscribers(t, c.Nodes, "A", "s1")
}

// Every node serves IceStorm/Finder, and returns a usable topic manager.
func TestFinderOnEveryNode(t *testing.T) {
	t.Parallel()
	c := harness.StartThreeNodes(t)
	admin(t, harness.Service(c.Nodes[0]), "create A")
	c.WaitSame()
	for _, n := range c.Nodes {
		if stdout, stderr, exit := peers.Admin(t, n.Ice(), "topics"); stdout != "A\n" || exit != 0 {
			t.Errorf("%s: exit %d, %q, %q, want exit 0 and topic A", n.ID, exit, stdout, stderr)
		}
		ids := call(t, harness.Service(n), "call", "IceStorm/Finder:"+harness.Endpoint("tcp", n.IP, floetest.IcePort), "ice_ids")
		if text := fmt.Sprintf("%x", "::IceStorm::Finder"); !strings.Contains(ids[0], text) {
			t.Errorf("%s: ice_ids: %q, want ::IceStorm::Finder", n.ID, ids)
		}
	}
}

// Every delivery mode accepts retryCount and delivers all events.
func TestEveryDeliveryModeDeliversAllEvents(t *testing.T) {
	t.Parallel()
	s := harness.Service(floetest.StartNode(t, "n1", "--flush-interval", "200ms"))
	admin(t, s, "create A")
	var subs []*peers.Subscriber
	for _, mode := range []string{"twoway", "ordered", "oneway", "batch", "datagram", "batchdatagram"} {
		subs = append(subs, peers.Subscribe(t, s, peers.CPP, "A", "--mode", mode, "--qos", "retryCount=5"))
	}
	peers.Publish(t, s, peers.CPP, "A", "--count", "50")
	for i, sub := range subs {
		got := seqs(sub.WaitEvents(50))
		if i == 0 { // only twoway may reorder, as it has five calls in flight
			slices.Sort(got)
		}
		for seq, v := range got {
			if v != seq {
				t.Errorf("subscriber %d: event %d at position %d", i, v, seq)
				break
			}
		}
	}
	// The batch came as one burst, one flush interval after its first event.
	if first := subs[3].Events()[0]; first.Latency < 100*time.Millisecond {
		t.Errorf("the first event of a batch came after %v", first.Latency)
	}
}

// If a subscriber's process is up but its Ice object is gone, it is removed from all nodes at once, with one log line.
// Other subscribers stay.
func TestSubscriberWithoutItsObjectIsRemoved(t *testing.T) {
	t.Parallel()
	c := harness.StartThreeNodes(t)
	s := harness.Service(c.Nodes[0])
	admin(t, s, "create A")
	peers.Subscribe(t, s, peers.CPP, "A", "--identity", "gone", "--behaviour", "object-not-exist", "--qos", "retryCount=-1")
	stays := peers.Subscribe(t, s, peers.CPP, "A", "--identity", "stays")
	harness.WaitSubscriberCount(t, c.Nodes, 2)
	peers.Publish(t, s, peers.CPP, "A", "--count", "2", "--publisher-kind", "local")
	waitSubscribers(t, c.Nodes, "A", "stays")
	peers.Publish(t, s, peers.CPP, "A", "--publisher-kind", "local")
	stays.WaitEvents(3)
	const removed = "dead receiver removed"
	c.Nodes[0].WaitLog(removed)
	lines := 0
	for _, n := range c.Nodes {
		lines += strings.Count(n.Log(), removed)
	}
	if lines != 1 {
		t.Errorf("removals in the log = %d, want 1", lines)
	}
}

// While a subscriber with unlimited retries is down, its events are queued up to the limit. They are delivered in order
// if it returns within the discard interval.
func TestReturningSubscriberGetsItsBacklog(t *testing.T) {
	t.Parallel()
	n := floetest.StartNode(t, "n1", "--discard-interval", "20s", "--queue-events", "10")
	s := harness.Service(n)
	admin(t, s, "create A elsewhere")
	at := "tcp -h 127.0.0.1 -p " + freePort(t)
	first := peers.Subscribe(t, s, peers.CPP, "A", "--identity", "s1", "--mode", "oneway", "--endpoints", at, "--qos", "retryCount=-1")
	peers.Publish(t, s, peers.CPP, "A")
	first.WaitEvents(1)
	first.Kill()
	// floe notices the failure only when it sends an event. From then on it queues the events.
	floetest.Eventually(t, floetest.Patience, func() error {
		peers.Publish(t, s, peers.CPP, "A", "--cost", "7")
		if v, err := harness.Metric(n, "floe_topic_receivers_failing", `topic="A"`); v != 1 || err != nil {
			return fmt.Errorf("not seen to fail: %v, %v", v, err)
		}
		return nil
	})
	peers.Publish(t, s, peers.CPP, "A", "--count", "15", "--cost", "8")
	// Restart the same object at the same address, without subscribing it to A again.
	back := peers.Subscribe(t, s, peers.CPP, "elsewhere", "--identity", "s1", "--mode", "oneway", "--endpoints", at)
	if got, want := seqs(back.WaitEvents(10)), []int{5, 6, 7, 8, 9, 10, 11, 12, 13, 14}; !slices.Equal(got, want) {
		t.Errorf("backlog: got %v, want %v", got, want)
	}
	if got := harness.MustMetric(t, n, "floe_events_dropped_total", `reason="queue_full"`); got < 5 {
		t.Errorf("%v dropped, want at least 5", got)
	}
	waitSubscribers(t, []*floetest.Node{n}, "A", "s1")
}

// A dead subscriber is also removed if it gets events only through its per-subscriber publisher.
func TestDeadSubscriberIsRemovedViaPerSubscriberPublisher(t *testing.T) {
	t.Parallel()
	n := floetest.StartNode(t, "n1")
	s := harness.Service(n)
	admin(t, s, "create A")
	refused := "s1 -t:tcp -h 127.0.0.1 -p " + freePort(t)
	publisher := lineValue(t, call(t, s, "subscribe", "A", refused), "publisher")
	call(t, s, "call", publisher, "anything")
	waitSubscribers(t, []*floetest.Node{n}, "A")
}

// A frozen subscriber with unlimited retries uses bounded memory. The events that do not fit are counted as dropped.
func TestFrozenSubscriberUsesBoundedMemory(t *testing.T) {
	needs.Heavy(t)
	t.Parallel()
	const events, size, bound = 7500, 16 << 10, 16 << 20
	n := floetest.StartNode(t, "n1", "--queue-bytes", fmt.Sprint(bound))
	s := harness.Service(n)
	admin(t, s, "create A")
	sub := peers.Subscribe(t, s, peers.CPP, "A", "--qos", "retryCount=-1", "--print", "summary")
	fast := peers.Subscribe(t, s, peers.CPP, "A", "--mode", "oneway", "--print", "summary", "--expect", fmt.Sprint(events))
	sub.Signal(syscall.SIGSTOP)
	// The limit applies to the other subscriber too, so each round fits into its queue.
	const round = 750
	for sent := 0; sent < events; sent += round {
		peers.Publish(t, s, peers.CPP, "A", "--count", fmt.Sprint(round), "--seq-start", fmt.Sprint(sent), "--size", fmt.Sprint(size))
		harness.WaitMetricEqual(t, n, float64(sent+round), "floe_events_delivered_total", `face="ice"`)
	}
	fast.Wait()
	harness.WaitMetricEqual(t, n, 2*events, "floe_events_offered_total", `face="ice"`)
	harness.WaitMetric(t, n, func(v float64) bool { return v <= bound/size }, "floe_events_queued", `face="ice"`)
	// Allow twice the queue limit for the garbage collector, plus some overhead. All events together would take 117
	// MiB.
	if heap := harness.MustMetric(t, n, "go_memstats_heap_alloc_bytes"); heap > 2*bound+16<<20 {
		t.Errorf("the heap has %.0f MB", heap/1e6)
	}
	if got := harness.MustMetric(t, n, "floe_events_dropped_total", `reason="queue_full"`); got < events-bound/size-100 {
		t.Errorf("%v dropped, want nearly %d", got, events)
	}
	if got := fast.Summary("A"); got.Count != events || got.Gaps != 0 {
		t.Errorf("the other subscriber: %+v", got)
	}
	sub.Signal(syscall.SIGCONT)
}

// A full queue either drops its oldest events, or removes the subscriber from all nodes regardless of retryCount.
func TestFullQueueFollowsQueuePolicy(t *testing.T) {
	t.Parallel()
	start := func(policy string) (*floetest.Cluster, peers.Service, *peers.Subscriber) {
		c := harness.StartThreeNodes(t, "--queue-events", "100", "--queue-policy", policy)
		s := harness.Service(c.Nodes[0])
		admin(t, s, "create A")
		sub := peers.Subscribe(t, s, peers.CPP, "A", "--identity", "s1", "--mode", "ordered", "--qos", "retryCount=-1")
		sub.Signal(syscall.SIGSTOP)
		peers.Publish(t, s, peers.CPP, "A", "--count", "300", "--publisher-kind", "local")
		return c, s, sub
	}
	c, _, sub := start("drop-oldest")
	harness.WaitMetricEqual(t, c.Nodes[0], 199, "floe_events_dropped_total", `reason="queue_full"`)
	sub.Signal(syscall.SIGCONT)
	got := seqs(sub.WaitEvents(101))
	if len(got) != 101 || got[0] != 0 || got[1] != 200 || !slices.IsSorted(got) || got[100] != 299 {
		t.Errorf("got %v, want 0, which was being sent, and 200 to 299", got)
	}
	waitSubscribers(t, c.Nodes, "A", "s1")

	c, _, _ = start("remove-subscriber")
	waitSubscribers(t, c.Nodes, "A")
}

func TestHeartbeatsFollowTheIdleTimeout(t *testing.T) {
	t.Parallel()
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	n := floetest.StartNode(t, "n1", "--ice-config", propertiesFile(t, []string{"IceStorm.InstanceName=IceStorm", "Ice.Connection.Server.IdleTimeout=1"}))
	l, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	check(err)
	defer l.Close()
	host, port, _ := net.SplitHostPort(l.Addr().String())
	n.Must("create", "T")
	call(t, harness.Service(n), "subscribe", "T", "s -o:"+harness.Endpoint("tcp", host, port))
	n.Must("pub", "T", "x")
	deadline := time.Now().Add(floetest.Patience)
	check(l.SetDeadline(deadline))
	subscriber, err := l.Accept()
	check(err)
	defer subscriber.Close()
	heartbeat := proto.AppendValidate(nil)
	_, err = subscriber.Write(heartbeat)
	check(err)
	publisher, err := net.Dial("tcp", n.Ice())
	check(err)
	defer publisher.Close()
	for _, conn := range []net.Conn{subscriber, publisher} {
		check(conn.SetDeadline(deadline))
		// At the default period, five heartbeats would take longer than the deadline allows.
		for got := new(bytes.Buffer); bytes.Count(got.Bytes(), heartbeat) < 5; {
			_, err := io.CopyN(got, conn, 1)
			check(err)
		}
	}
}
