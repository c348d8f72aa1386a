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
	s := n.cluster.View().Graph.FindSubscription(topic, to.Identity)
	if s == nil {
		return nil // redeliver reports that, after asking the leader
	}
	if s.Group != "" {
		return nil // its backlog waits for a worker, however long that takes
	}
	ping := func(ctx context.Context) *delivery.Failure { return n.sender.Ping(ctx, s.Proxy) }
	alive := func(ctx context.Context) bool { return isAliveForAnyNode(ctx, n.cluster, s.Proxy) }
	return judgeAbsence(ctx, ping, alive)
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

// aliveWaits is how many times as long as a ping the nodes may take to find a process alive. Their response decides, and may need
// a new TLS connection to a distant host.
const aliveWaits = 5

// judgeAbsence returns the evidence that a subscriber is absent, or nil. A ping waits behind the events of a busy process,
// so a timeout counts only if the process is not alive.
func judgeAbsence(ctx context.Context, ping func(context.Context) *delivery.Failure, alive func(context.Context) bool) error {
	wait := answerWithin
	if deadline, ok := ctx.Deadline(); ok {
		wait = min(wait, time.Until(deadline)/10) // both questions leave four tenths for the replay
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
	asking, cancel := context.WithTimeout(ctx, aliveWaits*wait)
	defer cancel()
	if alive(asking) {
		return nil
	}
	return errors.New("it does not reply, and no node has heard from its process")
}
