package ice

import (
	"context"
	"errors"

	"floe/cluster"
	"floe/fsm"
	"floe/topics/access"
	"floe/transport/ice/proto"
	"floe/transport/ice/server"
	"floe/transport/internal/auth"
	"floe/transport/internal/diskfault"
)

// change proposes op for the client of r, if its grant permits that. An impaired node makes the client fail over
// instead of forwarding the change, because this node's replica would lack the change when it routes the client's
// next events.
func (svc *Service) change(ctx context.Context, r *server.Request, op fsm.Op) (fsm.Result, error) {
	return svc.changeAs(ctx, r, func(*auth.Decision) fsm.Op { return op })
}

// changeAs is change for an op that depends on the client's credentials, which may be decided on more than once.
func (svc *Service) changeAs(ctx context.Context, r *server.Request, opFor func(*auth.Decision) fsm.Op) (fsm.Result, error) {
	var op fsm.Op
	var result fsm.Result
	var client *auth.Decision
	_, err := auth.Change{
		Cluster: svc.cluster, CatchUp: svc.catchUp(r), Decision: func() *auth.Decision { return client },
		Permit: func(v *fsm.View) error {
			client = r.Access().Current()
			op = opFor(client)
			return permits(v, client, op)
		},
		Submit: func(ctx context.Context) (err error) {
			reason := svc.cluster.Impaired()
			if retries := r.FailOver(reason); retries {
				return reason
			}
			result, err = svc.cluster.Propose(ctx, op, "ice "+caller(r))
			return err
		},
	}.Make(ctx)
	if errors.As(err, new(*access.Denial)) {
		return fsm.Result{}, svc.denied(r, err)
	}
	if neverApplied(err) {
		r.FailOver(svc.cluster.AwaitImpaired(ctx))
	}
	return result, err
}

// catchUp returns the function that precedes a denial of r, which must not run inline. If the node cannot catch up, the
// client tries another one.
func (svc *Service) catchUp(r *server.Request) func(context.Context) error {
	return func(ctx context.Context) error {
		if svc.config.Standing == nil || r.Oneway() {
			return nil
		}
		err := svc.config.Standing.CatchUp(ctx)
		r.FailOver(err)
		return err
	}
}

// redirectPublisher makes a twoway publisher or an Ice link fail over if this node's disk has refused its request, and
// another node has room.
func (svc *Service) redirectPublisher(ctx context.Context, r *server.Request, refusal error) {
	if r.Oneway() || !diskfault.Is(refusal) || svc.config.RoomElsewhere == nil {
		return
	}
	if svc.config.RoomElsewhere(ctx) {
		r.FailOver(refusal)
	}
}

// neverApplied reports whether err guarantees that a change was not applied, so that the client may retry it.
func neverApplied(err error) bool {
	return errors.As(err, new(*cluster.NoQuorum)) || errors.Is(err, &cluster.Refused{Code: cluster.CodeNoSpace})
}

// Outdated implements [server.Replicated].
func (svc *Service) Outdated(id proto.Identity) error {
	if id.Category != svc.cluster.View().Graph.Instance() || !isTopicObject(id.Name) {
		return nil
	}
	return svc.cluster.Impaired()
}
