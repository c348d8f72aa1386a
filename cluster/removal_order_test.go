package cluster_test

import (
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"floe/cluster"
	"floe/cluster/clustertest"
	"floe/cluster/logstore"
)

// Raft's last replication to a removed node may reach its next process.
func TestNodeRejoinsHoweverSoonAfterItsRemovalItStarts(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c := pods(t, 3)
		for round := range 12 {
			n := c.Follower()
			old := n.Identity()
			n.Stop()
			time.Sleep(time.Second)
			must(t, second(c.Leader().Remove(t.Context(), n.Name, false, "test")))
			time.Sleep(time.Duration(round) * time.Millisecond)
			n.Start()
			waitRejoined(c, n, old)
		}
	})
}

func TestNodeRejoinsIfItStartsDuringItsRemoval(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c := pods(t, 3)
		leader, n := c.Leader(), c.Follower()
		old := n.Identity()
		n.Stop()
		start := time.Now()
		c.Follower().RewriteHello(func(h *cluster.Hello) { h.Full = time.Since(start) < 2500*time.Millisecond })
		removed := make(chan error, 1)
		go func() { removed <- second(leader.Remove(t.Context(), n.Name, true, "test")) }()
		time.Sleep(10 * time.Millisecond)
		n.Start()
		must(t, <-removed)
		waitRejoined(c, n, old)
	})
}

func TestRunningNodeStaysRemovedEvenIfItNeverCaughtUp(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c := pods(t, 3)
		n := c.Follower()
		n.Stop()
		mustPropose(t, c.Leader(), create("missed"))
		n.Config.FreeSpace = new(fakeSpace).statfs
		n.Start()
		time.Sleep(2 * time.Second)
		must(t, second(c.Leader().Remove(t.Context(), n.Name, false, "test")))
		time.Sleep(5 * time.Second)
		if got := n.Identity().State; got != logstore.Removed {
			t.Errorf("state = %s, want removed", got)
		}
	})
}

func TestSoleVoterWithRejoinIsReadyAfterARestart(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c := clustertest.New(t, 1)
		n := c.Nodes[0]
		n.Stop()
		n.Config.Rejoin = true
		n.Restart(n.Address)
		c.WaitReady()
	})
}

// delayCall holds the nth call of a method for 10 s. The returned function waits until it has been served.
func delayCall(c *clustertest.Cluster, method string, nth int32) (await func()) {
	var calls atomic.Int32
	c.Network.DelayCalls(func(m string) time.Duration {
		if m == method && calls.Add(1) == nth {
			return 10 * time.Second
		}
		return 0
	})
	return func() {
		if calls.Load() <= nth {
			c.T.Fatalf("%d calls of %s, want a held one and its retry", calls.Load(), method)
		}
		time.Sleep(12 * time.Second)
	}
}

func TestLateCopyOfARemovalSparesTheNodeThatJoinedAgain(t *testing.T) {
	for _, through := range []int{1, 2} { // through itself, a node leaves
		bubble(t, func(t *testing.T) {
			c := clustertest.New(t, 3)
			n, await := c.Nodes[2], delayCall(c, "cluster.remove", 1)
			must(t, second(c.Nodes[through].Remove(t.Context(), n.Name, false, "test")))
			waitFor(c, "the node to idle", func() bool { return idles(n) })
			must(t, n.Join(t.Context(), c.Leader().Address, "test"))
			await()
			must(t, n.Ready())
		})
	}
}

func TestLateCopyOfARemovalThroughALaggingNodeSparesTheNodeThatJoinedAgain(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c := clustertest.New(t, 3)
		leader, lagging := c.Leader(), c.Follower()
		n := c.Add()
		c.WaitVoters(4)
		lagging.ForgetCaughtUp()
		await := delayCall(c, "cluster.remove", 1)
		must(t, second(lagging.Remove(t.Context(), n.Name, false, "test")))
		waitFor(c, "the node to idle", func() bool { return idles(n) })
		must(t, n.Join(t.Context(), leader.Address, "test"))
		await()
		must(t, n.Ready())
	})
}

func TestLateCopyOfAJoinDoesNotUndoARemoval(t *testing.T) {
	for _, newLeader := range []bool{false, true} {
		t.Run(fmt.Sprint("new leader=", newLeader), func(t *testing.T) {
			bubble(t, func(t *testing.T) {
				c := clustertest.New(t, 2)
				await := delayCall(c, "cluster.join", 2) // the first call only requests an incarnation
				n := c.Add()
				c.WaitVoters(3)
				must(t, n.Leave(t.Context(), "test"))
				if newLeader {
					must(t, c.Leader().Transfer(t.Context(), "", "test"))
				}
				await()
				if got := c.Leader().View().Servers; len(got) != 2 {
					t.Errorf("members = %v, want two", got)
				}
			})
		})
	}
}
