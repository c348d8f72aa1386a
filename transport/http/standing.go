package http

import (
	"context"
	"net/http"

	"floe/fsm"
)

// standing is a [Nodes] that knows how its replica relates to the state of its cluster.
type standing interface {
	// Joining reports whether the node is copying the state of a cluster that has accepted it.
	Joining() bool
	// CatchUp waits until the replica has the changes acknowledged so far, unless the node has no way to get them.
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

// admit authorizes a request, if necessary after waiting for the node's state. A joining node has no tokens yet, and
// those of a starting node may be outdated.
func (p *replica) admit(info *requestInfo) error {
	node, e := standingOf(p.node), info.endpoint
	switch {
	case node.Joining() && !e.local:
		if err := within(info.request, node.CatchUp); err != nil {
			return err
		}
	case !node.Starting():
	case e.role == fsm.RolePublish: // the event would wait anyway
		if err := within(info.request, node.AwaitStart); err != nil {
			return err
		}
	case info.authorize() != nil: // the token may be new
		_ = within(info.request, node.AwaitStart) // otherwise the refusal stands
	}
	return info.authorize()
}

// within calls wait with the timeout of r.
func within(r *http.Request, wait func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(r.Context(), requestTimeout(r))
	defer cancel()
	return wait(ctx)
}

// beginChange must precede each call that asks the leader for a change. The leader does not check the caller's access,
// so the node catches up and decides again. Even a ready node may have missed a revocation, just after a pause or a cut.
// Only a ready node without authentication saves the round trip.
func (p *replica) beginChange(ctx context.Context) error {
	info := infoIn(ctx)
	if info.changing.Load() {
		return nil
	}
	if info.control.Required(p.View()) || p.node.Ready() != nil {
		if err := standingOf(p.node).CatchUp(ctx); err != nil {
			return err
		}
	}
	if err := info.authorize(); err != nil {
		return err
	}
	info.changing.Store(true)
	return nil
}
