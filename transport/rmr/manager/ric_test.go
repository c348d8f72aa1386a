package manager

import (
	"context"
	"fmt"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"floe/fsm"
	"floe/routing/derive"
	"floe/scripts/floetest/memnet"
	"floe/scripts/rmrapp"
)

func inventory(changes ...derive.Change) fsm.Op { return fsm.ChangeFacts{Changes: changes} }
func addE2T(endpoint string) fsm.Op {
	return inventory(derive.Change{Kind: derive.PutE2T, E2T: endpoint})
}

func seeded(c *rmrapp.Config) { c.Seed = "newrt|start\nmse|100|-1|seed:1\nnewrt|end\n" }

func wantWarning(t *testing.T, m *testManager, want string) {
	t.Helper()
	if got := strings.Join(m.Warnings(), "\n"); !strings.HasSuffix(got, want) || want == "" && got != "" {
		t.Errorf("warnings %q, want %q", got, want)
	}
}

// timeSubscription returns how long AwaitE2Ts takes for a new subscription, after which e2ts must have its route.
func timeSubscription(t *testing.T, m *testManager, e2ts ...*rmrapp.App) time.Duration {
	t.Helper()
	id := int32(m.cfg.Cluster.View().Index)
	r, err := m.cfg.Cluster.Propose(t.Context(), inventory(derive.Change{Kind: derive.Subscribe, SubID: id, Endpoint: "x:1"}), "")
	if err != nil {
		t.Fatal(err)
	}
	began := time.Now()
	m.AwaitE2Ts(t.Context(), r.Version)
	for i, a := range e2ts {
		if a.Lookup(12050, id, "") == nil {
			t.Fatalf("E2T %d has no route for subscription %d after %v: %v", i, id, time.Since(began), a.History())
		}
	}
	return time.Since(began)
}

func TestSubscriptionsInARowReachE2TsOnAllNodes(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		c := newTestCluster(t, longLease)
		c.load("mse|100|-1|a:1")
		var e2ts []*rmrapp.App
		for _, n := range c.Nodes {
			a := start(t, c.managers[n.Name].address)
			c.servedBy(n, a.ID())
			c.propose(addE2T(a.ID()))
			e2ts = append(e2ts, a)
		}
		time.Sleep(time.Second)
		for i := range 40 {
			timeSubscription(t, c.managers[c.Nodes[i%3].Name], e2ts...)
		}
	})
}

func TestSlowE2TDelaysOneSubscriptionAndOtherAppsNone(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		g := newFakeNode(t)
		g.load(t, "mse|100|-1|a:1")
		m := serve(t, g)
		good, slow, dead, xapp := start(t, m.address), start(t, m.address), start(t, m.address), start(t, m.address)
		g.must(t, addE2T(good.ID()), addE2T(slow.ID()), addE2T(dead.ID()))
		time.Sleep(time.Second)
		dead.Close()
		xapp.Pause(true)
		for range 2 {
			time.Sleep(time.Second)
			if took := timeSubscription(t, m, good, slow) + timeSubscription(t, m, good, slow); took != 0 {
				t.Errorf("two subscriptions in a row waited %v", took)
			}
			slow.Pause(true)
			for i := range 3 { // it acknowledges each table, but late
				if took := timeSubscription(t, m, good); (took > 0) != (i == 0) || took > maxAwait {
					t.Errorf("subscription %d waited %v", i, took)
				}
				before := len(slow.History())
				for range 4 {
					time.Sleep(time.Second)
					slow.Pause(false)
					time.Sleep(time.Millisecond)
					slow.Pause(true)
				}
				if extra := len(slow.History()) - before - 1; extra != max(1-i, 0) {
					t.Errorf("%d extra tables after subscription %d", extra, i)
				}
			}
			slow.Pause(false)
			timeSubscription(t, m, good) // acknowledged promptly
		}
	})
}

func TestSubscriptionAwaitsE2TThatRequestedUnderAnotherName(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		g := newFakeNode(t)
		g.load(t, "mse|100|-1|a:1")
		const control = "127.0.0.1:4591"
		m := serve(t, g, func(c *Config) {
			dial := c.Dial
			c.Dial = func(ctx context.Context, network, _ string) (net.Conn, error) { return dial(ctx, network, control) }
		})
		a := start(t, m.address, func(c *rmrapp.Config) { c.Control = control })
		g.must(t, addE2T("service:38000"))
		time.Sleep(10 * time.Second)
		if took := timeSubscription(t, m, a) + timeSubscription(t, m, a); took != 0 {
			t.Errorf("waited %v", took)
		}
		if got := m.Apps()[1]; got.Alias != a.ID() {
			t.Errorf("status = %+v, want the alias %s", got, a.ID())
		}
	})
}

