package http

import (
	"context"
	"errors"
	"net/http"

	"floe/cluster"
	"floe/fsm"
)

// standing is a [Nodes] that knows how its replica relates to the state of its cluster.
type standing interface {
	// Joining reports whether the node is copying the state of a cluster that has accepted it.
	Joining() bool
	// CatchUp waits until the replica has the changes acknowledged so far. An impaired node returns the error of
	// [cluster.Node.Impaired].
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
//
// An impaired node cannot catch up. With authentication, its old state decides only if allowImpaired is set and the
// node is past its start.
func (p *replica) beginChange(ctx context.Context, allowImpaired bool) error {
	info, node := infoIn(ctx), standingOf(p.node)
	if info.changing.Load() {
		return nil
	}
	if open := !info.control.Required(p.View()); !open || p.node.Ready() != nil {
		err := node.CatchUp(ctx)
		excused := isImpaired(err) && (open || allowImpaired && !node.Starting())
		if err != nil && !excused {
			return err
		}
	}
	if err := info.authorize(); err != nil {
		return err
	}
	info.changing.Store(true)
	return nil
}

func isImpaired(err error) bool {
	q, ok := errors.AsType[*cluster.NoQuorum](err)
	return ok && q.Leader != ""
}
