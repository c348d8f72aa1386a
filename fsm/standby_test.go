package fsm_test

import (
	"fmt"
	"testing"

	"floe/fsm"
	"floe/routing/derive"
)

var withheldRAN = derive.Exception{
	Item: derive.Item{Kind: derive.RANItem, RAN: "g", Endpoint: "e:1"}, State: derive.Withheld, Since: 7,
}

// reopened returns the view in n's snapshot, which older binaries must refuse.
func reopened(t *testing.T, n *node) *fsm.View {
	t.Helper()
	saved := snapshotOf(t, n.State)
	formats := map[uint32]byte{fsm.Version6: 5, fsm.Version7: 6, fsm.Version8: 7, fsm.Version9: 8}
	wantEqual(t, "snapshot format", saved[len("floesnap")], formats[n.View().Version])
	return restored(t, saved).View()
}

func TestStandbyLastsUntilItIsSwitchedOff(t *testing.T) {
	n := emptyNode()
	n.mustAll(t, fsm.Init{ClusterID: "c", Instance: "IceStorm", Version: fsm.Version6, Standby: true})
	wantEqual(t, "standby in the snapshot", reopened(t, n).Distribution.Standby, true)
	parts, _ := stage(n, 1, backupOf(t, routesNode().View()), 1<<20)
	n.mustAll(t, fsm.CommitRestore{Restore: 1, Parts: parts})
	before := reopened(t, n)
	wantEqual(t, "standby after a restore", before.Distribution.Standby, true)
	wantEqual(t, "version after a repeated switch", n.mustAll(t, fsm.SetStandby{On: true}).Version, before.TableVersion())
	version := n.mustAll(t, fsm.SetStandby{}).Version
	if v := n.View(); v.Distribution.Standby || version <= before.TableVersion() || v.Digest() == before.Digest() {
		t.Errorf("after switching off: %+v", v.Distribution)
	}
}

func TestRestoreOfABackupTakenInStandbyLeavesStandbyOff(t *testing.T) {
	old, n := nodeAt(fsm.Version6), nodeAt(fsm.Version6)
	old.mustAll(t, fsm.SetStandby{On: true})
	parts, _ := stage(n, 1, backupOf(t, old.View()), 1<<20)
	n.mustAll(t, fsm.CommitRestore{Restore: 1, Parts: parts})
	if d := n.View().Distribution; d.Standby || d.Switched != 0 {
		t.Errorf("after the restore: %+v", d)
	}
}

func TestInventoryExceptionsStartAtVersion6(t *testing.T) {
	n := nodeAt(fsm.Version5)
	drop := facts(derive.Change{Kind: derive.DropE2T, E2T: "f:1"})
	withhold := facts(derive.Change{Kind: derive.SetE2Ts, Exceptions: []derive.Exception{withheldRAN}})
	n.mustAll(t, drop)
	wantEqual(t, "exceptions at version 5", len(n.View().Routes.Facts.Exceptions()), 0)
	for _, op := range []fsm.Op{withhold, facts(derive.Change{Kind: derive.Forget}), facts(derive.Change{Kind: derive.Register})} {
		wantEqual(t, "minimum version", fsm.MinVersion(op), fsm.Version6)
	}
	n.mustAll(t, fsm.RaiseVersion{Version: fsm.Version6}, withhold, drop)
	f := reopened(t, n).Routes.Facts
	if got := f.Exceptions(); len(got) != 2 || got[1] != withheldRAN || !f.KeepsExceptions() {
		t.Errorf("exceptions in the snapshot: %v", got)
	}
}

// An application that floe does not serve for a while keeps its MEIDs, and acknowledges nothing.
func TestTombstonesOutliveAllAppsUpToALimitAndTheirLossIsRecorded(t *testing.T) {
	n := nodeAt(fsm.Version6)
	deleteAndAge := func(rans ...string) fsm.Routes {
		n.mustAll(t, facts(derive.Change{Kind: derive.Associate, E2T: "e:1", RANs: rans}), facts(derive.Change{Kind: derive.SetE2Ts}))
		n.index += 20_000
		n.mustAll(t, fsm.AckApps{})
		return n.View().Routes
	}
	var rans []string
	for i := range 10_000 {
		rans = append(rans, fmt.Sprint("g", i))
	}
	if r := deleteAndAge(rans...); r.Gone.Len() != len(rans) || r.FirstPruned != 0 {
		t.Errorf("at the limit: %d tombstones, first pruned at %d", r.Gone.Len(), r.FirstPruned)
	}
	wantEqual(t, "tombstones over the limit", deleteAndAge("more").Gone.Len(), 0)
	wantEqual(t, "first pruned", reopened(t, n).Routes.FirstPruned, n.View().Index)
}

func TestUnreachableApplicationsNeedVersion7AndSurviveASnapshot(t *testing.T) {
	op := facts(derive.Change{Kind: derive.SetUnreachable, Endpoints: []string{"a:1"}})
	wantEqual(t, "minimum version", fsm.MinVersion(op), fsm.Version7)
	n := nodeAt(fsm.Version7)
	n.mustAll(t, op)
	wantEqual(t, "empty inventory", n.View().Routes.Facts.Empty(), false)
	n.mustAll(t, fsm.SetStandby{On: true}) // reopened expects the newest format
	wantEqual(t, "unreachable", fmt.Sprint(reopened(t, n).Routes.Facts.Unreachable()), "[a:1]")
}

func TestRoutesToAnUnreachableXAppFollowTheClusterVersion(t *testing.T) {
	const policy, subscription = 1, 3 // numbers of routes
	want := map[uint32]int{fsm.Version7: policy, fsm.Version8: policy + subscription, fsm.Version9: 0}
	routes := func(v *fsm.View) int { return v.Routes.State().Table.Len() }
	xapp := derive.XApp{Name: "a", Instances: []derive.Instance{{IP: "a", Port: 1, Policies: []int32{8}}}}
	for _, versions := range [][]uint32{{7, 8, 9}, {7, 9}, {8, 9}, {9}} {
		n := nodeAt(versions[0])
		n.mustAll(t, fsm.SetStandby{On: true},
			facts(derive.Change{Kind: derive.SetXApps, XApps: []derive.XApp{xapp}}),
			facts(derive.Change{Kind: derive.Subscribe, SubID: 1, Endpoint: "a:1"}),
			facts(derive.Change{Kind: derive.SetUnreachable, Endpoints: []string{"a:1"}}))
		for i, version := range versions {
			if i > 0 {
				n.mustAll(t, fsm.RaiseVersion{Version: version})
			}
			wantEqual(t, fmt.Sprint("routes after ", versions[:i+1]), routes(n.View()), want[version])
			wantEqual(t, fmt.Sprint("routes in a snapshot after ", versions[:i+1]), routes(reopened(t, n)), want[version])
		}
		n.mustAll(t, facts(derive.Change{Kind: derive.SetUnreachable}))
		wantEqual(t, "routes after its return", routes(n.View()), policy+subscription)
	}
}
