package cluster_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"floe/cluster/clustertest"
	"floe/scripts/floetest/needs"
)

// A node whose state differs from the majority's reports that and stops Raft, even if it leads. The others are
// unaffected.
func TestNodeWithADivergedStateStopsRaft(t *testing.T) {
	needs.Time(t)
	for _, role := range []string{"leader", "follower"} {
		bubble(t, func(t *testing.T) {
			c := clustertest.New(t, 3)
			waitStored(c, mustPropose(t, c.Nodes[0], create("a")).Index)
			wrong := map[string]*clustertest.Node{"leader": c.Leader(), "follower": c.Follower()}[role]
			must(t, wrong.Corrupt(create("only here")))
			waitProblem(c, wrong, "the state at index")
			waitProblem(c, wrong, "which are the majority")
			c.Wait("out of service", func() error {
				if f := wrong.Figures(); !f.Differs || f.State != "stopped" || wrong.Ready() == nil {
					return fmt.Errorf("%+v", f)
				}
				return nil
			})
			for _, n := range without(c.Nodes, wrong) {
				mustPropose(t, n, create("b"+n.Name))
				for _, p := range n.Status(t.Context()).Problems {
					if strings.Contains(p, "this node stopped") {
						t.Errorf("%s: %s", n.Name, p)
					}
				}
			}
			if got := wrong.View().Graph.Topic("only here"); got == nil {
				t.Error("the diverged node does not serve its last state")
			}
			wrong.Stop()
			wrong.Start() // its log and snapshots are intact
			c.WaitReady()
			waitTopics(c, 3)
		})
	}
}

// Nodes compare digests at fixed indexes, so a difference is found even if no two nodes are ever at the same index at
// once.
func TestDivergenceIsDetectedUnderLoad(t *testing.T) {
	needs.Time(t)
	bubble(t, func(t *testing.T) {
		c := clustertest.New(t, 3)
		waitStored(c, mustPropose(t, c.Nodes[0], create("a")).Index)
		wrong := c.Follower()
		must(t, wrong.Corrupt(create("only here")))
		leader := c.Leader()
		for i := 0; !wrong.Figures().Differs; i++ {
			if i == 5000 {
				t.Fatal("the divergence was not detected")
			}
			mustPropose(t, leader, create(fmt.Sprint(i)))
			time.Sleep(10 * time.Millisecond) // the cluster is never idle
		}
	})
}

// Without a majority, both nodes report the difference and neither stops.
func TestDivergenceWithoutAMajorityStopsNoNode(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c := clustertest.New(t, 2)
		waitStored(c, mustPropose(t, c.Nodes[0], create("a")).Index)
		f := c.Follower()
		must(t, f.Corrupt(create("only here")))
		waitProblem(c, f, "no majority of the voters")
		waitProblem(c, c.Nodes[0], "the state at index")
		waitProblem(c, c.Nodes[1], "the state at index")
		mustPropose(t, f, create("b"))
	})
}

// Restarts and catching up cause no false report of a difference.
func TestEqualStatesAreNotReportedAsDiverged(t *testing.T) {
	needs.Time(t)
	bubble(t, func(t *testing.T) {
		c := clustertest.New(t, 3)
		for round := range 3 {
			for i := range 150 {
				mustPropose(t, c.Nodes[i%3], create(fmt.Sprintf("%d-%d", round, i)))
			}
			n := c.Nodes[round%3]
			n.Kill()
			mustPropose(t, c.Nodes[(round+1)%3], create(fmt.Sprint("without ", round)))
			n.Start()
			c.WaitReady()
			time.Sleep(20 * time.Second) // time to compare
		}
		waitNoProblems(c, c.Nodes...)
	})
}

// Every node reports the lagging node as a problem until it has caught up.
func TestNodeThatCannotCatchUpIsReported(t *testing.T) {
	needs.Time(t)
	bubble(t, func(t *testing.T) {
		c, spaces := clusterWithFakeSpace(t, 3)
		stuck := c.Follower()
		spaces[stuck.Name].free.Store(0)
		waitProblem(c, stuck, "no space")
		began := time.Now()
		mustPropose(t, c.Leader(), create("a"))
		for _, n := range c.Nodes {
			waitProblem(c, n, "can't catch up, more than 30s behind: node "+stuck.Name)
		}
		if took := time.Since(began); took < 30*time.Second {
			t.Errorf("the lagging node was reported too early, after %v", took)
		}
		spaces[stuck.Name].free.Store(plenty)
		waitNoProblems(c, c.Nodes...)
	})
}

func TestNonVoterDoesNotCountInStateComparison(t *testing.T) {
	needs.Time(t)
	bubble(t, func(t *testing.T) {
		c := clustertest.New(t, 3)
		wrong := []*clustertest.Node{c.Leader(), c.Add(withoutVote)}
		healthy := without(c.Nodes[:3], wrong[0])
		c.WaitReady()
		waitStored(c, mustPropose(t, wrong[0], create("a")).Index)
		healthy[1].Stop()
		for _, n := range wrong {
			must(t, n.Corrupt(create("only here")))
		}
		waitProblem(c, healthy[0], "no majority of the voters")
		healthy[1].Start()
		waitProblem(c, wrong[0], "which are the majority")
		mustPropose(t, healthy[0], create("b"))
	})
}
