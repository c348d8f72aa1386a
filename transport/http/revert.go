package http

import (
	"context"
	"fmt"
	"net/http"
	"slices"

	"floe/fsm"
	"floe/routing"
	"floe/transport/http/api"
)

// revert brings graph and routes back to an index, or says what that would
// change.
func (s *Server) revert(ctx context.Context, r *http.Request, ask api.Revert) (api.Reverted, error) {
	v, err := s.config.Group.Read(ctx)
	if err == nil {
		err = hasHistory(v)
	}
	if err != nil {
		return api.Reverted{}, err
	}
	seen := v.History.Last()
	if ask.Seen != 0 && ask.Seen != seen {
		return api.Reverted{}, refuse(api.Changed, fmt.Sprintf("graph or routes changed at index %d, after the revert was planned; review the difference again", seen))
	}
	if ask.To > v.Index {
		return api.Reverted{}, refuse(api.BadRequest, fmt.Sprintf("index %d is to come: this is index %d", ask.To, v.Index))
	}
	batch, err := v.RevertTo(ask.To)
	if err != nil && beforeHistory(v, ask.To) { // a wrong index, and no limit that was met
		return api.Reverted{}, refuse(api.BadRequest, err.Error())
	}
	if err != nil {
		return api.Reverted{}, err
	}
	out := reverted(v, batch)
	out.To, out.Seen, out.Index, out.Applied = ask.To, seen, v.Index, !ask.Check
	if ask.Check || len(batch.Ops) == 0 {
		return out, nil
	}
	result, err := s.propose(ctx, r, batch)
	if err != nil {
		return api.Reverted{}, err
	}
	out.Index = result.Index
	return out, nil
}

// beforeHistory tells whether an index lies before the history, or before a
// restore, with which that begins anew.
func beforeHistory(v *fsm.View, index uint64) bool {
	changes, whole := v.History.After(index)
	return !whole || slices.ContainsFunc(changes, func(c *fsm.Change) bool { return c.Kind == fsm.KindCommitRestore })
}

// reverted says what a batch would change.
func reverted(v *fsm.View, batch fsm.Batch) api.Reverted {
	out := api.Reverted{Graph: requestedSteps(v, batch), Removed: []string{}, Added: []string{}}
	for _, op := range batch.Ops {
		if o, ok := op.(fsm.ChangeRoutes); ok {
			out.Removed, out.Added = routesAgain(v.Routes.Loaded, o)
		}
	}
	return out
}

// routesAgain says what a change does to loaded routes.
func routesAgain(was routing.State, o fsm.ChangeRoutes) (removed, added []string) {
	next, changes, err := was.Apply(fsm.RouteUpdate(o.Blocks))
	if err != nil {
		return []string{}, []string{} // then the batch is refused
	}
	return records(was, next, changes), records(next, was, changes)
}
