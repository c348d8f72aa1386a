package cluster_test

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"floe/cluster"
	"floe/cluster/clustertest"
	"floe/cluster/logstore"
	"floe/fsm"
	"floe/scripts/floetest/needs"
)

var recoveredAt = time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC)

// recoverNode runs a recovery on a stopped node, with a member list as for --members.
func recoverNode(t *testing.T, n *clustertest.Node, list string) *cluster.Recovery {
	t.Helper()
	r, err := openRecovery(n.Config.DataDir, list)
	must(t, err)
	defer r.Close()
	if _, err := r.Recover(recoveredAt); err != nil {
		t.Fatal(err)
	}
	return r
}

func openRecovery(dir, list string) (*cluster.Recovery, error) {
	members, err := cluster.ParseMembers(list)
	if err != nil {
		return nil, err
	}
	return cluster.OpenRecovery(dir, members, nil)
}

// files returns the checksums of all files in a directory tree, except the lock.
func files(t *testing.T, dir string) map[string][32]byte {
	t.Helper()
	all := map[string][32]byte{}
	err := filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() || d.Name() == "lock" {
			return err
		}
		b, err := os.ReadFile(path)
		all[strings.TrimPrefix(path, dir)] = sha256.Sum256(b)
		return err
	})
	must(t, err)
	return all
}

// lostMajority returns a cluster of three killed nodes with five topics.
func lostMajority(t *testing.T) *clustertest.Cluster {
	t.Helper()
	c := clustertest.New(t, 3)
	for i := range 5 {
		mustPropose(t, c.Nodes[i%3], create(fmt.Sprint(i)))
	}
	waitTopics(c, 5)
	clustertest.Kill(c.Nodes...)
	for _, n := range c.Nodes {
		n.Config.Join = nil
	}
	return c
}

func TestRecoveryRejectsInvalidInput(t *testing.T) {
	changesRaftAddress(t)
	bubble(t, func(t *testing.T) {
		c := lostMajority(t)
		n := c.Nodes[0]
		before := files(t, n.Config.DataDir)
		for list, said := range map[string]string{
			"":                    "is not ID=HOST:PORT",
			"null":                "is not ID=HOST:PORT",
			"n1":                  "is not ID=HOST:PORT",
			"n1=10.0.0.1":         "is not ID=HOST:PORT",
			"n1=10.0.0.1:0":       "is not ID=HOST:PORT",
			"=10.0.0.1:7400":      "is not ID=HOST:PORT",
			"n1=:7400":            "is not ID=HOST:PORT",
			"n1=h:1,n1=h:2":       "twice",
			"n1=h:1,n2=h:1":       "twice",
			"n1=h:1,":             "is not ID=HOST:PORT",
			"n1=h:1,stranger=h:2": "stranger is not in the cluster, whose nodes are n1, n2, n3",
			"n1=h:1,n4=h:2":       "if n4 joined while this node was down, its data is newer: recover there",
			"n2=h:1":              "is the data of node n1, which is not in the member list",
		} {
			if _, err := openRecovery(n.Config.DataDir, list); err == nil || !strings.Contains(err.Error(), said) {
				t.Errorf("%q: %v, want %q", list, err, said)
			}
		}
		empty := t.TempDir()
		if _, err := openRecovery(empty, "n1=h:1"); err == nil || !strings.Contains(err.Error(), "holds no node data") || len(files(t, empty)) != 0 {
			t.Errorf("an empty directory: %v", err)
		}
		if after := files(t, n.Config.DataDir); !maps.Equal(before, after) {
			t.Error("a refused recovery changed the data directory")
		}
		n.Start()
		var locked *logstore.LockedError
		if _, err := openRecovery(n.Config.DataDir, "n1=h:1"); !errors.As(err, &locked) {
			t.Errorf("recovery of a running node = %v, want LockedError", err)
		}
	})
}

