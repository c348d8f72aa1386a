package fsm

import (
	"errors"
	"testing"
)

// LastKind is the highest kind in the command table.
const LastKind = Kind(len(commands) - 1)

func TestRoleIncludesLowerRoles(t *testing.T) {
	all := []Role{"", "root", RoleRead, RolePublish, RoleOperate, RoleCluster}
	for have, r := range all {
		for need, other := range all {
			if got, want := r.Includes(other), need >= 2 && have >= need; got != want {
				t.Errorf("%q includes %q: got %v, want %v", r, other, got, want)
			}
		}
	}
	if _, err := ParseRole("admin"); err == nil {
		t.Error("ParseRole accepted an unknown role")
	}
}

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
