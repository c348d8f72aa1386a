package cluster_test

import (
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"floe/cluster"
	"floe/cluster/clustertest"
	"floe/scripts/floetest/needs"
	"floe/scripts/floetest/virtual"
)

func wantReplaced(t *testing.T, n *clustertest.Node) {
	t.Helper()
	if err := n.Err(); err == nil || !strings.Contains(err.Error(), "was replaced") || !strings.Contains(err.Error(), n.Config.DataDir) {
		t.Errorf("%s stopped with %v, want an error that it was replaced", n.Name, err)
	}
}

// replacements lists the ways in which a stopped voter can get a new incarnation. None changes its old data directory.
var replacements = map[string]func(*testing.T, *clustertest.Cluster, *clustertest.Node){
	"rejoin": func(*testing.T, *clustertest.Cluster, *clustertest.Node) {},
	"remove and join": func(t *testing.T, c *clustertest.Cluster, n *clustertest.Node) {
		if _, err := c.Leader().Remove(t.Context(), n.Name, false, "test"); err != nil {
			t.Fatal(err)
		}
		n.Config.Rejoin = false
	},
	"leave and join": func(t *testing.T, c *clustertest.Cluster, n *clustertest.Node) {
		copied := t.TempDir()
		must(t, os.CopyFS(copied, os.DirFS(n.Config.DataDir)))
		n.Config.DataDir = copied
		n.Start()
		c.WaitReady()
		must(t, n.Leave(t.Context(), "test"))
		n.Stop()
		n.Config.Rejoin = false
	},
}

// loseMajorityOfAChange replaces a voter, and then stops all nodes so that only the leader and the new incarnation hold
// the topic X. It points the replaced node at its old data directory again, and returns the new incarnation's
// directory.
func loseMajorityOfAChange(t *testing.T, c *clustertest.Cluster, way string) (leader, stale, replaced *clustertest.Node, newer string) {
	leader = c.Leader()
	stale, replaced = without(c.Nodes, leader)[0], without(c.Nodes, leader)[1]
	waitTopics(c, 1)
	first, identity := replaced.Config.DataDir, replaced.Identity()
	replaced.Stop()
	replacements[way](t, c, replaced)
	loseVolumes(t, replaced)
	waitRejoined(c, replaced, identity)
	stale.Stop()
	mustPropose(t, leader, create("X"))
	clustertest.Kill(leader, replaced)
	newer, replaced.Config.DataDir = replaced.Config.DataDir, first
	return leader, stale, replaced, newer
}

func TestNodeStartedFromReplacedDataStopsAndNoChangeIsLost(t *testing.T) {
	for way := range replacements {
		t.Run(way, func(t *testing.T) {
			bubble(t, func(t *testing.T) {
				c := pods(t, 3)
				leader, stale, replaced, newer := loseMajorityOfAChange(t, c, way)
				replaced.Start()
				stale.Start()
				wantReplaced(t, replaced)
				time.Sleep(5 * time.Second)
				if stale.LeaderID() != "" {
					t.Fatalf("%s is the leader although it lacks the acknowledged change", stale.LeaderID())
				}
				leader.Start()
				replaced.Config.DataDir = newer
				replaced.Start()
				c.WaitReady()
				waitTopics(c, 2)
			})
		})
	}
}

// Here the replaced node never learns that it was replaced, and claims the new incarnation in its hellos. Only the
// labels on Raft's connections keep it from voting.
func TestReplacedIncarnationGivesNoVote(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c := pods(t, 3)
		leader, stale, replaced, _ := loseMajorityOfAChange(t, c, "rejoin")
		successor, _ := stale.View().Member(replaced.Name)
		c.Network.Isolate(replaced.Name, stale.Name)
		stale.Start()
		replaced.Start()
		stale.RewriteHello(func(h *cluster.Hello) { h.Admitted = 0 })
		replaced.RewriteHello(func(h *cluster.Hello) { h.Incarnation = successor.Incarnation })
		c.Network.HealAll()
		time.Sleep(10 * time.Second)
		if stale.LeaderID() != "" || !replaced.Running() {
			t.Fatalf("leader %q, replaced node running: %t; want no leader, and the node running", stale.LeaderID(), replaced.Running())
		}
		leader.Start()
		c.Wait("the change on the stale node", func() error { return hasTopic(stale, "X") })
		stale.Kill()
		if _, err := leader.Propose(t.Context(), create("Y"), "test"); err == nil {
			t.Error("the replaced node counted towards a commit")
		}
	})
}

