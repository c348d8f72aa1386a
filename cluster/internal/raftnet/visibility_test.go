package raftnet

import (
	"testing"
	"time"
)

// Raft replicates to a new node before the leader has applied its addition.
func TestNewFollowerIsHintedAtWhatItStoredBeforeItWasTracked(t *testing.T) {
	v := NewVisibility(1, time.Second)
	v.replicated("new", 7, true, nil)
	f := v.Track([]string{"new"}, time.Now())[0]
	v.Committed(7, time.Now())
	if got := v.due(f); got != 7 || len(f.wake) == 0 {
		t.Errorf("a hint is due for entry %d, want 7; woken: %t", got, len(f.wake) > 0)
	}
}
