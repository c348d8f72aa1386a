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
// Start reading at state.go and table.go. DESIGN.md has the terms and invariants.
package routing

import "fmt"

// State is one version of the routes and MEIDs. It is immutable and safe to share. The zero value is empty.
type State struct {
	Table *Table
	MEIDs *MEIDMap
}

// Changes lists the keys whose entries changed, and the MEIDs that were added, reassigned or deleted. The lists that an
// edit returns are unordered, and MEIDs may contain duplicates.
type Changes struct {
	Routes []Key
	MEIDs  []string
}

// Empty reports whether nothing changed.
func (c Changes) Empty() bool { return len(c.Routes) == 0 && len(c.MEIDs) == 0 }

// Digest returns the digest of routes and map.
func (s State) Digest() Digest { return s.Table.Digest().Add(s.MEIDs.Digest()) }

// Apply atomically applies an update, and returns the new state and the changes.
func (s State) Apply(u Update) (State, Changes, error) {
	e := s.Edit()
	if err := e.Do(u); err != nil {
		return State{}, Changes{}, err
	}
	next, changes := e.Commit()
	return next, changes, nil
}

// Do applies all blocks of an update.
func (e *Edit) Do(u Update) error {
	for i := range u.Blocks {
		if err := e.block(&u.Blocks[i]); err != nil {
			return fmt.Errorf("block %d: %w", i+1, err)
		}
	}
	e.table.settle()
	return nil
}

func (e *Edit) block(b *Block) error {
	if err := e.Begin(b.Kind); err != nil {
		return err
	}
	for i := range b.Records {
		if err := e.Add(&b.Records[i]); err != nil {
			return fmt.Errorf("record %d: %w", i+1, err)
		}
	}
	return nil
}

// Edit builds a new state incrementally, for changes that are too large to apply at once. Nothing is visible before
// Commit. An Edit is not safe for concurrent use, and must be discarded after an error.
type Edit struct {
	table *tableEdit
	meids *mapEdit
}

// Edit starts an edit of s. It is cheap until records are added.
func (s State) Edit() *Edit { return &Edit{table: s.Table.edit(), meids: s.MEIDs.edit()} }

// Expect preallocates for an edit of that many MEIDs. It is only a hint, and is most effective when given early.
func (e *Edit) Expect(meids int) { e.meids.expect(meids) }

// Begin starts a block. A FullTable drops all routes.
func (e *Edit) Begin(k Kind) error {
	switch k {
	case FullTable:
		e.table.clear()
	case TableDelta, MapUpdate:
	default:
		return fmt.Errorf("%v begins no block", k)
	}
	return nil
}

// Add applies a record. It copies the strings of routes, but retains those of MEIDs, which Commit returns.
func (e *Edit) Add(r *Record) error {
	if r.Verb == Route || r.Verb == Unroute {
		return e.table.add(r)
	}
	if err := r.Check(); err != nil {
		return err
	}
	return e.meids.add(r)
}

// Commit finishes the edit. Unchanged parts keep their identity: if the table or the map did not change, the new state
// has the same pointer.
func (e *Edit) Commit() (State, Changes) {
	var s State
	var c Changes
	s.Table, c.Routes = e.table.commit()
	s.MEIDs, c.MEIDs = e.meids.commit()
	return s, c
}
