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

// revert restores the graph and the routes to their state at an earlier index. With Check it only reports the changes.
func (s *historyService) revert(ctx context.Context, r *http.Request, ask api.Revert) (api.Reverted, error) {
	v, err := s.replica.Read(ctx)
	if err == nil {
		err = requireHistory(v)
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
	if err != nil && beforeHistory(v, ask.To) { // report this as a bad index rather than as an exceeded limit
		return api.Reverted{}, refuse(api.BadRequest, err.Error())
	}
	if err != nil {
		return api.Reverted{}, err
	}
	out := describeRevert(v, batch)
	out.To, out.Seen, out.Index, out.Applied = ask.To, seen, v.Index, !ask.Check
	if ask.Check || len(batch.Ops) == 0 {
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
	changes, whole := v.History.After(index)
	return !whole || slices.ContainsFunc(changes, func(c *fsm.Change) bool { return c.Kind == fsm.KindCommitRestore })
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
