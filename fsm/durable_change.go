package fsm

import "floe/topics"

// AffectsDurableEvents reports whether v differs from old in a durable topic, or in any link. A link from an ordinary
// topic may lead to a durable one.
func (v *View) AffectsDurableEvents(old *View) (affects bool) {
	hasLinks := func(t *topics.Topic) bool { return t != nil && len(t.Links) > 0 }
	v.Graph.Compare(old.Graph, func(id topics.ID) {
		for _, g := range []*topics.Graph{old.Graph, v.Graph} { // a destroyed topic has its name only in the old one
			if name, found := g.Name(id); found && !affects {
				was, is := v.Graph.Difference(old.Graph, name)
				affects = v.PolicyOf(name).Durable || hasLinks(was) || hasLinks(is)
			}
		}
	})
	return affects
}
