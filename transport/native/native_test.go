package native

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"pgregory.net/rapid"

	"floe/fsm"
	"floe/scripts/floetest/virtual"
	"floe/topics"
	"floe/topics/subject"
	"floe/transport/delivery"
	"floe/transport/ice/proto"
)

func TestPayloadRoundTrip(t *testing.T) {
	for _, n := range []int{0, 1, 254, 255, 70000} {
		data := bytes.Repeat([]byte{7}, n)
		got, ok := Data(Payload(data))
		if !ok || !bytes.Equal(got, data) {
			t.Errorf("%d bytes: got %d bytes, %t", n, len(got), ok)
		}
	}
	if d := cmp.Diff([]byte{8, 0, 0, 0, 1, 1, 1, 'x'}, Payload([]byte("x"))); d != "" {
		t.Error(d)
	}
}

func TestDataRejectsOtherEncapsulations(t *testing.T) {
	for name, b := range map[string][]byte{
		"encoding 1.0":       {8, 0, 0, 0, 1, 0, 1, 'x'},
		"no parameters":      {6, 0, 0, 0, 1, 1},
		"a byte more":        {9, 0, 0, 0, 1, 1, 1, 'x', 0},
		"a byte less":        {8, 0, 0, 0, 1, 1, 2, 'x'},
		"an optional after":  {9, 0, 0, 0, 1, 1, 1, 'x', 0xff},
		"a size in 5 bytes":  {12, 0, 0, 0, 1, 1, 255, 1, 0, 0, 0, 'x'},
		"an int":             {10, 0, 0, 0, 1, 1, 42, 0, 0, 0},
		"an unknown version": {8, 0, 0, 0, 2, 2, 1, 'x'},
		"cut":                {8, 0, 0},
	} {
		if data, ok := Data(b); ok {
			t.Errorf("%s: got %q", name, data)
		}
	}
}

func FuzzData(f *testing.F) {
	f.Add(Payload([]byte("hello")))
	f.Add([]byte{6, 0, 0, 0, 1, 1})
	f.Fuzz(func(t *testing.T, b []byte) {
		if data, ok := Data(b); ok && !bytes.Equal(Payload(data), b) {
			t.Fatalf("%x", b)
		}
	})
}

func FuzzFrame(f *testing.F) {
	f.Add(appendInterest(nil, 3, []topics.ID{1, 1 << 40}))
	f.Add(frameHead(frameAck, 9))
	f.Add(append(frameHead(frameEvent, 1), "tail"...))
	f.Add(frameHead(frameRepeat, 1))
	f.Add(frameHead(frameMissed, 1<<63))
	f.Fuzz(func(t *testing.T, b []byte) {
		p, err := parseFrame(b)
		if err != nil {
			return
		}
		again := append(frameHead(p.kind, p.number), p.tail...)
		if p.kind == frameInterest {
			again = appendInterest(nil, p.number, p.ids)
		}
		if !bytes.Equal(again, b) {
			t.Fatalf("%x became %x", b, again)
		}
	})
}

// next returns the subscriber's next line, or fails the test after a timeout.
func next(t *testing.T, s *Subscriber) Line {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
	defer cancel()
	line, err := s.Next(ctx)
	if err != nil {
		t.Fatal(err)
	}
	return line
}

func subscribe(t *testing.T, n *Native, names ...string) *Subscriber {
	t.Helper()
	s, err := n.Subscribe(t.Context(), names)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(s.Close)
	return s
}

func publish(t *testing.T, n *Native, topic string, m Message) {
	t.Helper()
	if err := n.Publish(t.Context(), topic, m); err != nil {
		t.Fatal(err)
	}
}

