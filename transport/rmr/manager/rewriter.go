package manager

import (
	"slices"

	"floe/fsm"
	"floe/routing"
)

// Names of listeners in fsm.Member.Addresses.
const (
	Listener      = "rtg"        // accepts table requests
	relayListener = "rmr"        // accepts messages that floe routes
	topicListener = "rmr-topics" // accepts messages for topics
)

// rewriter adapts the endpoint groups of route entries before they are sent to apps. It points relayed message types
// and topics at floe's own listeners, and removes dead endpoints.
type rewriter struct {
	relay  fsm.Relay
	relays []string // addresses of the relay listeners, preferred first
	topics []string
	dead   []string // sorted
}

func newRewriter(v *fsm.View, node string) *rewriter {
	return &rewriter{
		relay:  v.Distribution.Relay,
		relays: addresses(v, node, relayListener),
		topics: addresses(v, node, topicListener),
		dead:   v.Distribution.Dead,
	}
}

// addresses returns the addresses of the named listener for use in the tables that the given node sends. That node's
// own address comes first. A non-voter lists only itself, so that messages stay on its host.
func addresses(v *fsm.View, node, listener string) (all []string) {
	if own, _ := v.Member(node); own.Address(listener) != "" && !v.Distribution.IsOut(node) {
		if all = []string{own.Address(listener)}; nonVoter(v, node) {
			return all
		}
	}
	for _, id := range sharedNodes(v, listener) {
		if m, _ := v.Member(id); id != node && len(all) < maxShared {
			all = append(all, m.Address(listener))
		}
	}
	return all
}

func (w *rewriter) equal(other *rewriter) bool {
	return w.relay.Equal(other.relay) && slices.Equal(w.relays, other.relays) &&
		slices.Equal(w.topics, other.topics) && slices.Equal(w.dead, other.dead)
}

// groups returns the endpoint groups to encode for e. Relaying is ignored if no node has a relay listener. All groups
// that consist only of topics are merged into one, because a single message to the topic listener reaches all the
// topics.
func (w *rewriter) groups(e *routing.Entry) (groups [][]string, byMEID bool) {
	if w.relay.On(e.Key.MType) && len(w.relays) > 0 {
		return [][]string{w.relays}, false
	}
	if e.ByMEID || len(w.dead) == 0 && !slices.ContainsFunc(e.Groups, hasTopic) {
		return e.Groups, e.ByMEID
	}
	topics := false
	for _, g := range e.Groups {
		switch {
		case !hasTopic(g):
			groups = append(groups, w.withoutDead(g))
		case slices.ContainsFunc(g, isEndpoint):
			groups = append(groups, w.withoutDead(w.replaceTopics(g)))
		case !topics:
			topics = true
			groups = append(groups, w.topics) // the encoder omits an empty group
		}
	}
	return groups, false
}

// replaceTopics replaces each topic in group with the preferred topic listener, or removes it if there is none.
func (w *rewriter) replaceTopics(group []string) []string {
	var out []string
	for _, m := range group {
		switch {
		case isEndpoint(m):
			out = append(out, m)
		case len(w.topics) > 0:
			out = append(out, w.topics[0])
		}
	}
	return out
}

// withoutDead removes the dead endpoints from group, unless all of them are dead.
func (w *rewriter) withoutDead(group []string) []string {
	if !slices.ContainsFunc(group, w.isDead) {
		return group
	}
	left := slices.DeleteFunc(slices.Clone(group), w.isDead)
	if len(left) == 0 {
		return group
	}
	return left
}

func (w *rewriter) isDead(endpoint string) bool {
	_, found := slices.BinarySearch(w.dead, endpoint)
	return found
}

func hasTopic(group []string) bool {
	return slices.ContainsFunc(group, func(m string) bool { return !isEndpoint(m) })
}

func isEndpoint(member string) bool {
	_, topic := routing.Topic(member)
	return !topic
}

// TablesNameNodes reports whether the tables of apps lead to the listeners of nodes, for the relay or for topics.
func TablesNameNodes(v *fsm.View) bool {
	if len(v.Apps) == 0 || v.Distribution.Standby {
		return false
	}
	relay := v.Distribution.Relay
	return relay.All || len(relay.Except) > 0 || v.Routes.State().Table.HasTopics()
}
