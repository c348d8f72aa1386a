package workload

import (
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"floe/scripts/suite/check"
	"floe/scripts/suite/history"
	"floe/transport/http/api"
)

// EventLinks maps the links of the events workload, as FROM>TO, to their costs. They form a chain with one reverse
// link, so that an event that wrongly crosses two links is detected.
var EventLinks = map[string]int32{"ev-A>ev-B": 5, "ev-B>ev-C": 0, "ev-C>ev-B": -2}

// eventTopics are the topics of the events workload.
var eventTopics = []string{"ev-A", "ev-B", "ev-C"}

// Events is the workload that publishes numbered events through every node to subscribers on every node's host.
type Events struct {
	// Log is the history. Sent records the published events, and Got the deliveries.
	Log, Sent, Got *history.Log
	Nodes          []Node
	Seed           uint64
	// Rate is the number of events a second for each node, or 0 for the default.
	Rate int

	subscribers []*subscriber

	mu sync.Mutex
	// newest holds, for each publisher, the send time of its newest event that a subscriber has received.
	newest map[string]int64
}

const (
	// eventPace is the minimum interval between a publisher's events.
	eventPace = 60 * time.Millisecond
	// maxLatency is the delivery latency above which publishers slow down to a quarter of their rate. Otherwise a small
	// machine would build up a backlog that counts as lost when the run ends.
	maxLatency = 3 * time.Second
)

// Setup creates the topics, links and subscriptions. The cluster must be healthy.
func (e *Events) Setup(ctx context.Context) error {
	c := newClient(e.Nodes[0])
	defer c.Close()
	for _, name := range eventTopics {
		p := e.Log.Invoke("setup", e.Nodes[0].Name, "create", name, nil)
		t, err := c.Create(ctx, name)
		if !recordOutcome(p, "create", &history.Value{ID: t.ID}, err) {
			return fmt.Errorf("create %s: %w", name, err)
		}
	}
	for _, key := range slices.Sorted(maps.Keys(EventLinks)) {
		from, to := check.SplitLink(key)
		p := e.Log.Invoke("setup", e.Nodes[0].Name, "link", key, &history.Value{Cost: EventLinks[key]})
		_, err := c.Link(ctx, api.NewLink{From: from, To: to, Cost: EventLinks[key]})
		if !recordOutcome(p, "link", nil, err) {
			return fmt.Errorf("link %s: %w", key, err)
		}
	}
	return e.subscribe()
}

// Run publishes until ctx is done.
func (e *Events) Run(ctx context.Context) {
	var all sync.WaitGroup
	defer all.Wait()

	modes := []string{"twoway", "oneway"}
	interval := paceFor(e.Rate, len(modes), slowed(eventPace, e.Nodes))
	for i, n := range e.Nodes {
		for j, mode := range modes {
			p := &publisher{events: e, node: n, mode: mode, topics: eventTopics, random: stream(e.Seed, 3000+2*i+j)}
			all.Go(func() {
				pace(ctx, interval, p.step)
				p.disconnect()
			})
		}
	}
}

// Subscribers describes the subscribers for the checks.
func (e *Events) Subscribers() []check.Subscriber {
	var out []check.Subscriber
	for _, s := range e.subscribers {
		out = append(out, s.Subscriber)
	}
	return out
}

// DeliveredSince reports whether a subscriber has received an event that was published through the node after the given
// time.
func (e *Events) DeliveredSince(node string, since int64) bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	for publisher, sent := range e.newest {
		through := strings.HasPrefix(publisher, node+"-twoway-") || strings.HasPrefix(publisher, node+"-oneway-")
		if through && sent >= since {
			return true
		}
	}
	return false
}

// Settle waits for deliveries to stop, so that late events are not counted as lost. It returns after 1.5 s without a
// delivery, which exceeds the batch interval, if complete reports that nothing is missing. Otherwise it returns after 5
// s without a delivery, or when ctx is done.
func (e *Events) Settle(ctx context.Context, complete func() bool) {
	const silence, lost = 1500 * time.Millisecond, 5 * time.Second
	begun := e.Got.Now()
	tick := time.NewTicker(100 * time.Millisecond)
	defer tick.Stop()
	for {
		quiet := e.Got.Now() - max(begun, e.lastArrival())
		if quiet >= int64(lost) || quiet >= int64(silence) && complete() {
			return
		}
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
	}
}

func (e *Events) lastArrival() int64 {
	last := int64(0)
	for _, s := range e.subscribers {
		last = max(last, s.last.Load())
	}
	return last
}

// Close stops the subscribers.
func (e *Events) Close() {
	for _, s := range e.subscribers {
		s.server.Close()
	}
}

// behind reports whether any subscriber has just received an event later than maxLatency, which means that the machine
// is overloaded.
func (e *Events) behind() bool {
	now := e.Got.Now()
	return slices.ContainsFunc(e.subscribers, func(s *subscriber) bool {
		return s.age.Load() > int64(maxLatency+s.Halt) && now-s.last.Load() < int64(time.Second)
	})
}

// payload encodes an event's origin, sequence number, cost and send time.
func payload(s check.Publication) string {
	return padded(fmt.Sprintf("%s %s %d %d %d", s.Topic, s.Publisher, s.Seq, s.Cost, s.Start), s.Seq)
}

// parsePayload decodes a payload. An altered one has no number, which the check reports.
func parsePayload(text string) (s check.Publication) {
	_, _ = fmt.Sscanf(text, "%s %s %d %d %d", &s.Topic, &s.Publisher, &s.Seq, &s.Cost, &s.Start)
	if payload(s) != text {
		s.Seq = 0
	}
	return s
}

// drawCost returns a random cost from -3 to 9 and the matching Ice context. Cost 0 usually has no context entry.
func drawCost(r *rand.Rand) (int32, map[string]string) {
	cost := int32(r.IntN(13) - 3)
	if cost == 0 && r.IntN(3) > 0 {
		return 0, nil
	}
	return cost, map[string]string{"cost": strconv.Itoa(int(cost))}
}