// After a recovery, the survivor leads with all its data. Lost nodes that return learn of their removal and cause no
// election, and new nodes can join.
func TestRecoveredNodeLeadsAndLostNodesAreRemoved(t *testing.T) {
	needs.Time(t)
	bubble(t, func(t *testing.T) {
		c := lostMajority(t)
		n, lostNodes := c.Nodes[0], c.Nodes[1:]
		want, was := n.View(), n.Identity()
		before := files(t, n.Config.DataDir)
		r := recoverNode(t, n, "n1="+n.Address)
		if r.Digest != want.Digest().String() || r.Last < want.Index || r.Committed > r.Last || fmt.Sprint(r.Gone) != "[n2 n3]" || len(r.Voters) != 3 {
			t.Errorf("%+v", r)
		}
		saved := files(t, filepath.Join(n.Config.DataDir, "backup-before-recover-20260102T030405Z"))
		if !maps.Equal(saved, before) {
			t.Errorf("the backup (%d files) differs from the original directory (%d files)", len(saved), len(before))
		}
		n.Start()
		c.WaitReady()
		if v := n.View(); !n.IsLeader() || v.Digest() != want.Digest() || v.ClusterID != want.ClusterID || v.Voters() != 1 {
			t.Errorf("recovered: cluster %s with digest %v and %d voters", v.ClusterID, v.Digest(), v.Voters())
		}
		if now := n.Identity(); now.Incarnation == was.Incarnation || len(now.Incarnation) < len(was.Incarnation) {
			t.Errorf("incarnation was %s and is %s, want a new one", was.Incarnation, now.Incarnation)
		}
		if got := n.Status(t.Context()).ClusterID; got != want.ClusterID {
			t.Errorf("cluster id in the status: %s", got)
		}
		for i, g := range lostNodes {
			g.Start()
			mustPropose(t, n, create(fmt.Sprint("beside lost node ", i)))
		}
		term := n.Term()
		for _, g := range lostNodes {
			waitRemoved(c, g)
			if g.View().Graph.Len() != 5 {
				t.Errorf("the lost node %s has received changes: %d topics", g.Name, g.View().Graph.Len())
			}
		}
		if !n.IsLeader() || n.Term() != term || n.View().Graph.Len() != 7 {
			t.Errorf("the lost nodes affected the survivor: term changed from %d to %d, %d topics", term, n.Term(), n.View().Graph.Len())
		}
		lostNodes[1].Stop()
		c.Add()
		c.Wait("the fresh node", func() error { return c.Nodes[3].Ready() })
		// A lost node may join again under its old id.
		must(t, lostNodes[0].Join(t.Context(), n.Address, "test"))
		c.WaitReady()
		c.WaitVoters(3)
		waitTopics(c, 7)
		clustertest.Kill(n, lostNodes[0], c.Nodes[3])
		for _, x := range []*clustertest.Node{n, lostNodes[0], c.Nodes[3]} {
			x.Start()
		}
		c.WaitReady()
		mustPropose(t, c.Nodes[3], create("after all"))
		waitTopics(c, 8)
	})
}

// The lost nodes return together, elect a leader of the old generation, and reach the survivor before they learn of the
// recovery.
func TestLostMajorityCannotOverwriteARecoveredNode(t *testing.T) {
	changesRaftAddress(t)
	bubble(t, func(t *testing.T) {
		c := lostMajority(t)
		n, lostNodes := c.Nodes[0], c.Nodes[1:]
		recoverNode(t, n, "n1="+n.Address)
		c.Network.Isolate(n.Name, c.Names()...)
		for _, g := range lostNodes {
			g.Start()
		}
		c.Wait("a leader among the lost nodes", func() error {
			for _, g := range lostNodes {
				if g.IsLeader() {
					return nil
				}
			}
			return errors.New("no node leads")
		})
		for i := range 20 {
			mustPropose(t, lostNodes[i%2], create(fmt.Sprint("ghostly ", i)))
		}
		n.Start()
		c.Wait("the survivor", n.Ready)
		term := n.Term()
		c.Network.HealAll()
		for range 50 { // the survivor's Raft must ignore them while they have a leader
			mustPropose(t, n, create(uniqueName()))
		}
		for _, g := range lostNodes {
			waitRemoved(c, g)
		}
		if !n.IsLeader() || n.Term() != term || n.View().Graph.Len() != 55 {
			t.Errorf("the lost nodes affected the survivor: term changed from %d to %d, %d topics", term, n.Term(), n.View().Graph.Len())
		}
	})
}

