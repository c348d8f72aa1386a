package apply_test

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"floe/fsm"
	"floe/scripts/floetest/apitest"
	floehttp "floe/transport/http"
	"floe/transport/http/api"
	"floe/transport/http/internal/apply"
)

const anOperation = "interface I { void f(); }"

func loadOf(text string, choices ...string) api.LoadSlice {
	return api.LoadSlice{Files: []api.File{{Name: "A.ice", Text: text}}, Interfaces: choices}
}

func (w *fixture) loadSlice(t *testing.T, req api.LoadSlice) api.SliceChanged {
	t.Helper()
	return apitest.MustCall[api.SliceChanged](t, w.Client, "POST", "/v1/slice", req)
}

func (w *fixture) refusesSlice(t *testing.T, req api.LoadSlice, kind api.Kind, want string, headers ...string) {
	t.Helper()
	before := w.group.View().Index
	body := w.Send(t, "POST", "/v1/slice", req, headers...).Body.String()
	if apitest.Kind(body) != kind || !strings.Contains(body, want) || w.group.View().Index != before {
		t.Errorf("want %s with %q and no change, got %.300s", kind, want, body)
	}
}

// withSlice returns a cluster with definitions whose names and choices need quotes in a script.
func withSlice(t *testing.T) *fixture {
	w := newFixture(t)
	w.loadSlice(t, api.LoadSlice{Interfaces: []string{"a b.>=I", "-x=I"}, Files: []api.File{
		{Name: "-d d/A.ice", Text: "#include <B.ice>\ninterface I { void f(S s); }"},
		{Name: "B.ice", Text: "struct S { int n; }", Included: true},
	}})
	return w
}

func TestSliceLoadPlansAppliesAndRepeats(t *testing.T) {
	w := newFixture(t)
	req := loadOf("interface I { void f(int n); }", "I")
	req.Check = true
	planned := w.loadSlice(t, req)
	added := []string{"file A.ice", "interface I", "operation ::I::f(int n)"}
	if !slices.Equal(planned.Added, added) || planned.Applied || planned.Breaks || w.group.View().Slice != nil {
		t.Fatalf("the dry run: %+v", planned)
	}

	req.Check = false
	req.IfPlan = planned.Plan
	done := w.loadSlice(t, req)
	if !slices.Equal(done.Added, added) || !done.Applied || done.Index != w.group.View().Index {
		t.Errorf("the load: %+v", done)
	}
	if again := w.loadSlice(t, req); len(again.Added)+len(again.Changed) > 0 || w.group.View().Index != done.Index {
		t.Errorf("the same again: %+v", again)
	}
	want := api.Slice{Files: req.Files, Interfaces: []string{"I"}, Operations: []string{"::I::f(int n)"}}
	if diff := cmp.Diff(want, apitest.MustCall[api.Slice](t, w.Client, "GET", "/v1/slice", nil)); diff != "" {
		t.Errorf("shown (-want +got):\n%s", diff)
	}

	removal := apitest.MustCall[api.SliceChanged](t, w.Client, "DELETE", "/v1/slice?check=true", nil)
	if !slices.Equal(removal.Removed, added) || !removal.Breaks {
		t.Errorf("the plan of a removal: %+v", removal)
	}
	w.loadSlice(t, loadOf("interface I { void f(int n); } // by someone else", "I"))
	w.refusesSlice(t, req, api.Changed, "review the diff again")
	if body := w.Send(t, "DELETE", "/v1/slice?if_plan="+removal.Plan, nil).Body.String(); apitest.Kind(body) != api.Changed {
		t.Errorf("a removal with an outdated plan: %s", body)
	}
}

func TestSliceLoadWarnsOfAmbiguousOperationsAndAFirstNeedsNoUndo(t *testing.T) {
	w := newFixture(t)
	if body := w.Send(t, "GET", "/v1/slice", nil).Body.String(); body != `{"files":[],"interfaces":[],"operations":[]}`+"\n" {
		t.Errorf("without definitions: %s", body)
	}

	body := w.Send(t, "POST", "/v1/slice", loadOf(anOperation+"interface J { void f(int n); }"), "Floe-Undo", "ask").Body.String()
	if !strings.Contains(body, "cannot be converted: f; choose with --interface") || strings.Contains(body, "undo") || strings.Contains(body, "null") {
		t.Errorf("the load: %s", body)
	}
}

