package cluster_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"floe/cluster"
	"floe/cluster/clustertest"
	"floe/fsm"
)

func removeAfterAnHour(cfg *cluster.Config) { cfg.AutoRemove.After = time.Hour }

func TestPlatformThatAwaitsReadinessReplacesEveryVoter(t *testing.T) {
	for _, stopFirst := range []bool{false, true} {
		bubble(t, func(t *testing.T) {
			c := clustertest.New(t, 3, removeAfterAnHour)
			for _, old := range slices.Clone(c.Nodes) {
				if stopFirst {
					old.Kill()
					time.Sleep(time.Second)
				}
				c.Wait("the replacement", c.Add(removeAfterAnHour).Ready)
				if !stopFirst {
					old.Kill()
				}
			}
			time.Sleep(10 * time.Second)
			c.Leader().Kill() // the new nodes tolerate a failure
			if _, err := c.Leader().Propose(t.Context(), fsm.CreateTopic{Name: "a"}, "test"); err != nil {
				t.Errorf("stop first = %t: %v", stopFirst, err)
			}
			if got := members(c.Leader()); len(got) != 6 {
				t.Errorf("the removals did not wait: %v", got)
			}
		})
	}
}

func TestDemotedVoterGetsItsVoteBack(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c := clustertest.New(t, 3, removeAfterAnHour)
		away := c.Follower()
		away.Kill()
		time.Sleep(time.Second)
		c.Wait("the replacement", c.Add(removeAfterAnHour).Ready)
		if got := c.Leader().View().Voters(); got != 3 {
			t.Errorf("%d voters, want 3", got)
		}
		away.Restart()
		c.WaitVoters(4)
		c.WaitReady()
	})
}

func TestNodeIsNotReadyWhileItsPromotionWaits(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c := clustertest.New(t, 5)
		c.Follower().Kill()
		c.Follower().Kill()
		time.Sleep(time.Second)
		n := c.Add()
		time.Sleep(5 * time.Second)
		if err := n.Ready(); !strings.Contains(fmt.Sprint(err), "waiting for its vote") {
			t.Errorf("Ready = %v", err)
		}
	})
}

func TestReplaceMemberAdmitsAnEmptyNodeButNoRemovedOne(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c := clustertest.New(t, 3)
		old := c.Follower()
		old.Kill()
		n := c.Add(func(cfg *cluster.Config) {
			cfg.ID = old.Name
			cfg.ReplaceMember = true
		})
		c.Wait("the replacement", n.Ready)
		n.Stop()
		if _, err := c.Leader().Remove(t.Context(), old.Name, false, "test"); err != nil {
			t.Fatal(err)
		}
		n.Restart()
		time.Sleep(10 * time.Second)
		if got := members(c.Leader()); len(got) != 2 {
			t.Errorf("members = %v", got)
		}
	})
}
