package manager

import (
	"strings"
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
				if v.Routes.ProvisionalAt != 0 {
					return "--routes-file"
				}
				return ""
			}
		})
		isReported := func() bool {
			return strings.Contains(strings.Join(m.Findings().Problems(), "\n"), "until --routes-file is loaded")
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
		wantRoute(t, e2t, "seed:1")
		if !isReported() {
			t.Errorf("findings %v, want the awaited file", m.Findings())
		}

		g.load(t, "mse|100|-1|a:1")
		routed(t, e2t, 100, "a:1")
		if e2t.Lookup(12050, 1, "") == nil || isReported() {
			t.Errorf("the subscription has no route, or a problem remains: %v", m.Findings())
		}
	})
}