// An event reaches another node's subscribers of its topic and of directly linked topics, and is sent only once.
func TestEventIsSentOncePerNode(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		g := newGroup(t, "A", "B", "C")
		g.do(t, fsm.Link{From: "A", To: "B", Cost: 0})
		g.do(t, fsm.Link{From: "B", To: "C", Cost: 0})
		net := newNet(t, g)
		n1, n2 := net.start("n1"), net.start("n2")
		s := subscribe(t, n2, "A", "B", "C")
		second := subscribe(t, n2, "A")
		publish(t, n1, "A", Message{Data: []byte("hello"), Context: map[string]string{"cost": "-3", "k": "v"}})

		want := Received{Topic: "A", Operation: "message", Cost: -3, Context: map[string]string{"cost": "-3", "k": "v"}, Data: []byte("hello")}
		for _, topic := range []string{"A", "B"} {
			want.Topic = topic
			if d := cmp.Diff(&want, next(t, s).Event); d != "" {
				t.Error(d)
			}
		}
		want.Topic = "A"
		if d := cmp.Diff(&want, next(t, second).Event); d != "" {
			t.Error(d)
		}
		if e, r := net.frames(frameEvent), net.frames(frameRepeat); e != 1 || r != 1 {
			t.Errorf("got %d copies and %d repeats, want one each", e, r)
		}

		publish(t, n2, "C", Message{Operation: "op", Data: nil})
		got := next(t, s)
		if got.Event.Topic != "C" || got.Event.Operation != "op" || len(got.Event.Data) != 0 || got.Event.Encapsulation {
			t.Errorf("got %+v", got.Event)
		}
		if e := net.frames(frameEvent); e != 1 {
			t.Errorf("event frames after a local publish = %d, want 1", e)
		}
	})
}

func TestIceEventKeepsItsEncapsulation(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		net := newNet(t, newGroup(t, "A"))
		n1, n2 := net.start("n1"), net.start("n2")
		s := subscribe(t, n2, "A")
		params := []byte{10, 0, 0, 0, 1, 0, 42, 0, 0, 0}
		ev, err := delivery.NewEvent(proto.AppendTail(nil, "tick", 2, nil, params))
		if err != nil {
			t.Fatal(err)
		}
		n1.config.Hub.Topic("A").Publish(ev, nil)
		got := next(t, s).Event
		if !got.Encapsulation || !bytes.Equal(got.Data, params) || got.Operation != "tick" {
			t.Errorf("got %+v", got)
		}
	})
}

func TestBrokenStreamReportsGapAndReconnects(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		net := newNet(t, newGroup(t, "A"))
		n1, n2 := net.start("n1"), net.start("n2")
		s := subscribe(t, n2, "A")
		net.setCut("n1", true)
		if line := next(t, s); !strings.Contains(line.Gap, "node n1 was lost") {
			t.Errorf("got %+v", line)
		}
		publish(t, n1, "A", Message{Data: []byte("lost")})
		net.setCut("n1", false)
		for i := 0; ; i++ {
			publish(t, n1, "A", Message{Data: fmt.Append(nil, i)})
			ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
			line, err := s.Next(ctx)
			cancel()
			if err == nil && line.Event != nil {
				if string(line.Event.Data) == "lost" {
					t.Error("received an event published during the outage")
				}
				return
			}
			if i > 200 {
				t.Fatal("no event after the connection came back")
			}
		}
	})
}

func TestSubscribeDoesNotWaitForUnreachableNode(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		g := newGroup(t, "A")
		net := newNet(t, g)
		n1 := net.start("n1")
		g.do(t, fsm.SetMember{Member: fsm.Member{ID: "n9"}})
		start := time.Now()
		subscribe(t, n1, "A")
		if d := time.Since(start); d >= settleTime {
			t.Errorf("Subscribe took %s, want less than settleTime", d)
		}
	})
}

func TestFullQueueDropsOldestAndReportsCount(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		net := newNet(t, newGroup(t, "A"))
		n := net.start("n1", func(c *Config) { c.QueueEvents = 10 })
		s := subscribe(t, n, "A")
		for i := range 25 {
			publish(t, n, "A", Message{Data: fmt.Append(nil, i)})
		}
		line := next(t, s)
		if line.Missed != 15 || string(line.Event.Data) != "15" {
			t.Errorf("got %+v, want 15 missed and event 15", line)
		}
		for i := 16; i < 25; i++ {
			if line := next(t, s); line.Missed != 0 || string(line.Event.Data) != fmt.Sprint(i) {
				t.Errorf("got %+v, want event %d", line, i)
			}
		}
		if d := cmp.Diff(Stats{Offered: 25, Delivered: 10, Dropped: 15, Subscribers: 1, Topics: 1}, n.Stats()); d != "" {
			t.Error(d)
		}
		n.SetQueue(3, 0) // applies to existing subscribers too
		for i := range 5 {
			publish(t, n, "A", Message{Data: fmt.Append(nil, i)})
		}
		if line := next(t, s); line.Missed != 2 || string(line.Event.Data) != "2" {
			t.Errorf("after the limit was lowered: %+v, want 2 missed and event 2", line)
		}
		want := delivery.Counts{Offered: 30, Delivered: 11, Queued: 2}
		want.Dropped[delivery.QueueFull] = 17
		if got := n.ByTopic()[n.config.Cluster.View().Graph.Topic("A").ID]; got != want {
			t.Errorf("topic counts = %+v, want %+v", got, want)
		}
	})
}

