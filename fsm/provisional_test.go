package fsm_test

import (
	"testing"

	"floe/fsm"
	"floe/routing/derive"
)

var (
	subscribeXApp = facts(derive.Change{Kind: derive.Subscribe, SubID: 1, Endpoint: "x:1"})
	emptyTable    = fsm.ChangeRoutes{Blocks: blocks("newrt|start\nnewrt|end\n")}
	configureRIC  = facts(derive.Change{Kind: derive.SetConfig, Config: &derive.Config{MessageTypes: []derive.MessageType{{Name: "X"}}}})
)

// provisionalNode has only the routes of a subscription.
func provisionalNode() *node {
	n := nodeAt(fsm.Version13)
	n.op(subscribeXApp)
	return n
}

// standingOf names the standing of the routes, as it is after a restart.
func standingOf(t *testing.T, n *node) string {
	t.Helper()
	return standingIn(restored(t, snapshotOf(t, n.State)).View())
}

func standingIn(v *fsm.View) string {
	switch provisional, established := v.Routes.Provisional(), v.Routes.Established(); {
	case provisional && established:
		return "both"
	case provisional:
		return "provisional"
	case established:
		return "established"
	}
	return "no table"
}

func TestDerivedRoutesAreProvisionalUntilRoutesAreLoadedOrSent(t *testing.T) {
	meid := meidChange("mme_ar|e:1|g")
	another := facts(derive.Change{Kind: derive.Subscribe, SubID: 2, Endpoint: "y:1"})
	for name, test := range map[string]struct {
		ops  []fsm.Op
		want string
	}{
		"nothing":                     {nil, "no table"},
		"MEIDs":                       {[]fsm.Op{meid}, "no table"},
		"inventory without routes":    {[]fsm.Op{facts(derive.Change{Kind: derive.PutE2T, E2T: "e:1"})}, "no table"},
		"MEIDs and such an inventory": {[]fsm.Op{meid, facts(derive.Change{Kind: derive.PutE2T, E2T: "e:1"})}, "no table"},
		"subscriptions":               {[]fsm.Op{subscribeXApp, another}, "provisional"},
		"MEIDs, then a subscription":  {[]fsm.Op{meid, subscribeXApp}, "provisional"},
		"then MEIDs":                  {[]fsm.Op{subscribeXApp, meid}, "provisional"},
		"then a route":                {[]fsm.Op{subscribeXApp, routeTo("a:1"), another}, "established"},
		"then an empty table":         {[]fsm.Op{subscribeXApp, emptyTable}, "established"},
		"MEIDs and an empty table":    {[]fsm.Op{subscribeXApp, meid, emptyTable}, "established"},
		"an empty table in parts": {
			[]fsm.Op{subscribeXApp, fsm.StageRoutes{Load: 1, Blocks: emptyTable.Blocks}, fsm.CommitRoutes{Load: 1, Parts: 1}}, "established",
		},
		"then sent":             {[]fsm.Op{subscribeXApp, fsm.EstablishRoutes{}, another}, "established"},
		"after an empty table":  {[]fsm.Op{emptyTable, subscribeXApp}, "established"},
		"a configuration":       {[]fsm.Op{configureRIC}, "established"},
		"after a configuration": {[]fsm.Op{configureRIC, subscribeXApp}, "established"},
		"then a configuration":  {[]fsm.Op{subscribeXApp, configureRIC}, "established"},
	} {
		n := nodeAt(fsm.Version13)
		n.must(t, test.ops...)
		wantEqual(t, name, standingOf(t, n), test.want)
	}
}

func TestOnlyRoutesThatAreFirstDerivedAfterAnUpgradeAreProvisional(t *testing.T) {
	upgrade := fsm.RaiseVersion{Version: fsm.Version13}
	serving := nodeAt(fsm.Version12)
	serving.must(t, subscribeXApp)
	wantEqual(t, "at version 12", standingOf(t, serving), "established")
	serving.must(t, upgrade, facts(derive.Change{Kind: derive.Subscribe, SubID: 2, Endpoint: "y:1"}))
	wantEqual(t, "upgraded with routes", standingOf(t, serving), "established")

	unused := nodeAt(fsm.Version12)
	unused.must(t, upgrade, subscribeXApp)
	wantEqual(t, "upgraded without routes", standingOf(t, unused), "provisional")
}

