package manager

import (
	"strings"
	"testing"

	"floe/fsm"
	"floe/routing/derive"
	"floe/scripts/floetest/memnet"
	"floe/scripts/rmrapp"
)

func TestProblemsNameEachUnreachableReceiverAsWithdrawnOrBlocking(t *testing.T) {
	g := newFakeNode(t)
	g.load(t, "mse|100|-1|loaded:1;withdrawn:1,up:1")
	g.must(t, fsm.SetProbed{Dead: []string{"withdrawn:1"}}, fsm.ChangeFacts{Changes: []derive.Change{
		{Kind: derive.Subscribe, SubID: 1, Endpoint: "derived:1"},
		{Kind: derive.Subscribe, SubID: 1, Endpoint: "up:1"},
		{Kind: derive.Subscribe, SubID: 2, Endpoint: "last:1"},
		{Kind: derive.AddRoute, Route: &derive.Route{MType: 101, SubID: -1, Groups: [][]string{{"manual:1"}}}},
		{Kind: derive.SetUnreachable, Endpoints: []string{"derived:1", "last:1", "loaded:1", "manual:1", "withdrawn:1"}},
	}})
	got := Problems(g.View())
	if len(got) != 2 || !strings.HasSuffix(got[0], "HOST:PORT: derived:1, last:1, withdrawn:1") ||
		!strings.HasSuffix(got[1], "(see floe routes show): loaded:1, manual:1") {
		t.Errorf("problems = %q, want loaded:1 and manual:1 as blocking, and the others as withdrawn", got)
	}
}

func TestWithdrawnAppIsOneProblem(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		g := newFakeNode(t)
		g.load(t, "mse|100|-1|a:1")
		m := serve(t, g)
		a := start(t, m.address)
		allCurrent(t, g, 1)
		g.must(t, addE2T(a.ID()), addE2T("passive:4560"))
		a.Close()
		eventually(t, "the app is a problem", func() bool { return len(m.Problems()) == 1 })
		if got := Problems(g.View()); len(got) != 1 || !strings.Contains(got[0], "RMR_RTG_SVC=-1") {
			t.Errorf("problems = %q, want the possible causes for the passive app", got)
		}
		g.must(t, fsm.ChangeFacts{Changes: []derive.Change{{Kind: derive.SetUnreachable, Endpoints: []string{a.ID(), "passive:4560"}}}})
		if got := append(Problems(g.View()), m.Problems()...); len(got) != 1 || !strings.Contains(got[0], "get no copies") {
			t.Errorf("problems = %q, want only the withdrawal", got)
		}
	})
}

func TestStatusNamesWhoAcknowledgesOnlyWhileItIsConnected(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		g := newFakeNode(t)
		g.load(t, "mse|100|-1|a:1")
		m := serve(t, g)
		a := start(t, "", func(c *rmrapp.Config) {
			c.Name = "x"
			c.Address = "10.0.0.5"
			c.Control = "127.0.0.1:4591"
		})

		g.must(t, fsm.ChangeListeners{Add: []string{a.ControlAddress()}})
		allCurrent(t, g, 1)
		if got := m.AllApps(t.Context())[0]; got.Source != "x:4591" || got.SourceIP != "10.0.0.5:4591" {
			t.Errorf("status = %+v, want the sources x:4591 and 10.0.0.5:4591", got)
		}

		a.Close()
		eventually(t, "the status has no source", func() bool { return m.Apps()[0].Source == "" })
	})
}
