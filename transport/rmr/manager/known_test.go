package manager

import (
	"testing"
	"time"

	"floe/fsm"
	"floe/routing/derive"
	"floe/scripts/floetest/memnet"
	"floe/scripts/rmrapp"
)

func TestReturnedXAppWithAForgottenSubscriptionIsNamedUntilItRegisters(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		g := newFakeNode(t)
		g.load(t, "mse|100|-1|a:1")
		m := serve(t, g)
		const endpoint = "127.0.0.1:4560"
		xapp := derive.XApp{Name: "x", Instances: []derive.Instance{{IP: "127.0.0.1", Port: 4560}}}
		g.must(t, inventory(
			derive.Change{Kind: derive.PutXApps, XApps: []derive.XApp{xapp}},
			derive.Change{Kind: derive.Subscribe, SubID: 1, Endpoint: endpoint},
			derive.Change{Kind: derive.Forget, Endpoint: endpoint}))
		time.Sleep(time.Second)
		wantWarning(t, m, "")
		start(t, m.address) // another app
		time.Sleep(time.Second)
		wantWarning(t, m, "")
		start(t, m.address, func(c *rmrapp.Config) { c.Listen = endpoint })
		time.Sleep(time.Second)
		wantWarning(t, m, "register or subscribe again: "+endpoint)
		g.must(t, inventory(derive.Change{Kind: derive.Register, Endpoint: endpoint}))
		wantWarning(t, m, "")
	})
}

func knownOnly(cfg *Config) { cfg.KnownOnly = true }

// cutOffReplica cuts off the older of two replicas of a known app, and returns it with a function that ends the cut.
func cutOffReplica(t *testing.T, g *fakeNode, m *testManager) (*rmrapp.App, func()) {
	g.must(t, addE2T("kpi:4560"))
	older := startServed(t, m.address, onHost(t, "kpi", "10.0.0.1"))
	startServed(t, m.address, onHost(t, "kpi", "10.0.0.2"))

	heal := memnet.Of(t).Blackhole(older.ControlAddress())
	older.DropConnections()
	return older, heal
}

func TestKnownOnlySparesASeedFileAtAForgottenReplicasAddress(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		g := newFakeNode(t)
		g.load(t, "mse|100|-1|a:1")
		m := serve(t, g, knownOnly)
		older, heal := cutOffReplica(t, g, m)
		older.Close()
		time.Sleep(time.Minute)
		vanished, _ := g.View().App("kpi:4560@10.0.0.1:4561")
		g.must(t, fsm.ForgetApps{Apps: []fsm.AppRef{refOf(vanished)}})
		time.Sleep(time.Minute)

		successor := start(t, m.address, onHost(t, "rc", "10.0.0.1"), seeded)
		heal()
		time.Sleep(time.Minute)
		wantRoute(t, successor, "seed:1")
		wantStates(t, m, "kpi:4560 current")
	})
}

func TestKnownOnlyKeepsAReplicaThatIsCutOff(t *testing.T) {
	for name, c := range map[string]struct {
		outlived bool
		cut      time.Duration
	}{
		"short cut": {outlived: true, cut: 5 * time.Second},
		"long cut":  {outlived: true, cut: 10 * time.Minute},
		"no change": {cut: time.Minute},
	} {
		memnet.Run(t, name, func(t *testing.T) {
			g := newFakeNode(t)
			g.load(t, "mse|100|-1|a:1")
			older, heal := cutOffReplica(t, g, serve(t, g, knownOnly))
			if c.outlived {
				g.load(t, "mse|100|-1|b:1")
			}
			time.Sleep(c.cut)

			heal()
			time.Sleep(time.Minute)
			g.load(t, "mse|100|-1|c:1")
			routed(t, older, 100, "c:1")
		})
	}
}
