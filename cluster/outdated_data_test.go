package cluster_test

import (
	"errors"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"floe/cluster"
	"floe/cluster/clustertest"
	"floe/scripts/floetest/needs"
)

// withOutdatedFollower returns a cluster of three and a stopped follower, whose data directory is an older copy that
// lacks an acknowledged change.
func withOutdatedFollower(t *testing.T) (c *clustertest.Cluster, old *clustertest.Node) {
	c = clustertest.New(t, 3)
	old = c.Follower()
	waitStored(c, mustPropose(t, c.Leader(), create("before")).Index)
	old.Stop()
	copied := t.TempDir()
	must(t, os.CopyFS(copied, os.DirFS(old.Config.DataDir)))
	old.Start()
	c.WaitReady()
	waitStored(c, mustPropose(t, c.Leader(), create("after")).Index)
	waitTopics(c, 2)
	old.Kill()
	old.Config.DataDir = copied
	return c, old
}

// wantOlder waits for a node to stop with OlderData.
func wantOlder(t *testing.T, n *clustertest.Node) {
	t.Helper()
	var older *cluster.OlderData
	if err := n.Err(); !errors.As(err, &older) {
		t.Fatalf("got %v, want OlderData", err)
	}
	for _, want := range []string{n.Name, n.Config.DataDir, "older copy", "floe remove " + n.Name + "`", "--join"} {
		if !strings.Contains(older.Error(), want) {
			t.Errorf("error %q does not contain %q", older, want)
		}
	}
}

// An older copy of a complete data directory is refused at the start, and the remedy in the error works.
func TestOlderCopyIsRefused(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c, old := withOutdatedFollower(t)
		old.Start()
		wantOlder(t, old)
		if got := old.Identity().VoteTerm; got > c.Leader().Term() {
			t.Errorf("the older copy voted in term %d", got)
		}
		if _, err := c.Leader().Remove(t.Context(), old.Name, true, "test"); err != nil {
			t.Fatal(err)
		}
		old.Config.DataDir = t.TempDir()
		old.Config.Join = c.Addresses()
		old.Start()
		c.WaitReady()
		c.WaitVoters(3)
		waitTopics(c, 2)
	})
}

// A node with an older copy of its data serves that state while it reaches no other node. It does not vote, even when
// another node returns and the two would form a majority.
func TestIsolatedOlderCopyServesButDoesNotVote(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c, old := withOutdatedFollower(t)
		others := without(c.Nodes, old)
		clustertest.Kill(others...)
		old.Start()
		time.Sleep(time.Minute)
		if !old.Running() || old.View().Graph.Topic("before") == nil {
			t.Error("an isolated node does not serve its local replica")
		}
		vote := old.Identity().VoteTerm
		others[0].Start() // its witness.json records the follower's real progress
		wantOlder(t, old)
		if got := old.Identity().VoteTerm; got != vote {
			t.Errorf("the older copy voted in term %d", got)
		}
		others[1].Start()
		c.WaitReady()
		waitTopics(c, 2)
	})
}

// The older copy has every log entry, and lacks only a vote.
func TestOlderCopyThatLacksAVoteIsRefused(t *testing.T) {
	needs.Time(t)
	bubble(t, func(t *testing.T) {
		c := clustertest.New(t, 3)
		f, leader := c.Follower(), c.Leader()
		made := mustPropose(t, leader, create("a"))
		waitStored(c, made.Index)
		f.Stop()
		copied := t.TempDir()
		must(t, os.CopyFS(copied, os.DirFS(f.Config.DataDir)))
		f.Start()
		c.WaitReady()
		voted := f.Identity().VoteTerm
		for round := 0; f.Identity().VoteTerm == voted; round++ {
			if round == 20 {
				t.Fatal("the follower never voted")
			}
			l := c.Leader()
			if l == f {
				must(t, l.Transfer(t.Context(), "", "test"))
				continue
			}
			target := leader
			if l == leader {
				target = without(without(c.Nodes, leader), f)[0]
			}
			must(t, l.Transfer(t.Context(), target.Name, "test"))
			c.WaitReady()
		}
		time.Sleep(time.Minute) // time for hellos to spread the vote
		f.Kill()
		f.Config.DataDir = copied
		f.Start()
		wantOlder(t, f)
	})
}

// Nodes that were killed or stopped, or that lag, are not mistaken for older copies.
func TestRestartedNodesAreNotTakenForOlderCopies(t *testing.T) {
	needs.Time(t)
	bubble(t, func(t *testing.T) {
		c := clustertest.New(t, 3)
		for round := range 12 {
			n := c.Nodes[round%3]
			for i := range 5 {
				mustPropose(t, c.Nodes[(round+1)%3], create(fmt.Sprintf("%d-%d", round, i)))
			}
			if round%2 == 0 {
				n.Kill()
			} else {
				n.Stop()
			}
			if round%4 == 3 {
				clustertest.Kill(c.Nodes...)
			}
			for _, n := range c.Nodes {
				if !n.Running() {
					n.Start()
				}
			}
			c.WaitReady()
		}
		waitTopics(c, 60)
	})
}
