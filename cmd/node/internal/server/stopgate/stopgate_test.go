package stopgate_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"

	"floe/cluster"
	"floe/cluster/clustertest"
	"floe/cmd/node/internal/server/stopgate"
	"floe/fsm"
	"floe/scripts/floetest/needs"
	"floe/scripts/floetest/virtual"
)

// gatedCluster is a cluster in virtual time whose nodes stop when their gates let them.
type gatedCluster struct {
	*clustertest.Cluster
	t        *testing.T
	limit    atomic.Int64
	requests map[int]chan struct{}
	gates    sync.WaitGroup
	full     sync.Map // has the ids of the nodes whose disks are full
	log      logBuffer
}

func inVirtualTime(t *testing.T, test func(*testing.T)) {
	virtual.Test(t, func(t *testing.T) {
		t.Cleanup(func() { time.Sleep(time.Minute) }) // wait for memberlist's last probe
		test(t)
	})
}

// withCluster runs a test on size voters, of which the first gated have a gate.
func withCluster(t *testing.T, size, gated int, test func(*gatedCluster)) {
	inVirtualTime(t, func(t *testing.T) {
		c := &gatedCluster{t: t, requests: map[int]chan struct{}{}}
		c.Cluster = clustertest.New(t, size, c.configure)
		t.Cleanup(c.gates.Wait)
		c.limit.Store(int64(time.Hour))
		for i := range gated {
			c.addGate(i)
		}
		test(c)
	})
}

func (c *gatedCluster) configure(config *cluster.Config) {
	id := config.ID
	config.Backend = (&clustertest.Disk{Delay: func() time.Duration { return 0 }}).Open
	config.FreeSpace = func(string) (free, size uint64, err error) {
		if _, full := c.full.Load(id); full {
			return 0, 1 << 40, nil
		}
		return 1 << 30, 1 << 40, nil
	}
}

// fill fills the disks of nodes, and waits until their last measurements have expired.
func (c *gatedCluster) fill(ids ...string) {
	for _, id := range ids {
		c.full.Store(id, true)
	}
	time.Sleep(time.Second)
}

// pose makes a node respond to polls with a report.
func (c *gatedCluster) pose(i int, report func() string) {
	c.Nodes[i].Handle("node.stop", func(context.Context, string, []byte) ([]byte, error) { return []byte(report()), nil })
}

// reportOf polls a node.
func (c *gatedCluster) reportOf(i int) string {
	body, _ := c.Nodes[i].Call(c.t.Context(), c.Nodes[i].Name, "node.stop", nil)
	return string(body)
}

// logBuffer collects what the gates log.
type logBuffer struct {
	sync.Mutex
	text strings.Builder
}

func (c *gatedCluster) wantLogged(text string, want int) {
	c.t.Helper()
	c.log.Lock()
	defer c.log.Unlock()
	if got := strings.Count(c.log.text.String(), text); got != want {
		c.t.Errorf("%q was logged %d times, want %d:\n%s", text, got, want, &c.log.text)
	}
}

func (c *gatedCluster) addGate(i int) {
	node, requested := c.Nodes[i], make(chan struct{})
	c.requests[i] = requested
	gate := stopgate.New(stopgate.Config{
		Node: node.Node, Timing: cluster.LAN, Log: hclog.New(&hclog.LoggerOptions{Output: &c.log.text, Mutex: &c.log}),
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
	withCluster(t, 3, 3, func(c *gatedCluster) {
		c.Network.Isolate("n3", c.Names()...)
		c.askToStop(0)
		c.wantRunningAfter(20*time.Second, 3)
		c.Network.HealAll()
		c.wantRunningAfter(15*time.Second, 2)
	})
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
		c.wantLogged("waiting to stop", 1)
		c.wantLogged("may lose its majority: unavailable=n3", 1)
	})
}

// ready returns the report of a ready voter with an intent, as it is sent between nodes.
func ready(intent int) string {
	return fmt.Sprintf(`{"intent":%d,"has_leader":true,"ready":true}`, intent)
}

// n1 leads, n2 is asked to stop, and n3 differs.
func TestVoterWaitsUnlessTheOthersCanStoreChanges(t *testing.T) {
	needs.Time(t)
	drain := func(c *gatedCluster) { _ = c.Nodes[2].Drain(c.t.Context(), false, "test") } // cannot fail on a follower
	fill := func(c *gatedCluster) { c.fill("n3") }
	gate := func(c *gatedCluster) { c.addGate(2) }
	reports := func(report string) func(*gatedCluster) {
		return func(c *gatedCluster) { c.pose(2, func() string { return report }) }
	}
	change := func(c *gatedCluster) {
		if _, err := c.Nodes[0].Propose(c.t.Context(), fsm.CreateTopic{Name: "a"}, "test"); err != nil {
			c.t.Fatal(err)
		}
	}
	type steps []func(*gatedCluster)
	for name, test := range map[string]struct {
		steps steps
		waits bool
	}{
		"drained":                  {steps{gate, drain}, false},
		"full":                     {steps{gate, fill}, true},
		"full and behind":          {steps{gate, fill, change}, true},
		"full, behind and drained": {steps{gate, fill, change, drain}, true},
		"full, without a gate":     {steps{fill}, true},
		"full, but reports ready":  {steps{reports(ready(0)), fill}, true},
		"reports not ready":        {steps{reports(`{"has_leader":true}`)}, true},
		"sends an invalid report":  {steps{reports(`{"ready":true,"intent":"x"}`)}, true},
		"waits to stop":            {steps{reports(ready(1))}, false},
		"is about to stop":         {steps{reports(ready(2))}, true},
	} {
		t.Run(name, func(t *testing.T) {
			withCluster(t, 3, 2, func(c *gatedCluster) {
				for _, step := range test.steps {
					step(c)
				}
				c.askToStop(1)
				if test.waits {
					c.wantRunningAfter(10*time.Second, 3)
					c.wantLogged("unavailable=n3 ", 1)
					c.full.Clear()
					gate(c)
				}
				c.wantRunningAfter(6*time.Second, 2)
			})
		})
	}
}

