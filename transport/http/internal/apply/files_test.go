package apply_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"floe/fsm"
	"floe/scripts/floetest/apitest"
	"floe/scripts/floetest/fakenode"
	"floe/scripts/floetest/needs"
	"floe/topics"
	floehttp "floe/transport/http"
	"floe/transport/http/api"
)

func TestExportAppliedToAnEmptyClusterGivesTheSameBytes(t *testing.T) {
	want := apitest.Files("graph.txt", "create A\ncreate B\ncreate lab.x\ncreate lab.y\nlink A B 1\nlink A east/X 3\nlink A lab.x 0\nlink lab.x lab.y 0\n",
		"groups.txt", "group none\n", "routes.txt", routeToB, "meids.txt", twoMEIDs, "clusters.txt", "clusters add east h1:1,h2:7400\n",
		"policies.txt", `policy set "a;\"b.>" --durable`+"\n",
		"rmr.txt", "routes relay off\nroutes listeners none\n",
		"access.txt", "access default allow\naccess grant 10.0.0.1/32 --subscribe A\naccess grant token:ci --publish \"a.*\" --publish b\n"+
			"keep tokens --except ci\n",
		"slice.txt", "slice none\n")
	configured(t).wantExport(t, want.Files)
	w := newFixture(t)
	empty := api.ApplyFiles{Files: w.export(t)}
	if got := w.ApplyFiles(t, apitest.Pruning(empty)); got.Index != 1 || got.Warnings != nil {
		t.Errorf("the export of an empty cluster: %+v", got)
	}
	for _, table := range []string{empty.Files[2].Text, "newrt|start\nnewrt|end|0\n"} {
		if w.ApplyFiles(t, apitest.Files("routes", table, "meids", oneMEID)); !w.group.View().Routes.MapOnly {
			t.Errorf("%q loaded an empty table", table)
		}
	}
	first := w.ApplyFiles(t, want)
	if len(first.Warnings) != 1 || !strings.Contains(first.Warnings[0], "token:ci matches no known") {
		t.Errorf("warnings: %q", first.Warnings)
	}
	w.wantExport(t, want.Files)
	if again := w.ApplyFiles(t, apitest.Pruning(want)); again.Index != first.Index || again.RevertTo != 0 {
		t.Errorf("a second apply: %+v", again)
	}
	w.ApplyFiles(t, apitest.Files("r", "newrt|start\nnewrt|end\n"))
	empty.AllowEmpty = true
	empty.AllowWidening = true
	w.ApplyFiles(t, apitest.Pruning(empty))
	w.wantExport(t, empty.Files)
}

func TestScriptWithoutKeepLiftsTheLimitOfAnEarlierRelease(t *testing.T) {
	g := apitest.EmptyGroup()
	g.Must(fsm.Init{ClusterID: "c", Instance: "IceStorm", Version: fsm.Version11},
		fsm.SetPolicy{Policy: fsm.Policy{Pattern: "a", Durable: true}}, fsm.RaiseVersion{Version: fsm.Version12})
	if got := g.View().PolicyOf("a").KeepText(); got != "1h" {
		t.Fatalf("the policy of version 11 keeps for %s", got)
	}
	c := apitest.Client{Handler: fakenode.NewServer(floehttp.Config{Cluster: g}).Handler()}
	script := apitest.Files("policies.txt", "policy set a --durable\n")

	first, again := c.ApplyFiles(t, script), c.ApplyFiles(t, script)
	if got := g.View().PolicyOf("a").KeepText(); got != "unlimited" || again.Index != first.Index {
		t.Errorf("got %s, want unlimited; the second apply: %+v", got, again)
	}
}

func TestGraphLargerThanALogEntryIsExportedInFilesThatApply(t *testing.T) {
	needs.Time(t)
	a, b, long := newFixture(t), newFixture(t), strings.Repeat("x", 250)
	a.ApplyFiles(t, apitest.Files("g", numbered("create %d"+long, 130)))
	for from := range 130 {
		a.ApplyFiles(t, apitest.Files("g", numbered(fmt.Sprintf("link %d%s %%d%s", from, long, long), 130)))
	}
	export := a.export(t)
	if got := b.ApplyFiles(t, api.ApplyFiles{Files: export}); got.Index != 3 {
		t.Errorf("applied at index %d, want two steps", got.Index)
	}
	b.wantExport(t, export)
}

