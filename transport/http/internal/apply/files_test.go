package http_test

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"floe/fsm"
	"floe/scripts/floetest/needs"
	"floe/topics"
	"floe/topics/access"
	floehttp "floe/transport/http"
	"floe/transport/http/api"
)

// files returns a request for files, given as name, text, name, text.
func files(pairs ...string) (req api.ApplyFiles) {
	for pair := range slices.Chunk(pairs, 2) {
		req.Files = append(req.Files, api.NewFile(pair[0], pair[1]))
	}
	return req
}

func pruning(req api.ApplyFiles) api.ApplyFiles  { req.Prune = true; return req }
func checking(req api.ApplyFiles) api.ApplyFiles { req.Check = true; return req }

// send sends a request with headers, given as name, value, name, value. A string body is sent verbatim.
func (w *fixture) send(t *testing.T, method, path string, body any, headers ...string) *httptest.ResponseRecorder {
	raw, _ := json.Marshal(body)
	if text, ok := body.(string); ok {
		raw = []byte(text)
	}
	r, response := slowRequest(t, method, path, bytes.NewReader(raw)), httptest.NewRecorder()
	for pair := range slices.Chunk(headers, 2) {
		r.Header.Set(pair[0], pair[1])
	}
	w.calls.ServeHTTP(response, r)
	return response
}

func (w *fixture) applyFiles(t *testing.T, req api.ApplyFiles) api.Applied {
	t.Helper()
	return mustCall[api.Applied](t, w, "POST", "/v1/apply/files", req)
}

// refuses checks that a dry run and the real apply fail alike, and change nothing.
func (w *fixture) refuses(t *testing.T, req api.ApplyFiles, want string, headers ...string) {
	t.Helper()
	before := w.group.View().Index
	dry := w.send(t, "POST", "/v1/apply/files", checking(req), headers...).Body.String()
	real := w.send(t, "POST", "/v1/apply/files", req, headers...).Body.String()
	if kind(real) == "" || !strings.Contains(real, want) || dry != real || w.group.View().Index != before {
		t.Errorf("want %q and no change; the dry run says %.300s and the apply %.300s", want, dry, real)
	}
}

func (w *fixture) export(t *testing.T) []api.File {
	t.Helper()
	return mustCall[api.Export](t, w, "GET", "/v1/export", nil).Files
}

func (w *fixture) wantExport(t *testing.T, want []api.File) {
	t.Helper()
	if diff := cmp.Diff(want, w.export(t)); diff != "" {
		t.Errorf("the export differs (-want +got):\n%.2000s", diff)
	}
}

// addTokens turns authentication on. Each token's secret is its name.
func (w *fixture) addTokens() {
	token := func(name string, role fsm.Role) fsm.Token {
		return fsm.Token{Name: name, Role: role, Hash: fsm.HashToken(name)}
	}
	w.group.must(fsm.SetToken{Token: token("operator", fsm.RoleOperate)}, fsm.SetToken{Token: token("team", fsm.RoleOperate),
		Grant: &access.Grant{Manage: []string{"lab.>"}, Publish: []string{"lab.>", "east/X"}, Subscribe: []string{"lab.>"}}})
}

func numbered(format string, n int) string {
	var b strings.Builder
	for i := range n {
		fmt.Fprintf(&b, format+"\n", i)
	}
	return b.String()
}

func subscribeOp(topic, name, owner string) fsm.Op {
	return fsm.Subscribe{Topic: topic, Subscription: topics.Subscription{Identity: topics.Identity{Name: name}, Owner: owner}}
}

const (
	routeToB = "newrt|start\nmse|1000|-1|topic:B\nnewrt|end\n"
	routeOut = "newrt|start\nmse|1000|-1|h:1\nnewrt|end\n"
	oneMEID  = "meid_map|start\nmme_ar|h:1|m1\nmeid_map|end\n"
	twoMEIDs = "meid_map|start\nmme_ar|h:1|m1 m2\nmeid_map|end\n"
)