func TestSubscriptionsInARowReachE2TThatAcknowledgesNoDelta(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		g := newFakeNode(t)
		g.load(t, "mse|100|-1|a:1")
		m := serve(t, g)
		a := start(t, m.address, func(c *rmrapp.Config) { c.NoDeltaAck = true })
		g.must(t, addE2T(a.ID()))
		time.Sleep(time.Second)
		for range 3 {
			timeSubscription(t, m, a)
		}
	})
}

func TestEveryNodeThatServesAnAppIsAwaited(t *testing.T) {
	g := &callCounter{fakeNode: newFakeCluster(t, 2)}
	g.must(t, fsm.RegisterApp{Name: "a:1", Node: "n1"}, fsm.RegisterApp{Name: "b:1", Node: "n2"})
	m := New(Config{Cluster: g})
	m.await(t.Context(), g.View(), awaitRequest{Apps: []string{"a:1", "b:1", "unknown:1"}})
	m.stop()
	if got := int(g.calls.Load()); got != 2 {
		t.Errorf("%d nodes were called, want 2", got)
	}
}

type callCounter struct {
	*fakeNode
	calls atomic.Int32
}

func (g *callCounter) Call(context.Context, string, string, []byte) ([]byte, error) {
	g.calls.Add(1)
	return nil, nil
}

func TestStandbySendsNothingAndEndsWithFullTables(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		g := newFakeNode(t)
		g.must(t, fsm.SetStandby{On: true})
		g.load(t, "mse|100|-1|a:1")
		m := serve(t, g)
		apps := []*rmrapp.App{start(t, m.address), start(t, "")}
		g.must(t, fsm.ChangeListeners{Add: []string{apps[1].ControlAddress()}})
		for round := range 2 {
			g.must(t, fsm.SetStandby{On: true})
			before, to := m.Stats().Pushes, fmt.Sprint("b:", round+1)
			g.load(t, "updatert|start", "mse|101|-1|"+to)
			time.Sleep(10*time.Second + time.Millisecond)
			if s := m.Stats(); s.Pushes != before || round == 0 && s.Connections > 0 {
				t.Errorf("in standby: %+v", s)
			}
			if problems, state := Problems(g.View()), m.AllApps(t.Context())[0].State; len(problems) > 0 || state != "standby" {
				t.Errorf("in standby: problems %q, state %s", problems, state)
			}
			wantWarning(t, m, "floe routes standby off")
			g.must(t, fsm.SetStandby{})
			time.Sleep(time.Second)
			for _, a := range apps {
				if routeOf(a, 101) != to || kindOf(a).String() != "newrt" {
					t.Errorf("round %d: route to %q from a %v", round, routeOf(a, 101), kindOf(a))
				}
			}
			time.Sleep(time.Minute)
			wantWarning(t, m, "")
		}
	})
}

func TestKnownOnlyLeavesUnregisteredAppsOnTheirSeeds(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		g := newFakeNode(t)
		g.load(t, "mse|100|-1|a:1")
		m := serve(t, g, func(c *Config) { c.KnownOnly = true })
		a := start(t, m.address, seeded, func(c *rmrapp.Config) { c.Name = "pod" })
		routed(t, start(t, m.address, func(c *rmrapp.Config) { c.Name = "service-ricplt-alarmmanager-rmr" }), 100, "a:1")
		for _, step := range [][2]fsm.Op{
			{addE2T(a.DataAddress()), inventory(derive.Change{Kind: derive.SetE2Ts})},
			{fsm.ChangeListeners{Add: []string{a.ControlAddress()}}, fsm.ChangeListeners{Remove: []string{a.ControlAddress()}}},
		} {
			time.Sleep(15 * time.Second)
			if _, registered := g.View().App(a.ID()); registered || routeOf(a, 100) != "seed:1" {
				t.Fatalf("registered: %v, route to %q", registered, routeOf(a, 100))
			}
			g.must(t, step[0])
			routed(t, a, 100, "a:1")
			g.must(t, step[1])
			if err := a.Restart(); err != nil {
				t.Fatal(err)
			}
		}
	})
}

func TestUnregisteredAppThatIsServedIsNamedInARIC(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		g := newFakeNode(t)
		g.load(t, "mse|100|-1|a:1")
		m := serve(t, g)
		a := start(t, m.address, seeded)
		routed(t, a, 100, "a:1")
		wantWarning(t, m, "")
		g.must(t, configureRIC)
		wantWarning(t, m, "restart them with RMR_RTG_SVC=-1 to keep those files: "+a.ID())
		for _, op := range []fsm.Op{addE2T(a.ID()), inventory(derive.Change{Kind: derive.SetE2Ts}), addE2T("other:1")} {
			g.must(t, op) // a process that was registered once does not depend on its seed file
			time.Sleep(time.Second)
			wantWarning(t, m, "")
		}
		if err := a.Restart(); err != nil {
			t.Fatal(err)
		}
		g.must(t, inventory(derive.Change{Kind: derive.Subscribe, Endpoint: "x:1"}, derive.Change{Kind: derive.Forget, Endpoint: "x:1"}))
		subscribe := derive.Change{Kind: derive.Subscribe, SubID: 1, Endpoint: a.ID()}
		g.must(t, inventory(subscribe, derive.Change{Kind: derive.Unsubscribe, SubID: 1, Endpoint: a.ID()}))
		time.Sleep(time.Second)
		g.must(t, addE2T("other:2"))
		time.Sleep(time.Second)
		wantWarning(t, m, "keep those files: "+a.ID())
		for ref := range m.undeployed.Range {
			t.Errorf("%v is remembered after its restart", ref)
		}
		g.must(t, inventory(subscribe, derive.Change{Kind: derive.Forget, Endpoint: a.ID()}))
		wantWarning(t, m, "")
	})
}

