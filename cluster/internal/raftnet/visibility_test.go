package raftnet

import (
	"testing"
	"time"
)

// Raft replicates to a new node before the leader has applied the entry that adds that node.
func TestNewFollowerGetsAHintForEntriesStoredEarlier(t *testing.T) {
	v := NewVisibility(1, time.Second)
	v.replicated("new", 7, true, nil)
	f := v.Track([]string{"new"}, time.Now())[0]
	v.Committed(7, time.Now())
	if got := v.due(f); got != 7 || len(f.wake) == 0 {
		t.Errorf("a hint is due for entry %d, want 7; woken: %t", got, len(f.wake) > 0)
	}
}

// Between two changes, a healthy follower may get no request for two CommitTimeouts and a round trip. The leader must
// still wait the full patience for it to apply the next change.
func TestIdleFollowerGetsTheFullTimeToApplyAChange(t *testing.T) {
	const election, roundTrip = 400 * time.Millisecond, 200 * time.Millisecond
	patience := Patience(election)
	v := NewVisibility(1, patience)
	v.Track([]string{"idle"}, time.Now())
	before := time.Now()
	v.replicated("idle", 7, true, nil)
	now := before.Add(2*CommitTimeout(election) + roundTrip)
	v.Committed(8, now)
	if got := v.Advance(now); got != patience {
		t.Errorf("wait for the follower = %v, want %v", got, patience)
	}
}