func TestDryRunGivesTheVerdictOfTheApply(t *testing.T) {
	w := configured(t)
	w.group.Must(fsm.SetMember{Member: fsm.Member{ID: "n1", Addresses: map[string][]string{"rmr": {"own:1"}}}})
	w.group.Must(fsm.SetCluster{Cluster: fsm.Peer{Name: "replaced", ID: "old"}})
	loop := strings.Replace(routeOut, "h:1", "own:1", 1)
	for want, req := range map[string]api.ApplyFiles{
		`"B\": still in use: route`:     apitest.Pruning(apitest.Files("g", "create A")),
		`"A\": still in use: route`:     apitest.Pruning(apitest.Files("g", "create B", "r", strings.Replace(routeToB, ":B", ":A", 1))),
		"has a link there":              apitest.Pruning(apitest.Files("c", "clusters none")),
		"is a listener of node n1":      apitest.Files("g", "create N", "r", loop),
		"r: line 2":                     apitest.Files("g", "create N", "r", "newrt|start\nmse|x\nnewrt|end|1\n"),
		"both have a full table":        apitest.Files("r", routeOut, "s", routeToB),
		"has cost 1 on line 1 of g":     apitest.Files("g", "link B A 1", "h", "link B A 2"),
		"h: line 2":                     apitest.Files("g", "create N", "h", "\nlink N east/missing"),
		"is set differently on line 1":  apitest.Files("p", "policy set a --durable\npolicy set a --max-age 1s"),
		"sets the default to deny":      apitest.Files("a", "access default deny; access default allow"),
		"lock out":                      apitest.Files("g", "create N", "a", "access grant anonymous"),
		"# starts no comment":           apitest.Files("a", "access grant cert:a --publish x # y"),
		"line 1: unknown flag":          apitest.Files("p", "policy set a --durabel"),
		"line 1: expected clusters add": apitest.Files("c", "clusters remove east x"),
		"line 1: expected policy set":   apitest.Files("c", "policy remove a"),
		"line 1: expected access grant": apitest.Files("c", "access revoke cert:a"),
		"line 1: publish pattern":       apitest.Files("c", "access grant cert:a --publish a..b"),
		"an address is empty":           apitest.Files("c", "clusters add west a,"),
		"would remove topics;":          apitest.Pruning(apitest.Files("-", "/* nothing */")),
		"graph2 is empty":               apitest.Pruning(apitest.Files("graph1", "create A B lab.x lab.y", "graph2", "")),
		"would remove meids":            apitest.Pruning(apitest.Files("m", oneMEID, "more", "")),
		"not meids":                     {Files: apitest.Files("m", oneMEID).Files, Prune: true, Only: []string{"meids"}, Match: []string{"m2"}},
		"with --replace":                apitest.Files("c", "clusters add replaced h"),
		"no file":                       {Files: []api.File{}},
		`need \"prune`:                  {Files: apitest.Files("g", "create N").Files, Only: []string{"links"}},
		"cannot prune":                  {Files: apitest.Files("g", "create N").Files, Prune: true, Only: []string{"link"}},
		"is not a pattern":              {Files: apitest.Files("g", "create N").Files, Prune: true, Match: []string{""}},
	} {
		w.refuses(t, req, want)
	}
	for _, path := range []string{"/v1/routes/check", "/v1/routes/diff"} {
		if status, body, _ := w.Do(t, "POST", path, loop); status != 400 || apitest.Kind(body) != api.BadRequest {
			t.Errorf("%s: got %d %s", path, status, body)
		}
	}
}

func TestPruneRemovesOnlyTheSelectedKindsAndTopics(t *testing.T) {
	w := configured(t)
	all := apitest.Files("g", "create A B", "m", oneMEID, "s", "policy none; access grant 10.0.0.1 --subscribe A").Files
	for want, req := range map[string]api.ApplyFiles{
		"unlink A lab.x 0 0; unlink A east/X 0 0; unlink A B 0 0; unlink lab.x lab.y 0 0":    {Files: all, Only: []string{"links"}},
		"unlink A lab.x 0 0; unlink lab.x lab.y 0 0; destroy lab.x  0 0; destroy lab.y  0 0": {Files: all, Match: []string{"lab.*"}},
		"unlink lab.x lab.y 0 0": {Files: all, Only: []string{"links"}, Match: []string{"none", "lab.*"}},
		"":                       {Files: all[1:], Match: []string{">"}},
		"mme_ar|h:1|m2":          {Files: all[1:2]},
		"mse|1000|-1|topic:B":    apitest.Files("r", routeOut),
		`access grant token:ci --publish "a.*" --publish b`: {Files: all, Only: []string{"grants"}},
	} {
		got := w.ApplyFiles(t, apitest.Checking(apitest.Pruning(req)))
		if text := apitest.Steps(got) + strings.Join(got.Removed, "; "); text != want {
			t.Errorf("got %q, want %q", text, want)
		}
		if strings.HasPrefix(want, "access") != strings.Contains(fmt.Sprint(got.Warnings), "widens access") {
			t.Errorf("%q: warnings %q", want, got.Warnings)
		}
	}
}

