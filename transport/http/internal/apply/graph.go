package apply

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"floe/fsm"
	"floe/topics"
	"floe/topics/access"
	"floe/topics/brief"
	"floe/transport/http/api"
	"floe/transport/http/internal/diff"
	"floe/transport/http/internal/linktarget"
	"floe/transport/http/internal/plan"
	"floe/transport/internal/icelink"
)

// graphPlan computes the ops that turn the current graph into the desired one.
type graphPlan struct {
	*applyPlan
	desired *desired
	ops     []fsm.Op
	named   map[string]bool // the topics that the commands so far create or link
	kept    map[uint64]bool // the serials of the links that they name

	unlisted []api.Change // the removals of links to other Ice servers that pruning leaves out
}

// graphOps holds the ops that change the graph.
type graphOps struct {
	files         [][]fsm.Op // the topics and links of each file
	removals      []fsm.Op   // of topics and links
	addedGroups   []fsm.Op
	droppedGroups []fsm.Op
}

// graph adds missing topics, links and queue groups, updates costs that differ, and prunes. A file also creates the topics
// that it links and a later file declares.
func (p *applyPlan) graph(d *desired) (ops graphOps, err error) {
	g := &graphPlan{applyPlan: p, desired: d, named: map[string]bool{}, kept: map[uint64]bool{}}
	names, links := d.topics, d.links
	for _, f := range d.scripts {
		for ; len(names) > 0 && names[0].file == f; names = names[1:] {
			g.topic(names[0].name)
		}
		for ; len(links) > 0 && links[0].file == f; links = links[1:] {
			if err := g.link(links[0].req); errors.As(err, new(*access.Denial)) {
				return ops, err
			} else if err != nil {
				return ops, links[0].error(err)
			}
		}
		ops.files = append(ops.files, g.takeOps())
	}
	if err := g.addGroups(); err != nil {
		return ops, err
	}
	ops.addedGroups = g.takeOps()
	if p.req.Prune && d.hasGraph {
		g.prune()
	}
	ops.removals = g.takeOps()
	if p.req.Prune {
		g.dropGroups()
	}
	ops.droppedGroups = g.takeOps()
	return ops, nil
}

// takeOps returns the ops that were planned since its last call.
func (g *graphPlan) takeOps() []fsm.Op {
	ops := g.ops
	g.ops = nil
	return ops
}

func (g *graphPlan) step(c api.Change, op fsm.Op) {
	g.out.Changes = append(g.out.Changes, c)
	g.ops = append(g.ops, op)
}

func (g *graphPlan) topic(name string) {
	if !g.named[name] && g.view.Graph.ID(name) == 0 {
		g.step(api.Change{Op: "create", From: name}, fsm.CreateTopic{Name: name})
	}
	g.named[name] = true
}

// link plans the creation of a link or a change of its cost or target, unless it already matches.
func (g *graphPlan) link(req api.NewLink) error {
	oldIce := g.existingThroughIce(req)
	throughIce := req.At != "" || oldIce != nil
	if !throughIce && g.isLocal(req) {
		req.Cluster = ""
	}
	for _, name := range localTopics(req) {
		if err := g.permissions.Check(access.See, name); err != nil {
			return err
		}
		if !g.desired.named[name] && g.view.Graph.ID(name) == 0 {
			return &topics.Error{Kind: topics.ErrNoTopic, Name: name}
		}
		g.topic(name)
	}

	old := oldIce
	if !throughIce {
		old = g.existing(req)
	}
	if old != nil && g.desired.keepsCosts(req.From) {
		req.Cost = old.Cost
	}
	if throughIce {
		return g.iceLink(req, old)
	}

	change := api.Change{Op: "link", From: req.From, To: shownAs(req), Cost: req.Cost}
	op := fsm.Link{From: req.From, Cost: req.Cost}
	if old != nil {
		g.kept[old.Serial] = true
		op.Replace, op.Remote = true, cmp.Or(g.recreated[old.Serial], old.Remote)
		if old.Cost != req.Cost {
			change.Op, change.Was = "cost", old.Cost
		} else if op.Remote == old.Remote {
			return nil
		}
	}
	var err error
	switch {
	case op.Remote != nil:
	case req.Messages:
		op.Remote = new(topics.Remote)
		*op.Remote, err = linktarget.Messages(req)
	case req.Cluster != "":
		op.Remote = new(topics.Remote)
		*op.Remote, err = g.clusterTarget(req)
	default:
		op.To = req.To
	}
	g.step(change, op)
	return err
}

