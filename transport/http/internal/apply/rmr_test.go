package apply_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"floe/fsm"
	"floe/scripts/floetest/apitest"
	floehttp "floe/transport/http"
	"floe/transport/http/api"
)

const twoOfEach = `routes relay off
routes relay on --mtype 1
routes relay on --mtype 2
routes listeners add a:4561
routes listeners add b:1
`

// withRMR returns a cluster whose rmr.txt is twoOfEach.
func withRMR(t *testing.T) *fixture {
	w := newFixture(t)
	w.group.Must(relayType(true, 2), relayType(true, 1), fsm.ChangeListeners{Add: []string{"b:1", "a:4561"}})
	return w
}

func relayType(on bool, mtype int32) fsm.Op { return fsm.SetRelay{On: on, MType: &mtype} }

func (w *fixture) wantRMR(t *testing.T, want string) {
	t.Helper()
	files := w.export(t)
	i := slices.IndexFunc(files, func(f api.File) bool { return f.Name == "rmr.txt" })
	if diff := cmp.Diff(want, files[i].Text); diff != "" {
		t.Errorf("rmr.txt differs (-want +got):\n%s", diff)
	}
}

func TestExportCarriesRelayAndListenersToANewCluster(t *testing.T) {
	from, to := withRMR(t), newFixture(t)
	from.wantRMR(t, twoOfEach)
	to.ApplyFiles(t, api.ApplyFiles{Files: from.export(t), Takeover: true})

	v := to.group.View()
	if !v.Distribution.Relay.Equal(fsm.Relay{Except: []int32{1, 2}}) || !slices.Equal(v.Listeners, []string{"a:4561", "b:1"}) {
		t.Errorf("relay %+v, listeners %q", v.Distribution.Relay, v.Listeners)
	}
}

func TestExportTakesOverNoListenersWithoutConsent(t *testing.T) {
	export := api.ApplyFiles{Files: withRMR(t).export(t)}
	staging := newFixture(t)
	wantRefusal := func() {
		t.Helper()
		const want = "a:4561, b:1; nothing was changed. If they are for this cluster, add --take-over"
		if got := staging.Send(t, "POST", "/v1/apply/files", export); got.Code != 400 || !strings.Contains(got.Body.String(), want) {
			t.Errorf("%d %s", got.Code, got.Body)
		}
	}
	wantRefusal()
	staging.group.Must(fsm.ChangeListeners{Add: []string{"staged:1"}})
	wantRefusal()
	if got := staging.ApplyFiles(t, apitest.Checking(export)); !strings.Contains(got.Refusal, "--take-over") || len(got.Added) == 0 {
		t.Errorf("the dry run: %+v", got)
	}
	staging.wantRMR(t, "routes relay off\nroutes listeners add staged:1\n")

	for name, op := range map[string]fsm.Op{
		"serves one of them": fsm.ChangeListeners{Add: []string{"b:1"}},
		"sends no tables":    fsm.SetStandby{On: true},
	} {
		t.Run(name, func(t *testing.T) {
			w := newFixture(t)
			w.group.Must(op)
			w.ApplyFiles(t, export)
			w.wantRMR(t, twoOfEach)
		})
	}
}

func TestDriftCheckListsChangesOfRelayAndListeners(t *testing.T) {
	w := withRMR(t)
	check := apitest.Checking(apitest.Pruning(api.ApplyFiles{Files: w.export(t)}))
	if got := w.ApplyFiles(t, check); got.Plan != "none" {
		t.Errorf("without drift: %+v", got)
	}

	w.group.Must(relayType(false, 1), relayType(true, 3), fsm.ChangeListeners{Add: []string{"c:1"}, Remove: []string{"b:1"}})
	got := w.ApplyFiles(t, check)
	removed := []string{"routes relay on --mtype 3", "routes listeners add c:1"}
	added := []string{"routes relay on --mtype 1", "routes listeners add b:1"}
	if !slices.Equal(got.Removed, removed) || !slices.Equal(got.Added, added) || !got.NeedsUndoFile {
		t.Errorf("with drift: %+v", got)
	}
}

