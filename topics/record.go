package topics

import "sync"

// record is one version of a topic as the graph stores it. Most topics have only short lists, and are complete in
// short.
type record struct {
	short   Topic        // without the lists that are long
	long    *longRecords // nil if no list is long
	remotes int          // number of links that leave the graph
}

type longRecords struct {
	links         *longList[Link]
	from          *longList[ID]
	subscriptions *longList[Subscription]

	once     sync.Once
	complete Topic
}

// parts is a topic in the form that changes work on.
type parts struct {
	id            ID
	name          string
	links         list[Link]
	from          list[ID]
	subscriptions list[Subscription]
	remotes       int
}

func (r *record) parts() parts {
	t := &r.short
	p := parts{id: t.ID, name: t.Name, remotes: r.remotes}
	p.links.short, p.from.short, p.subscriptions.short = t.Links, t.From, t.Subscriptions
	if l := r.long; l != nil {
		p.links.long, p.from.long, p.subscriptions.long = l.links, l.from, l.subscriptions
	}
	return p
}

func (p parts) record() record {
	r := record{remotes: p.remotes,
		short: Topic{ID: p.id, Name: p.name, Links: p.links.short, From: p.from.short, Subscriptions: p.subscriptions.short}}
	if p.links.long != nil || p.from.long != nil || p.subscriptions.long != nil {
		r.long = &longRecords{links: p.links.long, from: p.from.long, subscriptions: p.subscriptions.long}
	}
	return r
}

func (p parts) hasReceivers() bool { return p.remotes+p.subscriptions.len() > 0 }

// topic returns the complete topic, or nil if r is nil. Every call returns the same pointer. The first takes time
// linear in the long lists that have changed.
func (r *record) topic() *Topic {
	if r == nil {
		return nil
	}
	if r.long == nil {
		return &r.short
	}
	r.long.once.Do(func() {
		p := r.parts()
		r.long.complete = Topic{ID: p.id, Name: p.name,
			Links: p.links.all(), From: p.from.all(), Subscriptions: p.subscriptions.all()}
	})
	return &r.long.complete
}

// Difference returns a topic as it is in old and in g, for comparing the two. A result is nil if its graph lacks the
// topic, and both are if it is unchanged. If the two have the same id, they lack From, and may lack links and
// subscriptions that are the same in both. If g derives from old, the cost follows the number of changes.
func (g *Graph) Difference(old *Graph, name string) (was, is *Topic) {
	a, b := old.named(name), g.named(name)
	if a == b {
		return nil, nil
	}
	if a == nil || b == nil || a.short.ID != b.short.ID {
		return a.topic(), b.topic()
	}
	was, is = &Topic{ID: a.short.ID, Name: name}, &Topic{ID: a.short.ID, Name: name}
	was.Links, is.Links = changedSince(b.parts().links, a.parts().links)
	was.Subscriptions, is.Subscriptions = changedSince(b.parts().subscriptions, a.parts().subscriptions)
	return was, is
}
