package manager

import (
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"floe/fsm"
	"floe/routing/derive"
	"floe/scripts/floetest/memnet"
	"floe/scripts/rmrapp"
)

func TestAppKeepsItsSeedFileWhileAFileWithRoutesIsAwaited(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		g := newFakeNode(t)
		m := serve(t, g, func(c *Config) {
			c.AwaitedFile = func(v *fsm.View) string {
				if v.Routes.Provisional() {
					return "--routes-file"
				}
				return ""
			}
		})
		isReported := func() bool {
			return strings.Contains(strings.Join(m.Findings().Problems(), "\n"), "get no table")
		}
		e2t := startServed(t, m.address, onHost(t, "e2term", "10.0.0.1"), seeded)
		g.load(t, "updatert|start", "mme_ar|o:1|m1")
		wait(t, e2t, "has the map", func(a *rmrapp.App) bool { return a.MEIDs()["m1"] == "o:1" })
		if isReported() {
			t.Error("a problem is reported before there are routes to hold back")
		}

		g.must(t, addE2T("e2term:4560"), inventory(derive.Change{Kind: derive.Subscribe, SubID: 1, Endpoint: "x:1"}))
		m.AwaitE2Ts(testContext(t), g.View().TableVersion())
		time.Sleep(time.Minute)
		g.load(t, "updatert|start", "mme_ar|o:2|m1")
		wait(t, e2t, "has the new owner", func(a *rmrapp.App) bool { return a.MEIDs()["m1"] == "o:2" })
		time.Sleep(time.Minute)
		wantRoute(t, e2t, "seed:1")
		if !strings.Contains(strings.Join(m.Findings().Problems(), "\n"), "until --routes-file is loaded") {
			t.Errorf("findings %v, want the awaited file", m.Findings())
		}

		g.load(t, "mse|100|-1|a:1")
		routed(t, e2t, 100, "a:1")
		if e2t.Lookup(12050, 1, "") == nil || isReported() {
			t.Errorf("the subscription has no route, or a problem remains: %v", m.Findings())
		}
	})
}

func TestAppGetsTheTableWhenAWaitEndsWithoutAChangeOfTheRoutes(t *testing.T) {
	subscription := derive.Change{Kind: derive.Subscribe, SubID: 1, Endpoint: "x:1"}
	for name, meids := range map[string][]string{"no MEIDs": nil, "MEIDs": {"m1"}} {
		memnet.Run(t, name, func(t *testing.T) {
			g := newFakeNode(t)
			var ended atomic.Bool
			m := serve(t, g, func(c *Config) {
				c.AwaitedFile = func(v *fsm.View) string {
					if v.Routes.Provisional() && !ended.Load() {
						return "--routes-file"
					}
					return ""
				}
			})
			g.must(t, inventory(derive.Change{Kind: derive.PutE2T, E2T: "e2term:4560", RANs: meids}, subscription))
			a := startServed(t, m.address)
			if len(a.MEIDs()) != len(meids) || a.Lookup(12050, 1, "") != nil {
				t.Errorf("during the wait: MEIDs %v and route %v, want only %v", a.MEIDs(), a.Lookup(12050, 1, ""), meids)
			}
			if m.Apps()[0].VersionAcked >= g.View().TableVersion() {
				t.Error("an app without the routes counts as current")
			}

			ended.Store(true)
			g.must(t, fsm.Barrier{})
			wait(t, a, "has the subscription's route", func(a *rmrapp.App) bool { return a.Lookup(12050, 1, "") != nil })
		})
	}
}

func TestSendingProvisionalRoutesEstablishesThemWithoutAnAcknowledgement(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		g := newFakeNode(t)
		m := serve(t, g)
		g.load(t, "updatert|start", "mme_ar|o:1|m1")
		mapOnly := startServed(t, m.address)
		mapOnly.Close()
		time.Sleep(time.Second)
		g.must(t, inventory(derive.Change{Kind: derive.Subscribe, SubID: 1, Endpoint: "x:1"}))
		time.Sleep(time.Minute)
		if g.View().Routes.Established() {
			t.Fatal("the routes are established, although no app has got them")
		}

		g.setQuorum(false)
		a := start(t, m.address)
		a.SetAnswer(rmrapp.Silent)
		wait(t, a, "has the subscription's route", func(a *rmrapp.App) bool { return a.Lookup(12050, 1, "") != nil })
		a.Close()
		time.Sleep(time.Minute)
		g.setQuorum(true)
		eventually(t, "the routes are established", func() bool { return g.View().Routes.Established() })
	})
}

func TestManagerStopsWhileSentRoutesCannotBeCommitted(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		g := newFakeNode(t)
		m := serve(t, g)
		g.must(t, inventory(derive.Change{Kind: derive.Subscribe, SubID: 1, Endpoint: "x:1"}))
		g.setQuorum(false)
		if a := startServed(t, m.address); a.Lookup(12050, 1, "") == nil {
			t.Error("the app has no table without a quorum")
		}

		ctx := testContext(t)
		m.Shutdown(ctx)
		if ctx.Err() != nil {
			t.Error("the shutdown waited for a quorum")
		}
	})
}

func TestSnapshotOfAnEmptyTableDiffersFromOneOfOnlyMEIDs(t *testing.T) {
	g := newFakeNode(t)
	g.load(t, "updatert|start", "mme_ar|o:1|m1")
	withTable := *g.View()
	withTable.Routes.MapOnly = false

	if newSnapshot(newSnapshot(nil, g.View(), "n1"), &withTable, "n1").mapOnly {
		t.Error("the earlier snapshot was kept")
	}
}
