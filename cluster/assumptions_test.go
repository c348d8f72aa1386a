package cluster_test

import (
	"io"
	"testing"
	"time"

	"github.com/hashicorp/memberlist"
	"github.com/hashicorp/raft"

	"floe/cluster/clustertest"
	"floe/scripts/floetest/poll"
)

func TestRaftDropsEventsForAnObserverWithAFullChannel(t *testing.T) {
	bubble(t, func(t *testing.T) {
		conf := raft.DefaultConfig()
		conf.LocalID, conf.LogOutput = "n1", io.Discard
		conf.HeartbeatTimeout, conf.LeaderLeaseTimeout = 10*time.Millisecond, 10*time.Millisecond
		store := raft.NewInmemStore()
		address, transport := raft.NewInmemTransport("")
		r, err := raft.NewRaft(conf, &raft.MockFSM{}, store, store, raft.NewInmemSnapshotStore(), transport)
		must(t, err)
		defer func() { r.Shutdown().Error() }()
		observer := raft.NewObserver(make(chan raft.Observation), false, nil)
		r.RegisterObserver(observer)
		r.BootstrapCluster(raft.Configuration{Servers: []raft.Server{{ID: "n1", Address: address}}})
		poll.Until(t, "it leads unobserved", func() bool { return r.State() == raft.Leader && observer.GetNumDropped() > 0 })
	})
}

func TestMemberlistNeedsReclaimTimeForADeadNodeToChangeAddress(t *testing.T) {
	for reclaim, members := range map[time.Duration]int{0: 1, time.Nanosecond: 2} {
		bubble(t, func(t *testing.T) {
			network := clustertest.NewNetwork()
			var hosts []*clustertest.Host
			start := func(name string, probe time.Duration) *memberlist.Memberlist {
				c := memberlist.DefaultLocalConfig()
				host := network.Host(name, network.NewAddress())
				hosts = append(hosts, host)
				c.Name, c.Transport, c.LogOutput = name, host.Network().Gossip, io.Discard
				c.ProbeInterval, c.ProbeTimeout, c.GossipToTheDeadTime, c.DeadNodeReclaimTime = probe, probe/2, time.Hour, reclaim
				list, err := memberlist.Create(c)
				must(t, err)
				t.Cleanup(func() { list.Shutdown(); host.Close() })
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
			hosts[1].Close()
			poll.Until(t, "b is dead", func() bool { return a.NumMembers() == 1 })
			time.Sleep(time.Millisecond) // longer than the reclaim time
			join(moved)
			if a.NumMembers() != members {
				t.Errorf("reclaim time %v: %d members, want %d", reclaim, a.NumMembers(), members)
			}
		})
	}
}
