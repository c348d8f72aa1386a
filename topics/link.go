package topics

import "strings"

// Link adds a link between two local topics and returns its serial. If replace is set, an existing link gets the new
// cost. Errors: ErrNoTopic, ErrLinkExists, ErrLimit.
func (g *Graph) Link(from, to string, cost int32, replace bool) (*Graph, uint64, error) {
	target := g.ID(to)
	if target == 0 {
		if g.ID(from) == 0 {
			return g, 0, refuse(ErrNoTopic, from)
		}
		return g, 0, refuse(ErrNoTopic, to)
	}
	return g.link(from, to, Link{To: target, Cost: cost}, g.identity(to), replace)
}

// LinkRemote is like [Graph.Link] for a target outside the graph. It can also fail with ErrTarget.
func (g *Graph) LinkRemote(from string, to Remote, cost int32, replace bool) (*Graph, uint64, error) {
	if err := to.check(); err != nil {
		return g, 0, err
	}
	return g.link(from, TopicName(to.Identity), Link{Remote: &to, Cost: cost}, to.Identity, replace)
}

func (g *Graph) link(from, name string, l Link, target Identity, replace bool) (*Graph, uint64, error) {
	r := g.named(from)
	if r == nil {
		return g, 0, refuse(ErrNoTopic, from)
	}
	old, next := g.findLink(r, target), new(*g)
	switch {
	case old != nil && replace:
		l.Serial = old.Serial // and so its position
	case old != nil, r.findSubscription(target) != nil:
		return g, 0, refuse(ErrLinkExists, name)
	case r.parts().links.len() >= MaxFanout:
		return g, 0, &Error{Kind: ErrLimit, Name: from, Detail: "a topic has at most 10000 links"}
	default:
		next.serial++
		l.Serial = next.serial
	}
	next.replaceLink(r, old, &l)
	return next, l.Serial, nil
}

// replaceLink replaces a link of source in a graph that is not shared yet. Either was or is may be nil.
func (g *Graph) replaceLink(source *record, was, is *Link) {
	p := source.parts()
	var oldTarget, newTarget ID
	if was != nil {
		g.digest = g.digest.sub(hashLink(&source.short, *was))
		if oldTarget = was.To; was.Remote != nil {
			p.remotes--
		}
	}
	if is != nil {
		g.digest = g.digest.add(hashLink(&source.short, *is))
		if newTarget = is.To; is.Remote != nil {
			p.remotes++
		}
	}
	p.links = replaceIn(p.links, g.editor, was, is)
	g.put(p)
	if oldTarget != newTarget {
		id := new(p.id)
		g.replaceSource(oldTarget, id, nil)
		g.replaceSource(newTarget, nil, id)
	}
}

// replaceSource changes the From list of target, if that is a topic, in a graph that is not shared yet.
func (g *Graph) replaceSource(target ID, was, is *ID) {
	if r := g.byID.get(target); r != nil {
		p := r.parts()
		p.from = replaceIn(p.from, g.editor, was, is)
		g.put(p)
	}
}

// Unlink removes the link from a topic to the target with that identity. Errors: ErrNoTopic, ErrNoLink.
func (g *Graph) Unlink(from string, target Identity) (*Graph, error) {
	r := g.named(from)
	if r == nil {
		return g, refuse(ErrNoTopic, from)
	}
	l := g.findLink(r, target)
	if l == nil {
		return g, refuse(ErrNoLink, TopicName(target))
	}
	next := new(*g)
	next.replaceLink(r, l, nil)
	return next, nil
}

// FindLink returns a topic's link to that identity, or nil. Do not modify it.
func (g *Graph) FindLink(from string, target Identity) *Link {
	if r := g.named(from); g.shows(r) {
		if l := g.findLink(r, target); l != nil && !g.hidesLink(*l) {
			return l
		}
	}
	return nil
}

// findLink looks for both kinds of link, because a remote target can have the identity of a local topic.
func (g *Graph) findLink(r *record, target Identity) *Link {
	links := r.parts().links
	if r.remotes > 0 {
		if l := links.find(listKey{identity: target}); l != nil {
			return l
		}
	}
	if name, isTopic := strings.CutPrefix(target.Name, "topic."); isTopic && target.Category == g.instance {
		if id := g.ID(name); id != 0 {
			return links.find(id.key())
		}
	}
	return nil
}

// TopicName returns the name of the topic with that Ice identity. Like IceStorm, it strips the prefix "topic.".
func TopicName(id Identity) string { return strings.TrimPrefix(id.Name, "topic.") }
