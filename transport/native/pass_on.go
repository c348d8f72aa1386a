package native

import (
	"cmp"
	"slices"
)

// This file passes on the queue group messages that arrive after their members have left.

// offerForwarded delivers msgs from another node to one group, and returns those that no member accepted. It prefers the
// local members, since the messages were sent here for them, and passes the rest on to other nodes.
func (r *router) offerForwarded(members []*subscription, msgs []Msg, now int64) []Msg {
	local := moveFirst(members, func(s *subscription) bool { return s.outlet == nil })
	msgs = r.distribute(members[:local], msgs, now)
	switch {
	case len(msgs) == 0 || int(r.hops) >= r.native.maxHops():
		return msgs
	case r.hops == 1:
		return r.distribute(members[local:], msgs, now)
	default:
		return r.passToNext(members[local:], msgs, now)
	}
}

// passToNext offers msgs to the other nodes in the cyclic order of their ids. Nodes whose members leave together do not
// know that of each other yet, so with a random choice a message could use up its hops among them.
func (r *router) passToNext(others []*subscription, msgs []Msg, now int64) []Msg {
	rank := func(s *subscription) (rank int) {
		if s.isStalled() {
			rank += 2
		}
		if s.outlet.node < r.native.config.Node {
			rank++
		}
		return rank
	}
	slices.SortFunc(others, func(a, b *subscription) int {
		return cmp.Or(cmp.Compare(rank(a), rank(b)), cmp.Compare(a.outlet.node, b.outlet.node))
	})

	for _, s := range others {
		if msgs = msgs[r.giveOwn(s, msgs, now):]; len(msgs) == 0 {
			break
		}
	}
	return msgs
}

// maxHops limits the path of a message that no member accepts. It allows two random hops and then one to each node.
func (n *Native) maxHops() int {
	return min(2+len(n.config.Cluster.View().Members), hopsAnswer-1)
}
