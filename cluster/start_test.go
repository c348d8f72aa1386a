package cluster_test

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"floe/cluster"
	"floe/cluster/clustertest"
	"floe/cluster/logstore"
	"floe/scripts/floetest/needs"
)

func TestJoinThroughFollower(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c := clustertest.New(t, 2)
		f := c.Follower()
		n := c.Add(func(cfg *cluster.Config) { cfg.Join = []string{f.Address} })
		c.WaitReady()
		c.WaitVoters(3)
		if got, want := n.View().ClusterID, f.View().ClusterID; got != want || got == "" {
			t.Errorf("cluster id %q, want %q", got, want)
		}
	})
}

func TestNonVoterIsNeverPromoted(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c := clustertest.New(t, 1)
		n := c.Add(withoutVote)
		c.WaitReady()
		check := func() {
			t.Helper()
			made := mustPropose(t, n, create(fmt.Sprint(n.View().Index)))
			waitStored(c, made.Index) // long enough for a promotion, if there were one
			if got := n.View().Voters(); got != 1 {
				t.Errorf("%d voters, want 1", got)
			}
		}
		check()
		n.Stop()
		n.Config.NonVoter = false // the flag has no effect after the join
		n.Restart(c.Nodes[0].Address)
		c.WaitReady()
		check()
	})
}

// A non-voter neither campaigns nor votes while leaders are cut off and the membership changes. A candidate would vote
// for itself.
func TestNonVoterNeverCampaigns(t *testing.T) {
	needs.Time(t)
	bubble(t, func(t *testing.T) {
		c := clustertest.New(t, 3)
		watch := c.Add(func(cfg *cluster.Config) { cfg.ID, cfg.NonVoter = "watch", true })
		c.WaitReady()
		for range 10 {
			leader := c.Leader()
			extra := c.Add(withoutVote) // joins meanwhile
			c.Network.Isolate(leader.Name, c.Names()...)
			c.Wait("another leader", func() error {
				if watch.IsLeader() {
					t.Fatal("the non-voter leads")
				}
				if id := watch.LeaderID(); id == leader.Name || id == "" {
					return fmt.Errorf("%q leads", id)
				}
				return nil
			})
			c.Network.HealAll()
			c.WaitReady()
			if _, err := c.Leader().Remove(t.Context(), extra.Name, false, "test"); err != nil {
				t.Fatal(err)
			}
			extra.Stop()
		}
		if term := watch.Identity().VoteTerm; term != 0 {
			t.Errorf("the non-voter voted in term %d", term)
		}
	})
}

func TestBootstrapExpectCreatesOneClusterAcrossRestarts(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c := clustertest.Empty(t)
		var all []string
		for range 3 {
			n := c.Plan(func(cfg *cluster.Config) { cfg.BootstrapExpect = 3 })
			all = append(all, n.Address)
		}
		for _, n := range c.Nodes {
			n.Config.Join = all // includes itself
			n.Start()
		}
		c.WaitReady()
		c.WaitVoters(3)
		id := c.Nodes[0].View().ClusterID
		for range 3 { // the flag stays set across restarts
			clustertest.Kill(c.Nodes...)
			startAll(c.Nodes...)
			c.WaitReady()
		}
		for _, n := range c.Nodes {
			if got := n.View().ClusterID; got != id {
				t.Errorf("%s: cluster id %s, want %s", n.Name, got, id)
			}
		}
	})
}

func TestBootstrapExpectWaitsForAll(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c := clustertest.Empty(t)
		a := c.Plan(func(cfg *cluster.Config) { cfg.BootstrapExpect = 3 })
		b := c.Plan(func(cfg *cluster.Config) { cfg.BootstrapExpect = 3 })
		late := c.Plan(func(cfg *cluster.Config) { cfg.BootstrapExpect = 3 })
		for _, n := range c.Nodes {
			n.Config.Join = []string{a.Address, b.Address, late.Address}
		}
		a.Start()
		b.Start()
		c.Wait("the problem", func() error {
			if p := strings.Join(a.Status(t.Context()).Problems, "\n"); !strings.Contains(p, "no answer from "+late.Address) || !strings.Contains(p, "start a node there, or restart this node") {
				return errors.New(p)
			}
			return nil
		})
		time.Sleep(time.Minute)
		if got := a.Identity().State; got != logstore.New {
			t.Fatalf("state with two of three nodes = %s, want new", got)
		}
		late.Start()
		c.WaitReady()
		c.WaitVoters(3)
	})
}

