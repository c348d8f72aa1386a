package topics

import "strings"

// GroupCategory is the category in the identity of a durable queue group.
const GroupCategory = "group"

// GroupIdentity returns the identity under which a durable queue group subscribes.
func GroupIdentity(name string) Identity { return Identity{Name: name, Category: GroupCategory} }

// GroupName returns the queue group that a receiver's identity, written as CATEGORY/NAME, stands for. An Ice subscriber may
// have such an identity too, so [Graph.HasGroup] decides for a receiver that still exists.
func GroupName(receiver string) (name string, ok bool) {
	return strings.CutPrefix(receiver, GroupCategory+"/")
}

// HasGroup reports whether a durable queue group is declared on a topic.
func (g *Graph) HasGroup(topic, name string) bool {
	s := g.FindSubscription(topic, GroupIdentity(name))
	return s != nil && s.Group != ""
}

// Prefetch returns the prefetch of a durable queue group, or 0 if it has none or does not exist.
func (g *Graph) Prefetch(topic, name string) int {
	s := g.FindSubscription(topic, GroupIdentity(name))
	if s == nil {
		return 0
	}
	return s.Prefetch
}

// Groups returns the names of the topic's durable queue groups, in order of declaration.
func (t *Topic) Groups() (names []string) {
	for i := range t.Subscriptions {
		if name := t.Subscriptions[i].Group; name != "" {
			names = append(names, name)
		}
	}
	return names
}
