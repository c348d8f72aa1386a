package manager

import (
	"encoding/json"
	"fmt"
	"strconv"
	"strings"
	"testing"
	"time"

	"floe/cluster"
	"floe/cluster/clustertest"
	"floe/fsm"
	"floe/scripts/floetest/memnet"
	"floe/scripts/rmrapp"
)

var _ Cluster = (*cluster.Node)(nil)

// Tests use the short lease if they wait for it to expire, and the long one if a node must keep its apps.
const (
	shortLease = time.Second
	longLease  = 3 * time.Second
)

// testCluster is three in-process nodes with a manager each.
type testCluster struct {
	*clustertest.Cluster
	t        *testing.T
	managers map[string]*testManager
	lease    time.Duration
}

// inMemory keeps a node's log off the disk, whose speed would dominate the test's duration.
func inMemory(c *cluster.Config) {
	c.Backend = (&clustertest.Disk{Delay: func() time.Duration { return 0 }}).Open
}

func newTestCluster(t *testing.T, lease time.Duration) *testCluster {
	t.Cleanup(func() { time.Sleep(time.Minute) }) // wait for memberlist's last probe
	c := &testCluster{lease: lease, Cluster: clustertest.New(t, 3, func(c *cluster.Config) { c.Timing = cluster.Fast }, inMemory), t: t, managers: map[string]*testManager{}}
	for _, n := range c.Nodes {
		c.serve(n)
	}
	return c
}

func (c *testCluster) serve(n *clustertest.Node) {
	m := serve(c.t, n, func(cfg *Config) { cfg.Lease = c.lease })
	c.managers[n.Name] = m
	n.SetAddresses(map[string][]string{Listener: {m.address}})
	eventually(c.t, "a lease at "+n.Name, func() bool { return !leaseholders(n.View())[n.Name] || m.lease.valid() })
}

func (c *testCluster) propose(op fsm.Op) fsm.Result {
	c.t.Helper()
	r, err := c.Leader().Propose(testContext(c.t), op, "")
	if err != nil {
		c.t.Fatal(err)
	}
	return r
}

func (c *testCluster) load(lines ...string) { c.t.Helper(); c.propose(change(c.t, lines...)) }

// running returns any running node.
func (c *testCluster) running() *clustertest.Node {
	for _, n := range c.Nodes {
		if n.Running() {
			return n
		}
	}
	return nil
}

// servedBy waits until n's replica shows that the app has acknowledged the latest table, and returns the app's node.
func (c *testCluster) servedBy(n *clustertest.Node, app string) string {
	c.t.Helper()
	var by string
	c.Wait("served", func() error {
		v := n.View()
		a, ok := v.App(app)
		if by = a.Node; !ok || a.Acked != v.TableVersion() {
			return fmt.Errorf("%+v, the table is at %d", a, v.TableVersion())
		}
		return nil
	})
	return by
}

// version returns the first part of a table id, and nodeOf the last.
func version(id string) (uint64, error) {
	text, _, _ := strings.Cut(id, ".")
	return strconv.ParseUint(text, 10, 64)
}

func nodeOf(id string) string { return id[strings.LastIndexByte(id, '.')+1:] }

// kill kills a node and its manager.
func (c *testCluster) kill(name string) {
	for _, n := range c.Nodes {
		if n.Name == name {
			n.Kill()
			c.managers[name].halt()
		}
	}
}

