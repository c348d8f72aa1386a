package cluster_test

import (
	"context"
	"errors"
	"fmt"
	"runtime/debug"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"go.uber.org/goleak"

	"floe/cluster"
	"floe/cluster/clustertest"
	"floe/cluster/logstore"
	"floe/fsm"
	"floe/scripts/floetest/leftover"
	"floe/scripts/floetest/needs"
	"floe/scripts/floetest/virtual"
)

func TestMain(m *testing.M) {
	debug.SetGCPercent(400) // the live heap is small, and each Raft connection allocates 512 KiB of buffers
	goleak.VerifyTestMain(virtual.TempInMemory{M: m}, leftover.Options()...)
}

// parallelTests holds each *testing.T on which bubble has called Parallel, which may be called only once.
var parallelTests sync.Map

// bubble runs a test in virtual time, in parallel with other tests.
func bubble(t *testing.T, test func(t *testing.T)) {
	t.Helper()
	if _, again := parallelTests.LoadOrStore(t, true); !again {
		t.Parallel()
	}
	virtual.Test(t, func(t *testing.T) {
		// Let memberlist's last probe finish, or TestMain would report a leaked goroutine.
		t.Cleanup(func() { time.Sleep(time.Minute) })
		test(t)
	})
}

// soakSize returns the long value when run by "scripts/soak long", and the usual value otherwise.
func soakSize[T any](usual, long T) T {
	if needs.Soaking("long") {
		return long
	}
	return usual
}

func create(name string) fsm.Op { return fsm.CreateTopic{Name: name} }

// mustPropose makes a change through a node.
func mustPropose(t *testing.T, n *clustertest.Node, op fsm.Op) fsm.Result {
	t.Helper()
	r, err := n.Propose(t.Context(), op, "test")
	if err != nil {
		t.Fatalf("propose through %s: %v", n.Name, err)
	}
	return r
}

// waitTopics waits until all running nodes have the given number of topics.
func waitTopics(c *clustertest.Cluster, count int) {
	c.T.Helper()
	c.Wait(fmt.Sprintf("%d topics everywhere", count), func() error {
		for _, n := range c.Nodes {
			if got := n.View().Graph.Len(); n.Running() && got != count {
				return fmt.Errorf("%s has %d topics", n.Name, got)
			}
		}
		return nil
	})
}

// waitStored waits until all running nodes have applied an index, and have had the virtual time to store it.
func waitStored(c *clustertest.Cluster, index uint64) {
	c.T.Helper()
	c.Wait("the index everywhere", func() error {
		for _, n := range c.Nodes {
			if n.Running() && n.View().Index < index {
				return fmt.Errorf("%s is at index %d", n.Name, n.View().Index)
			}
		}
		return nil
	})
	time.Sleep(time.Second)
}

func TestSingleNodeKeepsItsStateAcrossARestart(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c := clustertest.New(t, 1)
		n := c.Nodes[0]
		made := mustPropose(t, n, create("a"))
		if n.View().Graph.Topic("a") == nil {
			t.Error("the topic is not in the View that Propose waited for")
		}
		waitStored(c, made.Index)
		id, digest := n.View().ClusterID, n.View().Digest()
		n.Kill()
		n.Start()
		if got := n.View().Digest(); got != digest {
			t.Errorf("digest right after the start is %v, want %v", got, digest)
		}
		c.WaitReady()
		if got := n.View().ClusterID; got != id {
			t.Errorf("cluster id after a restart is %s, want %s", got, id)
		}
	})
}

func TestEveryNodeAcceptsChangesAndReadsThem(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c := clustertest.New(t, 3)
		for i, n := range c.Nodes {
			name := string(rune('a' + i))
			mustPropose(t, n, create(name))
			if n.View().Graph.Topic(name) == nil {
				t.Errorf("%s does not read its own write", n.Name)
			}
		}
		for _, n := range c.Nodes {
			v, err := n.Read(t.Context())
			must(t, err)
			if got := v.Graph.Len(); got != 3 {
				t.Errorf("%s reads %d topics, want 3", n.Name, got)
			}
		}
	})
}

// A follower learns of a commit at once, not with the next heartbeat.
func TestForwardedChangeIsFast(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c := clustertest.New(t, 3)
		f := c.Follower()
		start := time.Now()
		const changes = 20
		for i := range changes {
			mustPropose(t, f, create(fmt.Sprint(i)))
		}
		// Virtual time passes only while every goroutine waits for a timer.
		if took := time.Since(start); took > changes*30*time.Millisecond {
			t.Errorf("%d changes through a follower took %v, want no wait for a timer", changes, took)
		}
	})
}

