package cluster_test

import (
	"context"
	"testing"
	"time"

	"floe/cluster"
	"floe/cluster/clustertest"
	"floe/scripts/floetest/needs"
)

// TestNobodyStandsInForADeadVoter (C13): who has its address now makes no majority,
// answers no call in its name, and keeps its own state.
func TestNobodyStandsInForADeadVoter(t *testing.T) {
	needs.Time(t)
	for name, heir := range map[string]func(cfg *cluster.Config, dead string){
		"a new member":                  func(cfg *cluster.Config, _ string) { cfg.NonVoter = true },
		"a node of another cluster":     func(cfg *cluster.Config, _ string) { cfg.Join = nil },
		"a namesake in another cluster": func(cfg *cluster.Config, dead string) { cfg.Join, cfg.ID = nil, dead },
	} {
		t.Run(name, func(t *testing.T) {
			bubble(t, func(t *testing.T) {
				disks := onMemory(map[string]*clustertest.Disk{})
				c := clustertest.New(t, 3, disks)
				leader := c.Leader()
				mustPropose(t, leader, create("before"))
				dead := without(c.Nodes, leader)
				dead[0].Kill()
				n := c.Plan(func(cfg *cluster.Config) { heir(cfg, dead[0].Name) }, disks)
				n.Address = dead[0].Address
				n.Start()
				n.Handle("who", func(context.Context, string, []byte) ([]byte, error) { return nil, nil })
				c.Wait("the heir of the address", n.Ready)
				time.Sleep(10 * time.Second) // virtual: Raft tries the address many times
				if _, err := leader.Call(t.Context(), dead[0].Name, "who", nil); err == nil {
					t.Error("a call to the dead node was answered")
				}
				dead[1].Kill()
				if _, err := leader.Propose(t.Context(), create("alone"), "test"); err == nil {
					t.Error("a change was acknowledged with one voter of three")
				}
				if n.Config.Join == nil && (!n.IsLeader() || n.View().UserChanges > 0) {
					t.Errorf("the other cluster's node leads: %v, and has %d changes", n.IsLeader(), n.View().UserChanges)
				}
			})
		})
	}
}
