package server

import (
	"context"
	"errors"
	"time"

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
	return judgeAbsence(ctx, ping, failing)
}

// judgeAbsence returns the evidence that a subscriber is absent, or nil. A ping waits behind the events of a busy process,
// so a timeout counts only if deliveries fail too.
func judgeAbsence(ctx context.Context, ping func(context.Context) *delivery.Failure, failing func(context.Context) bool) error {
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
	asking, cancel := context.WithTimeout(ctx, wait)
	defer cancel()
	if failing(asking) {
		return errors.New("it does not reply, and deliveries to it fail")
	}
	return nil
}
