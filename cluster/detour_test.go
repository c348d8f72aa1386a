package cluster_test

import (
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"floe/cluster"
	"floe/cluster/clustertest"
	"floe/fsm"
	"floe/scripts/floetest/needs"
)

func TestFollowerCutOffFromTheLeaderRelaysGraphChanges(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c := clustertest.New(t, 3)
		leader, cut := c.Leader(), c.Follower()
		c.Network.Isolate(cut.Name, leader.Name)
		createVisible(t, cut, "at once", without(c.Nodes, cut))
		time.Sleep(10 * time.Second)
		if took := createVisible(t, cut, "later", without(c.Nodes, cut)); took > 0 {
			t.Errorf("a change through the cut-off node took %v", took)
		}
		_, read := cut.Read(t.Context())
		_, change := cut.Propose(t.Context(), fsm.SetRelay{On: true}, "test")
		want := fmt.Sprintf("%s leads, but node %s cannot reach it", leader.Name, cut.Name)
		for what, got := range map[string]any{"read": read, "change": change, "readiness": cut.Ready(), "problems": cut.Problems()} {
			if !strings.Contains(fmt.Sprint(got), want) {
				t.Errorf("%s: got %v, want %q", what, got, want)
			}
		}

		c.Network.Isolate(cut.Name, c.Names()...)
		time.Sleep(2 * time.Second)
		if err := cut.Impaired(); err != nil {
			t.Errorf("Impaired without a healthy peer = %v, want nil", err)
		}
		c.Network.HealAll()
		waitTopics(c, 2)
	})
}

func TestFollowerThatCannotDialTheLeaderUsesADetour(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c := clustertest.New(t, 3)
		cut := c.Follower()
		c.Network.Cut(cut.Name, c.Leader().Name)
		createVisible(t, cut, "a", c.Nodes)
		if _, err := cut.Read(t.Context()); err != nil {
			t.Error(err)
		}
	})
}

// Each change succeeds, or fails in a way that sends its client to another node.
func TestChangeThroughAFaultyDiskSucceedsOrRedirectsTheClient(t *testing.T) {
	needs.Time(t)
	for _, role := range []string{"leader", "follower"} {
		for _, fault := range []string{"hangs", "fails"} {
			t.Run(role+" "+fault, func(t *testing.T) {
				bubble(t, func(t *testing.T) {
					c, disks := faultyCluster(t, 3)
					bad := map[string]*clustertest.Node{"leader": c.Leader(), "follower": c.Follower()}[role]
					good := without(c.Nodes, bad)
					if fault == "hangs" {
						disks[bad.Name].hang(t)
					} else {
						disks[bad.Name].fail(errors.New("input/output error"))
					}
					var clients sync.WaitGroup
					for i := range 90 {
						clients.Go(func() {
							time.Sleep(time.Duration(i/3) * 300 * time.Millisecond)
							n, op := c.Nodes[i%3], create(fmt.Sprint(i))
							_, err := n.Propose(t.Context(), op, "test")
							if errors.As(err, new(*cluster.NoQuorum)) && n.AwaitImpaired(t.Context()) != nil {
								_, err = good[0].Propose(t.Context(), op, "test")
							}
							if err != nil {
								t.Errorf("change %d through %s: %v", i, n.Name, err)
							}
						})
					}
					clients.Wait()
					wantOneLeader(t, c)
				})
			})
		}
	}
}

// wantOneLeader checks that every node's status shows the actual leader and no other.
func wantOneLeader(t *testing.T, c *clustertest.Cluster) {
	t.Helper()
	leader := c.Leader()
	for _, n := range c.Nodes {
		status := n.Status(t.Context())
		for _, m := range status.Members {
			if (m.Role == "leader") != (m.ID == leader.Name) {
				t.Errorf("%s shows %s as %s while %s leads", n.Name, m.ID, m.Role, leader.Name)
			}
		}
		if problems := fmt.Sprint(status.Problems); strings.Contains(problems, "changes are refused") {
			t.Errorf("%s reports problems: %s", n.Name, problems)
		}
	}
}

func TestDrainedNodeIsNotReady(t *testing.T) {
	bubble(t, func(t *testing.T) {
		n := clustertest.New(t, 3).Follower()
		must(t, n.Drain(t.Context(), false, "test"))
		if err := n.Ready(); fmt.Sprint(err) != "draining" {
			t.Errorf("Ready after Drain = %v, want draining", err)
		}
		if err := errors.Join(n.Drain(t.Context(), true, "test"), n.Ready()); err != nil {
			t.Errorf("Ready after undoing Drain = %v, want nil", err)
		}
	})
}

func TestProposeInTermFailsAfterTheTermEnds(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c := clustertest.New(t, 2)
		first := c.Leader()
		term := first.Term()
		if _, err := first.ProposeInTerm(t.Context(), term, create("in time"), "test"); err != nil {
			t.Fatal(err)
		}
		for _, when := range []string{"as a follower", "in a later term"} {
			must(t, first.Transfer(t.Context(), "", "test"))
			c.Leader()
			if _, err := first.ProposeInTerm(t.Context(), term, create(when), "test"); err == nil {
				t.Errorf("ProposeInTerm succeeded %s, want an error", when)
			}
		}
	})
}

func TestLargeChangeGetsALongerDeadline(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c, disks := faultyCluster(t, 3, func(cfg *cluster.Config) { cfg.DiskStall = time.Minute })
		time.Sleep(5 * time.Second)
		leader := disks[c.Leader().Name]
		time.AfterFunc(20*time.Second, leader.hang(t))
		mustPropose(t, c.Follower(), fsm.StageRestore{Restore: 1, Data: make([]byte, 512<<10)})
	})
}

func TestDiskStallOnAllNodesImpairsNone(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c, disks := faultyCluster(t, 3)
		leader, follower := c.Leader(), c.Follower()
		mustPropose(t, leader, create("before"))
		for _, n := range without(c.Nodes, leader) {
			time.AfterFunc(3*time.Second, disks[n.Name].hang(t))
		}
		time.AfterFunc(2500*time.Millisecond, func() {
			if err := follower.Impaired(); err != nil {
				t.Error(err)
			}
		})
		mustPropose(t, follower, create("during"))
	})
}