func TestStateRefusalReachesTheCallerOnEveryNode(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c := clustertest.New(t, 2)
		mustPropose(t, c.Nodes[0], create("a"))
		for _, n := range c.Nodes {
			_, err := n.Propose(t.Context(), create("a"), "test")
			var r *fsm.Refusal
			if !errors.As(err, &r) || r.Name != "a" {
				t.Errorf("%s: creating an existing topic = %v, want a refusal", n.Name, err)
			}
		}
	})
}

func TestChangeSucceedsSoonAfterTheLeaderDies(t *testing.T) {
	for _, timing := range []cluster.Timing{cluster.LAN, cluster.Fast} {
		bubble(t, func(t *testing.T) {
			c := clustertest.New(t, 3, func(cfg *cluster.Config) { cfg.Timing = timing })
			f := c.Follower()
			leader := c.Leader()
			start := time.Now()
			leader.Kill()
			mustPropose(t, f, create("a"))
			took := time.Since(start)
			t.Logf("election time-out %v: accepted after %v", timing.Election, took)
			if took > 5*timing.Election {
				t.Errorf("election time-out %v: accepted after %v", timing.Election, took)
			}
		})
	}
}

// Each change is applied at most once while leaders are cut off and elected.
func TestChangeIsAppliedAtMostOnceDuringElections(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c := clustertest.New(t, 3)
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		type outcome struct {
			name string
			err  error
		}
		outcomes := make(chan outcome)
		const workers, each = 6, 15
		for w := range workers {
			n := c.Nodes[w%3]
			go func() {
				for i := range each {
					name := fmt.Sprintf("%d-%d", w, i)
					_, err := n.Propose(ctx, create(name), "test")
					outcomes <- outcome{name, err}
				}
			}()
		}
		made, doubtful := map[string]bool{}, 0
		for got := range workers * each {
			o := <-outcomes
			var u *cluster.Unknown
			switch {
			case o.err == nil:
				made[o.name] = true
			case errors.As(o.err, &u): // an election took very long
				doubtful++
			case errors.As(o.err, new(*cluster.NoQuorum)): // the other workers have finished, so the cut was never healed
			default:
				t.Errorf("topic %s: %v", o.name, o.err) // a change that is applied twice would be refused
			}
			if got%30 == 10 {
				isolateLeader(c)
			}
			if got%30 == 20 {
				c.Network.HealAll()
			}
		}
		c.Network.HealAll()
		c.WaitReady()
		view, err := c.Nodes[0].Read(t.Context())
		must(t, err)
		for name := range made {
			if view.Graph.Topic(name) == nil {
				t.Errorf("topic %s was acknowledged but is missing", name)
			}
		}
		t.Logf("%d made, %d unknown", len(made), doubtful)
		if got := view.Graph.Len(); got < len(made) || got > len(made)+doubtful || doubtful > workers || len(made) < workers*each/2 {
			t.Errorf("%d topics, %d acknowledged, %d unknown", got, len(made), doubtful)
		}
		waitTopics(c, view.Graph.Len())
	})
}

func without(nodes []*clustertest.Node, one *clustertest.Node) []*clustertest.Node {
	return slices.DeleteFunc(slices.Clone(nodes), func(n *clustertest.Node) bool { return n == one })
}

func isolateLeader(c *clustertest.Cluster) {
	for _, n := range c.Nodes {
		if n.IsLeader() {
			c.Network.Isolate(n.Name, c.Names()...)
			return
		}
	}
}

// Without a quorum, reads and changes fail in time, with the number of reachable voters and the last leader.
func TestRequestsWithoutQuorumFailInTime(t *testing.T) {
	for _, timing := range []cluster.Timing{cluster.LAN, cluster.WAN} {
		bubble(t, func(t *testing.T) {
			c := clustertest.New(t, 3, func(cfg *cluster.Config) { cfg.Timing = timing })
			n, leader := c.Follower(), c.Leader()
			mustPropose(t, n, create("a"))
			clustertest.Kill(without(c.Nodes, n)...)
			bound := min(2*timing.Election+time.Second, 4750*time.Millisecond)
			check := func(what string, f func() error) {
				start := time.Now()
				err := f()
				// The follower takes up to two heartbeats to notice the loss.
				if took := time.Since(start); took > bound+2*timing.Election || took > 4900*time.Millisecond { // an HTTP client waits for 5 s
					t.Errorf("%s: took %v", what, took)
				}
				var q *cluster.NoQuorum
				if !errors.As(err, &q) {
					t.Fatalf("%s: %v, want no quorum", what, err)
				}
				if want := "no quorum: 1 of 3 voters reachable, 2 needed, last leader " + leader.Name; !strings.HasPrefix(q.Error(), want) {
					t.Errorf("%s:\n got %s\nwant %s", what, q, want)
				}
			}
			check("read", func() error { _, err := n.Read(t.Context()); return err })
			check("change", func() error { _, err := n.Propose(t.Context(), create("b"), "test"); return err })
			if n.View().Graph.Topic("a") == nil {
				t.Error("the local replica is gone")
			}
			if n.Ready() == nil {
				t.Error("Ready = nil without a leader, want an error")
			}
			for _, m := range n.Members(t.Context()) {
				if want := map[bool]string{true: "unreachable", false: m.Role}[m.ID != n.Name]; m.Role != want {
					t.Errorf("%s is %s, want %s", m.ID, m.Role, want)
				}
			}
		})
	}
}

