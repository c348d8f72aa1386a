package fsm

import (
	"floe/topics"
	"floe/topics/access"
)

// VisibleTo returns the part of the state that a client with the permissions p may read: the topics that it may see,
// the links between them, and their history. It has no routes, tokens or Slice definitions. Fields are copied one by one, so that new
// state is hidden until it is added here. The graph and the history are filtered when they are read.
func (v *View) VisibleTo(p *access.Permissions) *View {
	if p == nil {
		return v
	}
	graph := v.Graph.Part(topics.Filter{
		Topic:    func(name string) bool { return p.Allows(access.See, name) },
		Remote:   func(r *topics.Remote) bool { return v.SeesTarget(p, topics.Link{Remote: r}) },
		Prefixes: p.Prefixes(),
	})
	history := v.History
	history.visible = func(c *Change) *Change { return v.VisibleChange(p, c) }
	return &View{
		Index: v.Index, ClusterID: v.ClusterID, Version: v.Version, Graph: graph, Grants: v.Grants,
		Members: v.Members, Servers: v.Servers, Clusters: v.Clusters, History: history,
		Policies: v.visiblePolicies(p), partial: true,
	}
}

// Partial reports whether [View.VisibleTo] has hidden a part of the state.
func (v *View) Partial() bool { return v.partial }

// VisibleLinks returns the links of t whose targets a client with the permissions p may see.
func (v *View) VisibleLinks(p *access.Permissions, t *topics.Topic) []topics.Link {
	if p == nil {
		return t.Links
	}
	return filter(t.Links, func(l *topics.Link) bool { return v.SeesTarget(p, *l) })
}

// SeesTarget reports whether a client with the permissions p may see the target of a link in v.
func (v *View) SeesTarget(p *access.Permissions, l topics.Link) bool {
	if l.Remote == nil {
		name, _ := v.Graph.Name(l.To)
		return p.Allows(access.See, name)
	}
	if name := v.remoteName(l.Remote); name != anyTarget {
		return p.AllowsRemote(access.See, name)
	}
	return p.AllowsAll(access.Publish) || p.AllowsAll(access.Subscribe) || p.AllowsAll(access.Manage)
}

// VisibleChange returns the part of c that a client with the permissions p may read, or nil if there is none.
func (v *View) VisibleChange(p *access.Permissions, c *Change) *Change {
	if p == nil {
		return c
	}
	out := &Change{Index: c.Index, Time: c.Time, From: c.From, Kind: c.Kind, ByNode: c.ByNode, Was: c.Was}
	out.Topics = filter(c.Topics, func(t *TopicChange) bool { return p.Allows(access.See, t.Name) })
	out.Subscriptions = filter(c.Subscriptions, func(s *SubscriptionChange) bool {
		return p.Allows(access.See, s.Topic)
	})
	out.Prefetches = filter(c.Prefetches, func(c *PrefetchChange) bool { return p.Allows(access.See, c.Topic) })
	out.Links = filter(c.Links, func(l *LinkChange) bool {
		if target := l.Target(); target.Remote != nil {
			return p.Allows(access.See, l.From) && v.SeesTarget(p, target)
		}
		return p.Allows(access.See, l.From) && p.Allows(access.See, l.To)
	})
	for i := range out.Links {
		out.Links[i].Was = v.withoutHiddenProxy(p, out.Links[i].Was)
	}
	// The missing part of a truncated change may involve any topic, unless the change was only about routes or Slice.
	out.Cut = c.Cut && (c.NRoutes+c.NMEIDs == 0 && c.Slice == nil || c.Kind == KindBatch)
	if c.Kind.spec().subject != nil { // a grant that removed subscriptions; its principal stays hidden
		out.Kind = KindUnsubscribe
	}
	if !out.OfContent() {
		return nil
	}
	return out
}

// withoutHiddenProxy returns l, which may be nil, without a proxy that p may not see. A visible link has had one if it was
// made through Ice and then converted.
func (v *View) withoutHiddenProxy(p *access.Permissions, l *topics.Link) *topics.Link {
	if l == nil || l.Remote == nil || len(l.Remote.Proxy) == 0 || v.SeesTarget(p, *l) {
		return l
	}
	hidden := *l
	hidden.Remote = &topics.Remote{Identity: l.Remote.Identity}
	return &hidden
}

func filter[E any](all []E, keep func(*E) bool) (kept []E) {
	for i := range all {
		if keep(&all[i]) {
			kept = append(kept, all[i])
		}
	}
	return kept
}
