package http

import (
	"cmp"
	"context"
	"net/http"

	"floe/fsm"
	"floe/transport/http/api"
	"floe/transport/http/internal/linktarget"
)

// changeEach changes links between local topics in order until one change fails.
func (s *linkService) changeEach(ctx context.Context, r *http.Request, req api.LinkChanges) ([]api.ChangeOutcome, error) {
	ops, graph := make([]fsm.Op, len(req.Changes)), s.replica.View().Graph
	namesakes := map[int]bool{}
	for i, c := range req.Changes {
		if c.At != "" || c.WasAt != "" {
			return nil, errorf(api.BadRequest, "a batch links only local topics; POST /v1/links takes an address")
		}
		switch c.Op {
		case "link", "cost":
			op := fsm.Link{From: c.From, To: c.To, Cost: c.Cost, Replace: c.Op == "cost"}
			if replacesNamesake(graph, op) {
				namesakes[i] = true
				op.Replace = false
			}
			ops[i] = op
		case "unlink":
			ops[i] = fsm.Unlink{From: c.From, Target: linktarget.Local(graph, c.To)}
		default:
			return nil, errorf(api.BadRequest, `"op" must be link, cost or unlink, not %.20q`, c.Op)
		}
	}
	_, outcomes, err := s.replica.proposeUntilFailure(ctx, r, ops)
	if err != nil && namesakes[0] {
		return nil, explainNamesake(graph, req.Changes[0].From, req.Changes[0].To, err)
	}
	for i, outcome := range outcomes {
		if outcome.Error != nil && namesakes[i] {
			outcomes[i].Error = wireError(explainNamesake(graph, req.Changes[i].From, req.Changes[i].To, outcome.Error))
		}
	}
	return outcomes, err
}

// proposeUntilFailure submits ops in order until one fails. If the first one does, that is the error of the request, so
// that a client can turn to another node as usual.
func (p *replica) proposeUntilFailure(ctx context.Context, r *http.Request, ops []fsm.Op) ([]fsm.Result, []api.ChangeOutcome, error) {
	var results []fsm.Result
	var errs []error
	for failed := false; !failed && len(results) < len(ops); {
		more, moreErrs := p.proposeEach(ctx, r, ops[len(results):])
		results, errs = append(results, more...), append(errs, moreErrs...)
		failed = cmp.Or(moreErrs...) != nil
	}
	outcomes := make([]api.ChangeOutcome, len(results))
	for i, err := range errs {
		if err == nil {
			continue
		}
		if outcomes[i].Error = wireError(err); i == 0 && outcomes[i].Error.Kind != api.UnknownOutcome {
			return nil, nil, err
		}
	}
	return results, outcomes, nil
}
