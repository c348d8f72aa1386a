package fsm

import (
	"cmp"
	"maps"
	"slices"

	"floe/routing"
	"floe/topics"
)

// Reasons for refusing a revert.
const (
	// ErrNoRevert means that the history is insufficient to reconstruct the earlier state.
	ErrNoRevert topics.Kind = "can't be brought back"
	// ErrChanged means that the graph or routes changed after the revert was computed, that the request named by
	// [Command.After] has not succeeded, or that a command exceeds its [Scope].
	ErrChanged topics.Kind = "changed meanwhile"
)

// Revert is the first op of a batch that reverts the graph and routes to index To. It changes nothing itself, but makes
// the batch fail unless the last change to the graph or routes was at index Seen.
type Revert struct {
	To   uint64 `codec:"t"`
	Seen uint64 `codec:"s"`
}

// Kind implements [Op].
func (Revert) Kind() Kind { return KindRevert }

func (o Revert) apply(d *draft) (Result, error) {
	if last := d.History.Last(); last != o.Seen {
		return Result{}, refusef(ErrChanged, "graph or routes changed at index %d, after this was worked out", last)
	}
	d.reverting = true
	return Result{}, nil
}

// revertedTo returns the target index of a revert batch, or 0 for any other op.
func revertedTo(op Op) uint64 {
	if b, ok := op.(Batch); ok && len(b.Ops) > 0 {
		if r, ok := b.Ops[0].(Revert); ok {
			return r.To
		}
	}
	return 0
}

// RevertTo returns a batch that reverts topics, links, costs, queue groups, loaded routes, MEIDs and Slice definitions to their
// state at index. The batch is empty if nothing differs. A destroyed topic is recreated with a new id, and with the subscriptions that the
// grants still permit. Other subscriptions, the RIC inventory and derived routes are left unchanged. The error is a
// *[Refusal] of kind [ErrNoRevert].
func (v *View) RevertTo(index uint64) (Batch, error) {
	if index > v.Index {
		return Batch{}, refusef(ErrNoRevert, "index %d is in the future; the current index is %d", index, v.Index)
	}
	changes, complete := v.History.After(index)
	if !complete {
		return Batch{}, refusef(ErrNoRevert, "the history begins after index %d and does not cover index %d",
			v.History.Floor(), index)
	}
	p := revertPlan{view: v, slice: v.Slice, topics: map[string]bool{}, links: map[linkKey]LinkChange{}, meids: map[string]string{},
		subscribers: map[string][]topics.Subscription{}, routes: map[routing.Key][]RouteRecord{}, groups: map[AddGroup]earlierGroup{}}
	for _, c := range slices.Backward(changes) {
		if c.Kind == KindCommitRestore {
			return Batch{}, refusef(ErrNoRevert, "a backup was restored at index %d, which cleared the history; "+
				"restore an earlier backup instead", c.Index)
		}
		if c.Cut {
			return Batch{}, refusef(ErrNoRevert, "the change at index %d was too large to record (see floe history); "+
				"restore a backup or load the earlier file instead", c.Index)
		}
		p.undo(c)
	}
	ops, err := p.ops()
	if err != nil || len(ops) == 0 {
		return Batch{}, err
	}
	return Batch{Ops: append([]Op{Revert{To: index, Seen: v.History.Last()}}, ops...)}, nil
}

// revertPlan collects the earlier values of everything that the undone changes touched.
type revertPlan struct {
	view        *View
	topics      map[string]bool // whether the topic existed
	links       map[linkKey]LinkChange
	subscribers map[string][]topics.Subscription // subscriptions of destroyed topics
	groups      map[AddGroup]earlierGroup
	routes      map[routing.Key][]RouteRecord
	meids       map[string]string
	slice       *Slice
}

type earlierGroup struct {
	existed  bool
	prefetch int
}

type linkKey struct {
	from   string
	target topics.Identity
}

// undo records the values from before c. Call it for the newest change first.
func (p *revertPlan) undo(c *Change) {
	for _, t := range slices.Backward(c.Topics) {
		p.topics[t.Name] = !t.Made
		if !t.Made {
			delete(p.subscribers, t.Name)
		}
	}
	for _, l := range slices.Backward(c.Links) {
		target := l.Target()
		key := linkKey{l.From, topics.Identity{Name: "topic." + l.To, Category: p.view.Graph.Instance()}}
		if target.Remote != nil {
			key.target = target.Remote.Identity
		}
		p.links[key] = l
	}
	for _, s := range c.Subscriptions {
		if s.Was != nil && !s.Group {
			p.subscribers[s.Topic] = append(p.subscribers[s.Topic], *s.Was)
		}
	}
	for _, s := range slices.Backward(c.Subscriptions) {
		if s.Group {
			p.groups[AddGroup{Topic: s.Topic, Name: s.Identity.Name}] = earlierGroup{existed: !s.Made, prefetch: s.Prefetch}
		}
	}
	for _, change := range c.Prefetches {
		p.groups[AddGroup{Topic: change.Topic, Name: change.Group}] = earlierGroup{existed: true, prefetch: change.Was}
	}
	for i := range c.Routes {
		if r := &c.Routes[i]; !r.Derived {
			p.routes[r.Key()] = r.Was
		}
	}
	for _, m := range c.MEIDs {
		if !m.Derived {
			p.meids[m.MEID] = m.Was
		}
	}
	if c.Slice != nil {
		p.slice = c.Slice.undo(p.slice)
	}
}