func TestPruneLeavesRelayAndListenersThatTheFilesDoNotCover(t *testing.T) {
	w := withRMR(t)
	olderExport := slices.DeleteFunc(w.export(t), func(f api.File) bool { return f.Name == "rmr.txt" })
	for _, own := range []string{"create A", routeOut, "/* empty */"} {
		files := append(slices.Clone(olderExport), api.NewFile("rmr.txt", own))
		w.ApplyFiles(t, api.ApplyFiles{Files: files, Prune: true, AllowEmpty: true})
		w.wantRMR(t, twoOfEach)
	}
}

func TestScriptSetsRelayAndListenersAndItsUndoFileRestoresThem(t *testing.T) {
	const bothTypes = "routes relay off\nroutes relay on --mtype 1\nroutes relay on --mtype 2\n"
	const bothListeners = "routes listeners add a:4561\nroutes listeners add b:1\n"
	const nothing = "routes relay off; routes listeners none"
	for name, c := range map[string]struct {
		script      string
		prune       bool
		only, match []string
		want        string
	}{
		"without pruning":   {script: nothing, want: twoOfEach},
		"prune both":        {script: nothing, prune: true, want: "routes relay off\nroutes listeners none\n"},
		"only the relay":    {script: nothing, prune: true, only: []string{"relay"}, want: "routes relay off\n" + bothListeners},
		"only listeners":    {script: nothing, prune: true, only: []string{"listeners"}, want: bothTypes + "routes listeners none\n"},
		"only some topics":  {script: nothing, prune: true, match: []string{">"}, want: twoOfEach},
		"covers listeners":  {script: "routes listeners add a ::1", prune: true, want: bothTypes + "routes listeners add [::1]:4561\nroutes listeners add a:4561\n"},
		"covers the relay":  {script: "routes relay on --mtype 02", prune: true, want: "routes relay off\nroutes relay on --mtype 2\n" + bothListeners},
		"one type off":      {script: "routes relay off --mtype=1", want: "routes relay off\nroutes relay on --mtype 2\n" + bothListeners},
		"a type by name":    {script: "routes relay on --mtype ric_alarm", want: bothTypes + "routes relay on --mtype 110\n" + bothListeners},
		"the default last":  {script: "routes relay off --mtype 2; routes relay on", want: "routes relay on\nroutes relay off --mtype 2\n" + bothListeners},
		"a redundant type":  {script: "routes relay on; routes relay on --mtype 3", want: "routes relay on\n" + bothListeners},
		"an identical flag": {script: "routes relay on --mtype 1 --mtype 1", want: twoOfEach},
	} {
		t.Run(name, func(t *testing.T) {
			w := withRMR(t)
			req := api.ApplyFiles{Files: apitest.Files("f", c.script).Files, Prune: c.prune, Only: c.only, Match: c.match}
			if c.want == twoOfEach {
				w.ApplyFiles(t, req)
				w.wantRMR(t, twoOfEach)
				return
			}

			undo := w.undoFileOf(t, req)
			w.wantRMR(t, c.want)
			if got := w.ApplyFiles(t, undo); got.Warnings != nil {
				t.Errorf("the undo warns: %q", got.Warnings)
			}
			w.wantRMR(t, twoOfEach)

			index := w.group.View().Index
			if again := w.ApplyFiles(t, undo); again.Warnings != nil || again.Index != index {
				t.Errorf("a second undo: %+v", again)
			}
		})
	}
}

// undoFileOf applies req, and returns the request that applies the undo file which the node offered first.
func (w *fixture) undoFileOf(t *testing.T, req api.ApplyFiles) api.ApplyFiles {
	t.Helper()
	offer := w.Send(t, "POST", "/v1/apply/files", req, "Floe-Undo", "ask")
	if !strings.HasPrefix(offer.Body.String(), "floe-undo") {
		t.Fatalf("no undo file: %d %s", offer.Code, offer.Body)
	}
	w.ApplyFiles(t, req)
	return apitest.Files("undo", offer.Body.String())
}

func TestUndoFileSparesLaterChangesOfTheRelay(t *testing.T) {
	for name, c := range map[string]struct {
		script       string
		later        fsm.Op
		want, spared string
	}{
		"another type": {script: "routes relay on --mtype 1", later: relayType(true, 2),
			want: "routes relay off\nroutes relay on --mtype 2\n"},
		"the default after a type": {script: "routes relay on --mtype 1", later: fsm.SetRelay{On: true},
			want: "routes relay on\n", spared: "the relay of message type 1"},
		"a type after the default": {script: "routes relay on", later: relayType(false, 2),
			want: "routes relay on\nroutes relay off --mtype 2\n", spared: "the relay"},
	} {
		t.Run(name, func(t *testing.T) {
			w := newFixture(t)
			undo := w.undoFileOf(t, apitest.Files("f", c.script))
			w.group.Must(c.later)

			warnings := strings.Join(w.ApplyFiles(t, undo).Warnings, "\n")
			if got := strings.TrimPrefix(warnings, "not undone: a later change concerns "); got != c.spared {
				t.Errorf("warnings: %q", warnings)
			}
			w.wantRMR(t, c.want+"routes listeners none\n")
		})
	}
}

