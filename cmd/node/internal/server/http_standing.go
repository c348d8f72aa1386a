package server

import (
	"context"
	"errors"
	"fmt"

	"floe/cluster/logstore"
	"floe/transport/http/api"
)

// Joining reports whether this node is copying the state of a cluster that has accepted it.
func (f nodesAPI) Joining() bool {
	state := f.cluster.Identity().State
	return (state == logstore.Joining || state == logstore.Member) && f.cluster.Outside()
}

// CatchUp waits for the changes that have been acknowledged. A ready node has them, because the leader waits for it, and
// one in no cluster passes nothing on. An impaired member cannot get them, but still passes on changes of the graph.
func (f nodesAPI) CatchUp(ctx context.Context) error {
	if !f.Joining() && (!f.isMember() || f.cluster.Ready() == nil || f.cluster.Impaired() != nil) {
		return nil
	}
	_, err := f.cluster.Read(ctx)
	switch {
	case err == nil:
		return nil
	case f.Joining():
		return f.errNotReady("is still joining its cluster")
	case f.cluster.AwaitImpaired(ctx) != nil:
		return nil
	case errors.Is(err, context.DeadlineExceeded):
		return f.errNotReady("has not caught up with its cluster")
	}
	return err
}

func (f nodesAPI) errNotReady(why string) error {
	text := fmt.Sprintf("node %s %s; use another node, or see floe status", f.cluster.ID(), why)
	return &api.Error{Kind: api.NotReady, Message: text}
}

// Removed returns an error while this node serves the last state that it had as a member.
func (f nodesAPI) Removed() error { return f.checkNotRemoved() }
