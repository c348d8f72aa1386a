package cluster_test

import (
	"testing"
	"time"

	"floe/cluster"
	"floe/cluster/clustertest"
)

// A node loses its peers right after a change, and its power a second later.
func TestNodeThatRestartsAloneKeepsWhatItApplied(t *testing.T) {
	for role, pick := range map[string]func(*clustertest.Cluster) *clustertest.Node{
		"leader": (*clustertest.Cluster).Leader, "follower": (*clustertest.Cluster).Follower,
	} {
		t.Run(role, func(t *testing.T) {
			bubble(t, func(t *testing.T) {
				disks := map[string]*clustertest.Disk{}
				c := clustertest.New(t, 3, func(cfg *cluster.Config) {
					disk := &clustertest.Disk{Delay: func() time.Duration { return time.Millisecond }, Lands: func() bool { return false }}
					disks[cfg.ID], cfg.Backend = disk, disk.Open
				})
				n := pick(c)
				mustPropose(t, n, create("last"))
				c.Network.Isolate(n.Name, c.Names()...)
				time.Sleep(time.Second)
				n.PowerOff(disks[n.Name])
				n.Start()
				if n.View().Graph.Topic("last") == nil {
					t.Error("the topic is gone after the restart")
				}
			})
		})
	}
}