func TestQueueEnforcesByteLimit(t *testing.T) {
	q := newAlone(Config{QueueEvents: 1000, QueueBytes: 10_000}).newQueue(delivery.Owner{}, new(atomic.Uint64))
	ev, err := delivery.NewEvent(proto.AppendTail(nil, "op", 0, nil, Payload(make([]byte, 900))))
	if err != nil {
		t.Fatal(err)
	}
	for range 5000 {
		q.put(item{1, ev}, 0)
	}
	if n := q.len(); n < 5 || n > 10 {
		t.Errorf("queue length = %d, want 5 to 10", n)
	}
}

func TestPushAfterCloseCountsAsDropped(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		g := newGroup(t, "A")
		n := newNet(t, g).start("n1")
		s := subscribe(t, n, "A")
		ev, err := n.config.Hub.NewEvent(mustTail(t, Message{Data: []byte("x")}))
		if err != nil {
			t.Fatal(err)
		}
		w := n.wants.of(s.id("A")) // a publisher may still hold this snapshot after Close
		n.pushLocal(w, s.id("A"), ev)
		s.Close()
		n.pushLocal(w, s.id("A"), ev)
		if got := n.Stats(); got.Offered != 2 || got.Dropped != 2 || got.Queued != 0 {
			t.Errorf("got %+v, want 2 offered and dropped", got)
		}
	})
}

func mustTail(t *testing.T, m Message) []byte {
	t.Helper()
	tail, err := m.tail()
	if err != nil {
		t.Fatal(err)
	}
	return tail
}

func (s *Subscriber) id(name string) topics.ID {
	for id, n := range s.names {
		if n == name {
			return id
		}
	}
	return 0
}

func TestUnknownTopicIsRefused(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		net := newNet(t, newGroup(t, "A"))
		n := net.start("n1")
		var refused *fsm.Refusal
		if _, err := n.Subscribe(t.Context(), []string{"A", "zz"}); !errors.As(err, &refused) || refused.Kind != topics.ErrNoTopic {
			t.Errorf("got %v", err)
		}
		if err := n.Publish(t.Context(), "zz", Message{}); !errors.As(err, &refused) || refused.Kind != topics.ErrNoTopic {
			t.Errorf("got %v", err)
		}
	})
}

func TestPublishRejectsOversizedAndInvalidMessages(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		net := newNet(t, newGroup(t, "A"))
		n := net.start("n1", func(c *Config) { c.MessageSizeMax = 1000 })
		var large *TooLarge
		if err := n.Publish(t.Context(), "A", Message{Data: make([]byte, 1000)}); !errors.As(err, &large) {
			t.Errorf("got %v", err)
		}
		var invalid *Invalid
		if err := n.Publish(t.Context(), "A", Message{Data: []byte("\xff"), Text: true}); !errors.As(err, &invalid) {
			t.Errorf("got %v", err)
		}
	})
}

func TestSubscriberIsNotifiedOfDestroyedTopic(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		g := newGroup(t, "A")
		n := newNet(t, g).start("n1")
		s := subscribe(t, n, "A")
		g.do(t, fsm.DestroyTopic{Name: "A"})
		if line := next(t, s); line.Gap != `topic "A" was destroyed` {
			t.Errorf("got %+v", line)
		}
	})
}

func TestInvalidFrameClosesStream(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		n := newNet(t, newGroup(t, "A")).start("n1")
		for _, b := range [][]byte{{}, {'I'}, append(frameHead(frameInterest, 1), 1), frameHead(frameAck, 1), frameHead('Z', 1)} {
			a, server := newStreams()
			a.out <- b
			if err := n.Serve(t.Context(), "x", server); !errors.Is(err, errFrame) {
				t.Errorf("%x: got %v", b, err)
			}
		}
		for _, b := range [][]byte{frameHead(frameRepeat, 1), append(frameHead(frameEvent, 1), "no tail"...), appendInterest(nil, 1, nil)} {
			a, client := newStreams()
			a.out <- b
			if err := n.readEvents(&inlet{}, client); err == nil {
				t.Errorf("%x: no error", b)
			}
		}
	})
}