// configured returns a cluster that has something of each kind.
func configured(t *testing.T, change ...func(*floehttp.Config)) *fixture {
	w := newFixture(t, change...)
	w.applyFiles(t, files("routes", routeToB+twoMEIDs, "links", "link A lab.x; link A east/X 3; link A B 1; link lab.x lab.y",
		"topics", "create lab.y lab.x B A", "settings", `clusters add east h2,h1:1; policy set 'a;"b.>' --durable
		access grant token:ci --publish b --publish=a.*; access grant 10.0.0.1 --subscribe A`))
	return w
}

func TestExportAppliedToAnEmptyClusterGivesTheSameBytes(t *testing.T) {
	want := files("graph.txt", "create A\ncreate B\ncreate lab.x\ncreate lab.y\nlink A B 1\nlink A east/X 3\nlink A lab.x 0\nlink lab.x lab.y 0\n",
		"routes.txt", routeToB, "meids.txt", twoMEIDs, "clusters.txt", "clusters add east h1:1,h2:7400\n",
		"policies.txt", `policy set "a;\"b.>" --durable --keep 1h`+"\n",
		"access.txt", "access default allow\naccess grant 10.0.0.1/32 --subscribe A\naccess grant token:ci --publish \"a.*\" --publish b\n")
	configured(t).wantExport(t, want.Files)
	w := newFixture(t)
	empty := api.ApplyFiles{Files: w.export(t)}
	if got := w.applyFiles(t, pruning(empty)); got.Index != 1 || got.Warnings != nil {
		t.Errorf("the export of an empty cluster: %+v", got)
	}
	for _, table := range []string{empty.Files[1].Text, "newrt|start\nnewrt|end|0\n"} {
		if w.applyFiles(t, files("routes", table, "meids", oneMEID)); !w.group.View().Routes.MapOnly {
			t.Errorf("%q loaded an empty table", table)
		}
	}
	first := w.applyFiles(t, want)
	if len(first.Warnings) != 1 || !strings.Contains(first.Warnings[0], "token:ci matches no known") {
		t.Errorf("warnings: %q", first.Warnings)
	}
	w.wantExport(t, want.Files)
	if again := w.applyFiles(t, pruning(want)); again.Index != first.Index || again.RevertTo != 0 {
		t.Errorf("a second apply: %+v", again)
	}
	w.applyFiles(t, files("r", "newrt|start\nnewrt|end\n"))
	empty.AllowEmpty = true
	empty.AllowWidening = true
	w.applyFiles(t, pruning(empty))
	w.wantExport(t, empty.Files)
}

func TestGraphLargerThanALogEntryIsExportedInFilesThatApply(t *testing.T) {
	needs.Time(t)
	a, b, long := newFixture(t), newFixture(t), strings.Repeat("x", 250)
	a.applyFiles(t, files("g", numbered("create %d"+long, 130)))
	for from := range 130 {
		a.applyFiles(t, files("g", numbered(fmt.Sprintf("link %d%s %%d%s", from, long, long), 130)))
	}
	export := a.export(t)
	if got := b.applyFiles(t, api.ApplyFiles{Files: export}); got.Index != 3 {
		t.Errorf("applied at index %d, want two steps", got.Index)
	}
	b.wantExport(t, export)
}

