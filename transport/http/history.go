package http

import (
	"context"
	"math"
	"net/http"
	"slices"
	"strconv"
	"time"

	"floe/fsm"
	"floe/routing"
	"floe/transport/http/api"
	"floe/transport/http/internal/apply"
	"floe/transport/http/internal/diff"
	"floe/transport/http/internal/linktarget"
	"floe/transport/http/internal/plan"
	"floe/transport/internal/icelink"
	"floe/transport/slice"
)

const defaultHistoryLimit = 100

// historyService lists, streams and reverts changes.
type historyService struct {
	replica *replica
	streams *streamer
	planner *planner
}

// list returns the latest changes, optionally only those of one topic.
func (s *historyService) list(v *fsm.View, q query) (api.History, error) {
	limit := q.count("limit", defaultHistoryLimit)
	all := q.flag("all")
	topic, named := q.Get("topic"), q.Has("topic")
	before := uint64(math.MaxUint64)
	if q.Has("before") {
		before, _ = strconv.ParseUint(q.Get("before"), 10, 64) // checkQuery has validated it
	}

	out := api.History{Index: v.Index, Floor: v.History.Floor(), Changes: []api.Record{}}
	changes, _ := v.History.After(0)
	owners := newPastOwners(v)
	for _, c := range slices.Backward(changes) {
		if c.Index >= before || c.ByNode && !all && !named || named && !mayTouch(c, topic) {
			continue
		}
		if len(out.Changes) == limit {
			out.Older++
			continue
		}
		out.Changes = append(out.Changes, toRecord(v, owners, c))
	}
	slices.Reverse(out.Changes)
	return out, nil
}

// mayTouch reports whether a change affects a topic. A truncated change that is not about routes or Slice might, so it counts.
func mayTouch(c *fsm.Change, topic string) bool {
	return c.Touches(topic) || c.Cut && c.NRoutes+c.NMEIDs == 0 && (c.Slice == nil || c.Kind == fsm.KindBatch)
}

// toRecord converts a change to its API form.
func toRecord(v *fsm.View, owners *pastOwners, c *fsm.Change) api.Record {
	out := api.Record{
		Index: c.Index, From: c.From, ByNode: c.ByNode, Topics: nonNil(c.TopicNames()), Graph: graphChanges(v, c), Cut: c.Cut,
		Removed: []string{}, Added: []string{},
	}
	if c.Time != 0 {
		out.Time = time.Unix(0, c.Time).UTC()
	}
	for i := range c.Routes {
		out.Removed = append(out.Removed, recordTexts(c.Routes[i].Was)...)
		out.Added = append(out.Added, recordTexts(c.Routes[i].Is)...)
	}
	for _, m := range c.MEIDs {
		if m.Was != "" {
			out.Removed = append(out.Removed, "mme_ar|"+m.Was+"|"+m.MEID)
		}
		if m.Is != "" {
			out.Added = append(out.Added, "mme_ar|"+m.Is+"|"+m.MEID)
		}
	}
	for _, s := range c.Servers {
		out.Members = append(out.Members, api.MemberChange{ID: s.ID, Was: s.Was, Is: s.Is})
	}
	out.Op, _ = c.Describe()
	out.Text = changeText(owners, c, out.Graph)
	return out
}

func recordTexts(records []fsm.RouteRecord) []string {
	out := make([]string, len(records))
	for i := range records {
		out[i] = records[i].Text()
	}
	return out
}