func TestReviewedPlanHoldsAcrossAnInterruptionButNotAnotherDiff(t *testing.T) {
	w := configured(t)
	req := apitest.Pruning(apitest.Files("g", "create A N", "r", routeOut))
	for _, meanwhile := range []func(){
		func() { w.group.Must(fsm.CreateTopic{Name: "unreviewed"}) },
		func() { w.group.Must(apitest.SubscribeOp("unreviewed", "s", "")) },
		func() { w.ApplyFiles(t, apitest.Files("r", "updatert|start\nmse|2000|-1|h:2\nupdatert|end|1\n")) },
	} {
		reviewed := req
		reviewed.IfPlan = w.ApplyFiles(t, apitest.Checking(req)).Plan
		meanwhile()
		w.refuses(t, reviewed, "review the diff again")
	}
	w.group.Must(fsm.DestroyTopic{Name: "unreviewed"})
	req.IfPlan = w.ApplyFiles(t, apitest.Checking(req)).Plan
	w.group.Must(apitest.SubscribeOp("A", "unaffected", ""))
	w.group.FailAfterNext(errors.New("down"))
	if _, body, _ := w.Do(t, "POST", "/v1/apply/files", req); !strings.Contains(body, "1 of 2 steps were applied") {
		t.Fatalf("interrupted: %s", body)
	}
	w.group.Intercept(nil)
	w.group.Fail(nil)
	w.ApplyFiles(t, req)
	if got := w.export(t); got[0].Text != "create A\ncreate N\n" || got[2].Text != routeOut {
		t.Errorf("after the second run: %v", got)
	}
}

func TestReviewedRoutesAreNotLoadedOverAConcurrentChange(t *testing.T) {
	w, req := configured(t), apitest.Files("r", routeOut)
	req.IfPlan = apitest.MustCall[api.RoutesDiff](t, w.Client, "POST", "/v1/routes/diff", routeOut).Plan()
	w.ApplyFiles(t, apitest.Checking(req))
	w.group.Intercept(func(fsm.Op) error {
		w.group.Intercept(nil)
		w.ApplyFiles(t, apitest.Files("r", "updatert|start\nmse|2000|-1|h:2\nupdatert|end|1\n"))
		return nil
	})
	if _, body, _ := w.Do(t, "POST", "/v1/apply/files", req); !strings.Contains(body, "review the diff again") {
		t.Errorf("got %s", body)
	}
}

// tenQueued reports ten events for each receiver, and a hundred for each topic.
type tenQueued struct{ floehttp.Backlogs }

func (tenQueued) Outlasting(context.Context) map[topics.ID]bool { return nil }

func (tenQueued) Queued(_ context.Context, t *topics.Topic, serial uint64) *api.Discarded {
	if serial == 0 {
		return &api.Discarded{Topic: t.Name, Events: 100}
	}
	return &api.Discarded{Topic: t.Name, Events: 10}
}

func TestDiffNamesTheSubscribersAndBacklogsThatGo(t *testing.T) {
	w := configured(t, func(c *floehttp.Config) { c.Backlogs = tenQueued{} })
	w.group.Must(apitest.SubscribeOp("A", "stays", ""), apitest.SubscribeOp("B", "denied", "10.0.0.2"),
		fsm.Link{From: "lab.x", Remote: &topics.Remote{Identity: topics.Identity{Name: "topic.T", Category: "Old"}}})
	got := w.ApplyFiles(t, apitest.Checking(apitest.Pruning(apitest.Files("g", "create A B; access grant 10.0.0.2")))).Losses
	want := []api.Loss{
		{Topic: "A", Discarded: &api.Discarded{Topic: "A", Events: 10}},
		{Topic: "B", Subscribers: []string{"denied"}, Discarded: &api.Discarded{Topic: "B", Events: 10}},
		{Topic: "lab.x", Links: []string{"Old/T"}, Discarded: &api.Discarded{Topic: "lab.x", Events: 100}},
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Error(diff)
	}
}