// The app gets the latest table without a new request, also if the dead node was the leader.
func TestAppOfDeadNodeIsTakenOver(t *testing.T) {
	for _, leader := range []bool{false, true} {
		memnet.Run(t, fmt.Sprintf("leader=%v", leader), func(t *testing.T) {
			c := newTestCluster(t, shortLease)
			c.load("mse|100|-1|a:1", "mme_ar|o:1|m1 m2")
			at := c.Follower()
			if leader {
				at = c.Leader()
			}
			a := start(t, c.managers[at.Name].address)
			routed(t, a, 100, "a:1")
			if by := c.servedBy(at, a.ID()); by != at.Name {
				t.Fatalf("requested from %s, but served by %s", at.Name, by)
			}
			asked := a.Stats().Asked
			began := time.Now()
			c.kill(at.Name)
			c.Leader()
			c.load("updatert|start", "mse|100|-1|a:2", "mme_del|m1")
			routed(t, a, 100, "a:2")
			within(t, "taken over", began, 2*time.Second)
			wait(t, a, "forgot a MEID", func(a *rmrapp.App) bool { return len(a.MEIDs()) == 1 })
			c.Wait("the replica shows the takeover", func() error { // this replica may lag behind the new node's
				if by := c.servedBy(c.running(), a.ID()); by == at.Name {
					return fmt.Errorf("served by %s", by)
				}
				return nil
			})
			if now := a.Stats().Asked; now != asked {
				t.Errorf("requests since the takeover = %d, want 0", now-asked)
			}
			checkNoOverlap(t, a)
		})
	}
}

// checkNoOverlap checks that table versions never decreased, and that no node pushed again after another one had.
func checkNoOverlap(t *testing.T, a *rmrapp.App) {
	t.Helper()
	noFaults(t, a)
	events := a.History()
	if err := rmrapp.CheckRising(events, version); err != nil {
		t.Error(err)
	}
	done := map[string]bool{}
	for i, e := range events {
		if i > 0 && nodeOf(e.ID) != nodeOf(events[i-1].ID) {
			done[nodeOf(events[i-1].ID)] = true
		}
		if done[nodeOf(e.ID)] {
			t.Errorf("%v: sent by a node that had already been replaced", e)
		}
	}
}

// The other nodes take over the isolated node's apps. After the partition heals, that node serves the apps that
// requested a table from it while it was isolated.
func TestIsolatedNodeRespondsButDoesNotPush(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		c := newTestCluster(t, shortLease)
		c.load("mse|100|-1|a:1")
		out := c.Follower()
		m := c.managers[out.Name]
		a := start(t, m.address)
		routed(t, a, 100, "a:1")
		c.servedBy(out, a.ID())
		c.Network.Isolate(out.Name, c.Names()...)
		// The other nodes must not take over while the isolated node may still push.
		takenOver := func() bool { app, _ := c.Leader().View().App(a.ID()); return app.Node != out.Name }
		c.Wait("the lease has expired", func() error {
			if takenOver() && m.lease.valid() {
				t.Fatal("taken over while the old node has its lease")
			}
			if m.lease.valid() {
				return fmt.Errorf("still valid")
			}
			return nil
		})
		eventually(t, "taken over", func() bool { return takenOver() })
		c.load("updatert|start", "mse|100|-1|a:2")
		routed(t, a, 100, "a:2")
		checkNoOverlap(t, a)
		before := m.Stats().Pushes
		b := start(t, m.address)
		routed(t, b, 100, "a:1") // the isolated node's last version
		c.Wait("one push, to answer one request", func() error {
			if got := m.Stats().Pushes; got != before+1 {
				return fmt.Errorf("%d", got-before)
			}
			return nil
		})
		c.Network.HealAll()
		routed(t, b, 100, "a:2")
		c.Wait("b is served by the node it asked", func() error {
			if by := c.servedBy(c.Leader(), b.ID()); by != out.Name {
				return fmt.Errorf("by %s", by)
			}
			return nil
		})
		c.Wait("the node is back", func() error {
			if v := c.Leader().View(); v.Distribution.IsOut(out.Name) {
				return fmt.Errorf("it is out")
			}
			return nil
		})
		if by := c.servedBy(c.Leader(), a.ID()); by == out.Name {
			t.Error("the app moved back to its first node")
		}
		noFaults(t, a, b)
	})
}

