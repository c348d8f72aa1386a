package fsm

import (
	"bytes"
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

func TestRequestLogForgetsExactlyTheOldest(t *testing.T) {
	l, id := newRequestLog(), func(index int) RequestID { return RequestID{byte(index), byte(index >> 8)} }
	for index := 1; index <= maxRequests+2; index++ {
		l.remember(id(index), keep(Result{Index: uint64(index)}, Version6))
	}
	for name, test := range map[string]struct {
		c     Command
		known bool
		want  error
	}{
		"oldest remembered":         {Command{Request: id(3)}, true, nil},
		"evicted":                   {Command{Request: id(2), Base: 1}, true, ErrForgotten},
		"based on the last evicted": {Command{Request: id(-1), Base: 2}, false, nil},
		"without an id":             {Command{}, false, nil},
	} {
		if r, known := l.lookup(test.c, Version6, 0); known != test.known || !errors.Is(r.Err(), test.want) {
			t.Errorf("%s: known = %v, error = %v", name, known, r.Err())
		}
	}
}

func TestSnapshotKeepsWhichRequestsWereForgotten(t *testing.T) {
	var b bytes.Buffer
	if err := (&snapshot{view: New(Config{}).View(), floor: 7}).write(&b); err != nil {
		t.Fatal(err)
	}
	if _, requests, err := readSnapshot(&b); err != nil || requests.floor != 7 {
		t.Errorf("requests = %+v, error = %v, want the floor 7", requests, err)
	}
}