func TestFilesNeedTheRoleAndGrantOfTheirKind(t *testing.T) {
	w := configured(t)
	w.addTokens()
	w.refuses(t, apitest.Files("a", "access default allow"), "need the role cluster", "Authorization", "Bearer operator")
	for _, text := range []string{"clusters none", "policy none", "routes relay off", "routes listeners none", routeToB, "create other"} {
		w.refuses(t, apitest.Files("f", text), "forbidden", "Authorization", "Bearer team")
	}
	links := api.LinkChanges{Changes: []api.Change{{Op: "link", From: "lab.y", To: "lab.x"}, {Op: "link", From: "lab.y", To: "B"}}}
	if body := w.Send(t, "POST", "/v1/links/batch", links, "Authorization", "Bearer team").Body.String(); !strings.HasPrefix(body, `[{},{"error":{"kind":"forbidden"`) {
		t.Errorf("a batch of links: %s", body)
	}
	for token, hidden := range map[string][]string{"operator": {"access.txt"}, "team": {"create A", "east", "routes.txt", "rmr.txt"}} {
		body := w.Send(t, "GET", "/v1/export", "", "Authorization", "Bearer "+token).Body.String()
		if !strings.Contains(body, "create lab.x") || slices.ContainsFunc(hidden, func(s string) bool { return strings.Contains(body, s) }) {
			t.Errorf("%s exports %s", token, body)
		}
	}
}

func TestApplyWarnsOfCommentsThatBecomeTopics(t *testing.T) {
	for text, want := range map[string]int{
		"create A link B link": 1, "create A create B": 1, "create A '#' /* # */\ncreate #b\ncreate link B": 0,
	} {
		if got := newFixture(t).ApplyFiles(t, apitest.Files("g", text)).Warnings; len(got) != want {
			t.Errorf("%q: warnings %q", text, got)
		}
	}
}

func FuzzCheckFiles(f *testing.F) {
	for _, seed := range []string{"create A; link A e/B 1", "clusters add e h; policy set a --durable", routeOut,
		"routes relay on; routes relay off --mtype RIC_ALARM --mtype 1; routes listeners add h [::1]:2; routes listeners none",
		"keep costs a.* b; keep tokens --except a",
		"access grant anonymous --publish a; access default deny", "floe-undo 1 id\nAYADgaFuoUE=\nend\n"} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, text string) {
		if _, err := floehttp.CheckFiles(apitest.Files("f", text)); err != nil {
			if e, ok := errors.AsType[*api.Error](err); !ok || e.Kind == api.Internal {
				t.Errorf("%q: %#v", text, err)
			}
		}
	})
}

func TestEmptyFileOfAnExportStandsForItsOwnKind(t *testing.T) {
	w := configured(t)
	w.ApplyFiles(t, apitest.Pruning(apitest.Files("g", "create A B")))
	for name, kind := range map[string]string{"meids.txt": "meids", "policies.txt": "policies", "access.txt": "grants",
		"clusters.txt": "clusters", "routes.txt": "", "site.rt": "", "rmr.txt": ""} {
		for _, req := range []api.ApplyFiles{apitest.Files("d/"+name, ""), apitest.Files("d/graph.txt", "create A B", "d/"+name, "")} {
			if got := w.ApplyFiles(t, apitest.Checking(req)); got.Plan != "none" || len(got.Warnings) != 1 {
				t.Errorf("%s without pruning: %+v", name, got)
			}
			if kind != "" {
				w.refuses(t, apitest.Pruning(req), "would remove "+kind+";")
			}
			req.AllowEmpty = true
			if got := w.ApplyFiles(t, apitest.Checking(apitest.Pruning(req))); len(got.Changes) > 0 || (len(got.Removed) > 0) != (kind != "") {
				t.Errorf("%s: %+v", name, got)
			}
		}
	}
}

func TestLimitedPruneWarnsIfRoutesChange(t *testing.T) {
	w := configured(t)
	for table, want := range map[string]int{routeOut: 1, routeToB: 0} {
		req := api.ApplyFiles{Files: apitest.Files("r", table).Files, Prune: true, Check: true, Only: []string{"links"}}
		if got := w.ApplyFiles(t, req).Warnings; len(got) != want {
			t.Errorf("%q: warnings %q", table, got)
		}
	}
}

func TestReviewedRoutesAreNotLoadedOverAChangeBetweenTwoSteps(t *testing.T) {
	w, req := configured(t), apitest.Files("g", "create N\n", "r", routeOut)
	req.IfPlan = w.ApplyFiles(t, apitest.Checking(req)).Plan
	w.group.Intercept(func(fsm.Op) error {
		w.group.Intercept(nil)
		w.ApplyFiles(t, apitest.Files("r", "updatert|start\nmse|2000|-1|h:2\nupdatert|end|1\n"))
		return nil
	})
	if _, body, _ := w.Do(t, "POST", "/v1/apply/files", req); !strings.Contains(w.export(t)[2].Text, "mse|2000") {
		t.Errorf("the route that nobody reviewed is gone: %s", body)
	}
}
