package fsm

import (
	"errors"
	"testing"
)

// The staged parts all share one buffer, so that the test needs little memory.
func TestStageRestoreIsRefusedBeyondMaxBackup(t *testing.T) {
	piece := make([]byte, 4<<20)
	s := stagedRestore{ID: 9}
	for s.size()+len(piece) < MaxBackup {
		s.Parts = append(s.Parts, piece)
	}
	state := New(Config{})
	v := *state.View()
	v.ClusterID, v.Version, v.restore = "c0", ProgramVersion, &s
	for size, want := range map[int]error{len(piece): nil, len(piece) + 1: ErrBackup} {
		r, err := v.Try(StageRestore{Restore: 9, Part: len(s.Parts), Data: make([]byte, size)})
		if got := r.Err(); err != nil || !errors.Is(got, want) {
			t.Errorf("%d bytes more: %v (%v), want %v", size, got, err, want)
		}
	}
}