// ops returns the ops that turn the current state into the earlier one. Routes come first because they may lead to
// topics that will be destroyed. Links are removed before topics are destroyed, and added after topics are created.
func (p *revertPlan) ops() ([]Op, error) {
	var ops []Op
	if blocks := p.blocks(); len(blocks) > 0 {
		ops = append(ops, ChangeRoutes{Blocks: blocks})
	}
	unlinks, links, err := p.linkOps()
	if err != nil {
		return nil, err
	}
	dropGroups, addGroups := p.groupOps()
	if p.slice == nil && p.view.Slice != nil { // before a topic with a reserved name returns
		ops = append(ops, DropSlice{})
	}
	ops = append(ops, unlinks...)
	ops = append(ops, dropGroups...)
	back := []string{}
	for _, name := range slices.Sorted(maps.Keys(p.topics)) {
		switch was, is := p.topics[name], p.view.Graph.Topic(name) != nil; {
		case is && !was:
			ops = append(ops, DestroyTopic{Name: name, Force: true}) // a route may have named it before it existed
		case was && !is:
			back = append(back, name)
			ops = append(ops, CreateTopic{Name: name})
		}
	}
	ops = append(ops, links...)
	ops = append(ops, addGroups...)
	if p.slice != nil && !p.slice.Equal(p.view.Slice) {
		ops = append(ops, p.slice.Op())
	}
	for _, name := range back {
		for _, s := range p.subscribers[name] {
			if p.view.mayReceive(name, &s) {
				s.Credentials, _ = p.view.unrevoked(&s)
				ops = append(ops, Subscribe{Topic: name, Subscription: s})
			}
		}
	}
	return ops, nil
}

// groupOps returns the DropGroup ops of the revert, and its ops that add groups or set their prefetch.
func (p *revertPlan) groupOps() (drops, adds []Op) {
	groups := slices.SortedFunc(maps.Keys(p.groups), func(a, b AddGroup) int {
		return cmp.Or(cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Name, b.Name))
	})
	for _, g := range groups {
		was := p.groups[g]
		exists := p.view.Graph.HasGroup(g.Topic, g.Name)
		unchanged := exists && p.view.Graph.Prefetch(g.Topic, g.Name) == was.prefetch
		switch {
		case exists && !was.existed:
			drops = append(drops, DropGroup(g))
		case was.existed && !unchanged:
			adds = append(adds, SetGroup{Topic: g.Topic, Name: g.Name, Prefetch: was.prefetch}.For(p.view))
		}
	}
	return drops, adds
}

// linkOps returns the Unlink ops and the Link ops of the revert.
func (p *revertPlan) linkOps() (ops, made []Op, err error) {
	keys := slices.SortedFunc(maps.Keys(p.links), func(a, b linkKey) int {
		return cmp.Or(cmp.Compare(a.from, b.from),
			cmp.Compare(a.target.Category, b.target.Category), cmp.Compare(a.target.Name, b.target.Name))
	})
	for _, key := range keys {
		c, now := p.links[key], p.view.Graph.FindLink(key.from, key.target)
		switch {
		case c.Was == nil && now != nil:
			ops = append(ops, Unlink{From: key.from, Target: key.target})
		case c.Was != nil && (now == nil || !sameLink(c.Was, now)):
			to := c.Was.Remote
			if err := p.reachable(c); err != nil {
				if now == nil || now.Remote == nil || now.Remote.Cluster == "" {
					return nil, nil, err
				}
				to = now.Remote // the cluster was replaced, so only the cost is reverted
			}
			made = append(made, Link{From: key.from, To: c.To, Remote: to, Cost: c.Was.Cost, Replace: now != nil})
		}
	}
	return ops, made, nil
}

func (p *revertPlan) reachable(c LinkChange) error {
	r := c.Was.Remote
	if r == nil || r.Cluster == "" || slices.ContainsFunc(p.view.Clusters, func(o Peer) bool { return o.ID == r.Cluster }) {
		return nil
	}
	return refusef(ErrNoRevert, "topic %q had a link to cluster %s, which was removed or replaced; "+
		"add it again with floe clusters add, or link to its successor", c.From, r.Cluster)
}

// blocks returns the route blocks that revert the routes and MEIDs.
func (p *revertPlan) blocks() (blocks []RouteBlock) {
	table, owners := RouteBlock{Kind: routing.TableDelta}, RouteBlock{Kind: routing.MapUpdate}
	loaded := p.view.Routes.Loaded
	for _, key := range slices.SortedFunc(maps.Keys(p.routes), routing.Key.Compare) {
		was, is := p.routes[key], recordsOf(loaded.Table.Entries(key))
		if slices.EqualFunc(was, is, RouteRecord.Equal) {
			continue
		}
		table.Records = append(table.Records, RouteRecord{Verb: routing.Unroute, MType: key.MType, SubID: key.SubID})
		table.Records = append(table.Records, was...)
	}
	for _, meid := range slices.Sorted(maps.Keys(p.meids)) {
		is, _ := loaded.MEIDs.Owner(meid)
		if was := p.meids[meid]; was != is {
			owners.Records = append(owners.Records, ownerRecord(was, meid))
		}
	}
	for _, b := range []RouteBlock{table, owners} {
		if len(b.Records) > 0 {
			blocks = append(blocks, b)
		}
	}
	return blocks
}

func ownerRecord(owner string, meids ...string) RouteRecord {
	if owner == "" {
		return RouteRecord{Verb: routing.Release, MEIDs: meids}
	}
	return RouteRecord{Verb: routing.Assign, Owner: owner, MEIDs: meids}
}
