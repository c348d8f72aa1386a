package cluster_test

import (
	"context"
	"errors"
	"strings"
	"sync"
	"testing"
	"time"

	"floe/cluster"
	"floe/cluster/clustertest"
)

// wantNoRead fails if n confirms a read.
func wantNoRead(t *testing.T, n *clustertest.Node) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 150*time.Millisecond)
	defer cancel()
	if _, err := n.Read(ctx); err == nil {
		t.Errorf("%s confirmed a read although no other voter has answered since it began", n.Name)
	}
}

func TestNonVoterConfirmsNoRead(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c := clustertest.New(t, 3)
		voters := c.Names()
		learner := c.Add(withoutVote)
		c.WaitReady()
		leader := c.Leader()
		c.Network.Isolate(leader.Name, voters...)
		c.Network.Isolate(learner.Name, voters[1:]...)
		wantNoRead(t, learner)
		wantNoRead(t, leader)
	})
}

// Responses that were sent before a read wait in the leader's sockets, as they would while its process is paused.
func TestResponseSentBeforeAReadDoesNotConfirmIt(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c := clustertest.New(t, 2)
		leader, follower := c.Leader(), c.Follower()
		earlier := follower.HoldAnswers()
		time.Sleep(100 * time.Millisecond) // a heartbeat is answered
		defer follower.HoldAnswers()()
		time.AfterFunc(10*time.Millisecond, earlier)
		wantNoRead(t, leader)
	})
}

func TestReadsNeedNoDiskAndNoTimer(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c, disks := faultyCluster(t, 3)
		c.Follower().Kill()
		time.Sleep(5 * time.Second)
		for _, d := range disks {
			d.slow.Store(int64(time.Second))
		}
		begun, nodes := time.Now(), []*clustertest.Node{c.Leader(), c.Follower()}
		var readers sync.WaitGroup
		for i := range 200 {
			readers.Go(func() {
				if _, err := nodes[i%2].Read(t.Context()); err != nil {
					t.Error(err)
				}
			})
		}
		readers.Wait()
		if took := time.Since(begun); took > 0 {
			t.Errorf("the reads took %v of virtual time", took)
		}
	})
}

// The leader serves a read index to a node that it is removing, but the entries up to it may never arrive.
func TestReadEndsWhenItsNodeIsRemoved(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c := clustertest.New(t, 3)
		leader, n := c.Leader(), c.Follower()
		c.Network.Throttle(n.Name, 50_000)
		stage(t, leader, 4, 400<<10)
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		failed := make(chan error)
		go func() { failed <- second(n.Read(ctx)) }()
		time.Sleep(100 * time.Millisecond)
		must(t, second(leader.Remove(t.Context(), n.Name, false, "test")))
		if err := <-failed; ctx.Err() != nil || !errors.As(err, new(*cluster.NoQuorum)) || !strings.Contains(err.Error(), "was removed") {
			t.Errorf("Read: %v, want the removal as the reason", err)
		}
	})
}
