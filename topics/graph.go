// Package topics implements IceStorm's topic graph: topics, the links between them with their costs, and subscriptions.
//
// A [Graph] is immutable. Every change returns a new graph, so readers need no lock and snapshots are cheap. The
// package uses no socket, disk, clock, randomness or Raft, so the same calls produce the same graph and the same
// [Digest] on every node.
//
// Two rules govern delivery. An event crosses at most one link, and a link with cost c carries an event with cost e if
// c is 0 or e <= c ([Passes]). [Graph.Plan] lists the possible recipients of an event that is published on a topic.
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
	instance string
	byName   index[string]
	byID     index[ID]
	serial   uint64
	digest   Digest
}

// New returns an empty graph. instance is the category of its topics' Ice
// identities ("IceStorm" unless the cluster was given another).
func New(instance string) *Graph {
	return &Graph{instance: instance, byName: newIndex[string](), byID: newIndex[ID]()}
}

// Instance returns the category of the topics' Ice identities.
func (g *Graph) Instance() string { return g.instance }

// Len returns the number of topics.
func (g *Graph) Len() int { return g.byName.tree.Len() }

// Serial returns the last number assigned to a topic, link or subscription.
func (g *Graph) Serial() uint64 { return g.serial }

// Topic returns the topic with that name, or nil.
func (g *Graph) Topic(name string) *Topic { return g.byName.get(name) }

// ByID returns the topic with that id, or nil.
func (g *Graph) ByID(id ID) *Topic { return g.byID.get(id) }

// All yields the topics sorted by name, bytewise.
func (g *Graph) All() iter.Seq[*Topic] { return g.byName.from("") }

// After yields the topics whose names sort after the given one, in the order of All.
func (g *Graph) After(name string) iter.Seq[*Topic] { return g.byName.from(name + "\x00") }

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
	return g.Identity(g.ByID(l.To))
}

// CheckName returns an [Error] of kind ErrName unless name is valid UTF-8 of at most MaxName bytes. The empty name is
// valid.
func CheckName(name string) error {
	if len(name) > MaxName || !utf8.ValidString(name) {
		return refuse(ErrName, name)
	}
	return nil
}

// put returns a graph in which the given topics are added, or replace those with the same ids.
func (g *Graph) put(changed ...*Topic) *Graph {
	next := *g
	for _, t := range changed {
		next.byName, next.byID = next.byName.with(t.Name, t), next.byID.with(t.ID, t)
	}
	return &next
}

func (g *Graph) drop(t *Topic) *Graph {
	next := *g
	next.byName, next.byID = g.byName.without(t.Name), g.byID.without(t.ID)
	return &next
}
