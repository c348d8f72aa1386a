package manager

import (
	"context"
	"fmt"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"floe/cluster"
	"floe/cluster/clustertest"
	"floe/fsm"
	"floe/scripts/floetest/memnet"
	"floe/scripts/floetest/needs"
	"floe/scripts/floetest/virtual"
)

// countingNode counts a node's lease renewals, and adds absent non-voters to its view of the cluster.
type countingNode struct {
	Cluster
	absent   []fsm.Server
	renewals atomic.Int64
}

func (g *countingNode) View() *fsm.View { return g.enlarged(g.Cluster.View()) }

func (g *countingNode) Read(ctx context.Context) (*fsm.View, error) {
	v, err := g.Cluster.Read(ctx)
	if err != nil {
		return nil, err
	}
	return g.enlarged(v), nil
}

func (g *countingNode) enlarged(v *fsm.View) *fsm.View {
	larger := *v
	larger.Servers = slices.Concat(v.Servers, g.absent)
	return &larger
}

func (g *countingNode) Call(ctx context.Context, node, method string, body []byte) ([]byte, error) {
	if method == renewMethod {
		g.renewals.Add(1)
	}
	return g.Cluster.Call(ctx, node, method, body)
}

func TestNonVoterLeaseIsLongerInALargeCluster(t *testing.T) {
	needs.Time(t)
	for _, test := range []struct {
		nodes    int
		renewals int64 // in 10 s
		moved    time.Duration
	}{{5, 40, 1500 * time.Millisecond}, {largeCluster + 1, 10, 5 * time.Second}} {
		t.Run(fmt.Sprint(test.nodes, " nodes"), func(t *testing.T) {
			virtual.Test(t, func(t *testing.T) {
				t.Cleanup(func() { time.Sleep(time.Minute) }) // wait for memberlist's last probe
				c := clustertest.New(t, 3, inMemory)
				var absent []fsm.Server
				for i := len(c.Nodes); i < test.nodes; i++ {
					if i < 4 || needs.Soaking("long") {
						c.Add(func(cfg *cluster.Config) { cfg.NonVoter = true }, inMemory)
					} else {
						absent = append(absent, fsm.Server{ID: fmt.Sprintf("z%02d", i)})
					}
				}
				c.WaitReady()
				var g *countingNode
				var m *Manager
				for _, n := range c.Nodes {
					g = &countingNode{Cluster: n, absent: absent}
					m = New(Config{Cluster: g})
					go m.Run(t.Context())
					defer m.stop()
				}
				if _, err := c.Leader().Propose(t.Context(), fsm.RegisterApp{Name: "a:1", Node: g.ID()}, "test"); err != nil {
					t.Fatal(err)
				}
				time.Sleep(2 * time.Second)
				g.renewals.Store(0)
				if time.Sleep(10 * time.Second); g.renewals.Load() > test.renewals+1 || !m.lease.valid() {
					t.Errorf("%d renewals, and %v left of the lease", g.renewals.Load(), m.lease.left())
				}

				c.Network.Isolate(g.ID(), c.Names()...)
				began := time.Now()
				c.Wait("the app has moved", func() error {
					if a, _ := c.Leader().View().App("a:1"); a.Node == g.ID() {
						return fmt.Errorf("served by %s", a.Node)
					}
					return nil
				})
				if took := time.Since(began); took > test.moved || m.lease.valid() {
					t.Errorf("moved after %v, with %v left of the lease", took, m.lease.left())
				}
			})
		})
	}
}

func TestLeaderWaitsForLongLeasesAfterClusterShrinks(t *testing.T) {
	v := largeView()
	for i := range v.Members {
		v.Members[i].NonVoter = i != 10 // node 10 is about to be promoted
	}
	for node, want := range map[string]time.Duration{"000": 0, "010": 0, "011": longerLease, "050": longerLease} {
		if got := extraLease(v, node); got != want {
			t.Errorf("node %s: got %v, want %v", node, got, want)
		}
	}
	v.Servers = v.Servers[:largeCluster/2+1]
	if extraLease(v, "011") != 0 || extraWait(v, "011") <= longerLease || extraWait(v, "050") <= longerLease || extraWait(v, "000") != 0 {
		t.Error("after removals, want short new leases, but a long wait for non-voters and removed nodes")
	}
}

// renewingGroup renews a lease at a later index each time that it has returned a view.
type renewingGroup struct {
	Cluster
	lease *lease
	index uint64
}

func (g *renewingGroup) View() *fsm.View {
	v := &fsm.View{Index: g.index}
	g.index++
	g.lease.extend(time.Now().Add(time.Hour), g.index)
	return v
}

// A renewal wakes no session, so a session that took its view for outdated would keep its app on an old table.
func TestRenewalWhileASessionReadsItsInputsLeavesItCovered(t *testing.T) {
	m := &Manager{}
	m.cfg.Cluster = &renewingGroup{lease: &m.lease}
	m.lease.extend(time.Now().Add(time.Hour), 0)
	if in := newDriver(m, "a:1").inputs(); !in.covered {
		t.Errorf("the lease %+v does not cover the view at index %d", m.lease.state(), in.view.Index)
	}
}

func TestNodeThatIsOutReturnsToTheTablesOnlyOnceItHasStarted(t *testing.T) {
	for name, completes := range map[string]bool{"its start completes": true, "its start is aborted": false} {
		memnet.Run(t, name, func(t *testing.T) {
			g := newFakeNode(t)
			g.load(t, "mse|100|-1|topic:A")
			g.must(t, fsm.SetServing{Out: []string{"n1"}})
			const startTime = 10 * time.Second
			startEnd := time.Now().Add(startTime)
			serve(t, g, func(c *Config) {
				c.Lease = time.Second
				c.AwaitStart = func(context.Context) bool {
					time.Sleep(time.Until(startEnd))
					return completes
				}
			})

			time.Sleep(startTime - time.Second)
			if !g.View().Distribution.IsOut("n1") {
				t.Error("the node is back during its start")
			}
			time.Sleep(2 * time.Second)
			if isBack := !g.View().Distribution.IsOut("n1"); isBack != completes {
				t.Errorf("the node is back: %v", isBack)
			}
		})
	}
}

func TestStartingNodeThatIsNotOutKeepsItsLease(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		_, m := serveRoutes(t, func(c *Config) { c.AwaitStart = func(context.Context) bool { return false } })
		eventually(t, "a lease", m.lease.valid)
	})
}
