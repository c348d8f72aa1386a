package cluster_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"floe/cluster"
	"floe/cluster/clustertest"
	"floe/cluster/logstore"
)

func checksFormerCluster(cfg *cluster.Config) {
	cfg.Join = nil
	cfg.CheckFormerCluster = true
}

// startEmpty starts a stopped node at its address, without its data and without a join list.
func startEmpty(t *testing.T, n *clustertest.Node) {
	t.Helper()
	checksFormerCluster(&n.Config)
	n.Config.DataDir = t.TempDir()
	n.Start()
}

func wantSecondClusterRefused(t *testing.T, n *clustertest.Node) {
	t.Helper()
	err := n.Err()
	if err == nil || !strings.Contains(err.Error(), "run `floe remove "+n.Name+"`") || !strings.Contains(err.Error(), "--join ") {
		t.Fatalf("Run = %v, want a refusal that names floe remove and --join", err)
	}
	if id := n.Identity(); id.State != logstore.New {
		t.Errorf("the refused node is %s", id.State)
	}
}

func TestEmptyNodeAtAVotersAddressStartsNoSecondCluster(t *testing.T) {
	for name, test := range map[string]struct {
		size int
		down time.Duration
		id   string
	}{
		"at once":            {size: 3, id: "n1"},
		"after a long time":  {size: 3, down: 10 * time.Minute, id: "n1"},
		"with a new id":      {size: 3, down: 7 * time.Second},
		"without a majority": {size: 2, down: time.Minute, id: "n1"},
	} {
		t.Run(name, func(t *testing.T) {
			bubble(t, func(t *testing.T) {
				c := clustertest.New(t, test.size)
				n := c.Nodes[0]
				n.Kill()
				time.Sleep(test.down)
				n.Config.ID = test.id
				startEmpty(t, n)
				if _, err := n.Propose(t.Context(), create("open"), "test"); err == nil {
					t.Error("the empty node has accepted a change")
				}
				wantSecondClusterRefused(t, n)
			})
		})
	}
}

// The first node is not always the leader, and a leader that misses a follower holds no election.
func TestEmptyFollowerStartsNoSecondCluster(t *testing.T) {
	for _, down := range []time.Duration{0, 100 * time.Millisecond, time.Second, time.Minute} {
		for name, timing := range map[string]cluster.Timing{"lan": cluster.LAN, "wan": cluster.WAN} {
			t.Run(name+" "+down.String(), func(t *testing.T) {
				bubble(t, func(t *testing.T) {
					c := clustertest.New(t, 3, func(cfg *cluster.Config) { cfg.Timing = timing })
					time.Sleep(time.Minute) // the rounds of hellos become rare
					n := c.Follower()
					n.Kill()
					time.Sleep(down)
					startEmpty(t, n)
					wantSecondClusterRefused(t, n)
				})
			})
		}
	}
}

func TestEmptyNonVoterStartsNoSecondCluster(t *testing.T) {
	for _, down := range []time.Duration{0, time.Second, 10 * time.Second, 75 * time.Second} {
		t.Run(down.String(), func(t *testing.T) {
			bubble(t, func(t *testing.T) {
				c := clustertest.New(t, 3)
				n := c.Add(func(cfg *cluster.Config) { cfg.NonVoter = true })
				c.WaitReady()
				time.Sleep(time.Minute) // the rounds of hellos become rare
				n.Kill()
				time.Sleep(down)
				n.Config.NonVoter = false
				startEmpty(t, n)
				wantSecondClusterRefused(t, n)
			})
		})
	}
}

func TestEmptyNodeThatAdvertisesAnotherNameStartsNoSecondCluster(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c := clustertest.New(t, 3)
		n := c.Nodes[0]
		n.Kill()
		n.Advertise = "renamed:7400"
		c.Network.SetName(n.Advertise, n.Address)
		startEmpty(t, n)
		wantSecondClusterRefused(t, n)
	})
}

