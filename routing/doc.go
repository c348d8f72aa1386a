// Package routing implements the route tables and MEID maps of the O-RAN RMR library: it parses their text format,
// looks up the endpoints for a message, and encodes updates for RMR applications.
//
// A [State] consists of a [Table] and a [MEIDMap], both immutable, so readers need no lock. [State.Apply] atomically
// produces a new State that shares all unchanged parts with the old one. The package uses no socket, disk, clock,
// randomness or Raft, so the same calls produce the same state, text and [Digest] on every node.
//
// There are two parsers for the text format. [Parse] is strict and is used for users' files: it reports, with
// positions, anything that RMR would drop, misread or crash on. [Reader] emulates how RMR 4.9.4 itself processes a
// text, record by record.
//
// Start reading at state.go, table.go and lookup.go. DESIGN.md has the terms and invariants.
package routing
