package native

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/hashicorp/raft"

	"floe/cluster/wake"
	"floe/fsm"
	"floe/scripts/floetest/fakecluster"
	"floe/scripts/floetest/memnet"
	"floe/scripts/floetest/virtual"
	"floe/transport/delivery"
	"floe/transport/ice/proto"
)

// signalWriter is a Writer that only signals that messages are ready.
type signalWriter struct{ wake.Signal }

func (w signalWriter) Flush() { w.Notify() }

func (w signalWriter) Wake() { w.Notify() }

type testClient struct {
	*Client
	t    *testing.T
	wake wake.Signal
}

// connect returns a client with subscriptions "PATTERN [GROUP]", numbered from 0.
func connect(t *testing.T, n *Native, subscriptions ...string) *testClient {
	c := &testClient{t: t, wake: wake.NewSignal()}
	c.Client = n.Connect("test", signalWriter{c.wake})
	t.Cleanup(c.Close)
	for i, s := range subscriptions {
		c.subscribe(strconv.Itoa(i), s)
	}
	c.Settle()
	return c
}

func (c *testClient) subscribe(id, text string) {
	c.t.Helper()
	subjects, group, _ := strings.Cut(text, " ")
	if err := c.Subscribe(id, subjects, group); err != nil {
		c.t.Fatal(err)
	}
}

func (c *testClient) send(subject string, payloads ...string) {
	for _, p := range payloads {
		c.Publish([]byte(subject), &Msg{Data: []byte(p)})
	}
	c.Flush()
}

// receive returns at least n messages as "ID SUBJECT DATA".
func (c *testClient) receive(n int) (got []string) {
	c.t.Helper()
	for {
		taken := c.Take(nil, math.MaxUint64)
		for _, d := range taken {
			for m := new(Msg); d.Next(m); {
				got = append(got, d.ID+" "+string(d.Subject)+" "+string(m.Data))
			}
		}
		if len(taken) > 0 {
			continue
		}
		if len(got) >= n {
			return got
		}
		select {
		case <-c.wake:
		case <-time.After(30 * time.Second):
			c.t.Fatalf("got %d of %d messages", len(got), n)
		}
	}
}

func (c *testClient) expect(want ...string) {
	c.t.Helper()
	if d := cmp.Diff(want, c.receive(len(want))); d != "" {
		c.t.Error(d)
	}
}

func numbers(n int, format string) (all []string) {
	for i := range n {
		all = append(all, fmt.Sprintf(format, i))
	}
	return all
}

func TestEventsGoOnlyToNodesWithInterest(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		net := newNet(t, newGroup(t, "a.b"))
		n1, n2, n3 := net.start("n1"), net.start("n2"), net.start("n3")
		from := connect(t, n1)
		from.send("a.b", "unheard")
		net.mu.Lock()
		if len(net.open) > 0 {
			t.Errorf("%d streams without a subscriber", len(net.open))
		}
		net.mu.Unlock()
		first, second, other := connect(t, n2, "a.*"), connect(t, n2, "a.>"), connect(t, n3, "x")
		from.send("a.b", "1", "2")
		from.send("x", "3")
		first.expect("0 a.b 1", "0 a.b 2")
		second.expect("0 a.b 1", "0 a.b 2")
		other.expect("0 x 3")
		if got := net.frames(frameBundle) + net.frames(frameLastBundle); got != 2 {
			t.Errorf("bundles sent = %d, want 2 (one to each node)", got)
		}
		id := n1.config.Hub.Topic("a.b").ID()
		if _, nodes := n1.Interest(id); !slices.Equal(nodes, []string{"n2"}) || n2.ByTopic()[id].Delivered != 4 {
			t.Errorf("interest at %v, counts %+v", nodes, n2.ByTopic())
		}
		for _, c := range []*testClient{first, second, other} {
			c.Close()
		}
		await(t, n1, func() bool {
			n1.mu.Lock()
			defer n1.mu.Unlock()
			return len(n1.outlets)+n1.subjects.Len() == 0
		})
	})
}

func TestQueueGroupSpansNodes(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		net := newNet(t, newGroup(t))
		n1, n2, n3 := net.start("n1"), net.start("n2"), net.start("n3")
		members := []*testClient{connect(t, n1, "job g"), connect(t, n2, "job g"), connect(t, n2, "job g"), connect(t, n3, "* g")}
		otherGroup := connect(t, n1, "job h")
		connect(t, n1).send("job", numbers(100, "%02d")...)
		var got []string
		for _, m := range members {
			got = append(got, m.receive(25)...)
		}
		slices.Sort(got)
		if d := cmp.Diff(numbers(100, "0 job %02d"), got); d != "" {
			t.Error(d)
		}
		otherGroup.expect(got...)
	})
}

