package cluster

import (
	"io"
	"testing"
	"time"

	"github.com/hashicorp/memberlist"
	"github.com/hashicorp/raft"
)

func awaitLibrary(t *testing.T, what string, holds func() bool) {
	t.Helper()
	for deadline := time.Now().Add(time.Minute); !holds(); time.Sleep(5 * time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatalf("timed out waiting until %s", what)
		}
	}
}

func TestFullObserverMissesEvents(t *testing.T) {
	conf := raft.DefaultConfig()
	conf.LocalID, conf.LogOutput = "n1", io.Discard
	conf.HeartbeatTimeout, conf.LeaderLeaseTimeout = 10*time.Millisecond, 10*time.Millisecond
	store := raft.NewInmemStore()
	address, transport := raft.NewInmemTransport("")
	r, err := raft.NewRaft(conf, &raft.MockFSM{}, store, store, raft.NewInmemSnapshotStore(), transport)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { r.Shutdown().Error() }()
	observer := raft.NewObserver(make(chan raft.Observation), false, nil)
	r.RegisterObserver(observer)
	r.BootstrapCluster(raft.Configuration{Servers: []raft.Server{{ID: "n1", Address: address}}})
	awaitLibrary(t, "it leads unobserved", func() bool { return r.State() == raft.Leader && observer.GetNumDropped() > 0 })
}

func TestDeadNodeMovesOnlyWithAReclaimTime(t *testing.T) {
	for reclaim, members := range map[time.Duration]int{0: 1, time.Nanosecond: 2} {
		start := func(name string, probe time.Duration) *memberlist.Memberlist {
			c := memberlist.DefaultLocalConfig()
			c.Name, c.BindAddr, c.BindPort, c.LogOutput = name, "127.0.0.1", 0, io.Discard
			c.ProbeInterval, c.ProbeTimeout, c.GossipToTheDeadTime, c.DeadNodeReclaimTime = probe, probe/2, time.Hour, reclaim
			list, err := memberlist.Create(c)
			if err != nil {
				t.Fatal(err)
			}
			t.Cleanup(func() { list.Shutdown() })
			return list
		}
		a, b, moved := start("a", 100*time.Millisecond), start("b", 0), start("b", 0)
		join := func(other *memberlist.Memberlist) {
			if _, err := a.Join([]string{other.LocalNode().Address()}); err != nil {
				t.Fatal(err)
			}
		}
		join(b)
		b.Shutdown()
		awaitLibrary(t, "b is dead", func() bool { return a.NumMembers() == 1 })
		if join(moved); a.NumMembers() != members {
			t.Errorf("reclaim time %v: %d members, want %d", reclaim, a.NumMembers(), members)
		}
	}
}
