package topics

import (
	"fmt"
	"slices"
)

// Restore builds a graph from the saved results of [Graph.All] and [Graph.Serial], and recomputes Topic.From. It
// returns an error if the topics are inconsistent, for example if an id or name is duplicated or a link has no target.
func Restore(instance string, serial uint64, all []Topic) (*Graph, error) {
	g := New(instance)
	g.serial = serial
	for i := range all {
		t := &all[i]
		t.From = nil
		if err := CheckName(t.Name); err != nil {
			return nil, err
		}
		if g.byName.set(t.Name, t) || t.ID == 0 || g.byID.set(t.ID, t) {
			return nil, fmt.Errorf("topic %q with id %d is there twice", t.Name, t.ID)
		}
	}
	for i := range all {
		if err := g.adopt(&all[i]); err != nil {
			return nil, err
		}
	}
	return g, nil
}

// adopt adds t to the digest and to the From lists of its link targets.
func (g *Graph) adopt(t *Topic) error {
	g.digest = g.digest.add(hashTopic(t))
	for i := range t.Subscriptions {
		g.digest = g.digest.add(hashSubscription(t, &t.Subscriptions[i]))
	}
	for _, l := range t.Links {
		g.digest = g.digest.add(hashLink(t, l))
		if l.Remote != nil {
			if err := l.Remote.check(); err != nil {
				return fmt.Errorf("link of topic %q: %w", t.Name, err)
			}
			continue
		}
		target := g.ByID(l.To)
		if target == nil {
			return fmt.Errorf("topic %q has a link to topic id %d, which does not exist", t.Name, l.To)
		}
		if i, found := slices.BinarySearch(target.From, t.ID); !found {
			target.From = slices.Insert(target.From, i, t.ID)
		}
	}
	return nil
}
