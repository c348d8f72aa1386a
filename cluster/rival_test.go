package cluster_test

import (
	"errors"
	"strings"
	"testing"
	"time"

	"floe/cluster"
	"floe/cluster/clustertest"
)

func hasProblem(n *clustertest.Node, text string) bool {
	return strings.Contains(strings.Join(n.Problems(), "\n"), text)
}

const rivalText = "has its member n1 at this node's address"

// emptyFirstNode returns a killed cluster whose first node has bootstrapped on an empty directory. The others join
// through it.
func emptyFirstNode(t *testing.T) (c *clustertest.Cluster, first *clustertest.Node, others []*clustertest.Node) {
	c = lostMajority(t)
	first, others = c.Nodes[0], c.Nodes[1:]
	for _, n := range others {
		n.Config.Join = []string{first.Address}
	}
	startEmpty(t, first)
	c.WaitReady()
	return c, first, others
}

func removeMember(t *testing.T, at *clustertest.Node, id string) {
	t.Helper()
	_, err := at.Remove(t.Context(), id, false, "test")
	must(t, err)
}

func wantOtherCluster(t *testing.T, n *clustertest.Node) {
	t.Helper()
	if err := n.Err(); !errors.As(err, new(*cluster.OtherCluster)) {
		t.Fatalf("Run = %v, want a refusal because of the other cluster", err)
	}
}

func TestMajorityServesBesideAnEmptyFirstNodeWhichReportsIt(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c, first, others := emptyFirstNode(t)
		for _, n := range others {
			n.Start()
			time.Sleep(5 * time.Second)
		}

		c.Wait("the majority", others[0].Ready)
		mustPropose(t, others[0], create("after"))
		if got := others[1].View().Graph.Len(); got != 6 {
			t.Errorf("the majority has %d topics, want 6", got)
		}
		for range 120 {
			if !hasProblem(first, rivalText) {
				t.Fatalf("the problems of the empty node are %q", first.Problems())
			}
			time.Sleep(time.Second)
		}
		mustPropose(t, first, create("still serves"))
	})
}

func TestMajorityServesBesideTheRestOfAnEmptyClusterWhoseVolumesReturnInTurn(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c := lostMajority(t)
		var volumes, join []string
		for _, n := range c.Nodes {
			volumes = append(volumes, n.Config.DataDir)
			join = append(join, n.Address)
		}
		for _, n := range c.Nodes {
			n.Config.DataDir = t.TempDir()
			n.Config.Join = join
			n.Config.BootstrapExpect = 3
		}
		startAll(c.Nodes...)
		c.WaitReady()

		returned := c.Nodes[1:]
		for i, n := range returned {
			n.Kill()
			n.Config.DataDir = volumes[i+1]
		}
		for _, n := range returned {
			time.Sleep(3 * time.Second)
			n.Start()
		}
		c.Wait("the majority", returned[0].Ready)
		if got := returned[0].View().Graph.Len(); got != 5 || !hasProblem(c.Nodes[0], rivalText) {
			t.Errorf("the majority has %d topics, and the empty node the problems %q", got, c.Nodes[0].Problems())
		}
	})
}

func TestReportOfARivalEndsAfterItsLastClaim(t *testing.T) {
	for name, end := range map[string]func(*testing.T, []*clustertest.Node){
		"its nodes stop": func(_ *testing.T, others []*clustertest.Node) { clustertest.Kill(others...) },
		"it removes the member": func(t *testing.T, others []*clustertest.Node) {
			removeMember(t, others[0], "n1")
		},
	} {
		t.Run(name, func(t *testing.T) {
			bubble(t, func(t *testing.T) {
				c, first, others := emptyFirstNode(t)
				startAll(others...)
				c.Wait("the majority", others[0].Ready)
				end(t, others)

				time.Sleep(10 * time.Second)
				if !hasProblem(first, rivalText) {
					t.Errorf("the report has ended early: %q", first.Problems())
				}
				time.Sleep(6 * time.Second)
				for range 60 {
					if problems := first.Problems(); len(problems) > 0 {
						t.Fatalf("problems = %q", problems)
					}
					time.Sleep(time.Second)
				}
			})
		})
	}
}

func TestReportOfARivalEndsWhenTheNodeJoinsIt(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c, first, others := emptyFirstNode(t)
		startAll(others...)
		c.Wait("the majority", others[0].Ready)
		removeMember(t, others[0], "n1")
		must(t, first.Join(t.Context(), others[0].Address, "test"))
		if hasProblem(first, rivalText) {
			t.Errorf("problems = %q", first.Problems())
		}
	})
}

func TestOldNodeExitsBesideARestoredFirstNode(t *testing.T) {
	t.Run("restored while stopped", func(t *testing.T) {
		bubble(t, func(t *testing.T) {
			c := lostMajority(t)
			first, old := c.Nodes[0], c.Nodes[1]
			restoreStopped(t, first, first.View())
			first.Start()
			c.WaitReady()

			old.Config.Join = []string{first.Address}
			old.Start()
			wantOtherCluster(t, old)
		})
	})
	t.Run("restored while running", func(t *testing.T) {
		bubble(t, func(t *testing.T) {
			_, first, others := emptyFirstNode(t)
			restore(t, first, others[0].View())
			others[0].Start()
			wantOtherCluster(t, others[0])
		})
	})
}

func TestSurvivorsThatWereEachListedFirstNameStartOver(t *testing.T) {
	changesRaftAddress(t)
	apart := func(t *testing.T) (c *clustertest.Cluster, a, b *clustertest.Node) {
		c = lostMajority(t)
		a, b = c.Nodes[0], c.Nodes[1]
		recoverNode(t, a, memberList(a, b))
		recoverNode(t, b, memberList(b, a))
		a.Start()
		c.Wait("the first survivor", a.Ready)
		time.Sleep(time.Minute)
		return c, a, b
	}

	t.Run("with a join list", func(t *testing.T) {
		bubble(t, func(t *testing.T) {
			_, a, b := apart(t)
			b.Config.Join = []string{a.Address}
			b.Start()
			wantErrorWith(t, b.Err(), "--start-over")
		})
	})
	t.Run("without one", func(t *testing.T) {
		bubble(t, func(t *testing.T) {
			c, a, b := apart(t)
			b.Start()
			time.Sleep(time.Minute)
			if !hasProblem(a, "--start-over") || !hasProblem(b, "--start-over") {
				t.Fatalf("problems = %q and %q", a.Problems(), b.Problems())
			}

			a.Stop()
			b.Stop()
			must(t, startOver(a, memberList(a, b)))
			must(t, startOver(b, memberList(a, b)))
			startAll(a, b)
			c.WaitVoters(2)
			if hasProblem(a, "--start-over") || hasProblem(b, "--start-over") {
				t.Errorf("problems after the remedy = %q and %q", a.Problems(), b.Problems())
			}
		})
	})
}
