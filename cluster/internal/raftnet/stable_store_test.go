package raftnet

import (
	"errors"
	"testing"

	"github.com/hashicorp/raft"
)

func TestVoteTermIsStoredOnlyAfterItsCandidate(t *testing.T) {
	store := raft.NewInmemStore()
	votes := &OrderedVotes{StableStore: store}
	termErr := votes.SetUint64([]byte(voteTermKey), 7)
	before, _ := store.GetUint64([]byte(voteTermKey))
	candidateErr := votes.Set([]byte(voteCandidateKey), []byte("n2"))
	after, _ := store.GetUint64([]byte(voteTermKey))
	if err := errors.Join(termErr, candidateErr); err != nil || before != 0 || after != 7 {
		t.Errorf("stored term = %d before and %d after the candidate, want 0 and 7; error = %v", before, after, err)
	}
}