func TestQueueGroupRedeliversWhenChosenMemberLeaves(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		net := newNet(t, newGroup(t))
		n1, n2 := net.start("n1"), net.start("n2")
		stays, leaves := connect(t, n1, "job g"), connect(t, n2, "job g")
		leaves.Unsubscribe("0", 1)
		connect(t, n1).send("job", numbers(10, "%d")...)
		got := append(stays.receive(9), leaves.receive(1)...)
		slices.Sort(got)
		if d := cmp.Diff(numbers(10, "0 job %d"), got); d != "" {
			t.Error(d)
		}
	})
}

func TestRequestDoesNotOvertakeItsInbox(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		net := newNet(t, newGroup(t))
		n1, n2 := net.start("n1", func(c *Config) {
			open := c.Open
			c.Open = func(ctx context.Context, node string) (Stream, error) {
				time.Sleep(50 * time.Millisecond)
				return open(ctx, node)
			}
		}), net.start("n2")
		service, caller := connect(t, n2, "ask"), connect(t, n1)
		for _, inbox := range numbers(50, "inbox.%d") {
			caller.subscribe("r", inbox)
			caller.Unsubscribe("r", 1)
			caller.send("ask", inbox)
			service.expect("0 ask " + inbox)
			service.send(inbox, "answer")
			caller.expect("r " + inbox + " answer")
		}
	})
}

func TestStartedNodeLearnsSubscriptions(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		g := newGroup(t)
		net := newNet(t, g)
		g.do(t, fsm.SetMember{Member: fsm.Member{ID: "n2"}})
		c := connect(t, net.start("n1"), "a")
		n2 := net.start("n2")
		n2.Announce(t.Context(), []string{"n1", "down"})
		connect(t, n2).send("a", "first")
		c.expect("0 a first")
	})
}

func TestQueuedMessagesKeepTheirOrderAndSubscription(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		c := connect(t, newNet(t, newGroup(t)).start("n1"), "a", ">")
		c.send("a", "1", "2")
		c.Unsubscribe("0", 0)
		c.subscribe("new", "b")
		c.expect("0 a 1", "1 a 1", "0 a 2", "1 a 2")
	})
}

func TestSubscriptionLimits(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		n := newNet(t, newGroup(t)).start("n1")
		long := strings.Repeat("x", 256*(maxClientSubscriptions/2500-1)) // 2,500 of these reach a client's limit
		for range maxNodeSubscriptions / maxClientSubscriptions {
			c := connect(t, n, slices.Repeat([]string{long}, 2500)...)
			if err := c.Subscribe("more", "a", ""); !errors.Is(err, ErrTooManySubscriptions) {
				t.Fatalf("beyond the client's limit: %v", err)
			}
		}
		if err := connect(t, n).Subscribe("more", "a", ""); !errors.Is(err, ErrTooManySubscriptions) {
			t.Fatalf("beyond the node's limit: %v", err)
		}
	})
}

func TestClientBacklogIsCountedInEvents(t *testing.T) {
	const events = 12000
	for name, c := range map[string]struct {
		spool int64
		limit int
	}{"spooled": {64 << 20, 0}, "no spool": {0, 0}, "small spool": {256 << 10, 0}, "limited": {64 << 20, 9000}} {
		memnet.Run(t, name, func(t *testing.T) {
			budget := delivery.NewBudget(delivery.BudgetConfig{Memory: 1 << 20, SpoolDir: t.TempDir(), SpoolBytes: c.spool, Stall: time.Minute})
			if err := budget.Open(); err != nil {
				t.Fatal(err)
			}
			defer budget.Close()
			g := newGroup(t, "a")
			n := New(Config{Cluster: g, Hub: delivery.New(delivery.Config{Cluster: g, Opener: noIceOpener{}, Budget: budget}), QueueEvents: c.limit})
			client := connect(t, n, "a")
			for part := range slices.Chunk(numbers(events, "%0200d"), 50) {
				client.send("a", part...)
			}
			var got []string
			for n.Stats().Queued > 0 {
				got = append(got, client.receive(1)...)
			}
			s := n.Stats()
			if !slices.IsSorted(got) || s.Offered != events || int(s.Delivered) != len(got) || int(s.Dropped) != events-len(got) || (s.Dropped == 0) != (name == "spooled") {
				t.Errorf("received %d, in order %t, counted %+v", len(got), slices.IsSorted(got), s)
			}
			virtual.Wait() // a block stays charged while it is being written to the spool
			if used, _ := budget.Memory(); used != 0 {
				t.Errorf("%d bytes are still charged", used)
			}
		})
	}
}

