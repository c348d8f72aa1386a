package cluster_test

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"floe/cluster"
	"floe/cluster/clustertest"
	"floe/cluster/logstore"
	"floe/cluster/logstore/faulty"
	"floe/scripts/floetest/needs"
)

// disk injects faults into a node's log store.
type disk struct {
	fails atomic.Pointer[error]         // if set, the result of all operations
	hangs atomic.Pointer[chan struct{}] // if set, operations block until it is closed
	slow  atomic.Int64                  // nanoseconds that each write takes
	calls atomic.Int64
}

func (d *disk) hook(op string) error {
	d.calls.Add(1)
	if ch := d.hangs.Load(); ch != nil {
		<-*ch
	}
	if op == faulty.StoreLogs || op == faulty.Set {
		time.Sleep(time.Duration(d.slow.Load()))
	}
	if err := d.fails.Load(); err != nil {
		return *err
	}
	return nil
}

func (d *disk) fail(err error) { d.fails.Store(&err) }

// hang blocks all operations until release is called or the test ends.
func (d *disk) hang(t *testing.T) (release func()) {
	ch := make(chan struct{})
	d.hangs.Store(&ch)
	release = sync.OnceFunc(func() { d.hangs.Store(nil); close(ch) })
	t.Cleanup(release)
	return release
}

// faultyCluster returns a cluster of voters and their disks.
func faultyCluster(t *testing.T, size int, change ...func(*cluster.Config)) (*clustertest.Cluster, map[string]*disk) {
	t.Helper()
	c := clustertest.Empty(t)
	disks := map[string]*disk{}
	for range size {
		d := &disk{}
		n := c.Plan(append(change, func(cfg *cluster.Config) { cfg.Backend = faulty.Wrap(logstore.OpenBolt, d.hook) })...)
		disks[n.Name] = d
		n.Start()
		c.WaitReady()
	}
	c.WaitVoters(size)
	return c, disks
}

// waitProblem waits until one of a node's problems contains text.
func waitProblem(c *clustertest.Cluster, n *clustertest.Node, text string) {
	c.T.Helper()
	began := time.Now()
	c.Wait("a problem: "+text, func() error {
		all := strings.Join(n.Status(context.Background()).Problems, "\n")
		if !strings.Contains(all, text) {
			time.Sleep(time.Since(began) / 20) // Status calls every node, so a long wait polls less often
			return fmt.Errorf("problems: %s", all)
		}
		return nil
	})
}

// waitOtherLeader waits until a node other than n leads.
func waitOtherLeader(c *clustertest.Cluster, n *clustertest.Node) *clustertest.Node {
	c.T.Helper()
	var leader *clustertest.Node
	c.Wait("another leader than "+n.Name, func() error {
		for _, other := range without(c.Nodes, n) {
			if other.Running() && other.IsLeader() {
				leader = other
				return nil
			}
		}
		return errors.New("none")
	})
	return leader
}

// When a node's disk fails, the other nodes continue. The failed node serves its last View, reports the problem, and
// never uses its disk again.
func TestNodeWithAFailedDiskServesItsLastView(t *testing.T) {
	needs.Time(t)
	for _, role := range []string{"leader", "follower"} {
		bubble(t, func(t *testing.T) {
			c, disks := faultyCluster(t, 3)
			mustPropose(t, c.Nodes[0], create("a"))
			waitTopics(c, 1)
			broken := map[string]*clustertest.Node{"leader": c.Leader(), "follower": c.Follower()}[role]
			disks[broken.Name].fail(errors.New("input/output error"))
			other := without(c.Nodes, broken)[0]
			mustPropose(t, other, create("b"))
			if broken.View().Graph.Topic("a") == nil {
				t.Error("the last View is gone")
			}
			waitProblem(c, broken, "input/output error")
			if broken.Ready() == nil || broken.IsLeader() || !broken.Figures().Failed {
				t.Errorf("%s: the node is ready, leads or reports no failure, although its disk has failed", role)
			}
			_, err := broken.Propose(t.Context(), create("c"), "test")
			var q *cluster.NoQuorum
			if !errors.As(err, &q) {
				t.Errorf("Propose through the failed node = %v, want NoQuorum", err)
			}
			disks[broken.Name].fails.Store(nil) // the disk works again
			calls, vote := disks[broken.Name].calls.Load(), broken.Identity().VoteTerm
			mustPropose(t, other, create("d"))
			if role == "follower" {
				must(t, c.Leader().Transfer(t.Context(), "", "test"))
			}
			time.Sleep(time.Minute)
			if got := disks[broken.Name].calls.Load(); got != calls || broken.Identity().VoteTerm != vote || broken.Ready() == nil {
				t.Errorf("%s: after the failure: %d disk operations, last vote in term %d; want no activity", role, got-calls, broken.Identity().VoteTerm)
			}
			if !broken.Running() {
				t.Fatalf("%s: the node stopped with %v, want it to keep running", role, broken.Err())
			}
			broken.Stop()
			broken.Start()
			c.WaitReady()
			waitTopics(c, 3)
		})
	}
}