var names atomic.Int64

func uniqueName() string {
	return fmt.Sprint("topic ", names.Add(1))
}

// A lost node whose join list names the recovered node stops with an explanation.
func TestLostNodeThatJoinsTheRecoveredClusterStops(t *testing.T) {
	changesRaftAddress(t)
	bubble(t, func(t *testing.T) {
		c := lostMajority(t)
		n, lostNode := c.Nodes[0], c.Nodes[1]
		recoverNode(t, n, "n1="+n.Address)
		n.Config.Join = []string{lostNode.Address, c.Nodes[2].Address}
		n.Start()
		c.WaitReady()
		lostNode.Config.Join = []string{n.Address}
		lostNode.Start()
		if err := lostNode.Err(); err == nil || !strings.Contains(err.Error(), "its cluster was recovered without it") {
			t.Errorf("%v", err)
		}
		// The recovered node ignores a lost node in its own join list.
		lostNode.Config.Join = nil
		lostNode.Start()
		n.Stop()
		n.Start()
		c.Wait("the survivor", n.Ready)
	})
}

// All survivors get the state of the first node in the member list, even if they start earlier. Those that had more
// entries need the operator's consent. They need no join token.
func TestSurvivorsAdoptTheStateOfTheFirst(t *testing.T) {
	changesRaftAddress(t)
	for name, test := range map[string]struct {
		order   []int
		topics  int
		discard bool
	}{
		"the first is ahead":  {order: []int{2, 0, 1}, topics: 9},
		"the first is behind": {order: []int{1, 2}, topics: 1, discard: true},
	} {
		t.Run(name, func(t *testing.T) {
			bubble(t, func(t *testing.T) {
				c := clustertest.New(t, 5)
				mustPropose(t, c.Nodes[0], create("a"))
				waitTopics(c, 1)
				clustertest.Kill(c.Nodes[:2]...)
				for i := range 8 {
					mustPropose(t, c.Leader(), create(fmt.Sprint(i)))
				}
				waitTopics(c, 9)
				clustertest.Kill(c.Nodes[2:]...)
				var left []*clustertest.Node
				var list []string
				for _, i := range test.order {
					left, list = append(left, c.Nodes[i]), append(list, c.Nodes[i].Name+"="+c.Nodes[i].Address)
				}
				for _, n := range left {
					n.Config.Join, n.Config.JoinByToken = nil, true
					before := files(t, n.Config.DataDir)
					recoverNode(t, n, strings.Join(list, ","))
					if !maps.Equal(before, files(t, filepath.Join(n.Config.DataDir, "backup-before-recover-20260102T030405Z"))) {
						t.Errorf("the files of %s were not kept", n.Name)
					}
				}
				for _, n := range left[1:] {
					if test.discard {
						discardNewer(t, n)
					}
					n.Start()
					if v := n.View(); v.Index != 0 {
						t.Fatalf("%s kept its own state, up to index %d", n.Name, v.Index)
					}
				}
				left[0].Start()
				c.WaitReady()
				c.WaitVoters(len(left))
				mustPropose(t, left[1], create("after"))
				waitTopics(c, test.topics+1)
				clustertest.Kill(left...)
				startAll(left...)
				c.WaitReady()
				waitTopics(c, test.topics+1)
			})
		})
	}
}

// Two survivors that each list themselves first get different cluster names, so that their logs never mix.
func TestSurvivorsWithDifferentListsFormSeparateClusters(t *testing.T) {
	changesRaftAddress(t)
	bubble(t, func(t *testing.T) {
		c := lostMajority(t)
		one, other := recoverNode(t, c.Nodes[0], "n1=h:1,n2=h:2"), recoverNode(t, c.Nodes[1], "n2=h:2,n1=h:1")
		if one.Group == other.Group {
			t.Errorf("both recoveries produced the cluster name %s, want different names", one.Group)
		}
	})
}

