package native

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"floe/fsm"
	"floe/scripts/floetest/virtual"
	"floe/topics"
	"floe/transport/delivery"
	"floe/transport/ice/proto"
)

// linkEvents returns events of all forms that a link can bring.
func linkEvents(n int) (events []proto.Event) {
	random := rand.New(rand.NewPCG(1, 1))
	for i := range n {
		e := proto.Event{Operation: []byte(DefaultOperation), Encaps: Payload(fmt.Append(nil, i))}
		switch random.IntN(8) {
		case 0:
			e.Operation = []byte("report")
			e.Mode = proto.ModeIdempotent
		case 1:
			e.Context = proto.NewContext(map[string]string{"cost": fmt.Sprint(i), "a b": "%20\n"})
		case 2:
			e.Encaps = proto.AppendEmptyEncapsulation(nil, proto.Encoding10)
		case 3:
			e.Encaps = Payload([]byte(strings.Repeat("x", random.IntN(4000))))
		}
		events = append(events, e)
	}
	return events
}

// linkOutcome is what the subscribers of two nodes have received, and what the nodes have counted.
type linkOutcome struct {
	Received map[string][]string
	Stats    []Stats
	ByTopic  []map[topics.ID]delivery.Counts
	Arrived  uint64
}

func outcomeOfLink(t *testing.T, deliver func(*delivery.Topic, *delivery.Burst)) (o linkOutcome, frames int) {
	virtual.Test(t, func(t *testing.T) {
		g := newGroup(t, "a", "linked")
		g.do(t, fsm.Link{From: "a", To: "linked"})
		net := newNet(t, g)
		n1, n2 := net.start("n1"), net.start("n2")
		clients := map[string]*testClient{
			"local":      connect(t, n1, "a"),
			"remote":     connect(t, n2, "a"),
			"twice":      connect(t, n2, "a", "*"),
			"second hop": connect(t, n1, "linked"),
			"granted":    limited(t, n1, "granted", "|a", ">"),
			"denied":     limited(t, n1, "denied", "|linked", ">"),
			"revoked":    limited(t, n1, "revoked", "|a", ">"),
		}
		workers := []*testClient{connect(t, n1, "a workers"), connect(t, n1, "a workers")}
		hub := n1.config.Hub.(*delivery.Hub)
		var burst delivery.Burst
		deliver(hub.Topic("a"), &burst)
		burst.Flush()
		virtual.Wait()
		clients["revoked"].Limit(granted("revoked", "|linked"))

		o.Received = map[string][]string{}
		for name, c := range clients {
			for !c.Passed(c.Mark()) {
				o.Received[name] = append(o.Received[name], c.receive(0)...)
			}
		}
		o.Received["workers"] = slices.Concat(workers[0].receive(1), workers[1].receive(1))
		slices.Sort(o.Received["workers"])
		o.Stats = []Stats{n1.Stats(), n2.Stats()}
		o.ByTopic = append(o.ByTopic, n1.ByTopic(), n2.ByTopic())
		o.Arrived = hub.Stats().Incoming
		frames = net.frames(frameBundle) + net.frames(frameLastBundle)
	})
	return o, frames
}

func TestBundledEventsOfALinkHaveTheOutcomeOfSingleOnes(t *testing.T) {
	const n = 1200
	events := linkEvents(n)
	single, _ := outcomeOfLink(t, func(topic *delivery.Topic, b *delivery.Burst) {
		for i := range events {
			ev, _ := delivery.EventFrom(&events[i])
			topic.Deliver(ev, b)
		}
	})
	bundled, frames := outcomeOfLink(t, func(topic *delivery.Topic, b *delivery.Burst) { topic.DeliverToSink(events, b) })

	if diff := cmp.Diff(single, bundled); diff != "" {
		t.Error(diff)
	}
	counts := map[string]int{"local": n, "remote": n, "twice": 2 * n, "granted": n, "workers": n, "second hop": 0, "denied": 0, "revoked": 0}
	for name, want := range counts {
		if got := len(bundled.Received[name]); got != want {
			t.Errorf("%s received %d events, want %d", name, got, want)
		}
	}
	if frames < 5 || frames > 10 {
		t.Errorf("the other node got %d bundles, want one for every %d bytes", frames, bundleBytes)
	}
}

func TestLimitsOfSubscribersDoNotApplyToTheQueueForAnotherNode(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		net := newNet(t, newGroup(t, "a", "b", "c"))
		limit := func(c *Config) { c.QueueEvents = 1000 }
		n1, n2 := net.start("n1", limit), net.start("n2", limit)
		clients := map[string]*testClient{"a": connect(t, n2, "a"), "b": connect(t, n2, "b"), "c": connect(t, n2, "c")}

		net.mu.Lock() // stalls the stream
		for topic := range clients {
			n1.config.Hub.Topic(topic).DeliverToSink(linkEvents(900), nil)
		}
		n1.SetQueue(950, 0)
		net.mu.Unlock()
		for _, c := range clients {
			c.receive(900)
		}
	})
}

func TestSlowSubscriberDoesNotPauseALink(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		n := newNet(t, newGroup(t, "a")).start("n1")
		slow := connect(t, n, "a")
		large := proto.Event{Operation: []byte(DefaultOperation), Encaps: Payload(make([]byte, 2*bundleBytes))}
		began := time.Now()
		n.config.Hub.Topic("a").DeliverToSink(slices.Repeat([]proto.Event{large}, 50), new(delivery.Burst))
		if waited := time.Since(began); waited > 0 {
			t.Errorf("the link waited for %v", waited)
		}
		slow.receive(50)
	})
}

func TestLimitedQueueKeepsTheNewestEventsOfALink(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		n := newNet(t, newGroup(t, "a")).start("n1", func(c *Config) { c.QueueEvents = 32 })
		c := connect(t, n, "a")
		var events []proto.Event
		for _, text := range numbers(100, "%d") {
			events = append(events, proto.Event{Operation: []byte(DefaultOperation), Encaps: Payload([]byte(text))})
		}
		n.config.Hub.Topic("a").DeliverToSink(events, nil)
		c.expect(numbers(100, "0 a %d")[68:]...)
	})
}