func TestRunFailsOnDiskErrorIfConfigured(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c, disks := faultyCluster(t, 3, func(cfg *cluster.Config) { cfg.ExitOnDiskError = true })
		leader := c.Leader()
		disks[leader.Name].fail(errors.New("input/output error"))
		mustPropose(t, without(c.Nodes, leader)[0], create("a"))
		var f *logstore.FailedError
		if err := leader.Err(); !errors.As(err, &f) {
			t.Errorf("got %v, want FailedError", err)
		}
	})
}

// The other nodes elect a new leader while the old leader's disk hangs. The old leader follows once its disk responds.
func TestLeaderStepsDownWhenItsDiskHangs(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c, disks := faultyCluster(t, 3)
		leader := c.Leader()
		release := disks[leader.Name].hang(t)
		started := time.Now()
		go leader.Propose(t.Context(), create("stuck"), "test") // gives it something to write
		next := waitOtherLeader(c, leader)
		took := time.Since(started)
		t.Logf("a new leader was elected after %v", took)
		if took < cluster.DefaultDiskStall || took > cluster.DefaultDiskStall+3*time.Second {
			t.Errorf("a new leader was elected after %v", took)
		}
		if leader.IsLeader() || leader.LeaderID() == leader.Name {
			t.Error("the isolated node still names itself as the leader")
		}
		mustPropose(t, next, create("a"))
		waitProblem(c, leader, "hangs")
		release()
		c.WaitReady()
		waitNoProblems(c, leader)
		mustPropose(t, leader, create("b"))
	})
}

// A leader that stepped down because its disk hung does not do so again for ten minutes.
func TestLeaderStepsDownForItsDiskOnceInTenMinutes(t *testing.T) {
	needs.Time(t)
	bubble(t, func(t *testing.T) {
		// WAN timing sends fewer heartbeats, which makes the idle minutes cheaper.
		c, disks := faultyCluster(t, 3, func(cfg *cluster.Config) { cfg.Timing = cluster.WAN })
		leader := c.Leader()
		release := disks[leader.Name].hang(t)
		go leader.Propose(t.Context(), create("stuck"), "test")
		next := waitOtherLeader(c, leader)
		mustPropose(t, next, create("a"))
		release()
		c.WaitReady()
		mustPropose(t, leader, create("b"))

		must(t, c.Leader().Transfer(t.Context(), leader.Name, "test"))
		c.WaitReady()
		release = disks[leader.Name].hang(t)
		go leader.Propose(t.Context(), create("again"), "test")
		time.Sleep(stepDownInterval / 2)
		if leader.LeaderID() != leader.Name {
			t.Error("the leader stepped down again within ten minutes")
		}
		waitProblem(c, leader, "hangs")
		time.Sleep(stepDownInterval / 2)
		waitOtherLeader(c, leader)
		release()
		c.WaitReady()
	})
}

const stepDownInterval = 10 * time.Minute

// A follower whose disk hangs neither confirms the leader nor votes.
func TestFollowerWithAHangingDiskDoesNotCountForQuorum(t *testing.T) {
	needs.Time(t)
	bubble(t, func(t *testing.T) {
		c, disks := faultyCluster(t, 3)
		leader, f := c.Leader(), c.Follower()
		third := without(without(c.Nodes, leader), f)[0]
		release := disks[f.Name].hang(t)
		mustPropose(t, leader, create("a"))
		waitProblem(c, f, "hangs")
		third.Kill() // the leader now depends on f
		time.Sleep(time.Minute)
		if leader.IsLeader() {
			t.Error("a follower whose disk hangs still counts towards the leader's quorum")
		}
		release()
		c.WaitReady()
		mustPropose(t, f, create("b"))
	})
}

// Run returns an error after --disk-stall instead of waiting for the disk.
func TestStopDoesNotWaitForAHangingDisk(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c, disks := faultyCluster(t, 3)
		leader := c.Leader()
		release := disks[leader.Name].hang(t)
		go leader.Propose(t.Context(), create("stuck"), "test")
		waitProblem(c, leader, "hangs")
		began := time.Now()
		leader.Stop()
		if took := time.Since(began); took > 2*cluster.DefaultDiskStall {
			t.Errorf("the stop took %v", took)
		}
		if err := leader.Err(); err == nil || !strings.Contains(err.Error(), leader.Config.DataDir) || !strings.Contains(err.Error(), "hangs") {
			t.Errorf("got %v", err)
		}
		release()
	})
}