// A recovery deletes the data of every survivor but the first. If a crash interrupts that, the old data is never used,
// and the next start finishes the deletion.
func TestStartCompletesAnInterruptedWipe(t *testing.T) {
	changesRaftAddress(t)
	bubble(t, func(t *testing.T) {
		c := lostMajority(t)
		n, other := c.Nodes[0], c.Nodes[1]
		dir, list := other.Config.DataDir, fmt.Sprintf("n1=%s,n2=%s", n.Address, other.Address)
		recoverNode(t, n, list)
		recoverNode(t, other, list)
		pending, saved := filepath.Join(dir, "recovering"), filepath.Join(dir, "backup-before-recover-20260102T030405Z")
		move := func(name, from, to string) error {
			return os.Rename(filepath.Join(from, name), filepath.Join(to, name))
		}
		must(t, errors.Join(os.Mkdir(pending, 0o700), move("identity.json", dir, pending), move("identity.json", saved, dir), move("raft.db", saved, dir)))
		if _, err := openRecovery(dir, "n2=h:1"); err == nil || !strings.Contains(err.Error(), "recovered already") {
			t.Fatalf("second recovery = %v, want an error that the node is already recovered", err)
		}
		n.Start()
		other.Start()
		c.WaitReady()
		c.WaitVoters(2)
		waitTopics(c, 5)
	})
}

// A survivor that is in the member list, but on which floe recover was not run, reports what to do.
func TestUnrecoveredSurvivorReportsTheRemedy(t *testing.T) {
	changesRaftAddress(t)
	bubble(t, func(t *testing.T) {
		c := lostMajority(t)
		n, other := c.Nodes[0], c.Nodes[1]
		recoverNode(t, n, fmt.Sprintf("n1=%s,n2=%s", n.Address, other.Address))
		n.Start()
		other.Start()
		c.Wait("words", func() error {
			if problems := strings.Join(other.Status(t.Context()).Problems, "\n"); !strings.Contains(problems, "run the same floe recover on "+other.Config.DataDir) {
				return fmt.Errorf("problems: %s", problems)
			}
			return nil
		})
		c.Wait("the first, on its own", n.Ready)
		list := fmt.Sprintf("n1=%s,n2=%s", n.Address, other.Address)
		other.Stop()
		recoverNode(t, other, list)
		other.Start()
		c.WaitReady()
		c.WaitVoters(2)
	})
}

func TestRecoveredNodeCanBeRecoveredAgain(t *testing.T) {
	changesRaftAddress(t)
	bubble(t, func(t *testing.T) {
		c := lostMajority(t)
		n := c.Nodes[0]
		list := "n1=" + n.Address
		first := recoverNode(t, n, list)
		n.Start()
		c.WaitReady()
		mustPropose(t, n, create("between"))
		n.Kill()
		second := recoverNode(t, n, list)
		if first.Group == second.Group || !strings.Contains(second.Group, "#2-") {
			t.Errorf("unexpected cluster names after two recoveries: %s, %s", first.Group, second.Group)
		}
		n.Start()
		c.WaitReady()
		if n.View().Graph.Len() != 6 {
			t.Errorf("%d topics", n.View().Graph.Len())
		}
		dirs, _ := filepath.Glob(filepath.Join(n.Config.DataDir, "backup-before-recover-*"))
		if len(dirs) != 2 {
			t.Errorf("unexpected backup directories: %v", dirs)
		}
	})
}

