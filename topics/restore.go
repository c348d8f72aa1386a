package topics

import (
	"fmt"
	"slices"
)

// Restore builds a graph from the saved results of [Graph.All] and [Graph.Serial], and recomputes Topic.From. It
// returns an error if the topics are inconsistent, for example if an id or name is duplicated or a link has no target.
func Restore(instance string, serial uint64, all []Topic) (*Graph, error) {
	g, by := New(instance), new(editor)
	g.serial = serial
	for i := range all {
		r := &record{short: all[i]}
		t := &r.short
		t.From = nil
		if err := CheckName(t.Name); err != nil {
			return nil, err
		}
		if g.byName.set(t.Name, t.ID) || t.ID == 0 || g.byID.get(t.ID) != nil {
			return nil, fmt.Errorf("topic %q with id %d is there twice", t.Name, t.ID)
		}
		g.byID = g.byID.with(by, r)
	}
	for i := range all {
		if err := g.adopt(g.byID.get(all[i].ID)); err != nil {
			return nil, err
		}
	}
	for i := range all {
		r := g.byID.get(all[i].ID)
		t, p := &r.short, r.parts()
		slices.Sort(t.From)
		p.links, p.from, p.subscriptions = newList(t.Links), newList(slices.Compact(t.From)), newList(t.Subscriptions)
		g.count(p, 1)
		if *r = p.record(); p.hasReceivers() {
			g.receiving.set(p.name, p.id)
		}
	}
	return g, nil
}

// adopt adds a topic to the digest and to the From lists of its link targets.
func (g *Graph) adopt(r *record) error {
	t := &r.short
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
			r.remotes++
			continue
		}
		target := g.ByID(l.To)
		if target == nil {
			return fmt.Errorf("topic %q has a link to topic id %d, which does not exist", t.Name, l.To)
		}
		target.From = append(target.From, t.ID)
	}
	return nil
}