func TestJoinRetriesUntilTheAddressResponds(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c := clustertest.Empty(t)
		first := c.Plan()
		n := c.Plan(func(cfg *cluster.Config) { cfg.Join = []string{first.Address} })
		n.Start()
		s := n.Status(t.Context())
		if s.Node != n.Name || s.ClusterID != "" || len(s.Problems) == 0 {
			t.Errorf("status %+v", s)
		}
		first.Start()
		c.WaitReady()
		c.WaitVoters(2)
	})
}

func TestJoinListWithOnlyTheNodeItselfIsReported(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c := clustertest.Empty(t)
		n := c.Plan()
		n.Config.Join = []string{n.Address}
		n.Start()
		c.Wait("the problem named", func() error {
			all := strings.Join(n.Status(t.Context()).Problems, "\n")
			if strings.Contains(all, "names only this node") && strings.Contains(all, "without --join") {
				return nil
			}
			return errors.New(all)
		})
	})
}

// Nodes that wait for each other report a problem only after some seconds.
func TestWaitingForOtherNewNodesIsNotAProblemAtFirst(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c := clustertest.Empty(t)
		a, b := c.Plan(), c.Plan()
		a.Config.Join, b.Config.Join = []string{b.Address}, []string{a.Address}
		b.Start()
		a.Start()
		problems := func() string { return strings.Join(a.Status(t.Context()).Problems, "; ") }
		time.Sleep(time.Second)
		if got := problems(); strings.Contains(got, "none is in a cluster") {
			t.Errorf("problems after a second = %s, want none", got)
		}
		time.Sleep(10 * time.Second)
		if got := problems(); !strings.Contains(got, "to form a new cluster, start them with --bootstrap-expect 2") {
			t.Errorf("after 11 s: got %q", got)
		}
	})
}

func TestClusterRecoversAfterAllAddressesChange(t *testing.T) {
	needs.Time(t)
	bubble(t, func(t *testing.T) {
		c := clustertest.New(t, 3)
		made := mustPropose(t, c.Nodes[1], create("a"))
		waitStored(c, made.Index)
		for range 3 {
			clustertest.Kill(c.Nodes...)
			first := c.Nodes[0]
			first.Restart()
			for _, n := range c.Nodes[1:] {
				n.Restart(first.Address)
			}
			c.WaitReady()
			for _, n := range c.Nodes {
				if n.View().Graph.Topic("a") == nil {
					t.Errorf("%s lost the topic", n.Name)
				}
			}
			c.Wait("addresses in the state", func() error {
				for _, n := range c.Nodes {
					for _, other := range c.Nodes {
						m, _ := n.View().Member(other.Name)
						if got := m.Address("peer"); got != other.Address {
							return fmt.Errorf("%s has %s at %s, want %s", n.Name, other.Name, got, other.Address)
						}
					}
				}
				return nil
			})
		}
	})
}

// A node that restarts at another address finds the others through its state, and they learn the new address.
func TestMovedNodeIsFoundWithoutAJoinList(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c := clustertest.New(t, 3)
		for _, n := range c.Nodes {
			start := time.Now()
			n.Kill()
			n.Restart()
			c.WaitReady()
			if took := time.Since(start); took > 10*time.Second {
				t.Errorf("it took too long to find %s again: %v", n.Name, took)
			}
		}
	})
}

func TestCutOffNodeServesLastState(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c := clustertest.New(t, 3)
		made := mustPropose(t, c.Nodes[0], create("a"))
		waitStored(c, made.Index)
		digest := c.Nodes[0].View().Digest()
		clustertest.Kill(c.Nodes...)
		n := c.Nodes[2]
		n.Start()
		if got := n.View().Digest(); got != digest {
			t.Errorf("digest %v, want %v", got, digest)
		}
		if len(n.View().Servers) != 3 {
			t.Errorf("servers %v, want 3", n.View().Servers)
		}
		var q *cluster.NoQuorum
		if _, err := n.Read(t.Context()); !errors.As(err, &q) {
			t.Errorf("read: %v, want no quorum", err)
		}
	})
}