// A change whose leader is isolated right after accepting it has an unknown outcome, which is reported in time.
func TestChangeAtAnIsolatedLeaderHasUnknownOutcome(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c := clustertest.New(t, 3)
		leader := c.Leader()
		c.Network.Isolate(leader.Name, c.Names()...)
		begun := time.Now()
		_, err := leader.Propose(t.Context(), create("a"), "test")
		var u *cluster.Unknown
		if !errors.As(err, &u) {
			t.Errorf("Propose = %v, want an unknown outcome", err)
		}
		if took := time.Since(begun); took > cluster.DefaultTimeout {
			t.Errorf("the error was reported too late, after %v", took)
		}
	})
}

// The error must name the attempt that may have taken effect. Naming a later attempt, which was never sent, would
// suggest that nothing happened.
func TestUnknownOutcomeNamesTheAttemptInDoubt(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c, disks := faultyCluster(t, 3)
		leader, follower := c.Leader(), c.Follower()
		disks[leader.Name].slow.Store(int64(50 * time.Millisecond))
		killed := make(chan struct{})
		time.AfterFunc(10*time.Millisecond, func() { leader.Kill(); close(killed) })
		ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
		defer cancel()
		_, err := follower.Propose(ctx, create("a"), "test")
		if !errors.As(err, new(*cluster.Unknown)) || !strings.Contains(err.Error(), "connection lost before the answer") {
			t.Errorf("got %v, want an unknown outcome because of the lost connection", err)
		}
		<-killed
	})
}

func TestReadSeesChangesMadeThroughOtherNodes(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c := clustertest.New(t, 3)
		for i := range 30 {
			name := fmt.Sprint(i)
			mustPropose(t, c.Nodes[i%3], create(name))
			v, err := c.Nodes[(i+1)%3].Read(t.Context())
			must(t, err)
			if v.Graph.Topic(name) == nil {
				t.Fatalf("Read does not see topic %s", name)
			}
		}
	})
}

// See BenchmarkPropose for the throughput of concurrent changes.
func TestConcurrentProposalsAllSucceed(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c := clustertest.New(t, 1)
		errs := make(chan error)
		const changes = 256
		for i := range changes {
			go func() {
				_, err := c.Nodes[0].Propose(t.Context(), create(fmt.Sprint(i)), "test")
				errs <- err
			}()
		}
		for range changes {
			if err := <-errs; err != nil {
				t.Error(err)
			}
		}
		waitTopics(c, changes)
	})
}

// must fails the test if err is not nil.
func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// waitFor waits until a condition holds.
func waitFor(c *clustertest.Cluster, what string, holds func() bool) {
	c.T.Helper()
	c.Wait(what, func() error {
		if !holds() {
			return errors.New("not yet")
		}
		return nil
	})
}

// waitRemoved waits until a node has learned of its removal.
func waitRemoved(c *clustertest.Cluster, n *clustertest.Node) {
	c.T.Helper()
	waitFor(c, n.Name+" to learn of its removal", func() bool { return n.Identity().State == logstore.Removed })
}

// waitNoProblems waits until none of the nodes reports a problem.
func waitNoProblems(c *clustertest.Cluster, nodes ...*clustertest.Node) {
	c.T.Helper()
	c.Wait("no problems", func() error {
		for _, n := range nodes {
			if p := n.Status(c.T.Context()).Problems; len(p) > 0 || n.Figures().Differs {
				return fmt.Errorf("%s: %q", n.Name, p)
			}
		}
		return nil
	})
}

// createTopics creates topics with the names 0 to count-1.
func createTopics(t *testing.T, n *clustertest.Node, count int) {
	t.Helper()
	for i := range count {
		mustPropose(t, n, create(fmt.Sprint(i)))
	}
}

func startAll(nodes ...*clustertest.Node) {
	for _, n := range nodes {
		n.Start()
	}
}
