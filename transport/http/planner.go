package http

import (
	"context"
	"maps"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"floe/fsm"
	"floe/topics"
	"floe/transport/http/api"
	"floe/transport/http/internal/plan"
	"floe/transport/http/transient"
	"floe/transport/slice"
)

// maxNamedClients limits the NATS and HTTP subscribers that a plan describes. The others are only counted.
const maxNamedClients = 20

// planner gives package plan what only running nodes know: backlogs, connections, certificates and other clusters.
type planner struct {
	replica  *replica
	backlogs Backlogs
	clusters Clusters
	incoming *incomingService
	clients  Clients
	census   func(context.Context, *fsm.View) *census
	tls      bool
	// transient is nil unless the node forgets its state.
	transient *transient.Service
	// noContact is set for a caller who must not make the node contact other clusters.
	noContact bool
}

// transition returns the change between two complete states, as the caller may see it.
func (p *planner) transition(ctx context.Context, before, after *fsm.View) plan.Transition {
	t := plan.Transition{Before: before, After: after, Viewer: permissionsIn(ctx), TLS: p.tls, Certificates: p.census(ctx, before).holders}
	t.Now = time.Now().UnixNano()
	t.Queued = func(topic *topics.Topic, serial uint64) *api.Discarded { return p.backlogs.Queued(ctx, topic, serial) }
	t.Outlasting = sync.OnceValue(func() map[topics.ID]bool { return p.backlogs.Outlasting(ctx) })
	if !p.noContact {
		t.Ordinary = func(to topics.Remote) bool { return p.clusters.Ordinary(ctx, to) }
	}
	return t
}

// try returns the change that op would make to v, or its refusal.
func (p *planner) try(ctx context.Context, v *fsm.View, op fsm.Op) (plan.Transition, error) {
	if err := v.Permits(permissionsIn(ctx), op); err != nil {
		return plan.Transition{}, err
	}
	if err := p.transient.Check(op); err != nil {
		return plan.Transition{}, err
	}

	after, _, err := v.Simulate(op)
	if err == nil {
		err = slice.CheckKeys(v, after)
	}
	t := p.transition(ctx, v, after)
	t.ByName = op.Kind().RemovesByName()
	return t, err
}

// timeShare returns a context that ends after one nth of the request's remaining time.
func timeShare(ctx context.Context, n time.Duration) (context.Context, context.CancelFunc) {
	deadline, _ := ctx.Deadline()
	return context.WithTimeout(ctx, time.Until(deadline)/n)
}

// harm returns the plan of a change without its Changes. It leaves half of the request's time for the change.
// named is the op of a user who has asked for exactly that, or nil.
func (p *planner) harm(ctx context.Context, before, after *fsm.View, named fsm.Op) api.Plan {
	ctx, cancel := timeShare(ctx, 2)
	defer cancel()
	counting, stop := timeShare(ctx, 2)
	defer stop()
	t := p.transition(ctx, before, after)
	set, _ := named.(fsm.SetPolicy)
	t.Pattern = set.Policy.Pattern
	t.ByName = named != nil && named.Kind().RemovesByName()
	out := t.Harm(counting)
	destroyed := t.Destroyed()
	if warning := p.incoming.destroyWarning(ctx, before, destroyed); warning != "" {
		out.Warnings = append(out.Warnings, warning)
	}
	if len(destroyed) > 0 {
		p.addConnected(ctx, &out, destroyed)
	}
	return out
}

// preview returns the plan of op.
func (p *planner) preview(ctx context.Context, op fsm.Op) (api.Plan, error) {
	v, err := p.replica.readAll(ctx)
	if err != nil {
		return api.Plan{}, err
	}
	t, err := p.try(ctx, v, op)
	if err != nil {
		return api.Plan{}, err
	}
	if o, ok := op.(fsm.Unsubscribe); ok && v.Graph.FindSubscription(o.Topic, o.Identity) == nil {
		return api.Plan{}, noSubscriber(o)
	}
	out := p.harm(ctx, v, t.After, op)
	out.Changes = t.Changes()
	out.Scope = string(fsm.ScopeOf(op, v, t.After))
	return out, nil
}

// previewOf returns a handler that responds with the plan of the op that a request stands for.
func previewOf[O fsm.Op](p *planner, requested func(context.Context, *http.Request) (O, error)) handler {
	return call(func(ctx context.Context, r *http.Request) (api.Plan, error) {
		op, err := requested(ctx, r)
		if err != nil {
			return api.Plan{}, err
		}
		return p.preview(ctx, op)
	})
}

// removed returns the response to op, which removes one topic or something of it. It uses the local replica, and leaves
// any refusal to the proposal.
func (p *planner) removed(ctx context.Context, op fsm.Op) api.Removed {
	out := api.Removed{Removed: 1}
	t, err := p.try(ctx, p.replica.View(), op)
	if err != nil {
		return out
	}
	if losses := t.Losses(ctx); len(losses) > 0 {
		out.Discarded = losses[0].Discarded
	}

	warnings := []string{t.HiddenLinksWarning(), p.incoming.destroyWarning(ctx, t.Before, t.Destroyed())}
	out.Warning = strings.Join(slices.DeleteFunc(warnings, func(w string) bool { return w == "" }), "; ")
	return out
}

// addConnected adds to the losses the NATS and HTTP clients that subscribe to the destroyed topics by name.
func (p *planner) addConnected(ctx context.Context, out *api.Plan, destroyed map[string]bool) {
	found := findNamedSubscribers(ctx, p.clients)
	out.Warnings = append(out.Warnings, found.gaps...)

	room := maxNamedClients
	for _, topic := range slices.Sorted(maps.Keys(destroyed)) {
		clients := found.byTopic[topic]
		if len(clients) == 0 {
			continue
		}

		i, listed := slices.BinarySearchFunc(out.Losses, topic, func(l api.Loss, name string) int { return strings.Compare(l.Topic, name) })
		if !listed {
			out.Losses = slices.Insert(out.Losses, i, api.Loss{Topic: topic})
		}
		l := &out.Losses[i]
		l.Connected = len(clients)
		l.Clients = append(l.Clients, clients[:min(len(clients), room)]...)
		room -= len(l.Clients)
	}
}

// PlanRestore returns the consequences of a restore that makes after of a stopped node's state. It counts no events.
func PlanRestore(r Restore, after *fsm.View) api.Plan {
	numbered := *after
	if graph, err := after.Graph.Succeeding(r.Target.Graph); err == nil { // otherwise nothing keeps its number
		numbered.Graph = graph
	}
	out := plan.Transition{Before: r.Target, After: &numbered, TLS: r.TLS}.Plan(context.Background())
	out.Access = r.Access(after)
	out.Takeover = r.Takeover(after)
	return out
}

// Restore describes a restore for [PlanRestore].
type Restore = plan.Restore

// AccessGains lists who may do something in the state after that the state before refuses. It compares tokens by name,
// and ignores revocations.
func AccessGains(before, after *fsm.View) []api.Gain {
	return plan.Transition{Before: before, After: after}.Gains()
}