// A joiner that receives a snapshot never shows a partial state, and is not ready before it has caught up. After a
// restart it has the snapshot's state at once.
func TestJoinerCatchesUpFromASnapshot(t *testing.T) {
	bubble(t, func(t *testing.T) {
		small := func(cfg *cluster.Config) { cfg.SnapshotThreshold, cfg.SnapshotInterval = 8, 50*time.Millisecond }
		c := clustertest.New(t, 1, small)
		first := c.Nodes[0]
		createTopics(t, first, 60)
		c.Wait("a snapshot", func() error {
			_, err := os.Stat(filepath.Join(first.Config.DataDir, "snapshots"))
			if entries, _ := os.ReadDir(filepath.Join(first.Config.DataDir, "snapshots")); len(entries) == 0 {
				return errors.Join(err, errors.New("none"))
			}
			return nil
		})
		late := c.Plan(small)
		late.Start()
		for begun := time.Now(); late.View().Graph.Len() != 60; {
			changed, ready := late.Changed(), late.Ready()
			if got := late.View().Graph.Len(); got > 0 && got < 40 || ready == nil && got != 60 || time.Since(begun) > clustertest.Patience {
				t.Fatalf("the joiner shows %d of 60 topics (ready: %v), want no partial state", got, ready)
			}
			select {
			case <-changed:
			case <-time.After(time.Millisecond):
			}
		}
		c.WaitReady()
		c.WaitVoters(2)
		waitTopics(c, 60)
		for _, n := range c.Nodes {
			n.Kill()
			n.Start()
			if got := n.View().Graph.Len(); got < 40 {
				t.Errorf("%s shows %d topics after a start", n.Name, got)
			}
		}
		c.WaitReady()
		waitTopics(c, 60)
	})
}

func TestTwoClustersRefuseEachOther(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c := clustertest.New(t, 1)
		other := c.Add(func(cfg *cluster.Config) { cfg.Join = nil })
		c.WaitReady()
		mustPropose(t, c.Nodes[0], create("a"))
		mustPropose(t, other, create("b"))
		ids := [2]string{c.Nodes[0].View().ClusterID, other.View().ClusterID}
		if ids[0] == ids[1] {
			t.Fatal("two clusters have the same id")
		}
		err := other.Join(t.Context(), c.Nodes[0].Address, "test")
		if !errors.Is(err, &cluster.Refused{Code: cluster.CodeOtherCluster}) || !strings.Contains(err.Error(), ids[0]) || !strings.Contains(err.Error(), ids[1]) {
			t.Errorf("join: %v, want a refusal with both ids", err)
		}
		if strings.Contains(err.Error(), "floe leave") || !strings.Contains(err.Error(), "floe graph") || !strings.Contains(err.Error(), "--join "+c.Nodes[0].Address) {
			t.Errorf("join: %v; the last node of a cluster can't leave it", err)
		}
		if reversed := "`floe join " + other.Address + " --addr "; !strings.Contains(err.Error(), reversed) {
			t.Errorf("join: %v, want the other direction, %s", err, reversed)
		}
		var u *cluster.Unreachable
		if err := other.Join(t.Context(), c.Network.NewAddress(), "test"); !errors.As(err, &u) {
			t.Errorf("join through an unused address: %v, want unreachable", err)
		} else if text := err.Error(); !strings.Contains(text, u.Address) || !strings.Contains(text, "give the peer address (HOST:PORT) of a running member") {
			t.Errorf("error = %s, want the address and a remedy", text)
		}
		other.Stop()
		other.Config.Join = []string{c.Nodes[0].Address}
		other.Start()
		var o *cluster.OtherCluster
		if err := other.Err(); !errors.As(err, &o) || o.Dir != other.Config.DataDir {
			t.Errorf("restart with a join list of another cluster: %v", err)
		}
		other.Config.Join = nil
		other.Start()
		c.WaitReady()
		if other.View().Graph.Topic("b") == nil || c.Nodes[0].View().Graph.Len() != 1 {
			t.Error("a refused join changed the state of one of the clusters")
		}
	})
}

func TestSingleNodeWithoutUserChangesCanJoinAnotherCluster(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c := clustertest.New(t, 1)
		mustPropose(t, c.Nodes[0], create("a"))
		n := c.Add(func(cfg *cluster.Config) { cfg.Join = nil })
		c.WaitReady()
		must(t, n.Join(t.Context(), c.Nodes[0].Address, "test"))
		c.WaitVoters(2)
		waitTopics(c, 1)
		err := n.Join(t.Context(), c.Nodes[0].Address, "test")
		if !errors.Is(err, &cluster.Refused{Code: cluster.CodeAlready}) {
			t.Errorf("second Join = %v, want a refusal", err)
		}
	})
}

