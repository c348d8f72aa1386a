package fsm

import (
	"maps"
	"math"
	"slices"

	"floe/routing"
)

// Inverse returns the ops that undo a batch, however large it is. after is what [View.Simulate] returned for the batch.
// The ops restore topics, links, subscriptions, prefetches, loaded routes, MEIDs, clusters, policies, the relay, the RMR
// listeners, the Slice definitions and the effects of [ChangeAccess]. Removals precede additions, so that no limit is exceeded in between.
func (v *View) Inverse(b Batch, after *View) []Op {
	var ops, last []Op
	for _, op := range slices.Backward(b.Ops) {
		switch undo := v.inverseSetting(op).(type) {
		case nil:
		case DropCluster: // after its links
			last = append(last, undo)
		default:
			ops = append(ops, undo)
		}
	}
	if blocks := inverseRoutes(v.Routes.Loaded, after.Routes.Loaded); len(blocks) > 0 {
		last = append(last, ChangeRoutes{Blocks: blocks})
	}
	if !v.Slice.Equal(after.Slice) {
		last = append(last, v.Slice.Op())
	}
	return slices.Concat(ops, v.inverseRMR(after), v.inverseGraph(b, after), last)
}

// inverseRMR returns the ops that bring back the relay and the listeners of v.
func (v *View) inverseRMR(after *View) []Op {
	ops := after.Distribution.Relay.OpsTo(v.Distribution.Relay)
	if !slices.Equal(v.Listeners, after.Listeners) {
		ops = append(ops, ChangeListeners{Add: without(v.Listeners, after.Listeners), Remove: without(after.Listeners, v.Listeners)})
	}
	return ops
}

// inverseSetting returns the op that undoes a change of a cluster, a policy or the grants, and nil for any other.
func (v *View) inverseSetting(op Op) Op {
	cluster := func(name string) Op {
		if old, known := v.Cluster(name); known {
			return SetCluster{Cluster: old}
		}
		return DropCluster{Name: name}
	}
	policy := func(pattern string) Op {
		if i := slices.IndexFunc(v.Policies, func(p Policy) bool { return p.Pattern == pattern }); i >= 0 {
			return SetPolicy{Policy: v.Policies[i]}
		}
		return DropPolicy{Pattern: pattern}
	}
	switch o := op.(type) {
	case SetCluster:
		return cluster(o.Cluster.Name)
	case DropCluster:
		return cluster(o.Name)
	case SetPolicy:
		return policy(o.Policy.Pattern)
	case DropPolicy:
		return policy(o.Pattern)
	case ChangeAccess:
		return o.inverse(v)
	}
	return nil
}

func (v *View) inverseGraph(b Batch, after *View) []Op {
	e := effect{change: new(Change), before: v, after: after, budget: math.MaxInt}
	e.graph(b)
	var unlinks, destroys, creates, rest []Op
	for _, t := range e.change.Topics {
		if t.Made {
			destroys = append(destroys, DestroyTopic{Name: t.Name, Force: true})
		} else {
			creates = append(creates, CreateTopic{Name: t.Name})
		}
	}
	for _, l := range e.change.Links {
		if l.Was == nil {
			unlinks = append(unlinks, Unlink{From: l.From, Target: after.Graph.TargetIdentity(*l.Is)})
		} else {
			rest = append(rest, Link{From: l.From, To: l.To, Remote: l.Was.Remote, Cost: l.Was.Cost, Replace: true})
		}
	}
	for _, s := range e.change.Subscriptions {
		if !s.Made {
			rest = append(rest, resubscribeOp(s.Topic, *v.Graph.FindSubscription(s.Topic, s.Identity)))
		} else if s.Group {
			unlinks = append(unlinks, DropGroup{Topic: s.Topic, Name: s.Identity.Name})
		}
	}
	for _, p := range e.change.Prefetches {
		rest = append(rest, SetGroup{Topic: p.Topic, Name: p.Group, Prefetch: p.Was})
	}
	return slices.Concat(unlinks, destroys, creates, rest)
}

func inverseRoutes(was, is routing.State) []RouteBlock {
	changed := routing.Diff(was, is)
	table, owners := RouteBlock{Kind: routing.TableDelta}, RouteBlock{Kind: routing.MapUpdate}
	for _, key := range changed.Routes {
		table.Records = append(table.Records, RouteRecord{Verb: routing.Unroute, MType: key.MType, SubID: key.SubID})
	}
	for _, key := range changed.Routes {
		table.Records = append(table.Records, recordsOf(was.Table.Entries(key))...)
	}
	byOwner := map[string][]string{}
	for _, meid := range changed.MEIDs {
		owner, _ := was.MEIDs.Owner(meid)
		byOwner[owner] = append(byOwner[owner], meid)
	}
	for _, owner := range slices.Sorted(maps.Keys(byOwner)) {
		owners.Records = append(owners.Records, ownerRecord(owner, byOwner[owner]...))
	}
	return slices.DeleteFunc([]RouteBlock{table, owners}, func(b RouteBlock) bool { return len(b.Records) == 0 })
}
