package topics

import (
	"slices"
	"strings"
)

// Link adds a link between two local topics and returns its serial. If replace is set, an existing link gets the new
// cost. Errors: ErrNoTopic, ErrLinkExists, ErrLimit.
func (g *Graph) Link(from, to string, cost int32, replace bool) (*Graph, uint64, error) {
	target := g.Topic(to)
	if target == nil {
		if g.Topic(from) == nil {
			return g, 0, refuse(ErrNoTopic, from)
		}
		return g, 0, refuse(ErrNoTopic, to)
	}
	return g.link(from, to, Link{To: target.ID, Cost: cost}, g.Identity(target), replace)
}

// LinkRemote is like [Graph.Link] for a target outside the graph. It can also fail with ErrTarget.
func (g *Graph) LinkRemote(from string, to Remote, cost int32, replace bool) (*Graph, uint64, error) {
	if err := to.check(); err != nil {
		return g, 0, err
	}
	return g.link(from, TopicName(to.Identity), Link{Remote: &to, Cost: cost}, to.Identity, replace)
}

func (g *Graph) link(from, name string, l Link, target Identity, replace bool) (*Graph, uint64, error) {
	t := g.Topic(from)
	if t == nil {
		return g, 0, refuse(ErrNoTopic, from)
	}
	if i := g.findLink(t, target); i >= 0 {
		if !replace {
			return g, 0, refuse(ErrLinkExists, name)
		}
		return g.relink(t, i, l), t.Links[i].Serial, nil
	}
	if t.subscription(target) >= 0 {
		return g, 0, refuse(ErrLinkExists, name)
	}
	if len(t.Links) >= MaxFanout {
		return g, 0, &Error{Kind: ErrLimit, Name: from, Detail: "a topic has at most 10000 links"}
	}
	l.Serial = g.serial + 1
	return g.addLink(t, l), l.Serial, nil
}

func (g *Graph) addLink(t *Topic, l Link) *Graph {
	source := t.clone()
	source.Links = with(t.Links, l)
	next := g.put(source)
	if l.Remote == nil {
		next = next.rememberSource(l.To, t.ID)
	}
	next.serial = max(next.serial, l.Serial)
	next.digest = next.digest.add(hashLink(t, l))
	return next
}

// rememberSource adds source to the From list of target. It is not there yet, because links are unique.
func (g *Graph) rememberSource(target, source ID) *Graph {
	t := g.ByID(target)
	i, _ := slices.BinarySearch(t.From, source)
	t = t.clone()
	t.From = slices.Insert(slices.Clone(t.From), i, source)
	return g.put(t)
}

// relink gives link i of t the cost and remote address of l. The link keeps its serial and position.
func (g *Graph) relink(t *Topic, i int, l Link) *Graph {
	old := t.Links[i]
	l.Serial = old.Serial
	source := t.clone()
	source.Links = slices.Clone(t.Links)
	source.Links[i] = l
	next := g.put(source)
	next.digest = next.digest.sub(hashLink(t, old)).add(hashLink(t, l))
	return next
}

// Unlink removes the link from a topic to the target with that identity. Errors: ErrNoTopic, ErrNoLink.
func (g *Graph) Unlink(from string, target Identity) (*Graph, error) {
	t := g.Topic(from)
	if t == nil {
		return g, refuse(ErrNoTopic, from)
	}
	i := g.findLink(t, target)
	if i < 0 {
		return g, refuse(ErrNoLink, TopicName(target))
	}
	return g.unlinkAt(t, i), nil
}

func (g *Graph) unlinkAt(t *Topic, i int) *Graph {
	l := t.Links[i]
	source := t.clone()
	source.Links = without(t.Links, i)
	if l.To == t.ID {
		source.From = slices.DeleteFunc(slices.Clone(t.From), func(id ID) bool { return id == t.ID })
	}
	return g.put(source).dropLink(t, l)
}

// FindLink returns a topic's link to that identity, or nil. Do not modify it.
func (g *Graph) FindLink(from string, target Identity) *Link {
	if t := g.Topic(from); t != nil {
		if i := g.findLink(t, target); i >= 0 {
			return &t.Links[i]
		}
	}
	return nil
}

// findLink returns the position in t.Links of the link to target, or -1.
func (g *Graph) findLink(t *Topic, target Identity) int {
	local := g.Topic(TopicName(target))
	isLocal := local != nil && g.Identity(local) == target
	return slices.IndexFunc(t.Links, func(l Link) bool {
		if l.Remote != nil {
			return l.Remote.Identity == target
		}
		return isLocal && l.To == local.ID
	})
}

// TopicName returns the name of the topic with that Ice identity. Like IceStorm, it strips the prefix "topic.".
func TopicName(id Identity) string { return strings.TrimPrefix(id.Name, "topic.") }