func TestStartRejectsDuplicateIDsAndBadDirectories(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c := clustertest.New(t, 2)
		n := c.Nodes[1]

		t.Log("a new node with the id of a running node")
		twice := c.Plan(func(cfg *cluster.Config) { cfg.ID = n.Name })
		twice.Start()
		var d *cluster.DuplicateID
		err := twice.Err()
		if !errors.As(err, &d) || !strings.Contains(err.Error(), "floe remove n2`") || !strings.Contains(err.Error(), twice.Config.DataDir) {
			t.Errorf("duplicate id: got %v, want DuplicateID with the remedy and the directory", err)
		}

		t.Log("another id, as the refusal advises")
		other := c.Plan(func(cfg *cluster.Config) { cfg.ID, cfg.DataDir = "n9", twice.Config.DataDir })
		other.Start()
		c.WaitVoters(3)

		t.Log("a copy of a running node's data directory")
		copied := c.Plan(func(cfg *cluster.Config) { cfg.ID = "" })
		must(t, os.CopyFS(copied.Config.DataDir, os.DirFS(n.Config.DataDir)))
		copied.Start()
		if err := copied.Err(); !errors.As(err, &d) || !strings.Contains(err.Error(), "which is running; this directory is a copy of that member's") ||
			!strings.Contains(err.Error(), "start with another --id and --join") || strings.Contains(err.Error(), "floe remove") {
			t.Errorf("copied directory: got %v, want DuplicateID with the remedy for a copy", err)
		}

		t.Log("locked")
		locked := c.Plan(func(cfg *cluster.Config) { cfg.ID, cfg.DataDir = "", n.Config.DataDir })
		var l *logstore.LockedError
		if err := locked.TryStart(); !errors.As(err, &l) || l.Node != n.Name || !strings.Contains(err.Error(), "--data") {
			t.Errorf("locked directory: got %v, want LockedError", err)
		}

		n.Stop()
		t.Log("an id that differs from the stored one")
		renamed := c.Plan(func(cfg *cluster.Config) { cfg.ID, cfg.DataDir = "other", n.Config.DataDir })
		var w *cluster.WrongID
		if err := renamed.TryStart(); !errors.As(err, &w) || w.Stored != n.Name {
			t.Errorf("different id: got %v, want WrongID", err)
		}

		t.Log("an empty directory with a member's id")
		emptied := c.Plan(func(cfg *cluster.Config) { cfg.ID = n.Name })
		emptied.Start()
		if err := emptied.Err(); !errors.As(err, &d) || strings.Count(err.Error(), "floe remove") != 1 {
			t.Errorf("empty directory: got %v, want DuplicateID with one remedy", err)
		}

		t.Log("log damaged")
		path := filepath.Join(n.Config.DataDir, "raft.db")
		whole, err := os.ReadFile(path)
		must(t, err)
		must(t, os.WriteFile(path, make([]byte, len(whole)), 0o600))
		var x *cluster.DamagedData
		if err := n.TryStart(); !errors.As(err, &x) || x.Node != n.Name || !strings.Contains(err.Error(), n.Config.DataDir) || !strings.Contains(err.Error(), "floe remove n2`") {
			t.Errorf("corrupt log: got %v, want DamagedData with the remedy", err)
		}

		t.Log("log gone")
		must(t, os.Remove(filepath.Join(n.Config.DataDir, "raft.db")))
		var f *logstore.ForeignDataError
		if err := n.TryStart(); !errors.As(err, &f) {
			t.Errorf("missing log: got %v, want ForeignDataError", err)
		}
	})
}

func TestBadConfig(t *testing.T) {
	dir := t.TempDir()
	network := clustertest.NewNetwork().Host("n", "10.0.0.1:7400").Network()
	for _, test := range []struct {
		name   string
		change func(*cluster.Config)
		want   string
	}{
		{"no dir", func(c *cluster.Config) { c.DataDir = "" }, "no data directory"},
		{"id", func(c *cluster.Config) { c.ID = "a b" }, `node id "a b"`},
		{"long id", func(c *cluster.Config) { c.ID = strings.Repeat("x", 65) }, `node id "xxxxx`},
		{"join", func(c *cluster.Config) { c.Join = []string{"host"} }, `"host" is not host:port`},
		{"expect alone", func(c *cluster.Config) { c.BootstrapExpect = 3 }, "needs a join list"},
		{"expect one", func(c *cluster.Config) { c.BootstrapExpect = 1 }, "needs 2 nodes"},
		{"no network", func(c *cluster.Config) { c.Network = cluster.Network{} }, "no network"},
	} {
		cfg := cluster.Config{DataDir: dir, Network: network}
		test.change(&cfg)
		if _, err := cluster.Open(cfg); err == nil || !strings.Contains(err.Error(), test.want) {
			t.Errorf("%s: got %v, want %q", test.name, err, test.want)
		}
	}
}

func TestJoinProblemEndsWhenTheNodeIsAMember(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c := clustertest.New(t, 1)
		c.Nodes[0].FailJoinsLate()
		joiner := c.Add()
		c.WaitVoters(2)
		time.Sleep(5 * time.Second)
		if len(joiner.Problems()) > 0 {
			t.Errorf("problems = %q, want none", joiner.Problems())
		}
	})
}