// emptyFounders starts three of five nodes without their data. Like the production guide's, their join lists lack the
// two nodes that joined later.
func emptyFounders(t *testing.T, down time.Duration) (c *clustertest.Cluster, founders, survivors []*clustertest.Node) {
	c = clustertest.New(t, 5)
	founders, survivors = c.Nodes[:3], c.Nodes[3:]
	join := c.Addresses()[:3]
	time.Sleep(time.Minute) // the rounds of hellos become rare
	clustertest.Kill(founders...)
	time.Sleep(down)
	for _, n := range founders {
		n.Config.DataDir = t.TempDir()
		n.Config.Join = join
		n.Config.BootstrapExpect = 3
		n.Config.CheckFormerCluster = true
	}
	startAll(founders...)
	return c, founders, survivors
}

func TestEmptyFoundersStartNoSecondClusterBesideUnlistedSurvivors(t *testing.T) {
	for _, down := range []time.Duration{0, time.Second, time.Minute} {
		t.Run(down.String(), func(t *testing.T) {
			bubble(t, func(t *testing.T) {
				c, founders, survivors := emptyFounders(t, down)
				time.Sleep(time.Minute)
				for _, n := range founders {
					if id := n.Identity(); id.State != logstore.New {
						t.Fatalf("%s is %s in cluster %s", n.Name, id.State, id.ClusterID)
					}
					if problems := strings.Join(n.Problems(), "; "); !strings.Contains(problems, "run `floe remove "+n.Name+"`") {
						t.Errorf("the problems of %s do not name the remedy: %s", n.Name, problems)
					}
				}

				clustertest.Kill(survivors...)
				clustertest.Kill(founders...)
				startAll(founders...)
				c.WaitReady()
			})
		})
	}
}

func TestFoundersThatAreEmptiedInTurnBootstrapAfterTheLast(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c := clustertest.New(t, 3)
		join := c.Addresses()
		clustertest.Kill(c.Nodes[:2]...)
		for _, n := range c.Nodes {
			time.Sleep(10 * time.Second)
			if n.Running() {
				n.Kill()
			}
			n.Config.DataDir = t.TempDir()
			n.Config.Join = join
			n.Config.BootstrapExpect = 3
			n.Config.CheckFormerCluster = true
			n.Start()
		}
		c.WaitReady()
	})
}

func TestFoundersBootstrapRightAfterTheWaitForAFormerCluster(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c := planBootstrap(t)
		for _, n := range c.Nodes {
			n.Config.CheckFormerCluster = true
		}
		began := time.Now()
		startAll(c.Nodes...)
		c.WaitReady()
		if took := time.Since(began); took < 3*time.Second || took > 4*time.Second {
			t.Errorf("it took %v of virtual time, want a little over 3 s", took)
		}
	})
}

func TestRefusedNodeBootstrapsOnceTheNamedReportIsDeleted(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c := clustertest.New(t, 3)
		n := c.Nodes[0]
		n.Kill()
		startEmpty(t, n)
		report := filepath.Join(n.Config.DataDir, "former-cluster")
		wantErrorWith(t, n.Err(), "delete the stored report, "+report)

		c.Stop()
		must(t, os.Remove(report))
		n.Start()
		c.Wait("the new cluster", n.Ready)
	})
}

func TestRefusedEmptyNodeStaysRefusedUntilItJoins(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c := clustertest.New(t, 3)
		mustPropose(t, c.Nodes[0], create("kept"))
		n := c.Nodes[0]
		n.Kill()
		startEmpty(t, n)
		wantSecondClusterRefused(t, n)

		c.Network.Isolate(n.Name, c.Names()...)
		n.Start()
		wantSecondClusterRefused(t, n)

		c.Network.HealAll()
		_, err := c.Leader().Remove(t.Context(), n.Name, false, "test")
		must(t, err)
		n.Config.Join = c.Addresses()
		n.Start()
		c.WaitReady()
		c.WaitVoters(3)
		waitTopics(c, 1)
	})
}