// isLocal reports whether the link's target is a topic of this cluster, although it has a prefix. Another cluster may be
// registered under this one's instance name. The prefix then means that cluster, unless the link exists and is local.
func (g *graphPlan) isLocal(req api.NewLink) bool {
	if req.Cluster != g.view.Graph.Instance() {
		return false
	}
	return !g.isRegistered(req.Cluster) || g.existing(api.NewLink{From: req.From, To: req.To}) != nil
}

// isRegistered reports whether a cluster has that name, or gets it from the files.
func (g *graphPlan) isRegistered(cluster string) bool { return g.peer(cluster).ID != "" }

// peer returns the cluster that has a name, or gets it from the files. Its ID is "" if there is none.
func (g *graphPlan) peer(name string) fsm.Peer {
	if peer, registered := g.view.Cluster(name); registered {
		return peer
	}
	return g.peers[name]
}

// existingThroughIce returns the remote link that req would replace, if either of them has an address.
func (g *graphPlan) existingThroughIce(req api.NewLink) *topics.Link {
	if req.Cluster == "" {
		return nil
	}
	l := g.view.Graph.FindLink(req.From, icelink.Identity(req.Cluster, req.To))
	if l == nil || l.Remote == nil {
		return nil
	}
	if req.At == "" && !icelink.Is(l.Remote) {
		return nil
	}
	return l
}

// iceLink plans a link that has or had the address of another Ice server. old is nil if the link is new.
func (g *graphPlan) iceLink(req api.NewLink, old *topics.Link) error {
	target, err := g.iceTarget(req, old)
	if err != nil {
		return err
	}
	if old != nil {
		g.kept[old.Serial] = true
		sameTarget := old.Remote.Cluster == target.Cluster && icelink.Address(old.Remote) == icelink.Address(target)
		if sameTarget && old.Cost == req.Cost {
			return nil
		}
		addsEndpoints := old.Remote.Cluster == target.Cluster &&
			strings.Contains(":"+icelink.Address(target)+":", ":"+icelink.Address(old.Remote)+":")
		if !addsEndpoints && req.At != "" { // without an address, it is the conversion of a link to the same topic
			g.moved = append(g.moved, fmt.Sprintf("the present target of the link from %q to %q", req.From, shownAs(req)))
		}
	}
	op := fsm.Link{From: req.From, Remote: target, Cost: req.Cost, Replace: old != nil}
	change := diff.Steps(g.view, op)[0]
	change.To = shownAs(req) // the view lacks a cluster that the files register
	g.step(change, op)
	return nil
}

// iceTarget returns the target for iceLink. An address is not called, so that files apply while its server is down.
// Without one, the link leads to the registered cluster of that name, or else keeps its address.
func (g *graphPlan) iceTarget(req api.NewLink, old *topics.Link) (*topics.Remote, error) {
	if req.At != "" {
		return linktarget.Ice(req)
	}
	if !g.isRegistered(req.Cluster) {
		return old.Remote, nil
	}
	target, err := g.clusterTarget(req)
	return &target, err
}

// clusterTarget returns the target of a link that does not lead to its cluster yet.
func (g *graphPlan) clusterTarget(req api.NewLink) (topics.Remote, error) {
	target, err := g.remote(req.Cluster, req.To)
	if err != nil || !g.permissions.Allows(access.Manage, req.From) { // the link will be refused
		return target, err
	}

	target.Identity, err = g.linkIdentity(linktarget.ClusterLink{From: req.From, Peer: g.peer(req.Cluster), To: target})
	return target, err
}

// localTopics returns the ends of a link that are topics of this cluster.
func localTopics(req api.NewLink) []string {
	if req.Cluster != "" || req.Messages {
		return []string{req.From}
	}
	return []string{req.From, req.To}
}

// shownAs returns the name that the target of a requested link will have.
func shownAs(req api.NewLink) string {
	switch {
	case req.Messages:
		return api.ToMessages + ":" + req.To
	case req.Cluster != "":
		return req.Cluster + "/" + req.To
	}
	return req.To
}

