package cluster_test

import (
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"floe/cluster"
	"floe/cluster/clustertest"
)

func TestTimingChangesByARollingRestart(t *testing.T) {
	for name, change := range map[string][2]cluster.Timing{
		"wan to lan": {cluster.WAN, cluster.LAN}, "wan to fast": {cluster.WAN, cluster.Fast}, "fast to wan": {cluster.Fast, cluster.WAN},
	} {
		t.Run(name, func(t *testing.T) {
			bubble(t, func(t *testing.T) {
				before := func(cfg *cluster.Config) { cfg.Timing = change[0] }
				c := clustertest.New(t, 3, before)
				c.Add(before, withoutVote)
				for _, n := range append(without(c.Nodes, c.Leader()), c.Leader()) {
					n.Stop()
					n.Config.Timing = change[1]
					n.Start()
					c.WaitReady()
					term := c.Leader().Term()
					for range 60 {
						time.Sleep(100 * time.Millisecond)
						for _, other := range c.Nodes {
							if err := other.Ready(); err != nil || other.Term() != term {
								t.Fatalf("after the restart of %s: %s: %v; term %d, want %d", n.Name, other.Name, err, other.Term(), term)
							}
						}
					}
				}
			})
		})
	}
}

func TestNodeThatDelaysEveryChangeIsNotReady(t *testing.T) {
	// With the longer write time, the follower also falls behind.
	for _, write := range []time.Duration{300 * time.Millisecond, 700 * time.Millisecond} {
		t.Run(write.String(), func(t *testing.T) { testSlowDisk(t, write) })
	}
}

func testSlowDisk(t *testing.T, write time.Duration) {
	bubble(t, func(t *testing.T) {
		slow := map[string]*atomic.Bool{}
		c := clustertest.New(t, 3, func(cfg *cluster.Config) {
			flag := new(atomic.Bool)
			slow[cfg.ID] = flag
			cfg.Backend = (&clustertest.Disk{Delay: func() time.Duration {
				if flag.Load() {
					return write
				}
				return time.Millisecond
			}}).Open
		})
		leader, follower, changes := c.Leader(), c.Follower(), 0
		wantBlamed := func(blamed *clustertest.Node) {
			t.Helper()
			for until := time.Now().Add(12 * time.Second); time.Now().Before(until); changes++ {
				mustPropose(t, leader, create(fmt.Sprint(changes)))
				time.Sleep(300 * time.Millisecond)
			}
			for _, n := range c.Nodes {
				named := strings.Contains(strings.Join(n.Problems(), "\n"), "it is slow")
				if want := n == blamed; named != want || (n.Ready() != nil) != want {
					t.Errorf("%s: ready: %v, problems: %q; want slow: %t", n.Name, n.Ready(), n.Problems(), want)
				}
			}
		}
		slow[follower.Name].Store(true)
		wantBlamed(follower)
		slow[follower.Name].Store(false)
		wantBlamed(nil)
		if write > cluster.LAN.Election {
			return // with disks this slow on all nodes, there would be elections
		}
		for _, flag := range slow {
			flag.Store(true)
		}
		wantBlamed(nil) // all are equally slow
	})
}