func TestDryRunGivesTheVerdictOfTheApply(t *testing.T) {
	w := configured(t)
	w.group.must(fsm.SetMember{Member: fsm.Member{ID: "n1", Addresses: map[string][]string{"rmr": {"own:1"}}}})
	w.group.must(fsm.SetCluster{Cluster: fsm.Peer{Name: "replaced", ID: "old"}})
	loop := strings.Replace(routeOut, "h:1", "own:1", 1)
	for want, req := range map[string]api.ApplyFiles{
		`"B\": still in use: route`:     pruning(files("g", "create A")),
		`"A\": still in use: route`:     pruning(files("g", "create B", "r", strings.Replace(routeToB, ":B", ":A", 1))),
		"has a link there":              pruning(files("c", "clusters none")),
		"is a listener of node n1":      files("g", "create N", "r", loop),
		"r: line 2":                     files("g", "create N", "r", "newrt|start\nmse|x\nnewrt|end|1\n"),
		"both have a full table":        files("r", routeOut, "s", routeToB),
		"has cost 1 on line 1 of g":     files("g", "link B A 1", "h", "link B A 2"),
		"h: line 2":                     files("g", "create N", "h", "\nlink N east/missing"),
		"is set differently on line 1":  files("p", "policy set a --durable\npolicy set a --max-age 1s"),
		"sets the default to deny":      files("a", "access default deny; access default allow"),
		"lock out":                      files("g", "create N", "a", "access grant anonymous"),
		"# starts no comment":           files("a", "access grant cert:a --publish x # y"),
		"line 1: unknown flag":          files("p", "policy set a --durabel"),
		"line 1: expected clusters add": files("c", "clusters remove east x"),
		"line 1: expected policy set":   files("c", "policy remove a"),
		"line 1: expected access grant": files("c", "access revoke cert:a"),
		"line 1: publish pattern":       files("c", "access grant cert:a --publish a..b"),
		"an address is empty":           files("c", "clusters add west a,"),
		"would remove topics;":          pruning(files("-", "/* nothing */")),
		"graph2 is empty":               pruning(files("graph1", "create A B lab.x lab.y", "graph2", "")),
		"would remove meids":            pruning(files("m", oneMEID, "more", "")),
		"not meids":                     {Files: files("m", oneMEID).Files, Prune: true, Only: []string{"meids"}, Match: []string{"m2"}},
		"with --replace":                files("c", "clusters add replaced h"),
		"no file":                       {Files: []api.File{}},
		`need \"prune`:                  {Files: files("g", "create N").Files, Only: []string{"links"}},
		"cannot prune":                  {Files: files("g", "create N").Files, Prune: true, Only: []string{"link"}},
		"is not a pattern":              {Files: files("g", "create N").Files, Prune: true, Match: []string{""}},
	} {
		w.refuses(t, req, want)
	}
	w.run(t, []step{{"POST", "/v1/routes/check", loop, 400, "bad_request"}, {"POST", "/v1/routes/diff", loop, 400, "bad_request"}})
}

func TestPruneRemovesOnlyTheSelectedKindsAndTopics(t *testing.T) {
	w := configured(t)
	all := files("g", "create A B", "m", oneMEID, "s", "policy none; access grant 10.0.0.1 --subscribe A").Files
	for want, req := range map[string]api.ApplyFiles{
		"unlink A lab.x 0 0; unlink A east/X 0 0; unlink A B 0 0; unlink lab.x lab.y 0 0":    {Files: all, Only: []string{"links"}},
		"unlink A lab.x 0 0; unlink lab.x lab.y 0 0; destroy lab.x  0 0; destroy lab.y  0 0": {Files: all, Match: []string{"lab.*"}},
		"unlink lab.x lab.y 0 0": {Files: all, Only: []string{"links"}, Match: []string{"none", "lab.*"}},
		"":                       {Files: all[1:], Match: []string{">"}},
		"mme_ar|h:1|m2":          {Files: all[1:2]},
		"mse|1000|-1|topic:B":    files("r", routeOut),
		`access grant token:ci --publish "a.*" --publish b`: {Files: all, Only: []string{"grants"}},
	} {
		got := w.applyFiles(t, checking(pruning(req)))
		if text := steps(got) + strings.Join(got.Removed, "; "); text != want {
			t.Errorf("got %q, want %q", text, want)
		}
		if strings.HasPrefix(want, "access") != strings.Contains(fmt.Sprint(got.Warnings), "widens access") {
			t.Errorf("%q: warnings %q", want, got.Warnings)
		}
	}
}