// After a crash in the middle of a recovery the node refuses to start, and the recovery can be repeated.
func TestInterruptedRecoveryCanBeRepeated(t *testing.T) {
	changesRaftAddress(t)
	bubble(t, func(t *testing.T) {
		c := lostMajority(t)
		n := c.Nodes[0]
		dir, list := n.Config.DataDir, "n1="+n.Address
		identity, err := os.ReadFile(filepath.Join(dir, "identity.json"))
		must(t, err)
		r := recoverNode(t, n, list)
		next, err := os.ReadFile(filepath.Join(dir, "identity.json"))
		must(t, err)
		// Recreate the files as they are before the last step.
		pending := filepath.Join(dir, "recovering")
		write := func(path string, b []byte) {
			t.Helper()
			must(t, os.WriteFile(path, b, 0o600))
		}
		must(t, os.Mkdir(pending, 0o700))
		write(filepath.Join(pending, "identity.json"), next)
		write(filepath.Join(dir, "identity.json"), identity)
		if err := n.TryStart(); err == nil || !strings.Contains(err.Error(), "run floe recover again") {
			t.Fatalf("TryStart = %v, want a refusal to start", err)
		}
		again := recoverNode(t, n, list)
		if again.Digest != r.Digest || again.Last != r.Last {
			t.Errorf("repeated recovery = %+v, want the same as the first, %+v", again, r)
		}
		n.Start()
		c.WaitReady()
		// If only the pending directory is left, the node starts.
		n.Kill()
		next, _ = os.ReadFile(filepath.Join(dir, "identity.json"))
		must(t, os.Mkdir(pending, 0o700))
		write(filepath.Join(pending, "identity.json"), next)
		if _, err := openRecovery(dir, list); err == nil || !strings.Contains(err.Error(), "recovered already") {
			t.Errorf("second recovery = %v, want an error that the node is already recovered", err)
		}
		n.Start()
		c.WaitReady()
	})
}

// A snapshot from before a recovery has the old members, so it must not be the fallback for a corrupt one.
func TestRecoveryDeletesOlderSnapshots(t *testing.T) {
	changesRaftAddress(t)
	bubble(t, func(t *testing.T) {
		c := lostMajority(t)
		n := c.Nodes[0]
		var left []string
		for _, others := range []string{",n2=h:2,n3=h:3", "", ""} { // each creates a snapshot at the same index
			recoverNode(t, n, "n1="+n.Address+others)
			if left, _ = filepath.Glob(filepath.Join(n.Config.DataDir, "snapshots", "*", "state.bin")); len(left) != 1 {
				t.Fatalf("snapshots: %v", left)
			}
		}
		n.Start()
		if servers := n.View().Servers; len(servers) != 1 {
			t.Errorf("servers %v", servers)
		}
		n.Kill()
		must(t, os.Truncate(left[0], 10))
		if err := n.TryStart(); !refusedForDamage(err, n.Config.DataDir) {
			t.Errorf("TryStart = %v, want a refusal to start", err)
		}
	})
}

func TestRecoveryKeepsNonVotersExceptForTheFirstMember(t *testing.T) {
	needs.Time(t)
	bubble(t, func(t *testing.T) {
		c := clustertest.New(t, 3)
		nonVoter := func(cfg *cluster.Config) { cfg.NonVoter = true }
		first, host, voter := c.Add(nonVoter), c.Add(nonVoter), c.Nodes[0]
		c.WaitReady()
		mustPropose(t, voter, create("before"))
		waitTopics(c, 1)
		clustertest.Kill(c.Nodes...)

		survivors := []*clustertest.Node{first, host, voter}
		var list []string
		for _, n := range survivors {
			list = append(list, n.Name+"="+n.Address)
		}
		for _, n := range survivors {
			r := recoverNode(t, n, strings.Join(list, ","))
			if !slices.Equal(r.NonVoters, []string{host.Name}) {
				t.Errorf("non-voters at %s = %v, want %s", n.Name, r.NonVoters, host.Name)
			}
			n.Start()
		}
		c.WaitReady()
		time.Sleep(30 * time.Second) // for any promotion
		for _, n := range survivors {
			want := fsm.Server{ID: n.Name, Voter: n != host}
			if servers := first.View().Servers; !slices.Contains(servers, want) {
				t.Errorf("servers = %+v, want %+v among them", servers, want)
			}
		}
		mustPropose(t, host, create("after"))
		waitTopics(c, 2)
	})
}
