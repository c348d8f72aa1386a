package health

import (
	"io"
	"math"
	"slices"
	"testing"
	"time"

	"floe/cluster/internal/raftnet"
	"floe/cluster/internal/storage"
	"floe/fsm"
	"floe/scripts/floetest/virtual"
)

func TestSpaceKeepsItsReserve(t *testing.T) {
	var free uint64
	s := NewSpace("dir", func(string) (uint64, uint64, error) { return free << 20, 1 << 40, nil })
	for _, step := range []struct {
		mib      uint64
		hasSpace bool
	}{{100, true}, {16, true}, {15, false}, {19, false}, {20, true}} {
		free = step.mib
		if err := s.CheckNow(); (err == nil) != step.hasSpace {
			t.Errorf("CheckNow with %d MiB free = %v, want the opposite", free, err)
		}
	}
}

func TestWritesCountTwiceUntilTheNextMeasurement(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		var failure error
		s := NewSpace("dir", func(string) (uint64, uint64, error) { return 700, 10_000, failure })
		if s.Usable() != 200 {
			t.Errorf("Usable = %d, want the 200 bytes beyond 5 %%", s.Usable())
		}
		if s.Admit(100) != nil || s.Admit(1) != nil {
			t.Error("a write was refused before the reserve was reached")
		}
		if time.Sleep(spacePoll - 1); s.Admit(1) == nil {
			t.Error("a write was admitted into the reserve")
		}
		if time.Sleep(time.Nanosecond); s.Check() != nil {
			t.Error("the measurement did not expire")
		}
		failure = io.EOF
		if s.Measure(); s.Admit(1000) != nil || s.Check() != nil || s.Usable() != math.MaxInt64 {
			t.Error("a file system that cannot be measured counts as full")
		}
	})
}

func TestOnlyAReclaimingSnapshotMayUseTheReserve(t *testing.T) {
	for _, test := range []struct {
		kib                 uint64
		reclaiming, allowed bool
	}{{16 << 10, false, true}, {1280, false, false}, {1280, true, true}, {1279, true, false}} {
		s := NewSpace("dir", func(string) (uint64, uint64, error) { return test.kib << 10, 1 << 40, nil })
		s.Reclaiming.Store(test.reclaiming)
		if err := s.CheckForSnapshot(); (err == nil) != test.allowed {
			t.Errorf("%+v: %v", test, err)
		}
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

func TestNodeIsNotBehindBeforeItHadTimeToCatchUp(t *testing.T) {
	type indexes = map[string]uint64
	for name, earlier := range map[string]indexes{
		"it is new or was down": {"n1": 10},
		"it joins again":        {"n1": 10, "n2": 10},
	} {
		var lag lagTracker
		start := time.Now()
		lag.observe(start.Add(-time.Minute), indexes{"n1": 10, "n2": 9})
		lag.observe(start, earlier)
		for _, after := range []time.Duration{lagLimit, 2*lagLimit - time.Second, 2 * lagLimit} {
			if behind, _ := lag.observe(start.Add(after), indexes{"n1": 10, "n2": 1}); (behind != nil) != (after == 2*lagLimit) {
				t.Errorf("%s: behind = %v after %v", name, behind, after)
			}
		}
	}
}

func TestNodeThatTrailsABusyLeaderIsNotBehind(t *testing.T) {
	var lag lagTracker
	start := time.Now()
	for i := range uint64(20) {
		now := start.Add(time.Duration(i) * compareInterval)
		applied := map[string]uint64{"n1": 100 + i, "n2": 100 + i - uint64(lagLimit/compareInterval)}
		if behind, lagging := lag.observe(now, applied); behind != nil || !lagging {
			t.Errorf("round %d: behind = %v, lagging = %v", i, behind, lagging)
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
