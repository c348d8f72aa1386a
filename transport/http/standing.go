package http

import (
	"context"
	"net/http"
)

// standing is a [Nodes] that knows how its replica relates to the state of its cluster.
type standing interface {
	// Joining reports whether the node is copying the state of a cluster that has accepted it.
	Joining() bool
	// Removed returns an error if the node is no longer a member, and so receives neither changes nor the events of
	// other nodes.
	Removed() error
}

// standingOf returns the standing of a node. One that does not report it counts as an up-to-date member.
func standingOf(node localNode) standing {
	if s, ok := node.(standing); ok {
		return s
	}
	return upToDate{}
}

type upToDate struct{}

func (upToDate) Joining() bool  { return false }
func (upToDate) Removed() error { return nil }

// awaitJoin holds a request while the node joins a cluster. The node can already reach the leader, but does not have
// the tokens and grants that decide on the request.
func (p *replica) awaitJoin(r *http.Request) error {
	if !standingOf(p.node).Joining() {
		return nil
	}
	ctx, cancel := context.WithTimeout(r.Context(), requestTimeout(r))
	defer cancel()
	_, err := p.Group.Read(ctx)
	return err
}