func TestLateTableFromPausedNodeIsOverwritten(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		c := newTestCluster(t, longLease)
		c.load("mse|100|-1|a:1")
		old, now := c.Nodes[0], c.Nodes[1]
		a := start(t, c.managers[old.Name].address)
		routed(t, a, 100, "a:1")
		c.servedBy(old, a.ID())
		app, _ := old.View().App(a.ID())
		c.propose(fsm.SetServing{Assign: []fsm.Assignment{{Name: app.Name, Serial: app.Serial, Node: now.Name}}})
		c.load("updatert|start", "mse|100|-1|a:2")
		routed(t, a, 100, "a:2")
		c.servedBy(now, a.ID())
		// The old node resumes after a pause in the middle of a push.
		m := c.managers[old.Name]
		late := newConn(m.Manager, dial(t, a.ControlAddress()))
		m.addConn(late)
		id := "1.1." + old.Name
		sendTable(t, late.nc, id, "newrt|start|"+id+"\nmse|100|-1|late:1\nnewrt|end|1\n")
		waitTable(t, a, id)
		routed(t, a, 100, "a:2")
		noFaults(t, a)
	})
}

func TestShutdownHandsAppsOverAtOnce(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		c := newTestCluster(t, longLease)
		c.load("mse|100|-1|a:1")
		for i, at := range []*clustertest.Node{c.Leader(), c.Follower()} {
			a := start(t, c.managers[at.Name].address)
			wait(t, a, "has a table", (*rmrapp.App).Ready)
			c.servedBy(at, a.ID())
			c.managers[at.Name].Shutdown(testContext(t))
			c.Wait("handed over", func() error {
				if app, _ := at.View().App(a.ID()); app.Node == at.Name || !at.View().Distribution.IsOut(at.Name) {
					return fmt.Errorf("served by %s still, out: %v", app.Node, at.View().Distribution.Out)
				}
				return nil
			})
			c.load("updatert|start", fmt.Sprintf("mse|100|-1|b:%d", i+1))
			routed(t, a, 100, fmt.Sprintf("b:%d", i+1))
			c.serve(at)
			c.Wait("it is back", func() error {
				if out := at.View().Distribution.Out; len(out) > 0 {
					return fmt.Errorf("out: %v", out)
				}
				return nil
			})
			checkNoOverlap(t, a)
		}
	})
}

func TestAllAppsListsEveryNodeAndFlagsUnreachableOnes(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		c := newTestCluster(t, longLease)
		c.load("mse|100|-1|a:1")
		var apps []*rmrapp.App
		for _, n := range c.Nodes {
			a := start(t, c.managers[n.Name].address)
			routed(t, a, 100, "a:1")
			apps = append(apps, a)
		}
		for i, n := range c.Nodes {
			if by := c.servedBy(n, apps[i].ID()); by != n.Name {
				t.Errorf("%d is served by %s", i, by)
			}
			c.servedBy(c.Nodes[0], apps[i].ID()) // AllApps below runs on this node and uses its replica
		}
		m := c.managers[c.Nodes[0].Name]
		var list []AppStatus
		c.Wait("each node reports its app", func() error {
			if list = m.AllApps(testContext(t)); len(list) != 3 {
				return fmt.Errorf("%+v", list)
			}
			for _, st := range list {
				if st.VersionSent == 0 || st.VersionSent != st.VersionAcked || st.Error != "" || st.Address == "" || st.AgeSeconds < 0 {
					return fmt.Errorf("unexpected app status: %+v", st)
				}
			}
			return nil
		})
		b, err := json.Marshal(list[0])
		for _, field := range []string{`"name"`, `"address"`, `"node"`, `"version_sent"`, `"version_acked"`, `"age_seconds"`, `"error"`} {
			if err != nil || !strings.Contains(string(b), field) {
				t.Errorf("%s lacks %s", b, field)
			}
		}
		c.Network.Isolate(c.Nodes[2].Name, c.Names()...)
		c.Wait("only the isolated node's app has an error", func() error {
			for _, st := range m.AllApps(testContext(t)) {
				if lost := st.Node == c.Nodes[2].Name; lost != strings.Contains(st.Error, "does not answer") {
					return fmt.Errorf("unexpected app status: %+v", st)
				}
			}
			return nil
		})
	})
}
