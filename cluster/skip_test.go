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
	"floe/cluster/logstore"
	"floe/fsm"
)

// poisoned returns a cluster in which every node has halted at an entry that cannot be applied, and that entry's index.
func poisoned(t *testing.T) (c *clustertest.Cluster, index uint64) {
	c = clustertest.New(t, 3)
	mustPropose(t, c.Nodes[0], create("before"))
	index = c.Leader().ApplyRaw([]byte("not a command"))
	for _, n := range c.Nodes {
		waitProblem(c, n, fmt.Sprintf("entry %d could not be applied", index))
		waitProblem(c, n, fmt.Sprintf("floe recover --skip %d", index))
		if n.Ready() == nil || n.View().Graph.Topic("before") == nil {
			t.Errorf("%s is ready although it has halted, or lacks the state from before the entry", n.Name)
		}
	}
	return c, index
}

// bomb is an op that panics when it is applied, and that no release can decode.
type bomb struct{ fsm.Op }

// Kind returns a kind that does not exist.
func (bomb) Kind() fsm.Kind { return 60_000 }

// The leader applies each command to a scratch state first. A command that panics thus never enters the log, where it
// would halt every node.
func TestPanickingCommandIsNotLogged(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c := clustertest.New(t, 3)
		leader := c.Leader()
		_, err := leader.Propose(t.Context(), bomb{}, "test")
		wantCode(t, "a command that panics", err, "invalid")
		if err == nil || !strings.Contains(err.Error(), "it would halt every node: kind 60000: panic: ") {
			t.Errorf("got %v", err)
		}
		for _, n := range c.Nodes {
			mustPropose(t, n, create("after through "+n.Name))
		}
		waitTopics(c, 3)
		for _, n := range c.Nodes {
			if p := n.Problems(); len(p) > 0 {
				t.Errorf("%s: %v", n.Name, p)
			}
		}
	})
}

// After an entry that halts every node is skipped on each of them, the cluster continues and new nodes can join.
func TestSkip(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c, index := poisoned(t)
		if _, err := c.Nodes[0].Propose(t.Context(), create("x"), "test"); err == nil || !strings.Contains(err.Error(), "could not be applied") {
			t.Errorf("Propose on a halted node = %v, want the halt as an error", err)
		}
		var locked *logstore.LockedError
		if _, err := cluster.Skip(c.Nodes[0].Config.DataDir, index); !errors.As(err, &locked) {
			t.Errorf("Skip on a running node = %v, want LockedError", err)
		}
		for _, n := range c.Nodes {
			n.Stop()
		}
		for _, n := range c.Nodes {
			s, err := cluster.Skip(n.Config.DataDir, index)
			if err != nil || s.Node != n.Name {
				t.Fatalf("%+v, %v", s, err)
			}
			if b, err := os.ReadFile(s.Copy); err != nil || string(b) != "not a command" {
				t.Errorf("saved entry = %q, %v; want its original data", b, err)
			}
			if s, err := cluster.Skip(n.Config.DataDir, index); err != nil || s.Copy != "" {
				t.Errorf("second Skip = %+v, %v; want success without a copy", s, err)
			}
		}
		startAll(c.Nodes...)
		c.WaitReady()
		mustPropose(t, c.Nodes[0], create("after"))
		c.Add() // gets the log from its beginning
		c.WaitReady()
		c.WaitVoters(4)
		waitTopics(c, 2)
		for _, n := range c.Nodes {
			if got, want := n.View().Digest(), c.Nodes[0].View().Digest(); got != want {
				t.Errorf("%s: digest %v, want %v", n.Name, got, want)
			}
		}
	})
}

// The node on which the entry was not skipped stays halted, reports why, and cannot become the leader. Changes
// continue.
func TestNodeThatDidNotSkipStaysHalted(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c, index := poisoned(t)
		for _, n := range c.Nodes {
			n.Stop()
		}
		forgotten := c.Nodes[0]
		for _, n := range c.Nodes[1:] {
			if _, err := cluster.Skip(n.Config.DataDir, index); err != nil {
				t.Fatal(err)
			}
		}
		startAll(c.Nodes...)
		c.Wait("the others", func() error {
			_, err := c.Nodes[1].Propose(t.Context(), create("after"), "test")
			return err
		})
		waitProblem(c, forgotten, fmt.Sprintf("floe recover --skip %d", index))
		wantCode(t, "a transfer to it", c.Leader().Transfer(t.Context(), forgotten.Name, "test"), cluster.CodeLagging)
		c.Wait("changes, though it was to lead", func() error {
			_, err := c.Nodes[1].Propose(t.Context(), create("later"), "test")
			return err
		})
		if got := c.Leader(); got == forgotten {
			t.Errorf("%s is the leader although it has halted", got.Name)
		}
		forgotten.Stop()
		if _, err := cluster.Skip(forgotten.Config.DataDir, index); err != nil {
			t.Fatal(err)
		}
		forgotten.Start()
		c.WaitReady()
		waitTopics(c, 3)
	})
}

// Skip refuses an index that is not in the log, and changes nothing.
func TestSkippingAMissingEntryIsRefused(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c := clustertest.New(t, 1, func(cfg *cluster.Config) { cfg.SnapshotThreshold, cfg.SnapshotInterval = 5, 100*time.Millisecond })
		n := c.Nodes[0]
		createTopics(t, n, 20)
		waitFor(c, "a snapshot", func() bool { return n.Figures().SnapshotIndex != 0 })
		snapshot, last := n.Figures().SnapshotIndex, n.Figures().LastIndex
		n.Stop()
		for index, want := range map[uint64]string{0: "snapshot", snapshot: "in the snapshot at", last + 50: "its log ends at"} {
			if _, err := cluster.Skip(n.Config.DataDir, index); err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("entry %d: got %v, want %q", index, err, want)
			}
		}
		if _, err := cluster.Skip(t.TempDir(), 7); err == nil {
			t.Error("Skip on an empty directory succeeded")
		}
		n.Start()
		c.WaitReady()
		waitTopics(c, 20)
	})
}

func TestHaltedNodeVotesButNeverLeads(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c := clustertest.New(t, 3)
		leader := c.Leader()
		followers := without(c.Nodes, leader)
		halted, healthy := followers[0], followers[1]
		waitStored(c, mustPropose(t, leader, create("a")).Index)
		halted.Halt()
		term := halted.Term()
		c.Network.Cut(healthy.Name, halted.Name) // only the halted node could win
		c.Network.Isolate(leader.Name, c.Names()...)
		leader.Kill()
		time.Sleep(10 * time.Second)
		if got := halted.Term(); got != term {
			t.Errorf("the halted node campaigned: term = %d, want %d", got, term)
		}
		c.Network.HealAll()
		mustPropose(t, c.Leader(), create("b"))
	})
}