func TestReviewedPlanHoldsAcrossAnInterruptionButNotAnotherDiff(t *testing.T) {
	w := configured(t)
	req := pruning(files("g", "create A N", "r", routeOut))
	for _, meanwhile := range []func(){
		func() { w.group.must(fsm.CreateTopic{Name: "unreviewed"}) },
		func() { w.group.must(subscribeOp("B", "unreviewed", "")) },
		func() { w.applyFiles(t, files("r", "updatert|start\nmse|2000|-1|h:2\nupdatert|end|1\n")) },
	} {
		reviewed := req
		reviewed.IfPlan = w.applyFiles(t, checking(req)).Plan
		meanwhile()
		w.refuses(t, reviewed, "review the diff again")
	}
	req.IfPlan = w.applyFiles(t, checking(req)).Plan
	w.group.must(subscribeOp("A", "unaffected", ""))
	w.group.failAfterNext(errors.New("down"))
	if _, body, _ := w.do(t, "POST", "/v1/apply/files", req); !strings.Contains(body, "1 of 2 steps were applied") {
		t.Fatalf("interrupted: %s", body)
	}
	w.group.Intercept(nil)
	w.group.Fail(nil)
	w.applyFiles(t, req)
	if got := w.export(t); got[0].Text != "create A\ncreate N\n" || got[1].Text != routeOut {
		t.Errorf("after the second run: %v", got)
	}
}

func TestReviewedRoutesAreNotLoadedOverAConcurrentChange(t *testing.T) {
	w, req := configured(t), files("r", routeOut)
	req.IfPlan = mustCall[api.RoutesDiff](t, w, "POST", "/v1/routes/diff", routeOut).Plan()
	w.applyFiles(t, checking(req))
	w.group.Intercept(func(fsm.Op) error {
		w.group.Intercept(nil)
		w.applyFiles(t, files("r", "updatert|start\nmse|2000|-1|h:2\nupdatert|end|1\n"))
		return nil
	})
	if _, body, _ := w.do(t, "POST", "/v1/apply/files", req); !strings.Contains(body, "review the diff again") {
		t.Errorf("got %s", body)
	}
}

// tenQueued reports ten events for each receiver, and a hundred for each topic.
type tenQueued struct{ floehttp.Backlogs }

func (tenQueued) Queued(_ context.Context, t *topics.Topic, serial uint64) *api.Discarded {
	if serial == 0 {
		return &api.Discarded{Topic: t.Name, Events: 100}
	}
	return &api.Discarded{Topic: t.Name, Events: 10}
}

func TestDiffNamesTheSubscribersAndBacklogsThatGo(t *testing.T) {
	w := configured(t, func(c *floehttp.Config) { c.Backlogs = tenQueued{} })
	w.group.must(subscribeOp("A", "stays", ""), subscribeOp("B", "denied", "10.0.0.2"), subscribeOp("lab.x", "destroyed", ""),
		fsm.Link{From: "lab.x", Remote: &topics.Remote{Identity: topics.Identity{Name: "topic.T", Category: "Old"}}})
	got := w.applyFiles(t, checking(pruning(files("g", "create A B; access grant 10.0.0.2")))).Losses
	want := []api.Loss{
		{Topic: "A", Discarded: &api.Discarded{Topic: "A", Events: 10}},
		{Topic: "B", Subscribers: []string{"denied"}, Discarded: &api.Discarded{Topic: "B", Events: 10}},
		{Topic: "lab.x", Subscribers: []string{"destroyed"}, Links: []string{"Old/T"}, Discarded: &api.Discarded{Topic: "lab.x", Events: 100}},
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Error(diff)
	}
}