func TestInvalidSliceChangesNothing(t *testing.T) {
	w := withSlice(t)
	w.refusesSlice(t, loadOf("\ninterface I { void f(T t); }"), api.BadRequest, "A.ice:2: T is not defined")
	w.refusesSlice(t, api.LoadSlice{Files: []api.File{}}, api.BadRequest, "floe slice remove")
	w.refusesSlice(t, loadOf(strings.Repeat(" ", fsm.MaxSliceBytes+1)), api.TooLarge, "over the limit")
	w.refuses(t, apitest.Files("s", "create new; slice load x", "slice/A.ice", "?"), "A.ice:1: expected a definition")
	w.refuses(t, apitest.Files("s", "slice load x"), "line 1: the request has no Slice file")
	w.refuses(t, apitest.Files("s", "slice load"), "needs a path")
	w.refuses(t, apitest.Files("s", "slice"), "expected slice load")
	w.refuses(t, apitest.Files("s", strings.Repeat("slice load --interface I\n", 1001)), "line 1001: the files have more than")
	w.refuses(t, apitest.Files("slice/graph.txt", "destroy a"), "not allowed in a graph script")
	w.refuses(t, apitest.Files("s", "slice remove"), "expected slice load")
	w.refuses(t, apitest.Files("slice/A.ice", "interface I {}"), "a Slice file is no script")
	w.refuses(t, apitest.Files("A.ice", "interface I {}"), "a Slice file is no script")

	invalid, _ := fsm.Command{Op: fsm.SetSlice{Files: []fsm.SliceFile{{Name: "A.ice", Text: "?"}}}}.Encode()
	encoded, _ := json.Marshal(invalid)
	undo := "floe-undo 1 " + w.group.View().ClusterID + "\n" + strings.Trim(string(encoded), `"`) + "\nend\n"
	w.refuses(t, apitest.Files("undo", undo), "A.ice:1: expected a definition")
}

func TestGrantHidesSliceAndForbidsItsChange(t *testing.T) {
	w := withSlice(t)
	w.addTokens()
	team := []string{"Authorization", "Bearer team"}
	w.refusesSlice(t, loadOf(anOperation), api.Forbidden, "", team...)
	w.refuses(t, api.ApplyFiles{Files: floehttp.SliceFiles(w.group.View().Slice, "slice/")}, "no script", team...)
	w.refuses(t, apitest.Files("s", "slice none"), "forbidden", team...)
	for _, path := range []string{"/v1/slice", "/v1/export", "/v1/history"} {
		if body := w.Send(t, "GET", path, "", team...).Body.String(); strings.Contains(body, ".ice") {
			t.Errorf("%s shows %s", path, body)
		}
	}
}

func TestExportCarriesSliceToANewCluster(t *testing.T) {
	from, to := withSlice(t), newFixture(t)
	export := apitest.Pruning(api.ApplyFiles{Files: from.export(t)})
	if got := to.ApplyFiles(t, export); !slices.Contains(got.Added, "slice operation ::I::f(::S s)") || got.BreaksSlice {
		t.Errorf("the apply: %+v", got)
	}
	if diff := cmp.Diff(from.group.View().Slice, to.group.View().Slice); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
	if got := to.ApplyFiles(t, apitest.Checking(export)); got.Plan != "none" {
		t.Errorf("the drift check: %+v", got)
	}
}

func TestApplyRemovesSliceOnlyByPruning(t *testing.T) {
	w := withSlice(t)
	loaded := w.group.View().Slice
	none := apitest.Files("slice.txt", "slice none")
	for _, req := range []api.ApplyFiles{none, {Files: none.Files, Prune: true, Only: []string{"links"}},
		apitest.Pruning(apitest.Files("graph.txt", "create a")), apitest.Pruning(apitest.Files("slice.txt", "/* mine */"))} {
		w.ApplyFiles(t, req)
		if w.group.View().Slice != loaded {
			t.Fatalf("%+v has changed the definitions", req)
		}
	}

	older := apitest.Files("slice.txt", "slice load x --interface -x=I", "slice/Old.ice", anOperation)
	const refusal = "do not name -d d/A.ice, --interface a b.>=I; nothing was changed"
	if got := w.ApplyFiles(t, apitest.Checking(older)); !strings.Contains(got.Refusal, refusal) || !got.BreaksSlice {
		t.Errorf("the dry run: %+v", got)
	}
	if got := w.Send(t, "POST", "/v1/apply/files", older); got.Code != 400 || w.group.View().Slice != loaded {
		t.Errorf("without pruning: %s", got.Body)
	}
	w.ApplyFiles(t, api.ApplyFiles{Files: older.Files, Prune: true, Only: []string{"slice"}})
	if w.group.View().Slice.File("Old.ice") == nil {
		t.Error("the prune has not replaced the definitions")
	}
	w.ApplyFiles(t, apitest.Pruning(none))
	if w.group.View().Slice != nil {
		t.Error("the prune has not removed the definitions")
	}
}

func TestPlanOfAnApplyCoversTheTextOfSlice(t *testing.T) {
	w := newFixture(t)
	w.loadSlice(t, loadOf(anOperation+"// 1"))
	planned := w.ApplyFiles(t, apitest.Checking(apitest.Files("s", "slice load A.ice", "slice/A.ice", anOperation+"// 2")))
	if !slices.Equal(planned.Added, []string{"slice file A.ice (changed)"}) {
		t.Errorf("the dry run: %+v", planned)
	}
	other := apitest.Files("s", "slice load A.ice", "slice/A.ice", anOperation+"// 3")
	other.IfPlan = planned.Plan
	w.refuses(t, other, "review the diff again")

	other.IfPlan = ""
	if got := w.applyWith(t, other, "Floe-Undo", "ask"); got.Undo == "" {
		t.Errorf("no undo file: %+v", got)
	}
}

