package fsm_test

import (
	"errors"
	"testing"

	"github.com/google/go-cmp/cmp"

	"floe/fsm"
)

var registerKPI = fsm.RegisterApp{
	Name: "kpi:4560", Control: []string{"10.0.0.1:4561", "[fd00::1]:4561", "kpi:4561"}, Node: "n1", Time: 7,
}

func vacate(n *node, name string) fsm.VacateApps {
	a, _ := n.View().App(name)
	return fsm.VacateApps{Apps: []fsm.AppRef{{Name: name, Serial: a.Serial}}}
}

func TestVacateAppsTakesOnlyTheIPAddresses(t *testing.T) {
	n := nodeAt(fsm.Version12)
	n.op(registerKPI)
	before := n.View()
	want := before.Apps[0]
	want.Control, want.Vacated = registerKPI.Control[2:], registerKPI.Control[:2]

	for _, count := range []int{1, 0} {
		if r := n.op(vacate(n, "kpi:4560")); r.Count != count {
			t.Errorf("Count = %d, want %d", r.Count, count)
		}
		if diff := cmp.Diff(n.View().Apps, []fsm.App{want}); diff != "" {
			t.Errorf("apps (-got +want):\n%s", diff)
		}
	}
	if diff := cmp.Diff(n.View().Apps[0].Addresses(), before.Apps[0].Addresses()); diff != "" || len(before.Apps[0].Vacated) > 0 {
		t.Errorf("the earlier view has %+v; addresses (-got +want):\n%s", before.Apps[0], diff)
	}

	read := restored(t, snapshotOf(t, n.State)).View()
	if diff := cmp.Diff(read.Apps, []fsm.App{want}); diff != "" {
		t.Errorf("apps of the snapshot (-got +want):\n%s", diff)
	}

	n.op(registerKPI)
	if got := n.View().Apps[0]; len(got.Vacated) > 0 || !cmp.Equal(got.Control, registerKPI.Control) {
		t.Errorf("after the next registration: %+v", got)
	}
}

func TestVacateAppsSkipsAnAppThatMayNeedItsAddresses(t *testing.T) {
	for name, meanwhile := range map[string]fsm.Op{
		"it has restarted": registerKPI,
		"it has a replica": fsm.RegisterApp{Name: "kpi:4560@10.0.0.2:4561", Control: []string{"10.0.0.2:4561"}, Node: "n1"},
		"a node is out":    fsm.SetServing{Out: []string{"n2"}},
	} {
		n := nodeAt(fsm.Version12)
		n.op(registerKPI)
		op := vacate(n, "kpi:4560")
		n.op(meanwhile)

		want := n.View().Apps
		if r := n.op(op); r.Err() != nil || r.Count != 0 || !cmp.Equal(n.View().Apps, want) {
			t.Errorf("%s: got %+v and the apps %+v", name, r, n.View().Apps)
		}
	}
}

func TestVacatedAddressPassesToItsListenerWhichKeepsIt(t *testing.T) {
	const address = "10.0.0.1:4561"
	n := nodeAt(fsm.Version12)
	n.op(registerKPI)
	n.op(fsm.ChangeListeners{Add: []string{address}})
	n.op(vacate(n, "kpi:4560"))

	r := n.op(vacate(n, address))
	if got, _ := n.View().App(address); r.Count != 0 || !got.Dialed || !cmp.Equal(got.Control, []string{address}) {
		t.Errorf("listener = %+v after %d changes", got, r.Count)
	}
}

func TestVacateAppsNeedsVersion12(t *testing.T) {
	n := nodeAt(fsm.Version11)
	n.op(registerKPI)
	if err := n.op(vacate(n, "kpi:4560")).Err(); !errors.Is(err, fsm.ErrVersion) {
		t.Errorf("error = %v, want ErrVersion", err)
	}
}

func TestKeptAccessOmitsAnAppThatHasVacatedAllItsAddresses(t *testing.T) {
	n := nodeAt(fsm.Version12)
	n.op(registerKPI)
	n.op(fsm.RegisterApp{Name: "10.0.0.2:4560", Control: []string{"10.0.0.2:4561"}, Node: "n1"})
	n.op(vacate(n, "kpi:4560"))
	n.op(vacate(n, "10.0.0.2:4560"))

	want := registerKPI
	want.Control = []string{"kpi:4561"}
	if diff := cmp.Diff(n.View().KeptAccess().Apps, []fsm.RegisterApp{want}); diff != "" {
		t.Errorf("apps (-got +want):\n%s", diff)
	}
}
