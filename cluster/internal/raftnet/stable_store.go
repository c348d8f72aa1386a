package raftnet

import (
	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"
)

// OrderedVotes stores a vote's candidate before its term. Raft itself writes the term first. After a crash between the
// two writes, the node would believe that it had voted for the previous candidate in the new term, and would repeat
// that vote without comparing logs. In the opposite order a crash is harmless, because the old term is over.
type OrderedVotes struct {
	raft.StableStore
	term uint64 // the term of the vote that Raft's main goroutine is writing
}

const (
	voteTermKey      = "LastVoteTerm"
	voteCandidateKey = "LastVoteCand"
)

func (s *OrderedVotes) SetUint64(key []byte, value uint64) error {
	if string(key) != voteTermKey {
		return s.StableStore.SetUint64(key, value)
	}
	s.term = value
	return nil
}

func (s *OrderedVotes) Set(key, value []byte) error {
	if err := s.StableStore.Set(key, value); err != nil || string(key) != voteCandidateKey {
		return err
	}
	return s.StableStore.SetUint64([]byte(voteTermKey), s.term)
}

// Termless hides the stored term from raft.BootstrapCluster. That function writes the term and then the first entry,
// and refuses to run if a term exists, so it could never finish after a crash between the two writes. With Termless, it
// refuses only if there is an entry or a snapshot.
type Termless struct{ raft.StableStore }

func (Termless) GetUint64([]byte) (uint64, error) { return 0, raftboltdb.ErrKeyNotFound }