func TestUndoFileBringsBackSliceUnlessItHasChangedAgain(t *testing.T) {
	w := withSlice(t)
	loaded := w.group.View().Slice
	var done api.SliceChanged
	_ = json.Unmarshal(w.Send(t, "POST", "/v1/slice", loadOf(anOperation+"// 1"), "Floe-Undo", "ask").Body.Bytes(), &done)
	undo := apitest.Files("undo", done.Undo)

	w.ApplyFiles(t, undo)
	if again := w.ApplyFiles(t, undo); !w.group.View().Slice.Equal(loaded) || again.Warnings != nil {
		t.Errorf("after the undo: %+v, %+v", w.group.View().Slice, again)
	}

	w.loadSlice(t, loadOf(anOperation+"// 2"))
	got := w.ApplyFiles(t, undo)
	if w.group.View().Slice.Equal(loaded) || !slices.Equal(got.Warnings, []string{"not undone: a later change concerns the Slice definitions"}) {
		t.Errorf("after a later change: %+v", got)
	}
}

func TestSliceTooLargeForTheHistoryNeedsAnUndoFileFirst(t *testing.T) {
	w := newFixture(t)
	w.loadSlice(t, loadOf(anOperation+strings.Repeat(" ", 600<<10)))
	loaded := w.group.View().Slice

	offer := w.Send(t, "DELETE", "/v1/slice", nil, "Floe-Undo", "ask")
	if offer.Code != 428 || w.group.View().Slice != loaded {
		t.Fatalf("%d %.100s", offer.Code, offer.Body)
	}
	w.Send(t, "DELETE", "/v1/slice", nil, "Floe-Undo", offer.Header().Get("Floe-Undo"))
	if w.group.View().Slice != nil {
		t.Fatal("the receipt was not accepted")
	}
	if h := apitest.MustCall[api.History](t, w.Client, "GET", "/v1/history?topic=a", nil); len(h.Changes) > 0 {
		t.Errorf("the history of a topic has %+v", h.Changes)
	}
	w.ApplyFiles(t, apitest.Files("undo", offer.Body.String()))
	if !w.group.View().Slice.Equal(loaded) {
		t.Error("the undo file has not brought them back")
	}
}

func TestReservedTopicNameIsRefusedByApplyAndImport(t *testing.T) {
	w := newFixture(t)
	w.refuses(t, apitest.Files("s", "create a $FLOE.JSON.a"), "choose a name without it")
	check := api.ImportIceStorm{Instance: "IceStorm", Topics: []string{"$FLOE.JSON.a"}, Check: true}
	if body := w.Send(t, "POST", "/v1/import/icestorm", check).Body.String(); apitest.Kind(body) != api.InvalidName {
		t.Errorf("the dry run of an import: %s", body)
	}
}

func TestPruneMakesWayForSliceAndItsUndoNamesTheReservedTopic(t *testing.T) {
	group := apitest.EmptyGroup()
	group.Must(fsm.Init{ClusterID: "c", Instance: "IceStorm", Version: fsm.Version11}, fsm.CreateTopic{Name: "$FLOE.JSON.a"},
		fsm.RaiseVersion{Version: fsm.Version12})
	w := newFixture(t, func(c *floehttp.Config) { c.Cluster = group })
	w.group = group
	w.refusesSlice(t, loadOf(anOperation), api.InvalidName, "floe destroy")
	w.ApplyFiles(t, api.ApplyFiles{Files: w.export(t)})

	done := w.applyWith(t, apitest.Pruning(apitest.Files("s", "create b; slice load A.ice", "slice/A.ice", anOperation)), "Floe-Undo", "ask")
	undone := w.ApplyFiles(t, apitest.Files("undo", done.Undo))
	if len(undone.Warnings) != 1 || !strings.Contains(undone.Warnings[0], "$FLOE.JSON.a") || w.group.View().Slice != nil {
		t.Errorf("the undo: %+v", undone)
	}
}

// floe export of v0.14.0 writes each of the files under the last part of its name.
func TestExportKeepsSliceApartFromItsOtherFiles(t *testing.T) {
	v := &fsm.View{}
	*v = *apitest.NewGroup().View()
	v.Slice = &fsm.Slice{Files: []fsm.SliceFile{{Name: "a.ice", Text: "module M { interface I { void f(); } }"}}}

	export := apply.Export(v, true)
	for _, f := range export.Files {
		if strings.Contains(f.Name, "slice") {
			t.Errorf("the files include %s", f.Name)
		}
	}
	if len(export.Slice) != 2 {
		t.Errorf("got %+v, want the script and one file", export.Slice)
	}
}

func TestSliceLoadWarnsOfASharedCompactIDAndOfTheVersionOfIce(t *testing.T) {
	done := newFixture(t).loadSlice(t, loadOf(anOperation+"class A(1) {}\n#if __ICE_VERSION__ >= 30800\nclass B(1) {}\n#endif"))
	if len(done.Warnings) != 2 || !strings.Contains(done.Warnings[0], "converted: 1;") || !strings.Contains(done.Warnings[1], "Ice 3.7") {
		t.Errorf("the warnings: %q", done.Warnings)
	}
}
