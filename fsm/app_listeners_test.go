package fsm_test

import (
	"fmt"
	"strings"
	"testing"

	"floe/fsm"
	"floe/routing"
	"floe/routing/derive"
)

func wantDialed(t *testing.T, n *node, want string) {
	t.Helper()
	var got []string
	for _, a := range n.View().Apps {
		if a.Dialed {
			got = append(got, a.Name+">"+a.Control[0])
		}
	}
	if strings.Join(got, " ") != want {
		t.Errorf("dialed apps %q, want %q", got, want)
	}
}

func TestDialedAppsTrackInventoryAndListeners(t *testing.T) {
	n := appNode()
	n.op(facts(derive.Change{Kind: derive.PutE2T, E2T: "e:38000"}, derive.Change{Kind: derive.Subscribe, SubID: 1, Endpoint: "s:1"}))
	wantDialed(t, n, "")
	n.op(fsm.RaiseVersion{Version: fsm.Version4})
	n.op(fsm.ChangeListeners{Add: []string{"l:1", "e:4561"}})
	n.op(fsm.NoteFile{Name: "f", Copy: fsm.FileCopy{Node: "n1", Sum: "a"}, Applied: true})
	wantDialed(t, n, "e:38000>e:4561 l:1>l:1")
	saved := snapshotOf(t, n.State)
	if v := restored(t, saved).View(); len(v.Listeners) != 2 || len(v.File("f").Applied) != 1 || v.Digest() != n.View().Digest() {
		t.Errorf("restored: %+v", v)
	}
	asked := n.op(fsm.RegisterApp{Name: "other:38000", Control: []string{"e:4561"}, Node: "n1"})
	wantDialed(t, n, "l:1>l:1")
	n.op(fsm.ForgetApps{Apps: []fsm.AppRef{{Name: "other:38000", Serial: asked.Serial}}})
	n.op(fsm.ChangeListeners{Remove: []string{"l:1", "e:4561"}})
	wantDialed(t, n, "e:38000>e:4561")
	for _, bad := range []fsm.ChangeListeners{{Add: []string{"ok:1", "no port"}}, {Remove: []string{"l:1"}}} {
		if r := n.op(bad); r.Refused == nil || len(n.View().Listeners) > 0 {
			t.Errorf("%+v was accepted", bad)
		}
	}
}

// Replicas must derive equal routes during an upgrade, and after any restore.
func TestControlResponsesAreSharedFromVersion4(t *testing.T) {
	n := appNode()
	n.op(facts(derive.Change{Kind: derive.SetXApps, XApps: []derive.XApp{
		{Name: "a", Instances: []derive.Instance{{IP: "a", Port: 1, Tx: []string{"RIC_CONTROL_REQ"}}}},
		{Name: "b", Instances: []derive.Instance{{IP: "b", Port: 1, Rx: []string{"RIC_CONTROL_ACK"}}}},
		{Name: "c", Instances: []derive.Instance{{IP: "c", Port: 1, Tx: []string{"RIC_SUB_REQ"}}}},
	}}))
	check := func(n *node, want string) {
		t.Helper()
		for _, v := range []*fsm.View{n.View(), restored(t, snapshotOf(t, n.State)).View()} {
			table := v.Routes.State().Table
			if got := fmt.Sprint(table.Lookup(12041, -1, routing.Sender{}).Groups, table.Lookup(12042, -1, routing.Sender{}).Groups); got != want {
				t.Errorf("version %d: %s, want %s", v.Version, got, want)
			}
		}
	}
	check(n, "[[c:1]] [[c:1]]")
	old := backupOf(t, n.View())
	n.op(fsm.RaiseVersion{Version: fsm.Version4})
	check(n, "[[a:1] [b:1]] [[a:1]]")

	fresh := emptyCluster("other")
	fresh.op(fsm.RaiseVersion{Version: fsm.Version4})
	parts, _ := stage(fresh, 1, old, 1<<20)
	fresh.op(fsm.CommitRestore{Restore: 1, Parts: parts})
	check(fresh, "[[a:1] [b:1]] [[a:1]]")
	wantDialed(t, fresh, "a:1>a:4561 b:1>b:4561 c:1>c:4561")
}

func TestDialedAppChangesInTheSameCommandAsItsCause(t *testing.T) {
	n := nodeAt(fsm.Version5)
	for _, step := range []struct {
		op   fsm.Op
		want string
	}{
		{fsm.ChangeListeners{Add: []string{"e:1", "a:1"}}, "a:1>a:1 e:1>e:1"},
		{facts(derive.Change{Kind: derive.PutE2T, E2T: "e:1"}), "a:1>a:1 e:1>e:4561"},
		{fsm.RegisterApp{Name: fsm.ReplicaName("e:1", "x:1")}, "a:1>a:1"},
		{fsm.ForgetApps{Apps: []fsm.AppRef{{Name: "e:1@x:1", Serial: 4}}}, "a:1>a:1 e:1>e:4561"},
		{fsm.ChangeListeners{Remove: []string{"e:1", "a:1"}}, "e:1>e:4561"},
		{facts(derive.Change{Kind: derive.DropE2T, E2T: "e:1"}), ""},
	} {
		n.mustAll(t, step.op)
		wantDialed(t, n, step.want)
	}
}

func TestOnlyADialedAppCanWithdrawItsAcknowledgement(t *testing.T) {
	n := nodeAt(fsm.Version5)
	n.mustAll(t, batchOf(fsm.ChangeListeners{Add: []string{"dialed:1"}}, fsm.RegisterApp{Name: "registered:1"}))
	for _, version := range []uint64{7, 0} {
		n.mustAll(t, fsm.AckApps{Acks: []fsm.AppAck{{Name: "dialed:1", Serial: 2, Version: version}, {Name: "registered:1", Serial: 2, Version: version}}})
		wantEqual(t, "acknowledged", []uint64{n.View().Apps[0].Acked, n.View().Apps[1].Acked}, []uint64{version, 7})
	}
}
