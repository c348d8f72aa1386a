package server

import (
	"context"
	"slices"
	"time"

	"floe/cluster/wake"
	"floe/fsm"
	"floe/transport/rmr/relay"
)

const (
	// senderSilence is how long the RMR connections must be silent before their senders count as moved.
	senderSilence = time.Second
	// maxSenderWait limits the wait for senders that cannot move, as on a seed file or without a quorum.
	maxSenderWait = 3 * time.Second
	senderPoll    = 50 * time.Millisecond
)

// hasOtherNodes reports whether the clients of a node have another one to move to.
func hasOtherNodes(v *fsm.View, self string) bool {
	return slices.ContainsFunc(v.Servers, func(s fsm.Server) bool { return s.ID != self })
}

// awaitSenders waits until RMR applications have stopped sending to this node. Silence is the only sign that their new
// tables have arrived: the library keeps its connections open, and a mute application acknowledges nothing. A third of
// the time before ctx's deadline is left for the messages that are still queued.
//
// If named is set, the applications' tables may name this node. It then waits even without a connection, because a table
// from just before the stop may still be on its way to a sender.
func awaitSenders(ctx context.Context, stats func() relay.Stats, named bool) {
	limit := maxSenderWait
	if deadline, ok := ctx.Deadline(); ok {
		limit = min(limit, time.Until(deadline)*2/3)
	}
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()

	connections, received := inboundTraffic(stats())
	silentSince := time.Now()
	for (named || connections > 0) && time.Since(silentSince) < senderSilence && wake.After(ctx, senderPoll) {
		before := received
		connections, received = inboundTraffic(stats())
		if received != before {
			silentSince = time.Now()
		}
	}
}

// inboundTraffic returns the open connections and the received messages of all RMR listeners.
func inboundTraffic(s relay.Stats) (connections int, received uint64) {
	for _, l := range s.Listeners {
		connections += l.Connections
		received += l.Received
	}
	return connections, received
}