func TestStalledPeerDoesNotBlockPublisher(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		net := newNet(t, newGroup(t, "A"))
		n := net.start("n1", func(c *Config) { c.QueueEvents = 10 })
		a, b := newStreams()
		b.out = make(chan []byte) // never read
		a.out <- appendInterest(nil, 1, []topics.ID{n.config.Hub.Topic("A").ID()})
		done := make(chan error)
		go func() { done <- n.Serve(t.Context(), "x", b) }()
		await(t, n, func() bool { return n.Wants(n.config.Hub.Topic("A").ID()) })
		for range 1000 {
			publish(t, n, "A", Message{Data: []byte("x")})
		}
		a.Abort()
		<-done
		if n.Wants(n.config.Hub.Topic("A").ID()) {
			t.Error("Wants = true after the stream closed, want false")
		}
		if got := n.Stats().DroppedBetween; got != 1000 {
			t.Errorf("%d events counted as dropped between the nodes, want 1000", got)
		}
	})
}

// await waits until cond is true, checking it after each change of interest.
func await(t *testing.T, n *Native, cond func() bool) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
	defer cancel()
	for {
		n.mu.Lock()
		changed := n.changed
		n.mu.Unlock()
		if cond() {
			return
		}
		select {
		case <-changed:
		case <-ctx.Done():
			t.Fatal("timed out waiting for the condition")
		}
	}
}

func TestInterestFollowsEachChangeAndLeavesOtherTopicsAlone(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		someTopics := rapid.SliceOfDistinct(rapid.SampledFrom([]topics.ID{1, 2, 3, 1 << 50}), rapid.ID)
		var w interest
		outlets := []*outlet{{node: "a"}, {node: "b"}}
		var subscribers []*Subscriber

		t.Repeat(map[string]func(*rapid.T){
			"subscribe": func(t *rapid.T) {
				s := &Subscriber{names: map[topics.ID]string{}}
				for _, id := range someTopics.Draw(t, "topics") {
					s.names[id] = ""
				}
				w.addSubscriber(s)
				subscribers = append(subscribers, s)
			},
			"close": func(t *rapid.T) {
				if len(subscribers) == 0 {
					t.Skip()
				}
				s := rapid.SampledFrom(subscribers).Draw(t, "subscriber")
				held := w.of(1) // as by a publisher
				was := slices.Clone(held.local)
				w.removeSubscriber(s)
				subscribers = without(subscribers, s)
				if !slices.Equal(held.local, was) {
					t.Fatal("an earlier list has changed")
				}
			},
			"other node": func(t *rapid.T) {
				w.setTopics(rapid.SampledFrom(outlets).Draw(t, "outlet"), slices.Sorted(slices.Values(someTopics.Draw(t, "topics"))))
			},
			"": func(t *rapid.T) {
				var local []topics.ID
				var wanted int64
				for _, id := range []topics.ID{1, 2, 3, 1 << 50} {
					here := slices.DeleteFunc(slices.Clone(subscribers), func(s *Subscriber) bool { return !slices.Contains(s.ids(), id) })
					there := slices.DeleteFunc(slices.Clone(outlets), func(o *outlet) bool { return !slices.Contains(o.ids, id) })
					got := w.of(id)
					remote := slices.SortedFunc(slices.Values(got.remote), func(a, b *outlet) int { return strings.Compare(a.node, b.node) })
					if !slices.Equal(got.local, here) || !slices.Equal(remote, there) {
						t.Fatalf("topic %d has %+v, want %v and %v", id, got, here, there)
					}
					if len(here) > 0 {
						local = append(local, id)
					}
					if !got.isEmpty() {
						wanted++
					}
				}
				if !slices.Equal(w.local, local) || w.topics.Load() != wanted {
					t.Fatalf("the lists are %v and %d, want %v and %d", w.local, w.topics.Load(), local, wanted)
				}
			},
		})
	})
}

// destroying is a cluster that destroys a topic right after a subscriber has looked it up.
type destroying struct {
	Cluster
	afterView atomic.Pointer[func()]
}

func (d *destroying) View() *fsm.View {
	v := d.Cluster.View()
	if after := d.afterView.Swap(nil); after != nil {
		(*after)()
	}
	return v
}

