package cluster_test

import (
	"strings"
	"testing"
	"time"

	"floe/cluster"
)

func TestChangeTakesOneDiskWrite(t *testing.T) {
	const write = 100 * time.Millisecond
	for _, size := range []int{1, 3} {
		bubble(t, func(t *testing.T) {
			c, disks := faultyCluster(t, size)
			time.Sleep(5 * time.Second) // let the changes that the nodes make at startup finish
			for _, d := range disks {
				d.slow.Store(int64(write))
			}
			began := time.Now()
			mustPropose(t, c.Leader(), create("a"))
			if took := time.Since(began); took < write || took >= 2*write {
				t.Errorf("%d nodes: the change took %s, want about one disk write (%s)", size, took, write)
			}
		})
	}
}

// Raft counts the leader's copy of an entry before it is on disk. With one follower's acknowledgement, it would then
// commit an entry that is on only one disk.
func TestNoCommitBeforeTheLeaderHasTheEntry(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c, disks := faultyCluster(t, 3)
		leader, follower := c.Leader(), c.Follower()
		without(without(c.Nodes, leader), follower)[0].Kill()
		time.Sleep(5 * time.Second)
		release := disks[leader.Name].hang(t)
		done := make(chan error, 1)
		go func() {
			_, err := leader.Propose(t.Context(), create("a"), "test")
			done <- err
		}()
		time.Sleep(1400 * time.Millisecond) // longer than a follower stays ready on heartbeats alone
		if len(done) > 0 || leader.View().Graph.Len()+follower.View().Graph.Len() > 0 {
			t.Error("the change was applied before the leader had written it")
		}
		if err := follower.Ready(); err != nil {
			t.Errorf("follower's Ready = %v, want nil", err)
		}
		release()
		if err := <-done; err != nil || follower.View().Graph.Topic("a") == nil {
			t.Errorf("after the write: %v", err)
		}
	})
}

// The transfer must fail without a second attempt, which would block in Raft and make it refuse all changes until the
// disk responds.
func TestTransferFailsWhileTheLeadersDiskHangs(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c, disks := faultyCluster(t, 3, func(cfg *cluster.Config) { cfg.DiskStall = time.Minute })
		time.Sleep(5 * time.Second)
		leader := c.Leader()
		release := disks[leader.Name].hang(t)
		go leader.Propose(t.Context(), create("a"), "test")
		time.Sleep(time.Second)
		if err := leader.Transfer(t.Context(), "", "test"); err == nil || !strings.Contains(err.Error(), "makes no progress") {
			t.Errorf("Transfer = %v, want an error that replication makes no progress", err)
		}
		release()
		mustPropose(t, leader, create("b"))
		if err := leader.Transfer(t.Context(), "", "test"); err != nil {
			t.Errorf("transfer after the write: %v", err)
		}
	})
}
