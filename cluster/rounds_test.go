package cluster_test

import (
	"testing"
	"time"

	"floe/cluster"
	"floe/cluster/clustertest"
)

// An idle leader wakes once for all voters' heartbeats, and leaves no voter without a
// request for more than a third of the election timeout.
func TestHeartbeatsLeaveInRounds(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c := clustertest.New(t, 5)
		leader := c.Leader()
		voters := without(c.Nodes, leader)
		time.Sleep(3 * time.Second)
		c.Network.ResetTraffic()
		period, rounds := cluster.LAN.Election/3, 0
		sent, last := map[string]int{}, map[string]time.Time{}
		for range 20 * period / time.Millisecond {
			time.Sleep(time.Millisecond)
			reached := 0
			for _, n := range voters {
				if count := c.Network.Traffic(clustertest.Raft, leader.Name, n.Name); count > sent[n.Name] {
					if pause := time.Since(last[n.Name]); sent[n.Name] > 0 && pause > period+2*time.Millisecond {
						t.Errorf("%s got no request for %v", n.Name, pause)
					}
					sent[n.Name], last[n.Name] = count, time.Now()
					reached++
				}
			}
			if reached == len(voters) {
				rounds++
			}
		}
		if rounds < 15 {
			t.Errorf("all voters got a request at once %d times in 20 periods", rounds)
		}
	})
}