// graphChanges lists a change's steps in this order: created topics, links, destroyed topics, subscriptions.
func graphChanges(v *fsm.View, c *fsm.Change) []api.Change {
	out := []api.Change{}
	for _, t := range c.Topics {
		if t.Made {
			out = append(out, api.Change{Op: "create", From: t.Name})
		}
	}
	for i := range c.Links {
		out = append(out, linkChange(v, &c.Links[i]))
	}
	for _, t := range c.Topics {
		if !t.Made {
			out = append(out, api.Change{Op: "destroy", From: t.Name})
		}
	}
	for _, s := range c.Subscriptions {
		op := "unsubscribe"
		if s.Made {
			op = "subscribe"
		}
		change := api.Change{Op: op, From: s.Topic, To: identityText(s.Identity)}
		if s.Group && s.Made {
			change = plan.GroupAdded(s.Topic, s.Identity.Name, s.Prefetch)
		} else if s.Group {
			change = plan.GroupRemoved(s.Topic, s.Identity.Name)
		}
		out = append(out, change)
	}
	for _, p := range c.Prefetches {
		out = append(out, plan.PrefetchChanged(p))
	}
	return out
}

func linkChange(v *fsm.View, l *fsm.LinkChange) api.Change {
	out := api.Change{From: l.From, To: linktarget.Name(v, l.To, l.Target().Remote), At: icelink.Address(l.Target().Remote)}
	switch {
	case l.Was == nil:
		out.Op, out.Cost = "link", l.Is.Cost
	case l.Is == nil:
		out.Op, out.Cost = "unlink", l.Was.Cost
	default:
		out.Op, out.Cost, out.Was = "cost", l.Is.Cost, l.Was.Cost
		out.WasAt = icelink.Address(l.Was.Remote)
	}
	return out
}

// revert restores the graph, the routes and the Slice definitions to their state at an earlier index. With Check it only reports the changes.
// A caller with a grant reverts only the changes that it can see.
func (s *historyService) revert(ctx context.Context, r *http.Request, req api.Revert) (api.Reverted, error) {
	all, err := s.replica.readAll(ctx)
	if err != nil {
		return api.Reverted{}, err
	}
	v := all.VisibleTo(permissionsIn(ctx))
	seen := v.History.Last()
	if req.Seen != 0 && req.Seen != seen {
		return api.Reverted{}, errorf(api.Changed,
			"graph or routes changed at index %d, after the revert was planned; review the difference again", seen)
	}
	if req.To > v.Index {
		return api.Reverted{}, errorf(api.BadRequest, "index %d is in the future: the current index is %d", req.To, v.Index)
	}
	batch, err := v.RevertTo(req.To)
	if err != nil && beforeHistory(v, req.To) { // report this as a bad index rather than as an exceeded limit
		return api.Reverted{}, errorf(api.BadRequest, "%v", err)
	}
	if err == nil {
		err = all.Permits(permissionsIn(ctx), batch) // also for a dry run
	}
	if err != nil {
		return api.Reverted{}, err
	}
	out := describeRevert(v, batch)
	out.To, out.Seen, out.Index, out.Applied = req.To, seen, v.Index, !req.Check
	out.Warnings = plan.NotReverted(all, permissionsIn(ctx), req.To, batch)
	if len(batch.Ops) == 0 {
		return out, nil
	}
	batch.Ops[0] = fsm.Revert{To: req.To, Seen: all.History.Last()} // the state machine sees the complete history
	tried, err := apply.Simulate(all, batch.Ops)
	if err != nil {
		return api.Reverted{}, err
	}
	harm := s.planner.harm(ctx, all, tried.After(), nil)
	out.Losses = harm.Losses
	removed, added, warnings := apply.SliceLines(slice.Compare(all.Slice, tried.After().Slice))
	out.Removed = append(out.Removed, removed...)
	out.Added = append(out.Added, added...)
	out.Warnings = slices.Concat(harm.Warnings, warnings, out.Warnings)
	if req.Check {
		return out, nil
	}
	if err := tried.OfferUndo(r.Header.Get(undoHeader), permissionsIn(ctx)); err != nil {
		return api.Reverted{}, err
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
	out := api.Reverted{Graph: diff.Steps(v, batch), Removed: []string{}, Added: []string{}}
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
	return diff.Records(was, next, changes), diff.Records(next, was, changes)
}
