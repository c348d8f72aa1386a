package topics

import (
	"iter"
	"slices"
	"strings"
	"sync"
)

// Filter selects a part of a graph. Its functions must be safe for concurrent use, and always give the same result.
type Filter struct {
	// Topic reports whether the topic with that name is in the part.
	Topic func(name string) bool
	// Remote reports whether the links to a target outside the graph are.
	Remote func(*Remote) bool
	// Prefixes limit the search: each name in the part begins with one. They are sorted, and none begins with another.
	Prefixes []string
}

// part is the filter of a graph that [Graph.Part] returned.
type part struct {
	Filter
	hidden func() int // the number of topics outside it
	// linked maps each *Topic with many links to its filtered form. A list of links reads such a topic once per link.
	linked sync.Map
}

// Part returns a graph with only the topics that f selects, and the links between them. It copies nothing, and filters
// on each read. Its first Len visits all its topics. Digest, Totals, comparisons and changes ignore the filter.
// g must not be a part itself.
func (g *Graph) Part(f Filter) *Graph {
	out := *g
	out.part = &part{Filter: f, hidden: sync.OnceValue(func() int {
		n := g.Len()
		for range out.records("") {
			n--
		}
		return n
	})}
	return &out
}

// records yields the topics that the graph shows and whose names are not less than first.
func (g *Graph) records(first string) iter.Seq[*record] {
	prefixes := []string{""}
	if g.part != nil {
		prefixes = g.part.Prefixes
	}
	return func(yield func(*record) bool) {
		for _, prefix := range prefixes {
			for id := range g.byName.from(max(first, prefix)) {
				r := g.byID.get(id)
				if !strings.HasPrefix(r.short.Name, prefix) {
					break
				}
				if g.shows(r) && !yield(r) {
					return
				}
			}
		}
	}
}

// shows reports whether r, which may be nil, is a topic that readers of the graph find.
func (g *Graph) shows(r *record) bool {
	return r != nil && (g.part == nil || g.part.Topic(r.short.Name))
}

func (g *Graph) hidesTopic(id ID) bool { return !g.shows(g.byID.get(id)) }

func (g *Graph) hidesLink(l Link) bool {
	switch {
	case g.part == nil:
		return false
	case l.Remote != nil:
		return !g.part.Remote(l.Remote)
	}
	return g.hidesTopic(l.To)
}

// read returns what the graph shows of r, or nil.
func (g *Graph) read(r *record) *Topic {
	if !g.shows(r) {
		return nil
	}
	return g.withoutHiddenLinks(r.topic())
}

// manyLinks is the number of links from which a part remembers a filtered topic.
const manyLinks = 16

func (g *Graph) withoutHiddenLinks(t *Topic) *Topic {
	if g.part == nil {
		return t
	}
	if len(t.Links)+len(t.From) < manyLinks {
		return g.filterLinks(t)
	}
	shown, known := g.part.linked.Load(t)
	if !known {
		shown, _ = g.part.linked.LoadOrStore(t, g.filterLinks(t))
	}
	return shown.(*Topic)
}

func (g *Graph) filterLinks(t *Topic) *Topic {
	if !slices.ContainsFunc(t.Links, g.hidesLink) && !slices.ContainsFunc(t.From, g.hidesTopic) {
		return t
	}
	t = new(*t)
	t.Links = slices.DeleteFunc(slices.Clone(t.Links), g.hidesLink)
	t.From = slices.DeleteFunc(slices.Clone(t.From), g.hidesTopic)
	return t
}
