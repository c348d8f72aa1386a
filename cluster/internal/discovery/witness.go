package discovery

import (
	"maps"
	"sync"

	"floe/cluster/logstore"
)

// Witness holds this node's records of the other nodes' progress. It is safe for concurrent use.
type Witness struct {
	mu    sync.Mutex
	nodes map[string]logstore.Sight
	dirty bool
}

// NewWitness starts with stored records, which may be nil.
func NewWitness(noted map[string]logstore.Sight) *Witness {
	return &Witness{nodes: maps.Collect(maps.All(noted))}
}

// Of returns the record of a node.
func (w *Witness) Of(id string) (logstore.Sight, bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	s, ok := w.nodes[id]
	return s, ok
}

// Note merges an observation into a node's record. Within an incarnation the values only grow; a newer incarnation
// replaces the record.
func (w *Witness) Note(id string, s logstore.Sight) {
	w.mu.Lock()
	defer w.mu.Unlock()
	old := w.nodes[id]
	if s.Incarnation < old.Incarnation {
		return
	}
	if s.Incarnation == old.Incarnation {
		s.Index, s.VoteTerm = max(s.Index, old.Index), max(s.VoteTerm, old.VoteTerm)
	}
	if s != old {
		w.nodes[id], w.dirty = s, true
	}
}

// Acked records a committed index that a follower has acknowledged to this leader.
func (w *Witness) Acked(id string, index uint64) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if s, known := w.nodes[id]; known && index > s.Index {
		s.Index = index
		w.nodes[id], w.dirty = s, true
	}
}

// Take returns all records, and whether they have changed since the last call.
func (w *Witness) Take() (map[string]logstore.Sight, bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	dirty := w.dirty
	w.dirty = false
	return maps.Clone(w.nodes), dirty
}