func TestRestoredRoutesAreProvisionalUnlessEitherStateHadEstablishedOnes(t *testing.T) {
	states := map[string][]fsm.Op{
		"empty": nil, "MEIDs": {meidChange("mme_ar|e:1|g")}, "derived": {subscribeXApp}, "loaded": {routeTo("a:1")},
	}
	for _, test := range []struct{ replaced, backup, want string }{
		{"empty", "derived", "provisional"},
		{"MEIDs", "derived", "provisional"},
		{"derived", "derived", "provisional"},
		{"derived", "empty", "provisional"},
		{"derived", "MEIDs", "provisional"},
		{"MEIDs", "empty", "no table"},
		{"derived", "loaded", "established"},
		{"loaded", "derived", "established"},
		{"loaded", "empty", "established"},
	} {
		n, source := nodeAt(fsm.Version13), nodeAt(fsm.Version13)
		n.must(t, states[test.replaced]...)
		source.must(t, states[test.backup]...)
		offline, err := source.View().Restored(n.View(), fsm.CommitRestore{})
		if err != nil {
			t.Fatal(err)
		}
		n.must(t, fsm.StageRestore{Data: backupOf(t, source.View()), Replace: true}, fsm.CommitRestore{Parts: 1, Replace: true})

		name := test.backup + " over " + test.replaced
		wantEqual(t, name, standingOf(t, n), test.want)
		wantEqual(t, name+", stopped", standingIn(offline), test.want)
	}
}

func TestStateThatIsRestoredAtVersion12HasNoProvisionalRoutes(t *testing.T) {
	v, err := nodeAt(fsm.Version12).View().Restored(provisionalNode().View(), fsm.CommitRestore{})
	if err != nil {
		t.Fatal(err)
	}
	wantEqual(t, "version", v.Version, fsm.Version12)
	wantEqual(t, "routes", standingIn(v), "established")
}

func firstRoutesAt(node string) fsm.Op {
	return fsm.NoteFile{Name: fsm.FirstRoutesFile, Copy: fsm.FileCopy{Node: node, Sum: "routes-file"}}
}

func TestRestoreKeepsTheRunningMembersFilesOfFirstRoutes(t *testing.T) {
	source := nodeAt(fsm.Version12)
	source.must(t, firstRoutesAt("saved"))
	source.must(t, fsm.NoteFile{Name: "routes-file", Copy: fsm.FileCopy{Node: "saved", Sum: "1"}})
	backup := source.View()
	restore := []fsm.Op{fsm.StageRestore{Data: backupOf(t, backup)}, fsm.CommitRestore{Parts: 1}}

	for _, announced := range [][]fsm.Op{{firstRoutesAt("running")}, nil} {
		n := nodeAt(fsm.Version13)
		n.must(t, announced...)
		before := n.View()
		n.must(t, restore...)
		wantEqual(t, "first routes", n.View().File(fsm.FirstRoutesFile), before.File(fsm.FirstRoutesFile))
		wantEqual(t, "another history", n.View().File("routes-file"), backup.File("routes-file"))
	}

	mixed := nodeAt(fsm.Version12)
	mixed.must(t, firstRoutesAt("running"))
	mixed.must(t, restore...)
	wantEqual(t, "at version 12, as on the nodes of that release", mixed.View().Files, backup.Files)

	n := nodeAt(fsm.Version13)
	n.must(t, firstRoutesAt("saved"))
	backup = n.View()
	stopped, err := backup.Restored(nil, fsm.CommitRestore{})
	if err != nil {
		t.Fatal(err)
	}
	wantEqual(t, "in a stopped node, which announces its file at its start", stopped.Files, backup.Files)
}

func TestViewWithOnlyMEIDsHasNoRoutes(t *testing.T) {
	meid := meidChange("mme_ar|e:1|g")
	for name, test := range map[string]struct {
		ops         []fsm.Op
		meids, gone int
		mapOnly     bool
	}{
		"no MEID":       {},
		"an MEID":       {ops: []fsm.Op{meid}, meids: 1, mapOnly: true},
		"a deleted one": {ops: []fsm.Op{meid, meidChange("mme_del|g")}, gone: 1, mapOnly: true},
	} {
		n := nodeAt(fsm.Version13)
		n.must(t, fsm.SetRelay{On: true})
		before := n.View().TableVersion()
		n.must(t, subscribeXApp, fsm.SetRelay{})
		n.must(t, test.ops...)
		v := n.View().WithOnlyMEIDs()
		r := v.Routes

		wantEqual(t, name+": routes, MEIDs and tombstones",
			[]int{r.State().Table.Len(), r.State().MEIDs.Len(), r.Gone.Len()}, []int{0, test.meids, test.gone})
		wantEqual(t, name+": map only", r.MapOnly, test.mapOnly)
		wantEqual(t, name+": has the version before the routes", v.TableVersion() == before, test.mapOnly)
	}
}

func TestEmptyTableThatEstablishesRoutesIsAChange(t *testing.T) {
	n := provisionalNode()
	before := n.mustAll(t, meidChange("mme_ar|e:1|g")).Version
	first := n.mustAll(t, emptyTable).Version
	second := n.mustAll(t, emptyTable).Version
	if first <= before || second != first {
		t.Errorf("versions %d, %d and %d, want only the first table to raise it", before, first, second)
	}
}