func hasTopic(n *clustertest.Node, name string) error {
	if n.View().Graph.Topic(name) == nil {
		return fmt.Errorf("%s lacks %s", n.Name, name)
	}
	return nil
}

func TestReplacedProcessStopsWhenItWakesUp(t *testing.T) {
	for _, withLeader := range []bool{true, false} {
		t.Run(fmt.Sprint("leader alive: ", withLeader), func(t *testing.T) {
			bubble(t, func(t *testing.T) {
				c := pods(t, 3)
				frozen := c.Follower()
				c.Network.Isolate(frozen.Name, append(c.Names(), "successor")...)
				t.Cleanup(frozen.Kill)
				c.Nodes = without(c.Nodes, frozen)
				time.Sleep(5 * time.Second)
				successor := c.Plan(func(cfg *cluster.Config) { cfg.ID, cfg.Rejoin, cfg.Join = frozen.Name, true, frozen.Config.Join })
				successor.Name = "successor"
				successor.Start()
				waitRejoined(c, successor, frozen.Identity())
				if !withLeader {
					c.Leader().Kill()
				}
				c.Network.HealAll()
				wantReplaced(t, frozen)
				time.Sleep(10 * time.Second)
				if !successor.Running() {
					t.Fatalf("the new incarnation stopped with %v, want it to keep running", successor.Err())
				}
				mustPropose(t, successor, create("after"))
			})
		})
	}
}

func TestEveryVotersAddressGetsItsIncarnation(t *testing.T) {
	changesRaftAddress(t)
	bubble(t, func(t *testing.T) {
		c := clustertest.New(t, 3) // the first node begins with a bare address
		time.Sleep(5 * time.Second)
		for _, n := range c.Nodes {
			if got, want := c.Follower().RaftAddress(n.Name), n.Name+":"+n.Identity().Incarnation; got != want {
				t.Errorf("the configuration has %q, want %q", got, want)
			}
		}
	})
}

func TestNodeThatLeftAndWasReplacedStopsInsteadOfRejoining(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c := pods(t, 3)
		n := c.Follower()
		first, identity := n.Config.DataDir, n.Identity()
		must(t, n.Leave(t.Context(), "test"))
		loseVolumes(t, n)
		waitRejoined(c, n, identity)
		n.Stop()
		n.Config.DataDir = first
		n.Start()
		wantReplaced(t, n)
	})
}

// Two empty nodes with the same id can both be issued an incarnation, and the one with the lower number may be
// admitted.
func TestHelloFromAJoinerThatLostTheRaceIsIgnored(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c := clustertest.New(t, 2)
		leader, winner := c.Leader(), c.Follower()
		member, _ := leader.View().Member(winner.Name)
		hello := fmt.Sprintf(`{"id":%q,"nonce":"loser","cluster":%q,"state":"joining","incarnation":%d,"address":"loser:1"}`,
			winner.Name, winner.Identity().ClusterID, member.Incarnation+1)
		if _, err := winner.Call(t.Context(), leader.Name, "cluster.hello", []byte(hello)); err != nil {
			t.Fatal(err)
		}
		if got, _ := leader.PeerAddress(winner.Name); got != winner.Address {
			t.Errorf("address = %s, want %s", got, winner.Address)
		}
	})
}

// changesRaftAddress skips a test that may change a follower's Raft address under the race detector, and in short mode.
// On such a change, Raft v1.8.0 has a harmless race: it rewrites the follower's id with the same value while
// updateLastAppended reads it without the lock. scripts/test runs these tests without the detector.
func changesRaftAddress(t *testing.T) {
	t.Helper()
	needs.Time(t)
	if virtual.RaceDetector {
		t.Skip("the race detector reports a race inside Raft")
	}
}
