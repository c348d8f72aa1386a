package server

import (
	"context"
	"math"
	"slices"
	"time"

	"floe/cluster/wake"
	"floe/cmd/node/internal/server/peercall"
	"floe/topics"
	"floe/transport/delivery"
)

// answerWithin is how long an idle subscriber has to respond before another with its identity may take its place.
const answerWithin = 3 * time.Second

// livenessRequest has the arguments of delivery.Hub.Liveness.
type livenessRequest struct {
	Topic             topics.ID
	Serial, TakenOver uint64
	Within            time.Duration
	// Proxy asks about a process instead of a subscription.
	Proxy []byte `json:",omitempty"`
}

var livenessMethod = peercall.Method[livenessRequest, delivery.Liveness]{
	Name: "delivery.liveness", Timeout: time.Second, DownTimeout: 50 * time.Millisecond,
}

// liveness describes a subscriber's deliveries, and the connection to its process, which may be working on another topic.
func (n *Node) liveness(_ context.Context, q livenessRequest) delivery.Liveness {
	if q.Proxy != nil {
		busy, replied := n.sender.Activity(q.Proxy, q.Within)
		return delivery.Liveness{Busy: busy, Replied: replied}
	}
	l := n.hub.Liveness(q.Topic, q.Serial, q.TakenOver, q.Within)
	if t := n.cluster.View().Graph.ByID(q.Topic); t != nil {
		if i := slices.IndexFunc(t.Subscriptions, func(s topics.Subscription) bool { return s.Serial == q.Serial }); i >= 0 {
			l.Busy, l.Replied = n.sender.Activity(t.Subscriptions[i].Proxy, q.Within)
		}
	}
	return l
}

// repliedElsewhere implements client.Config.RepliedElsewhere.
func (n *Node) repliedElsewhere(ctx context.Context, proxy []byte, within time.Duration) (replied bool, others int) {
	v := n.cluster.View()
	var ids []string
	for _, m := range v.Members {
		if m.ID != n.cluster.ID() {
			ids = append(ids, m.ID)
		}
	}
	replies, _ := livenessMethod.Gather(ctx, n.cluster, ids, livenessRequest{Proxy: proxy, Within: within})
	for _, l := range replies {
		replied = replied || l.Replied
	}
	return replied, len(ids)
}

// surveySubscriber combines what the deliveries of all members show about a subscriber.
func (n *Node) surveySubscriber(ctx context.Context, topic topics.ID, s *topics.Subscription, within time.Duration) (all delivery.Liveness) {
	var members []string
	for _, m := range n.cluster.View().Members {
		members = append(members, m.ID)
	}
	replies, _ := livenessMethod.Gather(ctx, n.cluster, members, livenessRequest{topic, s.Serial, s.TakenOver, within, nil})
	for _, l := range replies {
		all = delivery.Liveness{Failing: all.Failing || l.Failing, Busy: all.Busy || l.Busy,
			Failed: all.Failed || l.Failed, Replied: all.Replied || l.Replied}
	}
	return all
}

// subscriberFails implements ice.Config.Failing.
func (n *Node) subscriberFails(ctx context.Context, topic topics.ID, s *topics.Subscription, sameProxy bool) bool {
	v := n.cluster.View()
	survey := func(within time.Duration) delivery.Liveness { return n.surveySubscriber(ctx, topic, s, within) }
	t := v.Graph.ByID(topic)
	durable := t != nil && v.PolicyOf(t.Name).Durable
	if t != nil && !durable { // a durable backlog can outlast its policy
		outlasting, complete := n.counter.OutlastingReceivers(ctx)
		// A silent node may hold one. That counts only for a new address, which is accepted only if the old one is dead.
		durable = outlasting[s.Serial] != 0 || !complete && !sameProxy
	}
	if !durable {
		l := survey(math.MaxInt64)
		hasRestarted := sameProxy && l.Failed
		return l.Failing || hasRestarted
	}
	ping := func(ctx context.Context) *delivery.Failure { return n.sender.Ping(ctx, s.Proxy) }
	return sameProxy || judgeSubscriber(ctx, n.options.SendTimeout, survey, ping)
}

// judgeSubscriber reports whether a subscriber's deliveries fail, or its process replies to no node. A ping waits behind
// the events of a busy process, which therefore has as long to reply as it has for a delivery.
func judgeSubscriber(ctx context.Context, sendTimeout time.Duration, survey func(within time.Duration) delivery.Liveness,
	ping func(context.Context) *delivery.Failure) (fails bool) {
	if survey(0).Failing {
		return true
	}
	began := time.Now()
	limit, cancel := context.WithTimeout(ctx, answerWithin)
	defer cancel()
	if f := ping(limit); f == nil || f.Class == delivery.Unsupported {
		return false
	}
	for timedOut := limit.Err() != nil; timedOut && time.Since(began) < sendTimeout; {
		l := survey(time.Since(began))
		if l.Replied {
			return false
		}
		if l.Failing || !l.Busy || !wake.After(ctx, time.Second) {
			break
		}
	}
	return ctx.Err() == nil
}