// Writes that take 300 ms cause no election.
func TestSlowDiskCausesNoElection(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c, disks := faultyCluster(t, 3)
		term := c.Leader().Term()
		for _, d := range disks {
			d.slow.Store(int64(300 * time.Millisecond))
		}
		for end := time.Now().Add(soakSize(30*time.Second, 2*time.Minute)); time.Now().Before(end); {
			if _, err := c.Nodes[0].Propose(t.Context(), create(fmt.Sprint(time.Now().UnixNano())), "test"); err != nil {
				t.Fatal(err)
			}
			time.Sleep(time.Second)
		}
		if got := c.Leader().Term(); got != term {
			t.Errorf("the term changed from %d to %d, want no election", term, got)
		}
	})
}

// fakeSpace is the simulated free space of a node.
type fakeSpace struct{ free atomic.Uint64 }

const plenty = 1 << 30

func (r *fakeSpace) statfs(string) (free, size uint64, err error) {
	return r.free.Load(), 64 * plenty, nil
}

// clusterWithFakeSpace returns a cluster of voters and their simulated free space.
func clusterWithFakeSpace(t *testing.T, size int, change ...func(*cluster.Config)) (*clustertest.Cluster, map[string]*fakeSpace) {
	t.Helper()
	spaces := map[string]*fakeSpace{}
	c := clustertest.New(t, size, append(change, func(cfg *cluster.Config) {
		r := &fakeSpace{}
		r.free.Store(plenty)
		spaces[cfg.ID] = r
		cfg.FreeSpace = r.statfs
	})...)
	return c, spaces
}

// A leader whose disk is full hands over, refuses changes, still votes, and recovers by itself when there is space.
func TestLeaderWithAFullDiskHandsOverAndRecovers(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c, spaces := clusterWithFakeSpace(t, 3)
		full := c.Leader()
		spaces[full.Name].free.Store(8 << 20)
		next := waitOtherLeader(c, full)
		waitProblem(c, full, "no space")
		waitProblem(c, full, full.Config.DataDir)
		mustPropose(t, next, create("a"))
		if got := full.View().Graph.Topic("a"); got != nil {
			t.Error("the full node accepted an entry")
		}
		wantNoSpace(t, full, true, "node "+full.Name, full.Config.DataDir, "this node accepts changes again; until then use another node")
		waitProblem(c, full, "until then use another node")
		var refusal *cluster.Refused
		if _, err := full.Read(t.Context()); !errors.As(err, &refusal) || refusal.Code != cluster.CodeNoSpace || !refusal.Elsewhere {
			t.Errorf("Read on the full node = %v, want a refusal for lack of space", err)
		}
		if err := next.Transfer(t.Context(), without(without(c.Nodes, full), next)[0].Name, "test"); err != nil {
			t.Errorf("transfer, which needs the full node to vote: %v", err)
		}
		spaces[full.Name].free.Store(plenty)
		waitTopics(c, 1)
		c.WaitReady()
		mustPropose(t, full, create("b"))
		if f := full.Figures(); f.Failed || f.Full || f.Free != plenty || f.Reserve != 16<<20 {
			t.Errorf("metrics = %+v", f)
		}
	})
}

// wantNoSpace checks that a change is refused for lack of space, that Refused.Elsewhere is as given, and that the error
// contains the given words.
func wantNoSpace(t *testing.T, n *clustertest.Node, elsewhere bool, words ...string) {
	t.Helper()
	started := time.Now()
	_, err := n.Propose(t.Context(), create("x"), "test")
	var refusal *cluster.Refused
	if !errors.As(err, &refusal) || refusal.Code != cluster.CodeNoSpace {
		t.Fatalf("got %v, want no space", err)
	}
	if refusal.Elsewhere != elsewhere || strings.Contains(err.Error(), "use another node") != elsewhere {
		t.Errorf("got %v (elsewhere: %v), want %v", err, refusal.Elsewhere, elsewhere)
	}
	for _, w := range words {
		if !strings.Contains(err.Error(), w) {
			t.Errorf("error %q does not contain %q", err, w)
		}
	}
	if took := time.Since(started); took > 3*time.Second {
		t.Errorf("the refusal took too long: %v", took)
	}
}

