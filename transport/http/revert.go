package http

import (
	"context"
	"net/http"
	"slices"

	"floe/fsm"
	"floe/routing"
	"floe/transport/http/api"
)

// revert restores the graph and the routes to their state at an earlier index. With Check it only reports the changes.
func (s *historyService) revert(ctx context.Context, r *http.Request, req api.Revert) (api.Reverted, error) {
	v, err := s.replica.Read(ctx)
	if err == nil {
		err = requireHistory(v)
	}
	if err != nil {
		return api.Reverted{}, err
	}
	seen := v.History.Last()
	if req.Seen != 0 && req.Seen != seen {
		return api.Reverted{}, errorf(api.Changed, "graph or routes changed at index %d, after the revert was planned; review the difference again", seen)
	}
	if req.To > v.Index {
		return api.Reverted{}, errorf(api.BadRequest, "index %d is in the future: the current index is %d", req.To, v.Index)
	}
	batch, err := v.RevertTo(req.To)
	if err != nil && beforeHistory(v, req.To) { // report this as a bad index rather than as an exceeded limit
		return api.Reverted{}, errorf(api.BadRequest, "%v", err)
	}
	if err != nil {
		return api.Reverted{}, err
	}
	out := describeRevert(v, batch)
	out.To, out.Seen, out.Index, out.Applied = req.To, seen, v.Index, !req.Check
	if req.Check || len(batch.Ops) == 0 {
		return out, nil
	}
	result, err := s.replica.propose(ctx, r, batch)
	if err != nil {
		return api.Reverted{}, err
	}
	out.Index = result.Index
	return out, nil
}

// beforeHistory reports whether index precedes the oldest retained change, or a restore, which restarts the history.
func beforeHistory(v *fsm.View, index uint64) bool {
	changes, complete := v.History.After(index)
	return !complete || slices.ContainsFunc(changes, func(c *fsm.Change) bool { return c.Kind == fsm.KindCommitRestore })
}

// describeRevert lists the changes that a revert batch would make.
func describeRevert(v *fsm.View, batch fsm.Batch) api.Reverted {
	out := api.Reverted{Graph: requestedSteps(v, batch), Removed: []string{}, Added: []string{}}
	for _, op := range batch.Ops {
		if o, ok := op.(fsm.ChangeRoutes); ok {
			out.Removed, out.Added = routeDiff(v.Routes.Loaded, o)
		}
	}
	return out
}

// routeDiff returns the records that o removes from and adds to the loaded routes.
func routeDiff(was routing.State, o fsm.ChangeRoutes) (removed, added []string) {
	next, changes, err := was.Apply(fsm.RouteUpdate(o.Blocks))
	if err != nil {
		return []string{}, []string{} // the state machine will reject the batch
	}
	return diffRecords(was, next, changes), diffRecords(next, was, changes)
}
