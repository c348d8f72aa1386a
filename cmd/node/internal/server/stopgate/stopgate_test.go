package stopgate_test

import (
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"

	"floe/cluster"
	"floe/cluster/clustertest"
	"floe/cmd/node/internal/server/stopgate"
	"floe/scripts/floetest/virtual"
)

// gatedCluster is a cluster in virtual time whose nodes stop when their gates let them.
type gatedCluster struct {
	*clustertest.Cluster
	t        *testing.T
	limit    atomic.Int64
	requests map[int]chan struct{}
	gates    sync.WaitGroup
}

// withCluster runs a test on size voters, of which the first gated have a gate. The rest stand for older releases.
func withCluster(t *testing.T, size, gated int, test func(*gatedCluster)) {
	virtual.Test(t, func(t *testing.T) {
		t.Cleanup(func() { time.Sleep(time.Minute) }) // wait for memberlist's last probe
		c := &gatedCluster{t: t, requests: map[int]chan struct{}{}}
		c.Cluster = clustertest.New(t, size, func(c *cluster.Config) {
			c.Backend = (&clustertest.Disk{Delay: func() time.Duration { return 0 }}).Open
		})
		t.Cleanup(c.gates.Wait)
		c.limit.Store(int64(time.Hour))
		for i := range gated {
			c.addGate(i)
		}
		test(c)
	})
}

func (c *gatedCluster) addGate(i int) {
	node, requested := c.Nodes[i], make(chan struct{})
	c.requests[i] = requested
	gate := stopgate.New(stopgate.Config{
		Node: node.Node, Timing: cluster.LAN, Log: hclog.NewNullLogger(),
		Limit: func() time.Duration { return time.Duration(c.limit.Load()) },
	})
	c.gates.Go(func() {
		if gate.Await(c.t.Context(), requested); c.t.Context().Err() == nil {
			time.Sleep(2 * time.Second) // a node votes until it has delivered its queues
			node.Stop()
		}
	})
}

func (c *gatedCluster) askToStop(nodes ...int) {
	for _, i := range nodes {
		close(c.requests[i])
	}
}

func (c *gatedCluster) wantRunningAfter(d time.Duration, want int) {
	c.t.Helper()
	time.Sleep(d)
	if got := len(c.Addresses()); got != want {
		c.t.Fatalf("running nodes after %v = %d, want %d", d, got, want)
	}
}

func TestVoterOfHealthyClusterStopsAtOnce(t *testing.T) {
	for _, size := range []int{1, 2, 3} {
		withCluster(t, size, size, func(c *gatedCluster) {
			c.askToStop(0)
			c.wantRunningAfter(4*time.Second, size-1)
		})
	}
}

func TestNeededVoterWaitsUntilTheOtherIsBack(t *testing.T) {
	for name, gated := range map[string]int{"all nodes have gates": 3, "the others have none": 1} {
		t.Run(name, func(t *testing.T) {
			withCluster(t, 3, gated, func(c *gatedCluster) {
				c.Network.Isolate("n3", c.Names()...)
				c.askToStop(0)
				c.wantRunningAfter(20*time.Second, 3)
				c.Network.HealAll()
				c.wantRunningAfter(15*time.Second, 2)
			})
		})
	}
}

func TestVoterWaitsThroughAnElection(t *testing.T) {
	withCluster(t, 3, 3, func(c *gatedCluster) {
		if leader := c.Leader(); leader != c.Nodes[0] {
			t.Fatalf("leader = %s, want n1", leader.Name)
		}
		c.Nodes[0].Kill()
		c.askToStop(1)
		c.wantRunningAfter(20*time.Second, 2)
	})
}

func TestVoterWaitsAMinuteForAMajorityWithoutLeader(t *testing.T) {
	withCluster(t, 3, 3, func(c *gatedCluster) {
		c.Nodes[2].Kill()
		c.Network.Cut("n1", "n2", clustertest.Raft)
		c.Network.Cut("n2", "n1", clustertest.Raft)
		c.askToStop(1)
		c.wantRunningAfter(50*time.Second, 2)
		c.wantRunningAfter(30*time.Second, 1)
	})
}

func TestVotersThatStopTogetherLeaveAMajority(t *testing.T) {
	withCluster(t, 5, 5, func(c *gatedCluster) {
		c.Network.Silence(c.Nodes[4].Address) // makes each poll last until its timeout
		c.Nodes[4].Kill()
		c.askToStop(1, 2, 3)
		c.wantRunningAfter(time.Minute, 3)
	})
}

func TestCutOffVoterDoesNotWait(t *testing.T) {
	withCluster(t, 3, 3, func(c *gatedCluster) {
		c.Network.Isolate("n3", c.Names()...)
		c.askToStop(2)
		c.wantRunningAfter(15*time.Second, 2)
	})
}

func TestVoterOfMinorityDoesNotWait(t *testing.T) {
	withCluster(t, 5, 5, func(c *gatedCluster) {
		clustertest.Kill(c.Nodes[2:]...)
		c.askToStop(1)
		c.wantRunningAfter(15*time.Second, 1)
	})
}

func TestShutdownOfAllVotersDoesNotWait(t *testing.T) {
	withCluster(t, 3, 3, func(c *gatedCluster) {
		c.askToStop(0, 1, 2)
		c.wantRunningAfter(15*time.Second, 0)
	})
}

func TestWaitEndsAtTheCurrentLimit(t *testing.T) {
	withCluster(t, 3, 3, func(c *gatedCluster) {
		c.Nodes[2].Kill()
		c.askToStop(1)
		c.wantRunningAfter(10*time.Second, 2)
		c.limit.Store(int64(20 * time.Second))
		c.wantRunningAfter(9*time.Second, 2)
		c.wantRunningAfter(7*time.Second, 1)
	})
}
