package discovery

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"

	"floe/cluster/internal/lifecycle"
	"floe/cluster/logstore"
	"floe/cluster/wake"
)

// This file detects a node that was started from an older copy of its data directory. Such a copy is valid in itself,
// so only other nodes can notice. Each node records the log index and vote term of the others in its [Witness]. When it
// responds to a hello, it includes its record of the caller. If the caller's own index or vote term is below that
// record, the caller has lost acknowledged entries or votes, and must stop.

// OutdatedError means that the data directory is an older copy. Users see it as a *cluster.OlderData, which documents
// the fields.
type OutdatedError struct {
	Witness         string
	Seen            logstore.Sight
	Index, VoteTerm uint64
}

func (e *OutdatedError) Error() string {
	return "node " + e.Witness + " has seen newer data on this node"
}

// checkOutdated stops this process if a hello shows that this node once had log entries or a vote that it now lacks.
func (s *Service) checkOutdated(from Hello) {
	id, seen := s.Life.Identity(), from.Seen
	if seen == nil || seen.Incarnation != lifecycle.IncarnationOf(id) || !lifecycle.StateOf(id).RunsRaft() {
		return
	}
	if r := s.Raft(); r != nil && seen.Index <= r.LastIndex() && seen.VoteTerm <= id.VoteTerm {
		return
	}
	// The sender made its record before these values are read, so they are at least as high unless data was lost.
	index, err := s.StoredIndex()
	vote := s.Life.Identity().VoteTerm
	if err == nil && (seen.Index > index || seen.VoteTerm > vote) {
		s.Life.Fail(&OutdatedError{Witness: from.ID, Seen: *seen, Index: index, VoteTerm: vote})
	}
}

// Verified reports whether enough other nodes have confirmed that the data directory is current.
func (s *Service) Verified() bool { return s.verified.Load() }

// ResetVerified clears Verified, and the voters that other nodes have reported. It is called after the node's Raft data
// was deleted.
func (s *Service) ResetVerified() {
	s.verified.Store(false)
	s.reported.reset()
}

// MayVote returns an error until the node is [Service.Verified].
func (s *Service) MayVote() error {
	if s.Verified() {
		return nil
	}
	return fmt.Errorf("node %s has just started and does not vote until other nodes confirm that its data is current", s.ID)
}

// VerifyDataIsCurrent polls the voters until the node is [Service.Verified] or ctx is done.
func (s *Service) VerifyDataIsCurrent(ctx context.Context) {
	backoff := wake.Backoff{Min: 100 * time.Millisecond, Max: time.Second}
	for !s.Verified() && ctx.Err() == nil {
		changed := s.State.Changed()
		s.tryVerify(ctx)
		if !s.Verified() {
			wake.After(ctx, backoff.Next(), changed)
		}
	}
}

// tryVerify polls the other voters once, and sets Verified if they and this node form a majority. Each response counts
// as a confirmation, because checkOutdated stops the process if one contradicts the local data. Waiting for a majority
// costs nothing, since no election can succeed without one. For that reason a majority of any configuration in which a
// candidate could get this node's vote is enough.
func (s *Service) tryVerify(ctx context.Context) {
	votersKnown := s.Life.State() == lifecycle.Bootstrapping || len(s.servers().Voters()) > 0
	if !votersKnown || s.LogPredatesJoin() {
		return // the voters are unknown until more entries arrive
	}
	electorates := s.possibleElectorates()
	var voters []string
	for _, e := range electorates {
		voters = append(voters, e.Voters...)
	}
	slices.Sort(voters)
	hellos := s.Poll(ctx, slices.Compact(voters)...)
	for _, h := range hellos {
		s.refuseOlder(h)
	}
	confirms := func(e Electorate) bool {
		others, responded := 0, 0
		for _, id := range e.Voters {
			if id == s.ID {
				continue
			}
			others++
			if _, ok := hellos[id]; ok {
				responded++
			}
		}
		return 2*responded >= others
	}
	if !slices.ContainsFunc(electorates, confirms) || len(s.Life.Failed()) > 0 || ctx.Err() != nil {
		return
	}
	s.verified.Store(true)
	s.Log.Debug("the data directory is current", "answered", len(hellos))
}

// LogPredatesJoin reports whether the local log ends before the point at which this incarnation joined. If such a log
// lists this node's id as a voter, that refers to an earlier node with the same id.
func (s *Service) LogPredatesJoin() bool {
	incarnation := s.Life.Incarnation()
	if m, _ := s.State.View().Member(s.ID); m.Incarnation == incarnation {
		return false
	}
	last, err := s.StoredIndex()
	return err != nil || lifecycle.IssuedAfter(incarnation, last)
}

// LoadWitness reads the stored records of the other nodes' progress. It ignores a corrupt file, because this node does
// not depend on the records, and the other nodes keep records of each other too.
func LoadWitness(dir, cluster string, log hclog.Logger) *Witness {
	stored, err := logstore.ReadWitness(dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		log.Warn("the record of other nodes' progress is lost and will be rebuilt", "error", err)
	}
	if err != nil || stored.ClusterID != cluster {
		return NewWitness(nil)
	}
	return NewWitness(stored.Nodes)
}

// SaveWitness stores the records if they have changed and the disk is writable.
func (s *Service) SaveWitness(writable bool) {
	if !writable || s.Life.Cluster() == "" {
		return
	}
	nodes, dirty := s.Witness.Take()
	if !dirty {
		return
	}
	if err := logstore.WriteWitness(s.Dir, logstore.Witness{ClusterID: s.Life.Cluster(), Nodes: nodes}); err != nil {
		s.Log.Warn("cannot store the record of other nodes' progress", "error", err)
	}
}

// Witness records the highest log index and vote term that this node has seen on each other node. It is safe for
// concurrent use.
type Witness struct {
	mu    sync.Mutex
	nodes map[string]logstore.Sight
	dirty bool
}

// NewWitness returns a Witness with a copy of the stored records, which may be nil.
func NewWitness(stored map[string]logstore.Sight) *Witness {
	return &Witness{nodes: maps.Collect(maps.All(stored))}
}

// Of returns the record of a node.
func (w *Witness) Of(id string) (logstore.Sight, bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	s, ok := w.nodes[id]
	return s, ok
}

// Observe merges an observation into a node's record. Within an incarnation the values only grow; a newer incarnation
// replaces the record.
func (w *Witness) Observe(id string, s logstore.Sight) {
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