func TestFullVoterWaitsOnlyIfTheLeaderNeedsIt(t *testing.T) {
	needs.Time(t)
	withCluster(t, 3, 3, func(c *gatedCluster) {
		c.fill("n2", "n3")
		c.askToStop(2)
		c.wantRunningAfter(6*time.Second, 3)
		c.wantRunningAfter(4*time.Second, 2)
		c.askToStop(1)
		c.wantRunningAfter(80*time.Second, 2)
	})
}

func TestNonVoterNeitherCountsNorWaits(t *testing.T) {
	withCluster(t, 3, 3, func(c *gatedCluster) {
		c.Add(c.configure, func(config *cluster.Config) { config.NonVoter = true })
		c.WaitReady()
		c.addGate(3)
		c.Nodes[2].Kill()
		c.askToStop(1)
		c.wantRunningAfter(10*time.Second, 3)
		c.fill("n2") // no majority is ready
		c.askToStop(3)
		c.wantRunningAfter(4*time.Second, 2)
	})
}

// n3 declares that it is leaving between n2's two polls, and withdraws that later.
func TestVoterDeclaresLeavingBeforeItsDecidingPoll(t *testing.T) {
	withCluster(t, 3, 2, func(c *gatedCluster) {
		seen := make(chan string, 100)
		seen <- c.reportOf(1)
		var polls atomic.Int32
		c.pose(2, func() string {
			seen <- c.reportOf(1)
			if polls.Add(1) == 2 {
				return ready(2)
			}
			return ready(1)
		})
		c.askToStop(1)
		virtual.Wait()
		seen <- c.reportOf(1) // during the backoff
		c.wantRunningAfter(5*time.Second, 2)
		var got []string
		for len(seen) > 0 {
			got = append(got, <-seen)
		}
		if want := []string{ready(0), ready(1), ready(2), ready(1), ready(1), ready(2)}; !slices.Equal(got, want) {
			t.Errorf("reports of n2 = %v, want %v", got, want)
		}
	})
}

func TestVoterWithoutALimitDeclaresLeavingAtOnce(t *testing.T) {
	withCluster(t, 3, 3, func(c *gatedCluster) {
		c.limit.Store(0)
		c.Nodes[2].Kill()
		c.askToStop(1)
		virtual.Wait()
		if got := c.reportOf(1); got != ready(2) {
			t.Errorf("report = %s, want %s", got, ready(2))
		}
		c.wantLogged("majority", 0)
	})
}

func TestWaitOutlastsABriefLossOfResponses(t *testing.T) {
	withCluster(t, 3, 3, func(c *gatedCluster) {
		c.Nodes[2].Kill()
		c.askToStop(1)
		c.wantRunningAfter(10*time.Second, 2)
		c.Network.Cut("n2", "n1", clustertest.Calls)
		time.Sleep(3 * time.Second)
		c.Network.HealAll()
		c.wantRunningAfter(5*time.Second, 2)
	})
}

func TestVoterDoesNotWaitForADeadVoterThatHasAReplacement(t *testing.T) {
	withCluster(t, 4, 4, func(c *gatedCluster) {
		c.Nodes[3].Kill()
		c.askToStop(0, 1)
		c.wantRunningAfter(30*time.Second, 2)
		if _, err := c.Leader().Propose(c.t.Context(), fsm.CreateTopic{Name: "a"}, "test"); err != nil {
			c.t.Error(err)
		}
	})
}

// The operator repairs the member that the log names, so a voter that only takes part in an election is not one.
func TestLogNamesOnlyTheLostLeaderDuringAnElection(t *testing.T) {
	withCluster(t, 3, 3, func(c *gatedCluster) {
		if leader := c.Leader(); leader != c.Nodes[0] {
			t.Fatalf("leader = %s, want n1", leader.Name)
		}
		c.Network.Cut("n2", "n3", clustertest.Raft) // prolongs the election
		c.Network.Cut("n3", "n2", clustertest.Raft)
		c.Nodes[0].Kill()
		c.askToStop(1)
		c.wantRunningAfter(10*time.Second, 2)
		c.Network.HealAll()
		c.wantRunningAfter(10*time.Second, 2)
		c.wantLogged("waiting to stop", 1)
		c.wantLogged("unavailable=n1 ", 1)
	})
}