func TestSubscriberIsToldOfATopicThatIsDestroyedWhileItSubscribes(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		g := newGroup(t, "A")
		cluster := &destroying{Cluster: g}
		n := New(Config{Node: "n1", Cluster: cluster, Hub: delivery.New(delivery.Config{Cluster: g})})
		go n.Run(t.Context())
		virtual.Wait()

		cluster.afterView.Store(new(func() {
			if _, err := g.Commit(fsm.DestroyTopic{Name: "A"}); err != nil {
				t.Error(err)
			}
			virtual.Wait() // Run has seen the new graph
		}))
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		if line, err := subscribe(t, n, "A").Next(ctx); !strings.Contains(line.Gap, "destroyed") {
			t.Errorf("got %+v, %v", line, err)
		}
	})
}

func TestConsecutiveEventsShareNothingThatDiffers(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		n := newNet(t, newGroup(t, "A", "B b")).start("n1")
		follower, err := n.Follow(t.Context(), []string{"*"}, nil)
		if err != nil {
			t.Fatal(err)
		}
		defer follower.Close()
		subscriber := subscribe(t, n, "A", "B b")

		one, two := map[string]string{"k": "1"}, map[string]string{"k": "\xff", "cost": "2"}
		typed := []byte{7, 0, 0, 0, 1, 1, 9}
		want := []Received{
			{Topic: "A", Operation: "message", Context: map[string]string{}, Data: []byte("first")},
			{Topic: "A", Operation: "f", Context: one, Data: []byte("a")},
			{Topic: "B b", Operation: "f", Context: one, Data: []byte("b")},
			{Topic: "B b", Operation: "f", Context: one, Data: typed, Encapsulation: true},
			{Topic: "B b", Operation: "g", Context: two, Cost: 2, Data: []byte{}, Mode: 2, RawContext: proto.NewContext(two)},
			{Topic: "B b", Operation: "message", Context: map[string]string{}, Data: []byte("c")},
		}
		for _, r := range want {
			m := Message{Operation: r.Operation, Context: r.Context, Data: r.Data, Encapsulation: r.Encapsulation, Mode: r.Mode}
			if err := n.Publish(t.Context(), r.Topic, m); err != nil {
				t.Fatal(err)
			}
		}

		for name, reader := range map[string]interface {
			Next(context.Context) (Line, error)
			Buffered() bool
		}{"subscriber": subscriber, "follower": follower} {
			for i, r := range want {
				line, err := reader.Next(t.Context())
				if err != nil || reader.Buffered() != (i < len(want)-1) {
					t.Fatalf("%s, event %d: buffered is %v: %v", name, i, reader.Buffered(), err)
				}
				if name == "follower" {
					r.Subject = string(subject.Append(nil, r.Topic))
				}
				if r.RawContext != nil { // a follower's Context is then not exact
					r.Context = line.Event.Context
				}
				if diff := cmp.Diff(r, *line.Event); diff != "" {
					t.Errorf("%s, event %d (-want +got):\n%s", name, i, diff)
				}
			}
		}
	})
}

func TestTopicIsUnwantedOnceItsLastSubscriberHasClosed(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		net := newNet(t, newGroup(t, "A", "B"))
		here, there := net.start("n1"), net.start("n2")
		subscribe(t, here, "B")
		first, second := subscribe(t, here, "A"), subscribe(t, here, "A")
		id := first.id("A")
		for i, s := range []*Subscriber{first, second} {
			s.Close()
			time.Sleep(time.Second)
			if want := i == 0; here.Wants(id) != want || there.Wants(id) != want {
				t.Errorf("after %d have closed, the nodes want the topic: %v and %v", i+1, here.Wants(id), there.Wants(id))
			}
		}
	})
}

func TestSubscriberTakesOneEventAtATimeUnderLimits(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		n := newNet(t, newGroup(t, "A")).start("n1")
		earlier := subscribe(t, n, "A")
		n.SetQueue(10, 0)
		later := subscribe(t, n, "A")
		for range 2 {
			if err := n.Publish(t.Context(), "A", Message{}); err != nil {
				t.Fatal(err)
			}
		}
		for _, s := range []*Subscriber{earlier, later} {
			if _, err := s.Next(t.Context()); err != nil || s.Buffered() {
				t.Errorf("buffered is %v: %v", s.Buffered(), err)
			}
		}
	})
}
