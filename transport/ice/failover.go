package ice

import (
	"context"
	"errors"

	"floe/cluster"
	"floe/fsm"
	"floe/topics/access"
	"floe/transport/ice/proto"
	"floe/transport/ice/server"
)

// impairable is a Group that can detect that this node cannot follow the leader while another node can. Ice clients
// fail over only when they lose their connection, so such a node closes it instead of returning an exception.
type impairable interface {
	Impaired() error
	AwaitImpaired(ctx context.Context) error
}

var _ impairable = (*cluster.Node)(nil)

// impaired returns the reason why clients should use another node, or nil.
func (f *Face) impaired() error {
	if g, ok := f.group.(impairable); ok {
		return g.Impaired()
	}
	return nil
}

// change proposes op for the client of r, if its grant permits that. An impaired node makes the client fail over
// instead of forwarding the change, because this node's replica would lack the change when it routes the client's
// next events.
func (f *Face) change(ctx context.Context, r *server.Request, op fsm.Op) (fsm.Result, error) {
	return f.changeUnder(ctx, r, permissions(r), op)
}

// changeUnder is change for a caller that has read the client's permissions already.
func (f *Face) changeUnder(ctx context.Context, r *server.Request, p *access.Permissions, op fsm.Op) (fsm.Result, error) {
	if err := f.denied(r, f.group.View().Permits(p, op)); err != nil {
		return fsm.Result{}, err
	}
	reason := f.impaired()
	if retries := r.FailOver(reason); retries {
		return fsm.Result{}, reason
	}
	result, err := f.group.Propose(ctx, op, "ice "+caller(r))
	if g, ok := f.group.(impairable); ok && neverApplied(err) {
		r.FailOver(g.AwaitImpaired(ctx))
	}
	return result, err
}

// neverApplied reports whether err guarantees that a change was not applied, so that the client may retry it.
func neverApplied(err error) bool {
	return errors.As(err, new(*cluster.NoQuorum)) || errors.Is(err, &cluster.Refused{Code: cluster.CodeNoSpace})
}

// Outdated implements [server.Replicated].
func (f *Face) Outdated(id proto.Identity) error {
	if id.Category != f.group.View().Graph.Instance() || !isTopicObject(id.Name) {
		return nil
	}
	return f.impaired()
}