func TestPublisherSeesLinkChanges(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		g := newGroup(t, "A", "B")
		c := connect(t, newNet(t, g).start("n1"), "B")
		c.send("A", "before")
		g.do(t, fsm.Link{From: "A", To: "B"})
		c.send("A", "linked")
		g.do(t, fsm.DestroyTopic{Name: "A"})
		c.send("A", "after")
		c.expect("0 B linked")
	})
}

func TestHeadersConvertToAndFromContext(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		g := newGroup(t, "A", "B b", "C")
		g.do(t, fsm.Link{From: "A", To: "B b"})
		g.do(t, fsm.Link{From: "A", To: "C", Cost: 1})
		n := newNet(t, g).start("n1")
		c, stream := connect(t, n, ">"), subscribe(t, n, "B b")

		const header = "NATS/1.0\r\ncost:2\r\nk: \xff \r\nk: again\r\nFloe-Operation: tick\r\nFloe-Encapsulation: true\r\n\r\n"
		c.Publish([]byte("A"), &Msg{Data: []byte(header + "hi"), Header: len(header)})
		c.Flush()
		c.expect("0 A "+header+"hi", "0 B%20b "+header+"hi")
		want := &Received{Topic: "B b", Operation: "tick", Cost: 2, Context: map[string]string{"cost": "2", "k": "\uFFFD"}, Data: []byte("hi")}
		if d := cmp.Diff(want, next(t, stream).Event); d != "" {
			t.Error(d)
		}

		publish(t, n, "C", Message{Data: []byte("plain")})
		publish(t, n, "C", Message{Context: map[string]string{"": "", "Floe-Mode": "2", "a: b": " x\r\ny"}})
		c.expect("0 C plain", "0 C NATS/1.0\r\n%: \r\n%46loe-Mode: 2\r\na%3A%20b: %20x%0D%0Ay\r\n\r\n")
	})
}

func TestIceEventRoundTripsThroughMessage(t *testing.T) {
	tail := proto.AppendTail(nil, "tick", proto.ModeIdempotent, proto.NewContext(map[string]string{"k": "v"}), []byte{10, 0, 0, 0, 1, 0, 42, 0, 0, 0})
	m := new(converter).message(&delivery.Event{Tail: tail})
	if d := cmp.Diff(tail, new(converter).event(&m).Tail); d != "" {
		t.Error(d)
	}
}

// FuzzHeader checks that any header block converts to a valid event, and that event back to a valid header block.
func FuzzHeader(f *testing.F) {
	f.Add([]byte("NATS/1.0 503\r\na: b\rc\r\nFloe-Encapsulation: true\r\n\r\n"), Payload(nil))
	f.Fuzz(func(t *testing.T, header, payload []byte) {
		ev := new(converter).event(&Msg{Data: slices.Concat(header, payload), Header: len(header)})
		if _, err := proto.ParseTail(ev.Tail); err != nil {
			t.Fatal(err)
		}
		m := new(converter).message(ev)
		for _, line := range strings.Split(strings.TrimSuffix(string(m.Data[:m.Header]), "\r\n\r\n"), "\r\n")[1:] {
			if strings.Index(line, ": ") < 1 || strings.ContainsAny(line, "\r\n") {
				t.Fatalf("line %q", line)
			}
		}
	})
}

func FuzzBundlesAndPatterns(f *testing.F) {
	f.Add(envelope{[]byte("a"), []byte("g"), 1}.bundle([]Msg{{[]byte("r"), []byte("data"), 2}}).Tail)
	f.Add([]byte("\x00\x03\x00\x01\x00\x00\x00\x02a.*g"))
	f.Fuzz(func(t *testing.T, b []byte) {
		n, o := newAlone(Config{}), &outlet{patterns: map[pattern]*subscription{}}
		o.queue = n.newQueue(delivery.Owner{}, &n.counts.between)
		for _, err := range []error{(&router{native: n}).receive(0, b), n.applyPatterns(o, b), o.applyPauses(b, 0)} {
			if err != nil && !errors.Is(err, errFrame) {
				t.Fatal(err)
			}
		}
		if n.dropOutlet(o); n.subjects.Len() != 0 {
			t.Fatal("patterns outlive their stream")
		}
	})
}