// While all disks are full, changes are refused with an error that names the reason and the directory, and have no
// effect. They are accepted again when there is space.
func TestChangesAreRefusedWhileAllDisksAreFull(t *testing.T) {
	needs.Time(t)
	for _, size := range []int{1, 3} {
		bubble(t, func(t *testing.T) {
			c, spaces := clusterWithFakeSpace(t, size)
			mustPropose(t, c.Nodes[0], create("a"))
			for _, r := range spaces {
				r.free.Store(0)
			}
			for _, n := range c.Nodes {
				waitProblem(c, n, "no space")
			}
			for _, n := range c.Nodes {
				wantNoSpace(t, n, size > 1, "no space", "data directory", "node n")
			}
			for _, r := range spaces {
				r.free.Store(17 << 20) // above the reserve, but below the 125 % that clears Full
			}
			time.Sleep(time.Minute)
			wantNoSpace(t, c.Nodes[0], size > 1)
			for _, r := range spaces {
				r.free.Store(plenty)
			}
			c.Wait("changes again", func() error {
				_, err := c.Nodes[0].Propose(t.Context(), create("b"), "test")
				return err
			})
			waitTopics(c, 2)
		})
	}
}

// If the first attempt may have succeeded, a retry that finds no space reports an unknown outcome, not a refusal.
func TestNoSpaceAfterALostResponseIsAnUnknownOutcome(t *testing.T) {
	bubble(t, func(t *testing.T) {
		slow := atomic.Bool{}
		c, spaces := clusterWithFakeSpace(t, 3, func(cfg *cluster.Config) {
			disk := &clustertest.Disk{Delay: func() time.Duration {
				if slow.Load() {
					return 200 * time.Millisecond
				}
				return 0
			}}
			cfg.Backend = disk.Open
		})
		leader, caller := c.Leader(), c.Follower()
		slow.Store(true)
		done := make(chan error, 1)
		go func() {
			_, err := caller.Propose(t.Context(), create("a"), "test")
			done <- err
		}()
		time.Sleep(100 * time.Millisecond) // the entry is being written
		c.Network.Isolate(caller.Name, leader.Name)
		waitFor(c, "the change", func() bool { return leader.View().Graph.Topic("a") != nil })
		for _, r := range spaces {
			r.free.Store(0)
		}
		for _, n := range c.Nodes {
			waitProblem(c, n, "no space")
		}
		c.Network.HealAll()
		if err := <-done; !errors.As(err, new(*cluster.Unknown)) {
			t.Errorf("got %v, want an unknown outcome, because the change was committed", err)
		}
	})
}

// A leader whose followers are full refuses changes that it could not commit.
func TestLeaderRefusesChangesWhileFollowersAreFull(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c, spaces := clusterWithFakeSpace(t, 3)
		leader := c.Leader()
		for _, n := range without(c.Nodes, leader) {
			spaces[n.Name].free.Store(0)
			waitProblem(c, n, "no space")
		}
		_, err := leader.Propose(t.Context(), create("first"), "test") // may reach the log before the leader learns of the full disks
		if err == nil {
			t.Fatal("the change was acknowledged without a majority")
		}
		wantNoSpace(t, leader, false, "2 of 3 voters", "no space")
		for _, r := range spaces {
			r.free.Store(plenty)
		}
		c.Wait("changes again", func() error {
			_, err := leader.Propose(t.Context(), create("b"), "test")
			return err
		})
		c.WaitReady()
	})
}

// The error of a start on a full file system gives a remedy. It suggests another directory only to a node without data.
func TestStartOnAFullDiskGivesARemedy(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c := clustertest.New(t, 1)
		full := func(path string) (logstore.Backend, error) {
			return nil, &fs.PathError{Op: "write", Path: path, Err: syscall.ENOSPC}
		}
		member := c.Nodes[0]
		member.Stop()
		for n, other := range map[*clustertest.Node]bool{member: false, c.Plan(): true} {
			n.Config.Backend = full
			err := n.TryStart()
			if err == nil || !strings.Contains(err.Error(), "the file system of data directory "+n.Config.DataDir+" is full: free some of it") || !errors.Is(err, syscall.ENOSPC) {
				t.Fatalf("got %v", err)
			}
			if strings.Contains(err.Error(), "--data") != other {
				t.Errorf("error = %v, want advice on --data: %v", err, other)
			}
		}
	})
}

// If the disk fills up between two measurements, the write fails, and the node reopens its storage when there is space.
func TestStorageReopensAfterAWriteFindsNoSpace(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c, disks := faultyCluster(t, 3)
		for _, full := range []*clustertest.Node{c.Leader(), c.Follower()} {
			d := disks[full.Name]
			d.fail(fmt.Errorf("raft.db: %w", &fs.PathError{Op: "write", Path: "raft.db", Err: syscall.ENOSPC}))
			other := without(c.Nodes, full)[0]
			mustPropose(t, other, create("a"+full.Name))
			waitFor(c, "out of service", func() bool { return full.Figures().Failed })
			d.fails.Store(nil)
			c.WaitReady()
			mustPropose(t, full, create("b"+full.Name))
			if p := full.Status(t.Context()).Problems; len(p) > 0 {
				t.Errorf("problems: %v", p)
			}
		}
		waitTopics(c, 4)
	})
}