func TestAppIsExpectedUnlessItIsUndeployedAndDisconnected(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		g := newFakeNode(t)
		g.load(t, "mse|100|-1|a:1")
		m := serve(t, g)
		a, unregistered := start(t, m.address), start(t, m.address)
		routed(t, a, 100, "a:1")
		routed(t, unregistered, 100, "a:1")
		expect := func(when string, want int) {
			t.Helper()
			time.Sleep(5 * time.Second)
			if got := m.ExpectedApps(); len(got) != want || len(m.Apps()) != 2 {
				t.Errorf("%s: got %+v of %d apps, want %d of 2", when, got, len(m.Apps()), want)
			}
		}
		unregistered.Close()
		g.must(t, addE2T(a.ID()))
		expect("deployed", 2)
		g.must(t, inventory(derive.Change{Kind: derive.SetE2Ts}))
		expect("undeployed but running", 2)
		a.Close()
		expect("undeployed and stopped", 1)
		g.must(t, addE2T(a.ID()))
		expect("deployed but stopped", 2)
	})
}

func TestReachableAcceptsAConnectionOrAnyOpenPort(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		g := newFakeNode(t)
		g.load(t, "mse|100|-1|a:1")
		m := serve(t, g)
		served, stranger := start(t, m.address), start(t, "")
		_, _ = served.RefuseControl(true), served.RefuseData(true) // closing cannot fail
		for _, a := range []*rmrapp.App{served, stranger} {
			for _, want := range []bool{true, false} {
				time.Sleep(time.Second)
				if m.Reachable(t.Context(), a.ID()) != want {
					t.Errorf("Reachable(%s) = %v", a.ID(), !want)
				}
				if got := m.Connected(t.Context())[a.ID()]; got != (want && a == served) {
					t.Errorf("Connected[%s] = %v", a.ID(), got)
				}
				a.Close()
			}
		}
	})
}

func TestAppThatMissedDeletionsLosesTheMEIDsOrIsNamed(t *testing.T) {
	for _, c := range []struct {
		deleted      int
		served, kept bool
	}{{10, false, false}, {10_001, true, false}, {10_001, false, true}} {
		memnet.Run(t, fmt.Sprintf("%+v", c), func(t *testing.T) {
			g, a := newFakeNode(t), start(t, "")
			var rans []string
			for i := range c.deleted {
				rans = append(rans, fmt.Sprint("g", i))
			}
			g.load(t, "mse|100|-1|a:1")
			listen := fsm.ChangeListeners{Add: []string{a.ControlAddress()}}
			g.must(t, listen, inventory(derive.Change{Kind: derive.Associate, E2T: "e:1", RANs: rans}))
			m := serve(t, g)
			routed(t, a, 100, "a:1")
			m.halt()
			if !c.served {
				g.must(t, fsm.ChangeListeners{Remove: listen.Add})
			}
			g.must(t, inventory(derive.Change{Kind: derive.SetE2Ts}))
			g.Skip(20_000)
			g.must(t, fsm.AckApps{}, listen)
			m = serve(t, g)
			time.Sleep(10 * time.Second)
			if c.kept {
				wantWarning(t, m, "dialed them: "+a.ControlAddress())
				a.Close()
				time.Sleep(time.Second)
				if err := a.Restart(); err != nil {
					t.Fatal(err)
				}
				routed(t, a, 100, "a:1")
			}
			wantWarning(t, m, "")
			if n := len(a.MEIDs()); n > 0 {
				t.Errorf("the app keeps %d deleted MEIDs", n)
			}
		})
	}
}

func TestUnreachableAppOfTheRICIsAProblemExceptInStandby(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		g := newFakeNode(t)
		g.load(t, "mse|100|-1|a:1")
		m := serve(t, g)
		a := start(t, m.address)
		g.must(t, addE2T(a.ID()))
		for i, step := range []func(){func() {}, a.Close, func() { g.must(t, standbyOn) }} {
			step()
			if time.Sleep(time.Second); len(m.Problems()) != i%2 {
				t.Errorf("step %d: %q", i, m.Problems())
			}
		}
	})
}
