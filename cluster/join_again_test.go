package cluster_test

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"floe/cluster"
	"floe/cluster/clustertest"
	"floe/cluster/logstore"
	"floe/scripts/floetest/virtual"
)

func TestIncompleteJoinCanBeRepeated(t *testing.T) {
	for _, target := range []string{"same cluster", "other cluster"} {
		t.Run(target, func(t *testing.T) {
			bubble(t, func(t *testing.T) {
				c := clustertest.New(t, 1, func(cfg *cluster.Config) { cfg.JoinByToken = true })
				address := c.Addresses()[0]
				accepted := logstore.Identity{ClusterID: c.Nodes[0].Identity().ClusterID, Incarnation: "1", State: logstore.Joining}
				if target == "other cluster" {
					accepted.ClusterID = "11111111-0000-0000-0000-000000000000"
				}
				n := c.Plan(func(cfg *cluster.Config) { cfg.Join = nil })
				accepted.NodeID = n.Config.ID
				if err := logstore.WriteIdentity(n.Config.DataDir, accepted); err != nil {
					t.Fatal(err)
				}
				startAll(n)
				time.Sleep(time.Minute)
				if got := fmt.Sprint(n.Problems()); !strings.Contains(got, "floe join") {
					t.Errorf("the problems name no remedy: %s", got)
				}
				join := func(token string) error {
					ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
					defer cancel()
					n.UseJoinToken(token)
					return n.Join(ctx, address, "test")
				}
				err := join("spent")
				if !strings.Contains(fmt.Sprint(err), "does not know this join token") {
					t.Errorf("with a spent token: %v", err)
				}
				joinToken(c, "new")
				err = join("new")
				if got := len(n.View().Servers); err != nil || got != 2 {
					t.Errorf("with a new token: %d nodes, error %v", got, err)
				}
				virtual.Wait() // the leader can apply an entry later than its follower
				if got := len(c.Nodes[0].View().Servers); got != 2 {
					t.Errorf("the leader has %d nodes", got)
				}
			})
		})
	}
}
