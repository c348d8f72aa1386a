// Package topics implements IceStorm's topic graph: topics, the links between them with their costs, and subscriptions.
//
// A [Graph] is immutable. Every change returns a new graph, so readers need no lock and snapshots are cheap. The
// package uses no socket, disk, clock, randomness or Raft, so the same calls produce the same graph and the same
// [Digest] on every node.
//
// Two rules govern delivery. An event crosses at most one link, and a link with cost c carries an event with cost e if
// c is 0 or e <= c ([Passes]). [Graph.Plan] lists the possible recipients of an event that is published on a topic.
//
// Start reading at graph.go and topic.go.
package topics
