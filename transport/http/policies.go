package http

import (
	"context"
	"math"
	"net/http"
	"time"

	"floe/fsm"
	"floe/transport/http/api"
)

func (s *topicService) listPolicies(v *fsm.View, _ query) ([]api.Policy, error) {
	out := make([]api.Policy, 0, len(v.Policies))
	for _, p := range v.Policies {
		out = append(out, policyValue(p))
	}
	return out, nil
}

func requestedPolicy(req api.Policy) fsm.Policy {
	return fsm.Policy{Pattern: req.Pattern, Durable: req.Durable,
		Keep: policyDuration(req.KeepSeconds), MaxAge: policyDuration(req.MaxAgeSeconds), Retry: policyDuration(req.RetrySeconds)}
}

func (s *topicService) planSetPolicy(ctx context.Context, _ *http.Request, req api.Policy) (api.Plan, error) {
	return s.planner.preview(ctx, fsm.SetPolicy{Policy: requestedPolicy(req)})
}

func (s *topicService) planRemovePolicy(ctx context.Context, r *http.Request) (api.Plan, error) {
	return s.planner.preview(ctx, fsm.DropPolicy{Pattern: queryOf(r).Get("pattern")})
}

func (s *topicService) setPolicy(ctx context.Context, r *http.Request, req api.Policy) (api.Policy, error) {
	p := requestedPolicy(req)
	if err := p.Check(); err != nil {
		return api.Policy{}, err
	}
	_, err := s.replica.propose(ctx, r, fsm.SetPolicy{Policy: p})
	return policyValue(p.WithDefaults()), err
}

func (s *topicService) removePolicy(ctx context.Context, r *http.Request) (api.Removed, error) {
	result, err := s.replica.propose(ctx, r, fsm.DropPolicy{Pattern: queryOf(r).Get("pattern")})
	return api.Removed{Removed: result.Count}, err
}

// policyDuration converts seconds. A number that is out of range stays so, instead of overflowing or becoming 0.
func policyDuration(seconds float64) time.Duration {
	if seconds == 0 {
		return 0
	}
	return time.Duration(min(max(1, math.Round(seconds*float64(time.Second))), 1<<62))
}

func policyValue(p fsm.Policy) api.Policy {
	return api.Policy{Pattern: p.Pattern, Durable: p.Durable, KeepSeconds: p.Keep.Seconds(), MaxAgeSeconds: p.MaxAge.Seconds(),
		RetrySeconds: p.Retry.Seconds()}
}

// appendPolicy adds a topic's policy, if it has one, to the lines of a trace.
func appendPolicy(lines []string, p fsm.Policy, topic string) []string {
	if p == (fsm.Policy{}) {
		return lines
	}
	return append(lines, topic+": policy "+p.String())
}