func TestPruneIsPlannedAgainIfAnotherClientRemovesAListener(t *testing.T) {
	w := withRMR(t)
	w.group.Intercept(func(fsm.Op) error {
		w.group.Intercept(nil)
		w.group.Must(fsm.ChangeListeners{Remove: []string{"b:1"}})
		return nil
	})
	got := w.ApplyFiles(t, apitest.Pruning(apitest.Files("f", "routes listeners none")))
	if !slices.Equal(got.Removed, []string{"routes listeners add a:4561"}) {
		t.Errorf("removed %q", got.Removed)
	}
}

func TestFaultyRoutesCommandIsRefused(t *testing.T) {
	w := withRMR(t)
	w.group.Must(fsm.SetMember{Member: fsm.Member{ID: "n1", Addresses: map[string][]string{"rmr": {"own:1"}}}})
	for script, want := range map[string]string{
		"routes standby on":                                               "expected routes relay",
		"routes relay":                                                    "expected routes relay",
		"routes listeners add":                                            "expected routes relay",
		"routes listeners remove a":                                       "expected routes relay",
		"routes relay on 1":                                               "unexpected word",
		"routes relay on --mtype=":                                        "takes one number",
		"routes relay on --mtype 1,2":                                     "takes one number",
		"routes relay on --mtype NO_SUCH":                                 "line 1: no message type is named",
		"routes relay on\nroutes relay off":                               "is set differently on line 1",
		"routes listeners add a # b":                                      "# starts no comment",
		"routes listeners add a --diff":                                   "unexpected word",
		"routes listeners add a,b":                                        "line 1: invalid listener address",
		"routes listeners add own:1":                                      "belongs to node n1",
		"create A /*\n*/ routes relay on":                                 "a comment joins",
		"create A /*\n*/ group add A g":                                   "a comment joins",
		"routes relay on --mtype 110\nroutes relay off --mtype RIC_ALARM": "is set differently on line 1",
		numbered("routes relay on --mtype %d", 10_001):                    "more than 10000 relay commands",
	} {
		w.refuses(t, apitest.Files("f", script), want)
	}
}

func TestScriptRefusesASecondValueOfAFlag(t *testing.T) {
	w := newFixture(t)
	for script, want := range map[string]string{
		"routes relay on --mtype 1 --mtype 2":        "line 1: --mtype takes one value",
		"policy set A --durable --keep 1h --keep=2h": "line 1: --keep takes one value",
		"group add A g --prefetch 1 --prefetch 2":    "line 1: --prefetch takes one value",
	} {
		w.refuses(t, apitest.Files("f", script), want)
	}
}

// Whatever a script makes of the relay and the listeners, their export must describe the same state.
func FuzzRMRScriptSurvivesAnExport(f *testing.F) {
	f.Add("routes relay on; routes relay off --mtype -1; routes relay on --mtype RIC_ALARM")
	f.Add(`routes listeners add h ::1 -x:1 '"q:2' "a\\" /b '*'`)
	f.Fuzz(func(t *testing.T, text string) {
		req := apitest.Files("f", "routes listeners none\n"+text)
		req.Takeover = true
		if _, err := floehttp.CheckFiles(req); err != nil {
			return
		}
		from, to := newFixture(t), newFixture(t)
		if from.Send(t, "POST", "/v1/apply/files", req).Code != 200 {
			return
		}

		rmr := slices.DeleteFunc(from.export(t), func(f api.File) bool { return f.Name != "rmr.txt" })
		to.ApplyFiles(t, api.ApplyFiles{Files: rmr, Takeover: true})
		settings := func(v *fsm.View) string { return fmt.Sprintf("%v %q", v.Distribution.Relay, v.Listeners) }
		if got, want := settings(to.group.View()), settings(from.group.View()); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	})
}