// existing returns the requested link, with any cost, or nil.
func (g *graphPlan) existing(req api.NewLink) *topics.Link {
	graph := g.view.Graph
	switch {
	case req.Messages:
		l := graph.FindLink(req.From, topics.Identity{Name: req.To, Category: topics.MessageCategory})
		if l != nil && l.Remote != nil && l.Remote.Messages != nil {
			return l
		}
	case req.Cluster == "":
		if l := graph.FindLink(req.From, linktarget.Local(graph, req.To)); l != nil && l.Remote == nil {
			return l
		}
	default:
		return linktarget.ToCluster(graph, req.From, g.peer(req.Cluster), req.To)
	}
	return nil
}

// prune plans the removal of links and topics that the scripts do not mention. A link to another Ice server is kept
// as long as its topic is, because applications make such links, and the exports of v0.11.0 and earlier lack them.
func (g *graphPlan) prune() {
	gone := g.pruneTopics()
	for t := range g.view.Graph.All() {
		for _, l := range t.Links {
			if !g.kept[l.Serial] {
				g.pruneLink(t.Name, l)
			}
		}
	}
	for _, name := range gone {
		g.step(api.Change{Op: "destroy", From: name}, fsm.DestroyTopic{Name: name})
	}
	g.warnOfUnlisted()
}

// pruneTopics returns the topics that go. Files cannot declare a subscriber or another cluster's link, so a topic that has
// one is kept, and so is any topic while some subscribers are unknown. Its own links and queue groups are pruned like
// those of a named topic.
func (g *graphPlan) pruneTopics() (gone []string) {
	var subscribed, linked, inDoubt []string
	for t := range g.view.Graph.All() {
		if g.named[t.Name] || !g.permissions.Allows(access.Manage, t.Name) || !g.prunes(kindTopics, t.Name) {
			continue
		}

		switch {
		case len(t.Subscriptions) > len(t.Groups()) || len(g.connected().Clients[t.Name]) > 0:
			subscribed = append(subscribed, t.Name)
		case g.connected().Linked[t.Name]:
			linked = append(linked, t.Name)
		case len(g.connected().Gaps) > 0:
			inDoubt = append(inDoubt, t.Name)
		default:
			gone = append(gone, t.Name)
			g.destroyed[t.Name] = true
		}
	}

	const addOrDestroy = "; add it to the files, or remove it with floe destroy"
	g.keepTopics(subscribed, "it has subscribers"+addOrDestroy)
	g.keepTopics(linked, "another cluster links to it"+addOrDestroy)
	if len(inDoubt) > 0 {
		g.keepTopics(inDoubt, g.connected().Gaps[0]+"; apply again later")
	}
	slices.Sort(g.out.Kept)
	return gone
}

// keepTopics reports topics that pruning leaves. It shares the warnings with other causes, so it counts most of a long list.
func (g *graphPlan) keepTopics(names []string, reason string) {
	g.out.Kept = append(g.out.Kept, names...)

	shown := names[:min(len(names), maxWarnings/4)]
	for _, name := range shown {
		g.warn("not in the files, but kept: topic %q, because %s", name, reason)
	}
	if more := len(names) - len(shown); more > 0 {
		g.warn("not in the files, but kept: %s, which --json lists", api.Plural(more, "more topic"))
	}
}

// warnOfUnlisted warns once, however many links are kept, because a check for drift repeats the warning at each run.
func (g *graphPlan) warnOfUnlisted() {
	if len(g.unlisted) == 0 {
		return
	}
	first := g.unlisted[0]
	links := fmt.Sprintf("the link from %q to %q%s", first.From, first.To, brief.More(len(g.unlisted)-1))
	g.warn("not in the files, but kept: %s; --prune removes no link to another Ice server, so use floe unlink", links)
}

func (g *graphPlan) pruneLink(from string, l topics.Link) {
	to, remote := plan.LinkName(g.view, l)
	switch change := (api.Change{Op: "unlink", From: from, To: to}); {
	case remote == plan.RemoteIceStorm:
		if !g.destroyed[from] && g.permissions.Allows(access.Manage, from) && g.inPruneScope(kindLinks, from) {
			g.unlisted = append(g.unlisted, change)
		}
	case g.destroyed[from], remote == "" && g.destroyed[to]: // it goes with the topic
		g.out.Changes = append(g.out.Changes, change)
	case g.permissions.Allows(access.Manage, from) && g.prunes(kindLinks, from):
		g.step(change, fsm.Unlink{From: from, Target: g.view.Graph.TargetIdentity(l)})
	}
}
