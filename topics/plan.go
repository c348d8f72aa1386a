package topics

// Passes reports whether a link with the given cost carries an event with the given cost. A link with cost 0 carries
// every event. Both costs are signed.
func Passes(link, event int32) bool { return link == 0 || event <= link }

// Plan lists the possible recipients of events published on one topic: the topic's own subscriptions and everything one
// link away. It is valid as long as [Plan.Current] returns true.
type Plan struct {
	// Topic is where the event is published.
	Topic *Topic
	// Hops are the topic's links in order of creation.
	Hops []Hop
}

// Hop is one link out of the topic of a [Plan].
type Hop struct {
	Link Link
	// Target is the linked topic, or nil for a remote target. Only its subscriptions get the event; its links are not
	// followed.
	Target *Topic
}

// Plan returns the delivery plan for a topic, or nil if the topic does not exist.
func (g *Graph) Plan(id ID) *Plan {
	t := g.ByID(id)
	if t == nil {
		return nil
	}
	p := &Plan{Topic: t, Hops: make([]Hop, len(t.Links))}
	for i, l := range t.Links {
		p.Hops[i].Link = l
		if l.Remote == nil {
			p.Hops[i].Target = g.ByID(l.To)
		}
	}
	return p
}

// Current reports whether the plan is still valid for g. It costs one lookup for the topic and one for each link.
func (p *Plan) Current(g *Graph) bool {
	if g.ByID(p.Topic.ID) != p.Topic {
		return false
	}
	for _, h := range p.Hops {
		if h.Target != nil && g.ByID(h.Target.ID) != h.Target {
			return false
		}
	}
	return true
}
