package http

import (
	"context"
	"net/http"

	"floe/fsm"
	"floe/topics/subject"
	"floe/transport/http/api"
	"floe/transport/http/internal/plan"
	"floe/transport/slice"
)

func (s *topicService) listPolicies(v *fsm.View, _ query) ([]api.Policy, error) {
	out := make([]api.Policy, 0, len(v.Policies))
	for _, p := range v.Policies {
		out = append(out, PolicyToAPI(p))
	}
	return out, nil
}

func (s *topicService) planSetPolicy(ctx context.Context, _ *http.Request, req api.Policy) (api.Plan, error) {
	p := PolicyFromAPI(req)
	if err := p.Check(); err != nil { // before any refusal for the cluster version
		return api.Plan{}, err
	}
	return s.planner.preview(ctx, fsm.SetPolicy{Policy: p})
}

func (s *topicService) planRemovePolicy(ctx context.Context, r *http.Request) (api.Plan, error) {
	return s.planner.preview(ctx, fsm.DropPolicy{Pattern: queryOf(r).Get("pattern")})
}

func (s *topicService) setPolicy(ctx context.Context, r *http.Request, req api.Policy) (api.Policy, error) {
	p := PolicyFromAPI(req)
	if err := p.Check(); err != nil {
		return api.Policy{}, err
	}
	if err := s.checkKey(ctx, p); err != nil {
		return api.Policy{}, err
	}
	if _, err := s.replica.propose(ctx, r, fsm.SetPolicy{Policy: p}); err != nil {
		return api.Policy{}, err
	}

	v := s.replica.View().VisibleTo(permissionsIn(ctx))
	stored := PolicyToAPI(p)
	if warning := unmatchedWarning(p); warning != "" && len(plan.Matching(v.Graph, []string{p.Pattern})) == 0 {
		stored.Warning = warning
	}
	return stored, nil
}

// checkKey refuses a policy whose key the Slice definitions lack. It leaves other refusals to the proposal, which audits them.
func (s *topicService) checkKey(ctx context.Context, p fsm.Policy) error {
	if p.Key == "" {
		return nil
	}
	v, err := s.replica.readAll(ctx)
	if err != nil {
		return err
	}

	op := fsm.SetPolicy{Policy: p}
	after, _, refusal := v.Simulate(op)
	if refusal != nil || v.Permits(permissionsIn(ctx), op) != nil {
		return nil
	}
	return slice.CheckKeys(v, after)
}

// unmatchedWarning returns the warning for a policy that matches no topic, or "" if it needs none.
func unmatchedWarning(p fsm.Policy) string {
	switch {
	case subject.HasFalseWildcard(p.Pattern):
		return subject.FalseWildcardWarning(p.Pattern)
	case p.Latest:
		return "no topic matches " + p.Pattern + " yet, and a subject without a topic holds no values; create each with floe create"
	}
	return ""
}

func (s *topicService) removePolicy(ctx context.Context, r *http.Request) (api.Removed, error) {
	result, err := s.replica.propose(ctx, r, fsm.DropPolicy{Pattern: queryOf(r).Get("pattern")})
	return api.Removed{Removed: result.Count}, err
}

// appendPolicy adds a topic's policy, if it has one, to the lines of a trace.
func appendPolicy(lines []string, p fsm.Policy, topic string) []string {
	if p == (fsm.Policy{}) {
		return lines
	}

	lines = append(lines, topic+": policy "+p.String())
	if p.Latest {
		lines = append(lines, topic+": holds the last event of each operation and floe.key as a value; the leader sends the values "+
			"to Ice subscribers and links")
	}
	return lines
}
