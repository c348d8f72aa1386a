package topics

import "math"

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

// ParseCost returns the cost of an event whose context entry "cost" is text. It never fails, and matches C's atoi on
// 64-bit Linux, which IceStorm uses: it skips leading white space, accepts one sign, reads digits up to the first other
// character, saturates at the limits of int64, and returns the low 32 bits. Text without digits is 0.
func ParseCost(text []byte) int32 {
	for len(text) > 0 && isSpace(text[0]) {
		text = text[1:]
	}
	negative := false
	if len(text) > 0 && (text[0] == '-' || text[0] == '+') {
		negative = text[0] == '-'
		text = text[1:]
	}
	return int32(saturatingInt(text, negative))
}

// isSpace is C's isspace in the C locale.
func isSpace(c byte) bool {
	return c == ' ' || (c >= '\t' && c <= '\r')
}

// saturatingInt parses leading digits. It accumulates a negative value, because int64 has one more negative value than
// positive ones.
func saturatingInt(digits []byte, negative bool) int64 {
	value := int64(0)
	for _, c := range digits {
		if c < '0' || c > '9' {
			break
		}
		d := int64(c - '0')
		if value < (math.MinInt64+d)/10 {
			value = math.MinInt64
			break
		}
		value = value*10 - d
	}
	if negative {
		return value
	}
	if value == math.MinInt64 {
		return math.MaxInt64
	}
	return -value
}
