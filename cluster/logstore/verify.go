package logstore

import (
	"errors"
	"fmt"

	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"
)

// The keys of Raft's stable values, from raft.go and api.go in hashicorp/raft.
var (
	keyCurrentTerm = []byte("CurrentTerm")
	keyVoteTerm    = []byte("LastVoteTerm")
	keyVoteCand    = []byte("LastVoteCand")
)

// Verify reads every entry and Raft's stable values. It returns the first corruption as a *FailedError that wraps a
// *CorruptError. Gaps in the log are allowed, because installing a leader's snapshot can leave one.
func (s *Store) Verify() error {
	first, last, err := s.bounds()
	if err != nil {
		return err
	}
	// Check the last entry first: a corrupt last key could make the loop below count to 2^63.
	if last > 0 {
		if _, err := s.read(last, new(raft.Log)); err != nil {
			return s.notFoundIsCorrupt(last, err)
		}
	}
	if first > 0 {
		if _, err := s.read(first, new(raft.Log)); err != nil {
			return s.notFoundIsCorrupt(first, err)
		}
	}
	for i := first + 1; i < last; i++ {
		if _, err := s.read(i, new(raft.Log)); err != nil && !isNotFound(err) {
			return err
		}
	}
	return s.verifyValues()
}

// notFoundIsCorrupt treats "not found" as corruption, for an index that the database reported as its first or last.
func (s *Store) notFoundIsCorrupt(index uint64, err error) error {
	if !isNotFound(err) {
		return err
	}
	return s.health.Fail("verify", &CorruptError{File: s.path, Index: index, Err: errors.New("not found by its index")})
}

func (s *Store) verifyValues() error {
	for _, key := range [][]byte{keyCurrentTerm, keyVoteTerm} {
		if _, err := s.GetUint64(key); err != nil && !isNotFound(err) {
			return err
		}
	}
	for _, key := range [][]byte{keyVoteCand, keyOwner} {
		if _, err := s.Get(key); err != nil && !isNotFound(err) {
			return err
		}
	}
	return nil
}

func (s *Store) bounds() (first, last uint64, err error) {
	if first, err = s.FirstIndex(); err != nil {
		return 0, 0, err
	}
	last, err = s.LastIndex()
	return first, last, err
}

// CheckContinuity returns a *GapError if an entry after the snapshot index is missing. That can happen after falling
// back from a corrupt snapshot to an older one or to none. Call it before Raft starts, because Raft panics on such a
// gap.
func (s *Store) CheckContinuity(snapshot uint64) error {
	_, last, err := s.bounds()
	if err != nil {
		return err
	}
	var l raft.Log
	for i := snapshot + 1; i <= last; i++ {
		err := s.GetLog(i, &l)
		if errors.Is(err, raft.ErrLogNotFound) {
			return &GapError{File: s.path, Snapshot: snapshot, Missing: i, Last: last}
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// Replay calls apply, in order, for each command after the snapshot index up to the persisted commit index, and returns
// the last index reached. A node that starts without quorum serves this state. Replay replaces Raft's own replay
// (RestoreCommittedLogs), which loses the cluster configuration; see DESIGN.md.
func (s *Store) Replay(snapshot uint64, apply func(*raft.Log) error) (uint64, error) {
	commit, err := s.GetCommitIndex()
	if err != nil {
		return snapshot, err
	}
	for i := snapshot + 1; i <= commit; i++ {
		l := new(raft.Log)
		if err := s.GetLog(i, l); err != nil {
			return i - 1, fmt.Errorf("replay entry %d: %w", i, err)
		}
		if l.Type != raft.LogCommand {
			continue
		}
		if err := apply(l); err != nil {
			return i - 1, fmt.Errorf("replay entry %d: %w", i, err)
		}
	}
	return max(snapshot, commit), nil
}

// keyOwner is the stable value that ties the log to an identity.
var keyOwner = []byte("floe.owner")

// History returns the values that CheckHistory compares with the identity. snapshot is the index of the newest readable
// snapshot, or 0.
func (s *Store) History(snapshot uint64) (History, error) {
	h := History{Snapshot: snapshot}
	var err error
	if h.Last, err = s.LastIndex(); err != nil {
		return h, err
	}
	if h.VoteTerm, err = s.GetUint64(keyVoteTerm); err != nil && !errors.Is(err, raftboltdb.ErrKeyNotFound) {
		return h, err
	}
	owner, err := s.Get(keyOwner)
	if err != nil && !errors.Is(err, raftboltdb.ErrKeyNotFound) {
		return h, err
	}
	h.Owner = string(owner)
	return h, nil
}

// SetOwner records id in the log store, so that CheckHistory rejects the log if it is copied to another node.
func (s *Store) SetOwner(id Identity) error { return s.Set(keyOwner, []byte(id.owner())) }
