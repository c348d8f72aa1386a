package manager

import (
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"floe/fsm"
	"floe/scripts/floetest/memnet"
	"floe/scripts/rmrapp"
)

func TestRegistrationKeepsAnEarlierProcessAtAnotherIPAddress(t *testing.T) {
	earlier := fsm.App{Name: "kpi:4560", Control: []string{"10.0.0.1:4561", "kpi:4561"}, Node: "n2", Asked: 5}
	replica := fsm.RegisterApp{Name: "kpi:4560@10.0.0.1:4561", Control: []string{"10.0.0.1:4561"}, Node: "n2"}
	for name, test := range map[string]struct {
		change func(*fsm.View, *pending)
		keeps  bool
	}{
		"another address":      {func(*fsm.View, *pending) {}, true},
		"no earlier process":   {change: func(v *fsm.View, _ *pending) { v.Apps = nil }},
		"another control port": {change: func(_ *fsm.View, p *pending) { p.Control = []string{"10.0.0.1:4571"} }},
		"only a host name":     {change: func(v *fsm.View, _ *pending) { v.Apps[0].Control = []string{"pod:4561"} }},
		"a listen-only app":    {change: func(v *fsm.View, _ *pending) { v.Apps[0].Dialed = true }},
		"it has yielded":       {change: func(_ *fsm.View, p *pending) { p.yielded = true }},
		"it is a replica":      {change: func(v *fsm.View, _ *pending) { v.Apps = append(v.Apps, fsm.App{Name: replica.Name}) }},
		"a listener is there":  {change: func(v *fsm.View, _ *pending) { v.Listeners = replica.Control }},
		"no room": {change: func(v *fsm.View, _ *pending) {
			v.Apps = append(make([]fsm.App, fsm.MaxApps-1), earlier)
		}},
	} {
		v := &fsm.View{Apps: []fsm.App{earlier}}
		p := pending{Name: "kpi:4560", Control: []string{"10.0.0.2:4561", "kpi:4561"}, Time: 7}
		test.change(v, &p)

		own := fsm.RegisterApp{Name: p.Name, Control: p.Control, Node: "n1", Time: 7}
		var want fsm.Op = own
		if test.keeps {
			want = fsm.UpdateApps{Register: []fsm.RegisterApp{replica, own}}
		}
		if diff := cmp.Diff(want, p.op(v, "n1")); diff != "" {
			t.Errorf("%s: (-want +got)\n%s", name, diff)
		}
	}
}

// startNamesakeInFailover starts an app whose name a dead node's app has, at 10.0.0.1.
func startNamesakeInFailover(t *testing.T) (*fakeNode, *testManager) {
	g := newFakeNode(t)
	g.load(t, "mse|100|-1|a:1")
	g.must(t, fsm.RegisterApp{Name: "kpi:4560", Node: "dead", Control: []string{"10.0.0.1:4561"}, Time: 1})
	m := serve(t, g, func(c *Config) { c.Lease = time.Second })
	startServed(t, m.address, onHost(t, "kpi", "10.0.0.2"))
	return g, m
}

func TestReplicaThatStartsInAFailoverLeavesItsSiblingServed(t *testing.T) {
	for name, answer := range map[string]rmrapp.Answer{"it acknowledges": rmrapp.Honest, "it is mute": rmrapp.Silent} {
		memnet.Run(t, name, func(t *testing.T) {
			sibling := start(t, "", onHost(t, "kpi", "10.0.0.1"))
			sibling.SetAnswer(answer)
			g, _ := startNamesakeInFailover(t)

			time.Sleep(time.Minute)
			g.load(t, "mse|100|-1|b:1")
			routed(t, sibling, 100, "b:1")
		})
	}
}

func TestSiblingThatHasAcknowledgedOutlastsALaterCut(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		sibling := start(t, "", onHost(t, "kpi", "10.0.0.1"))
		g, _ := startNamesakeInFailover(t)
		heal := memnet.Of(t).Blackhole(sibling.ControlAddress())
		sibling.DropConnections()
		g.load(t, "mse|100|-1|b:1")
		time.Sleep(time.Minute)

		heal()
		time.Sleep(time.Minute)
		wantRoute(t, sibling, "b:1")
	})
}

func TestAppThatRestartsElsewhereKeepsOneRecord(t *testing.T) {
	for name, vanished := range map[string]bool{"its host refuses": false, "its host has vanished": true} {
		memnet.Run(t, name, func(t *testing.T) {
			if vanished {
				memnet.Of(t).Blackhole("10.0.0.1:4561")
			}
			_, m := startNamesakeInFailover(t)
			wantStates(t, m, "kpi:4560 current")
		})
	}
}

func TestPresumedReplicaHasNoStandIn(t *testing.T) {
	for name, change := range map[string]func(*rmrapp.Config){"passive": func(*rmrapp.Config) {}, "on a seed file": seeded} {
		memnet.Run(t, name, func(t *testing.T) {
			successor := start(t, "", onHost(t, "rc", "10.0.0.1"), change)
			g, m := startNamesakeInFailover(t)
			wantStates(t, m, "kpi:4560 current")

			g.load(t, "mse|100|-1|b:1")
			time.Sleep(time.Minute)
			if route := routeOf(successor, 100); route == "b:1" {
				t.Error("the process of another name gets the changes")
			}
		})
	}
}

func TestOnlyAReplicaWithoutAnySignOfLifeIsPresumed(t *testing.T) {
	const replica = "kpi:4560@10.0.0.1:4561"
	for _, test := range []struct {
		app  fsm.App
		want bool
	}{
		{app: fsm.App{Name: replica}, want: true},
		{app: fsm.App{Name: replica, Asked: 1}},
		{app: fsm.App{Name: replica, Acked: 1}},
		{app: fsm.App{Name: "kpi:4560"}},
	} {
		if got := isPresumed(test.app); got != test.want {
			t.Errorf("%+v: got %t", test.app, got)
		}
	}
}

// The tombstones have waited for the record that a presumed replica continues.
func TestPresumedReplicaIsNotSaidToHoldDeletedMEIDs(t *testing.T) {
	for asked, want := range map[int64]bool{0: false, 1: true} {
		v := &fsm.View{Routes: fsm.Routes{FirstPruned: 1}}
		s := &session{cfg: &Config{}}
		s.takeOver(&inputs{view: v, app: fsm.App{Name: "kpi:4560@10.0.0.1:4561", Serial: 2, Asked: asked}})
		if s.status.mayHoldDeleted != want {
			t.Errorf("Asked = %d: mayHoldDeleted = %t", asked, !want)
		}
	}
}

func TestRegistrationKnowsWhetherItsSessionHasYielded(t *testing.T) {
	for state, want := range map[sessionState]bool{stateSynced: true, stateDisconnected: false} {
		h := sessionIn(t, state)
		actions := h.step(&h.in, newRequest("z:2"))
		if got := actions[len(actions)-1].(startRegistration).pending.yielded; got != want {
			t.Errorf("state %d: yielded = %t", state, got)
		}
	}
}
