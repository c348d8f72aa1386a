package health

import (
	"slices"
	"testing"
	"time"

	"floe/cluster/internal/raftnet"
	"floe/cluster/internal/storage"
	"floe/fsm"
)

func TestSpaceKeepsItsReserve(t *testing.T) {
	var free uint64
	s := NewSpace("dir", func(string) (uint64, uint64, error) { return free << 20, 1 << 40, nil })
	for _, step := range []struct {
		mib      uint64
		hasSpace bool
	}{{100, true}, {17, true}, {15, false}, {17, false}, {20, true}} {
		free = step.mib
		if err := s.CheckNow(); (err == nil) != step.hasSpace {
			t.Errorf("CheckNow with %d MiB free = %v, want the opposite", free, err)
		}
	}
	if s.Admit(3<<20) != nil || s.Check() == nil {
		t.Error("writes since the last measurement do not count twice")
	}
}

func TestNodeIsBehindOnceItLagsForTheLimit(t *testing.T) {
	var lag lagTracker
	start := time.Now()
	for _, after := range []time.Duration{0, lagLimit - time.Second, lagLimit} {
		behind, lagging := lag.observe(start.Add(after), map[string]uint64{"n1": 10, "n2": 9})
		if !lagging || slices.Equal(behind, []string{"n2"}) != (after == lagLimit) {
			t.Errorf("after %v: behind = %v, lagging = %v", after, behind, lagging)
		}
	}
}

func TestNodeWithADetourIsImpairedUntilItHasALeader(t *testing.T) {
	m := &Monitor{
		State: fsm.New(fsm.Config{}), Leaders: raftnet.NewLeaderWatch(), Disk: new(storage.Dir),
		Raft: func() *raftnet.Raft { return nil },
	}
	m.detour.Store(&Detour{Peer: "n2", Leader: "n3"})
	for local, want := range map[string]string{"": "n3", "n3": ""} {
		m.Leaders.Set(local)
		if got, reason := m.Impairment(); got != want {
			t.Errorf("with local leader %q: Impairment = %q, %q, want %q", local, got, reason, want)
		}
	}
}
