package manager

import (
	"testing"
	"time"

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
