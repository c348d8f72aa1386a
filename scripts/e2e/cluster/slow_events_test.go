package cluster

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"floe/scripts/floetest"
	"floe/scripts/floetest/needs"
	"floe/scripts/suite/lab"
	"floe/transport/http/api"
)

// The leader sends 20 Mbit/s of events through a 1 Mbit/s interface. Heartbeats still get through, so it stays leader,
// and the subscriber on another node learns how many events it missed.
func TestEventsOnSlowLinkDoNotStarveHeartbeats(t *testing.T) {
	needs.Soak(t, "long") // a slow machine causes an election
	l := newLab(t, lab.Config{Nodes: 3, Binary: floetest.Binary()})
	for _, n := range l.Nodes {
		if err := errors.Join(n.Congestion("reno"), n.Start()); err != nil { // every kernel has Reno, and it fills queues
			t.Fatal(err)
		}
	}
	waitOutput(t, l, l.Nodes[1], "members --json", `"voter": true`, 3)
	clients := map[string]*hostClient{}
	for _, n := range l.Nodes {
		clients[n.Name] = newHostClient(t, n)
	}
	before := clients["n2"].status(t)
	leader, err := l.Node(before.Leader)
	if err != nil {
		t.Fatal(err)
	}
	at, far := clients[leader.Name], clients[l.Others([]string{leader.Name})[0]]
	at.post(t, "/v1/topics", api.NewTopic{Name: "T"})
	stats := far.subscribe(t, "T")
	flood := startFlood(at)
	waitUntil(t, "events", func() bool { return stats.received.Load() > 100 })
	shape(t, leader, "1mbit")
	<-time.After(15 * time.Second) // how long the link is slow
	count, offered := stats.received.Load(), flood.published.Load()
	dropped, err := leader.Dropped()
	if err != nil {
		t.Fatal(err)
	}
	shape(t, leader, "")
	waitUntil(t, "more events", func() bool { return stats.received.Load() > count+100 })
	flood.stop(t)
	waitUntil(t, "the last events", func() bool {
		return stats.received.Load()+stats.missed.Load() >= flood.published.Load()
	})
	t.Logf("%d published, %d received (%d over the slow link), %d missed; the interface dropped %d packets", flood.published.Load(), stats.received.Load(), count, stats.missed.Load(), dropped)
	if got, want := stats.received.Load()+stats.missed.Load(), flood.published.Load(); got != want {
		t.Errorf("%d events received or missed, %d published", got, want)
	}
	if offered < count+100 {
		t.Errorf("%d of %d events arrived at once: the link was not slow", count, offered)
	}
	if gap := stats.gap.Load(); gap != nil {
		t.Errorf("the stream broke: %s", *gap)
	}
	if dropped > 5 {
		t.Errorf("the interface dropped %d packets, possibly heartbeats: events fill its queue", dropped)
	}
	after := far.status(t)
	if after.Leader != before.Leader || after.Term != before.Term {
		t.Errorf("leader %s in term %d, before %s in term %d", after.Leader, after.Term, before.Leader, before.Term)
	}
}

func shape(t *testing.T, n *lab.Node, rate string) {
	t.Helper()
	if err := n.Shape(rate); err != nil {
		t.Fatal(err)
	}
}

// streamStats counts what an HTTP subscriber receives.
type streamStats struct {
	received, missed atomic.Uint64
	gap              atomic.Pointer[string]
}

func (h *hostClient) subscribe(t *testing.T, topic string) *streamStats {
	t.Helper()
	ctx, cancel := context.WithCancel(t.Context())
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, h.base+"/v1/events?topic="+topic, nil)
	if err != nil {
		t.Fatal(err)
	}
	answer, err := h.http.Do(r)
	if err != nil {
		t.Fatal(err)
	}
	stats := &streamStats{}
	var reader sync.WaitGroup
	t.Cleanup(func() {
		cancel()
		reader.Wait()
	})
	reader.Go(func() {
		defer answer.Body.Close()
		for lines := json.NewDecoder(answer.Body); ; {
			var ev api.Event
			if lines.Decode(&ev) != nil {
				return
			}
			stats.record(ev)
		}
	})
	return stats
}

func (h *streamStats) record(ev api.Event) {
	h.missed.Add(ev.Missed)
	if ev.Gap != "" {
		h.gap.Store(&ev.Gap)
	}
	if ev.Received != nil {
		h.received.Add(1)
	}
}

// floodPublisher publishes 4 KB events at 20 Mbit/s.
type floodPublisher struct {
	published atomic.Uint64
	over      chan struct{}
	ended     chan error
}

func startFlood(at *hostClient) *floodPublisher {
	f := &floodPublisher{over: make(chan struct{}), ended: make(chan error, 1)}
	go func() { f.ended <- f.run(at) }()
	return f
}

func (f *floodPublisher) run(at *hostClient) error {
	event := api.Publish{Topic: "T", Data: make([]byte, 4096)}
	tick := time.NewTicker(time.Second / 600)
	defer tick.Stop()
	for {
		select {
		case <-f.over:
			return nil
		case <-tick.C:
		}
		if err := at.send("/v1/events", event); err != nil {
			return err
		}
		f.published.Add(1)
	}
}

func (f *floodPublisher) stop(t *testing.T) {
	t.Helper()
	close(f.over)
	if err := <-f.ended; err != nil {
		t.Fatal(err)
	}
}
