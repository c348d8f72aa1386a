package http

import (
	"context"
	"fmt"
	"net/http"

	"floe/topics/access"
	"floe/transport/http/api"
	"floe/transport/standing"
)

// rule decides whether a caller with a grant may use an endpoint. It runs before the handler, and again whenever the
// state changes under a stream. The handler then gets only the visible part of the state from [replica.Read], and
// [replica.Propose] checks each change.
type rule func(p *access.Permissions, r *http.Request) error

// ungranted is the rule of an endpoint that is not about particular topics. Only callers without a grant may use it.
func ungranted(p *access.Permissions, r *http.Request) error {
	return p.Deny(access.Administer, r.Method+" "+r.URL.Path)
}

// byHandler is the rule of an endpoint whose handler filters its response, or checks the topics in the request's body.
func byHandler(*access.Permissions, *http.Request) error { return nil }

// needs returns the rule that requires an action on each topic that a query parameter names.
func needs(a access.Action, parameter string) rule {
	return func(p *access.Permissions, r *http.Request) error {
		for _, topic := range r.URL.Query()[parameter] {
			if err := p.Check(a, topic); err != nil {
				return err
			}
		}
		return nil
	}
}

// check applies the rule. A missing rule, like an empty grant, denies everything. The access default leaves the
// reduced status and the members open, since they name no topic.
func (f rule) check(p *access.Permissions, r *http.Request) error {
	aboutNodes := r.Pattern == "GET /v1/status" || r.Pattern == "GET /v1/members"
	if p == nil || p.ByDefault() && aboutNodes {
		return nil
	}
	if f == nil {
		f = ungranted
	}
	if err := f(p, r); err != nil || !p.None() {
		return err
	}
	return p.Deny(access.See, "any topic")
}

// permissionsIn returns the permissions of the request that ctx belongs to; see accessOf.
func permissionsIn(ctx context.Context) *access.Permissions {
	return infoIn(ctx).passed.Load().Permissions
}

// hiddenProblem replaces the problems in a status, because their texts may name any topic.
const hiddenProblem = "there are problems, which only a principal without a grant can list"

// visibleStatus returns the status that a caller with a grant may read. Fields are copied one by one, so that a new
// field is hidden until it is added here.
func (s *memberService) visibleStatus(ctx context.Context, r *http.Request) (api.Status, error) {
	st, err := s.status(ctx, r)
	if err != nil {
		return st, err
	}

	p, now := permissionsIn(ctx), s.replica.standing.Now()
	mayBeWithdrawn := now.Phase == standing.Former && accessOf(r).Client.Name != "" && !isFromThisMachine(r)
	if p == nil && !mayBeWithdrawn {
		return st, nil
	}

	out := reducedStatus(st)
	if p != nil {
		out.Topics = s.replica.visible.Count(s.replica.View(), p)
	}
	if mayBeWithdrawn {
		out.Problems = []string{fmt.Sprintf("%v; run floe status on its machine for the details", now.Check(standing.Read))}
	}
	return out, nil
}

// reducedStatus returns the part of a status that names no topic.
func reducedStatus(st api.Status) api.Status {
	out := api.Status{
		ClusterID: st.ClusterID, Node: st.Node, Leader: st.Leader, Term: st.Term, AppliedIndex: st.AppliedIndex,
		Members: st.Members, Problems: hideProblems(st.Problems), Role: st.Role, CommitIndex: st.CommitIndex,
		ContactAge: st.ContactAge, Version: st.Version, ClusterVersion: st.ClusterVersion, Instance: st.Instance,
		Topics: st.Topics, Listeners: st.Listeners, UptimeSeconds: st.UptimeSeconds,
		Warnings: []string{}, CountersHidden: true,
	}
	for _, n := range st.Nodes {
		out.Nodes = append(out.Nodes, api.NodeReport{
			ID: n.ID, Answers: n.Answers, Role: n.Role, Address: n.Address, Version: n.Version,
			AppliedIndex: n.AppliedIndex, Lag: n.Lag, ContactAge: n.ContactAge, DiskFree: n.DiskFree,
			DiskReserve: n.DiskReserve, Connections: n.Connections, UptimeSeconds: n.UptimeSeconds,
			Draining: n.Draining, Problems: hideProblems(n.Problems),
		})
	}
	return out
}

func hideProblems(all []string) []string {
	if len(all) == 0 {
		return []string{}
	}
	return []string{hiddenProblem}
}
