package discovery

import (
	"maps"
	"sync"

	"floe/cluster/logstore"
)

// Witness is what this node noted of the others.
type Witness struct {
	mu    sync.Mutex
	nodes map[string]logstore.Sight
	dirty bool
}

// NewWitness begins with what was noted earlier, which may be nil.
func NewWitness(noted map[string]logstore.Sight) *Witness {
	return &Witness{nodes: maps.Collect(maps.All(noted))}
}

// Of returns what was noted of a node.
func (w *Witness) Of(id string) (logstore.Sight, bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	s, ok := w.nodes[id]
	return s, ok
}

// Note takes in what was seen of a node. Of one that entered anew the former
// life counts no more.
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

// Acked takes in what the leader saw a follower have.
func (w *Witness) Acked(id string, index uint64) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if s, known := w.nodes[id]; known && index > s.Index {
		s.Index = index
		w.nodes[id], w.dirty = s, true
	}
}

// Take returns all of it where it changed since the last time.
func (w *Witness) Take() (map[string]logstore.Sight, bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	dirty := w.dirty
	w.dirty = false
	return maps.Clone(w.nodes), dirty
}
