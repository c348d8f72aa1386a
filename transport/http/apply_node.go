package http

import (
	"context"
	"net/http"

	"floe/fsm"
	"floe/routing"
	"floe/topics/access"
	"floe/transport/http/api"
	"floe/transport/http/internal/apply"
)

// requestState reads and changes the complete state on behalf of a request's caller.
type requestState struct {
	state   *replica
	request *http.Request
}

func (s requestState) View() *fsm.View { return s.state.View() }

func (s requestState) ReadAll(ctx context.Context) (*fsm.View, error) { return s.state.readAll(ctx) }

func (s requestState) Propose(ctx context.Context, op fsm.Op) (fsm.Result, error) {
	return s.state.propose(ctx, s.request, op)
}

// applyNode implements [apply.State] and [apply.Observer] on behalf of a request's caller.
type applyNode struct {
	*applyService
	requestState
}

func (n applyNode) caller() apply.Caller {
	decision := accessOf(n.request)
	caller := apply.Caller{Permissions: decision.Permissions, MayContact: decision.Role.Includes(fsm.RoleOperate)}
	if isAdministrator(n.request) {
		caller.Administrator = requester(n.request, n.grants.tls)
	}
	return caller
}

func (n applyNode) Read(ctx context.Context) (*fsm.View, apply.Caller, error) {
	v, err := n.replica.readAll(ctx)
	return v, n.caller(), err
}

func (n applyNode) LoadRoutes(ctx context.Context, u routing.Update, condition fsm.Condition) (fsm.Result, error) {
	result, err := n.routes.loader.Load(ctx, u, condition, source(n.request))
	noteProposed(ctx, result)
	return result, err
}

func (n applyNode) Harm(ctx context.Context, before, after *fsm.View) api.Plan {
	plans := *n.planner
	if !n.caller().MayContact {
		plans.noContact = true
	}
	return plans.harm(ctx, before, after, nil)
}

func (n applyNode) GrantChecker(ctx context.Context, v *fsm.View) func(access.Grant) []string {
	return n.grants.census(ctx, v).warnings
}