// The members still send hellos to the address, because their join lists have it.
func TestNewClusterStartsAtTheAddressOfARemovedVoter(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c := clustertest.New(t, 3)
		n, other := c.Nodes[0], c.Nodes[1]
		n.Kill()
		_, err := c.Leader().Remove(t.Context(), n.Name, false, "test")
		must(t, err)
		other.Stop()
		startEmpty(t, n)
		other.Start()
		c.WaitReady()
		if n.Identity().ClusterID == other.Identity().ClusterID {
			t.Error("the new node is in the old cluster")
		}
	})
}

func TestOldNodesThatReturnAfterTheBootstrapStopNothing(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c := lostMajority(t)
		n := c.Nodes[0]
		startEmpty(t, n)
		c.WaitReady()
		startAll(c.Nodes[1:]...)
		time.Sleep(time.Minute)
		mustPropose(t, n, create("new"))
		n.Stop()
		n.Start()
		c.Wait("the new cluster", n.Ready)
	})
}

func TestRestoredNodeBootstrapsAtOnceBesideItsFormerCluster(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c := clustertest.New(t, 3)
		n := c.Nodes[0]
		n.Kill()
		restoreStopped(t, n, n.View())
		checksFormerCluster(&n.Config)
		began := time.Now()
		n.Start()
		c.Wait("the restored node", n.Ready)
		if took := time.Since(began); took > time.Second {
			t.Errorf("it took %v of virtual time", took)
		}
	})
}

func TestRestoredNodeDoesNotJoinAnEmptyNodeThatWaits(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c := lostMajority(t)
		empty, restored := c.Nodes[0], c.Nodes[1]
		restoreStopped(t, restored, restored.View())
		restored.Config.Join = []string{empty.Address}
		startEmpty(t, empty)
		restored.Start()
		time.Sleep(time.Minute)
		if !cluster.HoldsRestored(restored.Config.DataDir) {
			t.Error("the node has given up its backup")
		}
	})
}

func TestRequestsWaitForAFirstStart(t *testing.T) {
	for name, request := range map[string]func(*testing.T, *clustertest.Cluster, *clustertest.Node){
		"a change": func(t *testing.T, _ *clustertest.Cluster, n *clustertest.Node) {
			_, err := n.Propose(t.Context(), create("a"), "test")
			must(t, err)
		},
		"a read": func(t *testing.T, _ *clustertest.Cluster, n *clustertest.Node) {
			_, err := n.Read(t.Context())
			must(t, err)
		},
		"a join of two new nodes": func(t *testing.T, c *clustertest.Cluster, n *clustertest.Node) {
			must(t, c.Add(checksFormerCluster).Join(t.Context(), n.Address, "test"))
		},
		"a join of a running node": func(t *testing.T, c *clustertest.Cluster, n *clustertest.Node) {
			other := c.Add(func(cfg *cluster.Config) { cfg.Join = nil })
			c.Wait("the other node", other.Ready)
			must(t, other.Join(t.Context(), n.Address, "test"))
		},
		"a node with a join list": func(t *testing.T, c *clustertest.Cluster, _ *clustertest.Node) {
			c.Wait("the second node", c.Add().Ready)
		},
		"nodes that could bootstrap together": func(t *testing.T, c *clustertest.Cluster, n *clustertest.Node) {
			others := []*clustertest.Node{c.Plan(), c.Plan()}
			for _, other := range others {
				other.Config.Join = []string{n.Address, others[0].Address, others[1].Address}
				other.Config.BootstrapExpect = 2
			}
			startAll(others...)
			c.WaitVoters(3)
		},
	} {
		t.Run(name, func(t *testing.T) {
			bubble(t, func(t *testing.T) {
				c := clustertest.Empty(t)
				began := time.Now()
				request(t, c, c.Add(checksFormerCluster))
				if took := time.Since(began); took < 3*time.Second || took > 4*time.Second {
					t.Errorf("it took %v of virtual time, want a little over 3 s", took)
				}
			})
		})
	}
}
