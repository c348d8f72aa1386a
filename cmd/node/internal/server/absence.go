package server

import (
	"context"
	"errors"
	"time"

	"floe/cmd/node/internal/server/peercall"
	"floe/transport/delivery"
)

// absence implements http.Config.Absence.
func (n *Node) absence(ctx context.Context, topic string, to delivery.Recipient) error {
	graph := n.cluster.View().Graph
	s := graph.FindSubscription(topic, to.Identity)
	if s == nil {
		return nil // redeliver reports that, after asking the leader
	}
	ping := func(ctx context.Context) *delivery.Failure { return n.sender.Ping(ctx, s.Proxy) }
	failing := func(ctx context.Context) bool { return n.surveySubscriber(ctx, graph.ID(topic), s, 0).Failing }
	alive := func(ctx context.Context) bool { return isAliveForAnyNode(ctx, n.cluster, s.Proxy) }
	return judgeAbsence(ctx, ping, failing, alive)
}

// isAliveForAnyNode reports whether anything has come from a proxy's process to any node within the send timeout.
func isAliveForAnyNode(ctx context.Context, peers peercall.Peers, proxy []byte) (alive bool) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var nodes []string
	for _, s := range peers.View().Servers {
		nodes = append(nodes, s.ID)
	}
	reachMethod.Each(ctx, peers, nodes, func(string) []byte { return proxy }, func(_ string, reached bool) {
		if reached {
			alive = true
			cancel()
		}
	})
	return alive
}

// judgeAbsence returns the evidence that a subscriber is absent, or nil. A ping waits behind the events of a busy process,
// so a timeout counts only if deliveries fail too, and the process is not alive: Retry also fails an event that only takes long.
func judgeAbsence(ctx context.Context, ping func(context.Context) *delivery.Failure, failing, alive func(context.Context) bool) error {
	wait := answerWithin
	if deadline, ok := ctx.Deadline(); ok {
		wait = min(wait, time.Until(deadline)/10) // the rest is for the replay
	}
	began := time.Now()
	pinging, cancel := context.WithTimeout(ctx, wait)
	defer cancel()
	f := ping(pinging)
	if f == nil || f.Class == delivery.Unsupported || f.Class == delivery.Unwilling {
		return nil
	}
	if time.Since(began) < wait {
		return f.Err
	}
	ask := func(question func(context.Context) bool) bool {
		asking, cancel := context.WithTimeout(ctx, wait)
		defer cancel()
		return question(asking)
	}
	if ask(failing) && !ask(alive) {
		return errors.New("it does not reply, and deliveries to it fail")
	}
	return nil
}
