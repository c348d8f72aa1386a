package topics

// Create adds a topic and returns its id. Errors: ErrName, ErrExists, ErrLimit.
func (g *Graph) Create(name string) (*Graph, ID, error) { return g.CreateFrom(name, ID(g.serial+1)) }

// CreateFrom is like [Graph.Create], but gives the topic the first free id from id on, which must not be 0.
func (g *Graph) CreateFrom(name string, id ID) (*Graph, ID, error) {
	if err := CheckName(name); err != nil {
		return g, 0, err
	}
	if g.ID(name) != 0 {
		return g, 0, refuse(ErrExists, name)
	}
	if g.Len() >= MaxTopics {
		return g, 0, &Error{Kind: ErrLimit, Name: name, Detail: "a cluster holds at most 100000 topics"}
	}
	for g.byID.get(id) != nil {
		id++
	}
	t := &Topic{ID: id, Name: name}
	next := new(*g)
	next.byName = g.byName.with(g.editor, name, t.ID)
	next.put(parts{id: t.ID, name: name})
	next.serial++
	next.digest = next.digest.add(hashTopic(t))
	return next, t.ID, nil
}

// Destroy removes a topic, its subscriptions and its links in both directions. Error: ErrNoTopic.
func (g *Graph) Destroy(name string) (*Graph, error) {
	r := g.named(name)
	if r == nil {
		return g, refuse(ErrNoTopic, name)
	}
	return g.Edit(func(draft *Graph) *Graph { return draft.without(r) }), nil
}

func (g *Graph) without(r *record) *Graph {
	t, next := r.topic(), new(*g)
	next.drop(r.parts())
	next.digest = next.digest.sub(hashTopic(t))
	for _, from := range t.From {
		if from != t.ID {
			source := next.byID.get(from)
			next.replaceLink(source, source.parts().links.find(t.ID.key()), nil)
		}
	}
	for _, l := range t.Links {
		next.replaceSource(l.To, &t.ID, nil)
		next.digest = next.digest.sub(hashLink(t, l))
	}
	for i := range t.Subscriptions {
		next.digest = next.digest.sub(hashSubscription(t, &t.Subscriptions[i]))
	}
	return next
}