func TestFilesNeedTheRoleAndGrantOfTheirKind(t *testing.T) {
	w := configured(t)
	w.addTokens()
	w.refuses(t, files("a", "access default allow"), "need the role cluster", "Authorization", "Bearer operator")
	for _, text := range []string{"clusters none", "policy none", routeToB, "create other"} {
		w.refuses(t, files("f", text), "forbidden", "Authorization", "Bearer team")
	}
	links := api.LinkChanges{Changes: []api.Change{{Op: "link", From: "lab.y", To: "lab.x"}, {Op: "link", From: "lab.y", To: "B"}}}
	if body := w.send(t, "POST", "/v1/links/batch", links, "Authorization", "Bearer team").Body.String(); !strings.HasPrefix(body, `[{},{"error":{"kind":"forbidden"`) {
		t.Errorf("a batch of links: %s", body)
	}
	for token, hidden := range map[string][]string{"operator": {"access.txt"}, "team": {"create A", "east", "routes.txt"}} {
		body := w.send(t, "GET", "/v1/export", "", "Authorization", "Bearer "+token).Body.String()
		if !strings.Contains(body, "create lab.x") || slices.ContainsFunc(hidden, func(s string) bool { return strings.Contains(body, s) }) {
			t.Errorf("%s exports %s", token, body)
		}
	}
}

func TestApplyWarnsOfCommentsThatBecomeTopics(t *testing.T) {
	for text, want := range map[string]int{
		"create A link B link": 1, "create A create B": 1, "create A '#' /* # */\ncreate #b\ncreate link B": 0,
	} {
		if got := newFixture(t).applyFiles(t, files("g", text)).Warnings; len(got) != want {
			t.Errorf("%q: warnings %q", text, got)
		}
	}
}

func FuzzCheckFiles(f *testing.F) {
	for _, seed := range []string{"create A; link A e/B 1", "clusters add e h; policy set a --durable", routeOut,
		"access grant anonymous --publish a; access default deny", "floe-undo 1 id\nAYADgaFuoUE=\nend\n"} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, text string) {
		if _, err := floehttp.CheckFiles(files("f", text)); err != nil {
			if e, ok := errors.AsType[*api.Error](err); !ok || e.Kind == api.Internal {
				t.Errorf("%q: %#v", text, err)
			}
		}
	})
}

func TestEmptyFileOfAnExportStandsForItsOwnKind(t *testing.T) {
	w := configured(t)
	w.applyFiles(t, pruning(files("g", "create A B")))
	for name, kind := range map[string]string{"meids.txt": "meids", "policies.txt": "policies", "access.txt": "grants",
		"clusters.txt": "clusters", "routes.txt": "", "site.rt": ""} {
		for _, req := range []api.ApplyFiles{files("d/"+name, ""), files("d/graph.txt", "create A B", "d/"+name, "")} {
			if got := w.applyFiles(t, checking(req)); got.Plan != "none" || len(got.Warnings) != 1 {
				t.Errorf("%s without pruning: %+v", name, got)
			}
			if kind != "" {
				w.refuses(t, pruning(req), "would remove "+kind+";")
			}
			req.AllowEmpty = true
			if got := w.applyFiles(t, checking(pruning(req))); len(got.Changes) > 0 || (len(got.Removed) > 0) != (kind != "") {
				t.Errorf("%s: %+v", name, got)
			}
		}
	}
}

func TestLimitedPruneWarnsIfRoutesChange(t *testing.T) {
	w := configured(t)
	for table, want := range map[string]int{routeOut: 1, routeToB: 0} {
		req := api.ApplyFiles{Files: files("r", table).Files, Prune: true, Check: true, Only: []string{"links"}}
		if got := w.applyFiles(t, req).Warnings; len(got) != want {
			t.Errorf("%q: warnings %q", table, got)
		}
	}
}

func TestReviewedRoutesAreNotLoadedOverAChangeBetweenTwoSteps(t *testing.T) {
	w, req := configured(t), files("g", "create N\n", "r", routeOut)
	req.IfPlan = w.applyFiles(t, checking(req)).Plan
	w.group.Intercept(func(fsm.Op) error {
		w.group.Intercept(nil)
		w.applyFiles(t, files("r", "updatert|start\nmse|2000|-1|h:2\nupdatert|end|1\n"))
		return nil
	})
	if _, body, _ := w.do(t, "POST", "/v1/apply/files", req); !strings.Contains(w.export(t)[1].Text, "mse|2000") {
		t.Errorf("the route that nobody reviewed is gone: %s", body)
	}
}