func TestQueueGroupIsMatchedOnceAndSharesEvenly(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		n := newNet(t, newGroup(t, "job")).start("n1")
		c, from := connect(t, n, slices.Repeat([]string{"job g"}, 1000)...), connect(t, n)
		for id := 0; id < 1000; id += 2 {
			c.Unsubscribe(strconv.Itoa(id), 0)
		}
		here, _ := n.Interest(n.config.Hub.Topic("job").ID())
		if matched := len(n.subjects.Match(nil, []byte("job"))); matched != 1 || here != 500 {
			t.Errorf("%d matches for %d members, want 1 for 500", matched, here)
		}
		from.send("job", slices.Repeat([]string{"x"}, 500)...)
		if got := slices.Compact(slices.Sorted(slices.Values(c.receive(500)))); len(got) != 500 {
			t.Errorf("%d members received the 500 messages, want 500", len(got))
		}
		for range 500 {
			from.send("job", "x")
		}
		if got := slices.Compact(slices.Sorted(slices.Values(c.receive(500)))); len(got) < 250 {
			t.Errorf("%d members received 500 single messages, want about 316", len(got))
		}
		if c.Close(); n.subjects.Len()+len(n.groups) != 0 {
			t.Error("the group outlives its members")
		}
	})
}

func TestQueueGroupSkipsMembersThatRefuse(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		n := newNet(t, newGroup(t)).start("n1")
		from := connect(t, n, slices.Repeat([]string{"job g"}, 20)...)
		from.NoEcho = true
		if from.Publish([]byte("job"), &Msg{Reply: []byte("r")}) {
			t.Error("a request reached its publisher, which wants no echo")
		}
		for range 50 {
			once := connect(t, n, slices.Repeat([]string{"job g"}, 10)...)
			for id := range 10 {
				once.Unsubscribe(strconv.Itoa(id), 1)
			}
			from.send("job", numbers(10, "%d")...)
			once.receive(10)
		}
		from.expect()
	})
}

func TestGroupMemberWithSecondSubscriptionReceivesInOrder(t *testing.T) {
	for _, members := range []int{1, 100} {
		virtual.Test(t, func(t *testing.T) {
			c := connect(t, newNet(t, newGroup(t)).start("n1"), append(slices.Repeat([]string{"a g"}, members), "a")...)
			c.send("a", "1", "2")
			order := ""
			for _, m := range c.receive(4) {
				order += m[len(m)-1:]
			}
			if order != "1122" {
				t.Errorf("%d members: order = %s, want 1122", members, order)
			}
		})
	}
}

func BenchmarkQueueGroupRequest(b *testing.B) {
	for _, members := range []int{1, 100, 10_000} {
		b.Run(fmt.Sprint(members), func(b *testing.B) {
			g := &group{fakecluster.New(fsm.New(fsm.Config{}))}
			n := New(Config{Cluster: g, Hub: delivery.New(delivery.Config{Cluster: g})})
			c := n.Connect("", signalWriter{wake.NewSignal()})
			for id := range members {
				if err := c.Subscribe(strconv.Itoa(id), "job", "g"); err != nil {
					b.Fatal(err)
				}
			}
			subject, m, taken := []byte("job"), &Msg{Reply: []byte("r")}, []Delivery(nil)
			for b.Loop() {
				c.Publish(subject, m)
				c.Flush()
				taken = c.Take(taken[:0], math.MaxUint64)
			}
		})
	}
}

func TestRandomTopicIDReachesTheRightSubscriptionAndCounters(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		g := &group{fakecluster.New(fsm.New(fsm.Config{}))}
		g.do(t, fsm.Init{ClusterID: "c", Instance: "IceStorm", Version: fsm.ProgramVersion})
		create, err := fsm.Command{Request: fsm.RequestID{8: 0xab, 9: 0xcd, 14: 0xef}, Op: fsm.CreateTopic{Name: "a"}}.Encode()
		if err != nil {
			t.Fatal(err)
		}
		id := g.Apply(&raft.Log{Index: 2, Data: create}).(fsm.Result).Topic
		net := newNet(t, g)
		n1, n2 := net.start("n1"), net.start("n2")
		to := connect(t, n2, "x", "a")
		connect(t, n1).send("a", "1")
		to.expect("1 a 1")
		if id <= topicMask || n2.ByTopic()[id].Delivered != 1 {
			t.Errorf("id %d, counts %+v", id, n2.ByTopic())
		}
		if got := n2.ByTopic(id & topicMask); len(got) > 0 {
			t.Errorf("another id with the same low bits has %+v", got)
		}
	})
}
