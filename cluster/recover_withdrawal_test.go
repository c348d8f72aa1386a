package cluster_test

import (
	"testing"
	"time"

	"floe/cluster"
	"floe/cluster/clustertest"
)

func TestRecoveryReportsAMissedWithdrawalButNoMissedAddition(t *testing.T) {
	for withdraws, patterns := range map[bool][]string{true: {"b"}, false: {"a", "b"}} {
		bubble(t, func(t *testing.T) {
			c := clustertest.New(t, 3)
			leader, cut := c.Leader(), c.Follower()
			grantAnonymous(t, leader, "a")
			time.Sleep(5 * time.Second)
			c.Network.Isolate(cut.Name, leader.Name)
			grantAnonymous(t, leader, patterns...)
			time.Sleep(10 * time.Second)
			cut.Kill()
			r, err := cluster.OpenRecovery(cut.Config.DataDir, []cluster.RecoveredMember{{ID: cut.Name, Address: "127.0.0.1:7400"}}, nil)
			if err != nil {
				t.Fatal(err)
			}
			defer r.Close()
			if r.MissedWithdrawal != withdraws {
				t.Errorf("MissedWithdrawal = %t, want %t", r.MissedWithdrawal, withdraws)
			}
		})
	}
}
