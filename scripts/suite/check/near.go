package check

import (
	"cmp"
	"slices"
)

const (
	// lull is how long before an event there was no fault, for it to be taken as sent
	// without one: what floe tries again it has tried by then.
	lull = 15_000_000_000
	// arrival is how long after it there is none: it has arrived by then.
	arrival = 5_000_000_000
)

// network are the kinds of fault that have nothing within a node get lost: those between
// it and others, and of its wall clock, which only log lines go by.
var network = []string{"partition", "oneway", "bridge", "delay", "loss", "corrupt", "bandwidth", "clock"}

// nearness tells what faults are near an event.
type nearness struct {
	own   map[string][]Span // faults of a node itself
	lines map[string][]Span // those of its network
}

func newNearness(faults []Fault) nearness {
	n := nearness{map[string][]Span{}, map[string][]Span{}}
	for _, f := range faults {
		to := n.own
		if slices.Contains(network, f.Kind) {
			to = n.lines
		}
		for _, node := range f.Nodes {
			to[node] = append(to[node], near(f))
		}
		if f.Kind == "bridge" { // it cuts those that it does not name
			to[""] = append(to[""], near(f))
		}
	}
	for _, all := range []map[string][]Span{n.own, n.lines} {
		for node := range all {
			all[node] = merge(all[node])
		}
	}
	return n
}

// near is when an event that is sent is near a fault.
func near(f Fault) Span {
	return Span{f.Start - arrival, max(f.End, f.End+lull)} // the end may be never
}

// merge joins spans that overlap, and puts them in order.
func merge(spans []Span) []Span {
	slices.SortFunc(spans, func(a, b Span) int { return cmp.Compare(a.Start, b.Start) })
	var out []Span
	for _, s := range spans {
		if last := len(out) - 1; last >= 0 && s.Start <= out[last].End {
			out[last].End = max(out[last].End, s.End)
			continue
		}
		out = append(out, s)
	}
	return out
}

// touches tells whether an event was sent within one of the spans.
func touches(spans []Span, s Sent) bool {
	i, _ := slices.BinarySearchFunc(spans, s.Start, func(x Span, t int64) int { return cmp.Compare(x.End, t) })
	return i < len(spans) && spans[i].Start <= s.End
}

// none tells whether no fault was near an event on its way to a subscriber.
func (n nearness) none(s Sent, sub Subscriber) bool {
	return !n.ofNodes(s, sub) && !touches(n.lines[s.Node], s) && !touches(n.lines[sub.Node], s) && !touches(n.lines[""], s)
}

// networkAlone tells whether an event and its subscriber were beside one node, near
// which there were faults of the network and no others.
func (n nearness) networkAlone(s Sent, sub Subscriber) bool {
	return s.Node == sub.Node && !n.ofNodes(s, sub) && !n.none(s, sub)
}

func (n nearness) ofNodes(s Sent, sub Subscriber) bool {
	return touches(n.own[s.Node], s) || touches(n.own[sub.Node], s)
}

// mayWait tells whether an event may have waited in the queue of its publisher's node
// for a subscriber until that node ended. It did not where a later event of the
// publisher had arrived there before.
func (c *eventChecker) mayWait(s Sent, sub Subscriber) bool {
	end := int64(-1)
	for _, f := range c.run.Faults {
		if slices.Contains(ending, f.Kind) && slices.Contains(f.Nodes, s.Node) && f.End >= s.End && (end < 0 || f.Start < end) {
			end = f.Start
		}
	}
	if end < 0 {
		return false
	}
	return !slices.ContainsFunc(c.arrivals[stream{sub.Name, s.Publisher}], func(d delivery) bool { return c.run.Sent[d.event].Seq > s.Seq && d.time < end })
}
