package topics

import (
	"bytes"
	"cmp"
	"slices"
)

// WithSerial returns the graph with its counter raised to at least serial.
func (g *Graph) WithSerial(serial uint64) *Graph {
	next := *g
	next.serial = max(g.serial, serial)
	return &next
}

// Succeeding returns the content of g, numbered so that it can replace old in a running cluster. Queues, streams and the
// links of other clusters refer to old's numbers, so none of those may change its meaning. What both graphs have takes
// its number from old. The rest keeps its number, or gets a new one if old has ever assigned that.
func (g *Graph) Succeeding(old *Graph) (*Graph, error) {
	if old.serial == 0 {
		return g, nil
	}
	n := numbering{taken: old.serial, last: max(g.serial, old.serial), ids: map[ID]ID{}}
	var all []Topic
	for t := range g.All() {
		n.ids[t.ID] = ID(n.choose(uint64(old.ID(t.Name)), uint64(t.ID)))
		all = append(all, *t)
	}
	for i := range all {
		t := &all[i]
		before := cmp.Or(old.Topic(t.Name), &Topic{})
		t.ID = n.ids[t.ID]
		t.Links = n.links(t.Links, before.Links)
		t.Subscriptions = n.subscriptions(t.Subscriptions, before.Subscriptions)
	}
	return Restore(g.instance, n.last, all)
}

// numbering assigns the numbers for [Graph.Succeeding].
type numbering struct {
	taken uint64    // the counter of the old graph
	last  uint64    // the counter of the result
	ids   map[ID]ID // each topic's id in the result
}

// choose returns the number of an item. inOld is its number in the old graph, or 0 if it is not there.
func (n *numbering) choose(inOld, own uint64) uint64 {
	switch {
	case inOld != 0:
		return inOld
	case own > n.taken:
		return own
	}
	n.last++
	return n.last
}

// destination is the comparable form of where a link leads. It omits the ids of another cluster and its topic, which a
// repair of the link changes.
type destination struct {
	topic    ID
	identity Identity
	proxy    string
	messages Messages
}

func destinationOf(l Link) destination {
	r := l.Remote
	if r == nil {
		return destination{topic: l.To}
	}
	return destination{identity: r.Identity, proxy: string(r.Proxy), messages: *cmp.Or(r.Messages, &Messages{})}
}

func (n *numbering) links(links, old []Link) []Link {
	byDestination := map[destination]Link{}
	for _, l := range old {
		byDestination[destinationOf(l)] = l
	}
	links = slices.Clone(links)
	for i := range links {
		l := &links[i]
		l.To = n.ids[l.To]
		before := byDestination[destinationOf(*l)]
		l.Serial = n.choose(before.Serial, l.Serial)
		if before.Remote != nil && before.Remote.Cluster == l.Remote.Cluster {
			l.Remote = before.Remote // a restore here does not take the other cluster back
		}
	}
	slices.SortFunc(links, func(a, b Link) int { return cmp.Compare(a.Serial, b.Serial) })
	return links
}

func (n *numbering) subscriptions(subscriptions, old []Subscription) []Subscription {
	byIdentity := map[Identity]Subscription{}
	for _, s := range old {
		byIdentity[s.Identity] = s
	}
	subscriptions = slices.Clone(subscriptions)
	for i := range subscriptions {
		s := &subscriptions[i]
		var inOld uint64
		if before := byIdentity[s.Identity]; bytes.Equal(before.Proxy, s.Proxy) && slices.Equal(before.QoS, s.QoS) {
			inOld = before.Serial
		}
		s.Serial = n.choose(inOld, s.Serial)
	}
	slices.SortFunc(subscriptions, func(a, b Subscription) int { return cmp.Compare(a.Serial, b.Serial) })
	return subscriptions
}
