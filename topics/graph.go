// Package topics implements IceStorm's topic graph: topics, the links between them with their costs, and subscriptions.
//
// A [Graph] is immutable. Every change returns a new graph, so readers need no lock and snapshots are cheap. The
// package uses no socket, disk, clock, randomness or Raft, so the same calls produce the same graph and the same
// [Digest] on every node.
//
// Two rules govern delivery. An event crosses at most one link, and a link with cost c carries an event with cost e if
// c is 0 or e <= c ([Passes]). [Graph.Plan] lists the possible recipients of an event that is published on a topic.
//
// Changing or finding one link or subscription takes logarithmic time. The slices of a [Topic] with many of them are
// built when it is first read after a change. Code that runs for each change therefore uses [Graph.ID], [Graph.Name],
// [Graph.FindLink], [Graph.FindSubscription] and [Graph.Difference], which do not build them.
//
// Start reading at [Graph] and [Topic].
package topics

import (
	"iter"
	"unicode/utf8"
)

// Limits of a graph.
const (
	// MaxName is the maximum length of a topic name, in bytes.
	MaxName = 255
	// MaxTopics is the maximum number of topics.
	MaxTopics = 100_000
	// MaxFanout is the maximum number of links, and also of subscriptions, of one topic.
	MaxFanout = 10_000
)

// Graph holds all topics with their links and subscriptions. It is immutable and safe to share. Create one with [New];
// the zero value is not usable.
type Graph struct {
	instance             string
	byName               index[string, ID]
	byID                 *idTree
	receiving            index[string, ID] // see WithReceivers
	serial               uint64
	digest               Digest
	links, subscriptions int     // of all topics
	part                 *part   // nil unless Part returned the graph
	editor               *editor // nil unless the graph is a draft; see Edit
}

// New returns an empty graph. instance is the category of its topics' Ice
// identities ("IceStorm" unless the cluster was given another).
//
//go:noinline
func New(instance string) *Graph {
	// If this were inlined, each calling package would compile the trees again.
	return &Graph{instance: instance, byName: newIndex[string, ID](), receiving: newIndex[string, ID]()}
}

// Instance returns the category of the topics' Ice identities.
func (g *Graph) Instance() string { return g.instance }

// Len returns the number of topics.
func (g *Graph) Len() int {
	if g.part != nil {
		return g.byName.len() - g.part.hidden()
	}
	return g.byName.len()
}

// Totals returns the numbers of links and subscriptions.
func (g *Graph) Totals() (links, subscriptions int) { return g.links, g.subscriptions }

// Serial returns the last number assigned to a topic, link or subscription.
func (g *Graph) Serial() uint64 { return g.serial }

// Topic returns the topic with that name, or nil.
func (g *Graph) Topic(name string) *Topic { return g.read(g.named(name)) }

func (g *Graph) named(name string) *record { return g.byID.get(g.byName.get(name)) }

// ByID returns the topic with that id, or nil.
func (g *Graph) ByID(id ID) *Topic { return g.read(g.byID.get(id)) }

// ID returns the id of the topic with that name, or 0.
func (g *Graph) ID(name string) ID {
	if r := g.named(name); g.shows(r) {
		return r.short.ID
	}
	return 0
}

// Name returns the name of the topic with that id, and whether there is one.
func (g *Graph) Name(id ID) (string, bool) {
	if r := g.byID.get(id); g.shows(r) {
		return r.short.Name, true
	}
	return "", false
}

// All yields the topics sorted by name, bytewise.
func (g *Graph) All() iter.Seq[*Topic] { return g.from("") }

// After yields the topics whose names sort after the given one, in the order of All.
func (g *Graph) After(name string) iter.Seq[*Topic] { return g.from(name + "\x00") }

func (g *Graph) from(name string) iter.Seq[*Topic] {
	return func(yield func(*Topic) bool) {
		g.records(name)(func(r *record) bool { return yield(g.withoutHiddenLinks(r.topic())) })
	}
}

// WithReceivers yields the topics that have a subscription or a link that leaves the graph, in the order of All.
func (g *Graph) WithReceivers() iter.Seq[*Topic] {
	return func(yield func(*Topic) bool) {
		g.receiving.from("")(func(id ID) bool {
			t := g.ByID(id)
			return t == nil || yield(t)
		})
	}
}

// Identity returns the Ice identity of a topic of this graph.
func (g *Graph) Identity(t *Topic) Identity { return g.identity(t.Name) }

func (g *Graph) identity(name string) Identity {
	return Identity{Name: "topic." + name, Category: g.instance}
}

// TargetIdentity returns the identity Ice tools show for a link's target.
func (g *Graph) TargetIdentity(l Link) Identity {
	if l.Remote != nil {
		return l.Remote.Identity
	}
	name, _ := g.Name(l.To)
	return g.identity(name)
}

// CheckName returns an [Error] of kind ErrName unless name is valid UTF-8 of at most MaxName bytes. The empty name is
// valid.
func CheckName(name string) error {
	if len(name) > MaxName || !utf8.ValidString(name) {
		return refuse(ErrName, name)
	}
	return nil
}

// put stores a topic, whose name must be in byName, in a graph that is not shared yet.
func (g *Graph) put(p parts) {
	if old := g.byID.get(p.id); old != nil {
		g.count(old.parts(), -1)
	}
	g.count(p, 1)
	g.byID = g.byID.with(g.editor, new(p.record()))
	g.setReceiving(p, p.hasReceivers())
}

// drop removes a topic from a graph that is not shared yet.
func (g *Graph) drop(p parts) {
	g.byName, g.byID = g.byName.without(g.editor, p.name), g.byID.without(g.editor, p.id)
	g.setReceiving(p, false)
	g.count(p, -1)
}

func (g *Graph) count(p parts, sign int) {
	g.links += sign * p.links.len()
	g.subscriptions += sign * p.subscriptions.len()
}

func (g *Graph) setReceiving(p parts, receiving bool) {
	switch listed := g.receiving.get(p.name) != 0; {
	case receiving && !listed:
		g.receiving = g.receiving.with(g.editor, p.name, p.id)
	case listed && !receiving:
		g.receiving = g.receiving.without(g.editor, p.name)
	}
}
