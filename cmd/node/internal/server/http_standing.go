package server

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"floe/cluster/logstore"
	"floe/cluster/wake"
	"floe/transport/http/api"
)

// Joining reports whether this node is copying the state of a cluster that has accepted it.
func (f nodesAPI) Joining() bool {
	state := f.cluster.Identity().State
	return (state == logstore.Joining || state == logstore.Member) && f.cluster.Outside()
}

// CatchUp waits for the changes that have been acknowledged. A node in no cluster passes nothing on, and needs none.
func (f nodesAPI) CatchUp(ctx context.Context) error {
	if !f.Joining() && !f.isMember() {
		return nil
	}
	err := f.cluster.Impaired()
	if err == nil {
		_, err = f.cluster.Read(ctx)
	}
	switch {
	case err == nil:
		return nil
	case f.Joining():
		return f.errNotReady("is still joining its cluster")
	case errors.Is(err, context.DeadlineExceeded):
		return f.errNotReady("has not caught up with its cluster")
	}
	return cmp.Or(f.cluster.AwaitImpaired(ctx), err)
}

// Starting reports whether events have to wait until this node has caught up. Outside a cluster they do not: the topic
// lookup then goes to the leader, and fails with an error that explains the situation.
func (f nodesAPI) Starting() bool { return !f.hasCaughtUp() && !f.cluster.Outside() && !f.hasLeft() }

// AwaitStart waits until this node accepts events.
func (f nodesAPI) AwaitStart(ctx context.Context) error {
	if !wake.On(ctx, f.caughtUp) {
		return f.errNotReady("is still starting")
	}
	return nil
}

func (f nodesAPI) errNotReady(why string) error {
	text := fmt.Sprintf("node %s %s; use another node, or see floe status", f.cluster.ID(), why)
	return &api.Error{Kind: api.NotReady, Message: text}
}

// Removed returns an error while this node serves the last state that it had as a member.
func (f nodesAPI) Removed() error { return f.checkNotRemoved() }
