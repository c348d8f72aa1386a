package server

import (
	"context"
	"time"

	"floe/cmd/node/internal/server/peercall"
	"floe/fsm"
	"floe/topics"
	"floe/transport/delivery"
)

const (
	// answerWithin is how long a subscriber has to respond before another with its identity may take its place.
	answerWithin = 3 * time.Second
	// subscribeWithin is how long a subscriber that has restarted at its old address may take to subscribe. Deliveries
	// succeed as soon as it listens, so it looks alive by then.
	subscribeWithin = 30 * time.Second
)

// failingRequest has the arguments of delivery.Hub.Failing.
type failingRequest struct {
	Topic             topics.ID
	Serial, TakenOver uint64
	Within            time.Duration
}

var failingMethod = peercall.Method[failingRequest, bool]{
	Name: "delivery.failing", Since: fsm.Version7, Timeout: time.Second, DownTimeout: 50 * time.Millisecond,
}

func (n *Node) failingHere(_ context.Context, q failingRequest) bool {
	return n.hub.Failing(q.Topic, q.Serial, q.TakenOver, q.Within)
}

// subscriberFails implements ice.Config.Failing.
func (n *Node) subscriberFails(ctx context.Context, topic topics.ID, s *topics.Subscription, sameProxy bool) (fails bool) {
	q := failingRequest{Topic: topic, Serial: s.Serial, TakenOver: s.TakenOver}
	if sameProxy {
		q.Within = subscribeWithin
	}
	var members []string
	for _, m := range n.cluster.View().Members {
		members = append(members, m.ID)
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	failingMethod.Each(ctx, n.cluster, members, func(string) failingRequest { return q }, func(_ string, failing bool) {
		if failing {
			fails = true
			cancel()
		}
	})
	if fails {
		return true
	}
	limit, stop := context.WithTimeout(ctx, answerWithin)
	defer stop()
	f := n.sender.Ping(limit, s.Proxy)
	return f != nil && f.Class != delivery.Unsupported && ctx.Err() == nil
}
