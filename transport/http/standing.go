package http

import (
	"cmp"
	"context"
	"net/http"

	"floe/fsm"
)

// standing is a [Nodes] that knows how its replica relates to the state of its cluster.
type standing interface {
	// Joining reports whether the node is copying the state of a cluster that has accepted it.
	Joining() bool
	// CatchUp returns nil once the replica is recent enough to decide on a change. On a ready node, it is.
	CatchUp(ctx context.Context) error
	// Starting reports whether events would have to wait for the node's start, and AwaitStart waits for that.
	Starting() bool
	AwaitStart(ctx context.Context) error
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

func (upToDate) Joining() bool                    { return false }
func (upToDate) Starting() bool                   { return false }
func (upToDate) AwaitStart(context.Context) error { return nil }
func (upToDate) Removed() error                   { return nil }
func (upToDate) CatchUp(context.Context) error    { return nil }

// hold delays a request that would otherwise be authorized by an outdated state, and then wait for the current one. A
// joining node has no tokens yet, and a starting node accepts events only once it has caught up.
func (p *replica) hold(e *endpoint, r *http.Request) error {
	node := standingOf(p.node)
	var wait func(context.Context) error
	switch {
	case node.Joining() && !e.local:
		wait = node.CatchUp
	case node.Starting() && e.role == fsm.RolePublish:
		wait = node.AwaitStart
	default:
		return nil
	}
	ctx, cancel := context.WithTimeout(r.Context(), requestTimeout(r))
	defer cancel()
	return wait(ctx)
}

// beginChange must precede each call that asks the leader for a change. The leader does not check the caller's access,
// so a node that may have missed a revocation catches up and decides again.
func (p *replica) beginChange(ctx context.Context) error {
	info := infoIn(ctx)
	if info.changing.Load() {
		return nil
	}
	if err := cmp.Or(standingOf(p.node).CatchUp(ctx), info.authorize()); err != nil {
		return err
	}
	info.changing.Store(true)
	return nil
}
