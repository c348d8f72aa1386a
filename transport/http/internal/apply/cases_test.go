package apply_test

import (
	"fmt"
	"strings"
	"testing"

	"floe/fsm"
	"floe/scripts/floetest/apitest"
	"floe/topics"
	floehttp "floe/transport/http"
	"floe/transport/http/api"
)

func linkToIceStorm(from, instance, name string) fsm.Op {
	return fsm.Link{From: from, Remote: &topics.Remote{Identity: topics.Identity{Name: "topic." + name, Category: instance}}}
}

func TestDiffHasExactlyTheChangesAndWarningsOfItsFiles(t *testing.T) {
	w := configured(t)
	w.group.Must(linkToIceStorm("B", "IceStorm", "A"), linkToIceStorm("B", "east", "Y"))
	limited := func(req api.ApplyFiles, match string) api.ApplyFiles {
		req.Match = []string{match}
		return apitest.Pruning(req)
	}
	for _, c := range []struct {
		req           api.ApplyFiles
		want, warning string
	}{
		{apitest.Files("g", "link A B 2; link A B 2"), "cost A B 2 1", ""},
		{apitest.Files("g", "link B east/Y 2"), "cost B east/Y 2 0", ""},
		{limited(apitest.Files("g", "create B"), "B"), "", "floe unlink"},
		{limited(apitest.Files("r", routeOut), "B"), "mse|1000|-1|h:1", "do not limit route files"},
		{apitest.Files("r", strings.Replace(routeToB, ":B", ":none", 1)), "mse|1000|-1|topic:none", "none"},
		{apitest.Pruning(apitest.Files("m", twoMEIDs, "other", "")), "", "other is empty"},
		{apitest.Files("p", `policy set 'a;"b.>' --durable`), "", ""},
		{apitest.Files("p", "policy set /a --max-age 1s"), `policy set "/a" --max-age 1s`, ""},
		{apitest.Files("a", "access grant 10.0.0.1 --manage A"), "access grant 10.0.0.1/32 --manage A", "widens access"},
		{apitest.Pruning(apitest.Files("g", "create A B lab.x lab.y; link A B 1; link A lab.x; link lab.x lab.y")), "unlink A east/X 0 0",
			"floe unlink"},
	} {
		got := w.ApplyFiles(t, apitest.Checking(c.req))
		warnings := strings.Join(got.Warnings, "\n")
		if apitest.Steps(got)+strings.Join(got.Added, "; ") != c.want || got.NeedsUndoFile != (c.req.Files[0].Name == "a") ||
			!strings.Contains(warnings, c.warning) || c.warning == "" && warnings != "" || got.Losses != nil {
			t.Errorf("%v: %+v", c.req.Files, got)
		}
	}
	for text, want := range map[string]string{
		"link B A": "link exists", "policy set a..b --durable": "line 1", "access grant ?": "line 1",
		"clusters add '' h": "expected clusters add", "link A B 1\nlink A B 2": `on line 1"`, "destroy A": `access, routes and keep"`,
	} {
		w.refuses(t, apitest.Files("f", text), want)
	}
	w.refuses(t, api.ApplyFiles{Files: apitest.Files("g", "create N").Files, Match: []string{"N"}}, `need \"prune`)
	export := apitest.MustCall[api.Export](t, w.Client, "GET", "/v1/export", nil)
	if strings.Contains(export.Files[0].Text, "IceStorm") || !strings.Contains(fmt.Sprint(export.Warnings), "2 links") ||
		export.Index != w.group.View().Index {
		t.Errorf("export: %+v", export)
	}
}

func TestScriptSetsAndExportKeepsTheAccessDefault(t *testing.T) {
	w := newFixture(t)
	w.group.Must(fsm.SetToken{Token: fsm.Token{Name: "root", Role: fsm.RoleCluster, Hash: fsm.HashToken("root")}})
	for _, line := range []string{"access default deny", "access default allow"} {
		req := apitest.Files("a", line)
		req.AllowWidening = true
		applied := w.Send(t, "POST", "/v1/apply/files", req, "Authorization", "Bearer root").Body.String()
		export := w.Send(t, "GET", "/v1/export", "", "Authorization", "Bearer root").Body.String()
		if !strings.Contains(export, line) || strings.Contains(applied, "widens") != strings.HasSuffix(line, "allow") {
			t.Errorf("%s: %s%s", line, applied, export)
		}
	}
}

func TestEachKindOfSettingIsUndoneByItsFile(t *testing.T) {
	for _, req := range []api.ApplyFiles{
		apitest.Files("s", "clusters add east h3"), apitest.Files("s", "access grant 10.0.0.1"), apitest.Pruning(apitest.Files("s", "policy none")),
		apitest.Files("s", "policy set b --durable", "r", routeOut), apitest.Pruning(apitest.Files("s", "clusters add east h2,h1:1; clusters add e h", "m", oneMEID)),
	} {
		w := configured(t)
		before := w.export(t)
		if dry := w.Send(t, "POST", "/v1/apply/files", apitest.Checking(req), "Floe-Undo", "ask"); dry.Code != 200 {
			t.Errorf("%v: the dry run got %d", req.Files, dry.Code)
		}
		offer := w.Send(t, "POST", "/v1/apply/files", req, "Floe-Undo", "ask")
		w.ApplyFiles(t, req)
		w.ApplyFiles(t, apitest.Files("u", offer.Body.String()))
		w.wantExport(t, before)
	}
}

func TestUndoNamesWhatItRestoresAndWhatItCannot(t *testing.T) {
	w, req := configured(t), apitest.Pruning(apitest.Files("s", "link A B 1; link A east/X 3; create lab.x lab.y; policy none"))
	offer := w.Send(t, "POST", "/v1/apply/files", req, "Floe-Undo", "ask")
	w.ApplyFiles(t, req)
	w.group.Must(fsm.DestroyTopic{Name: "lab.y"})
	got := w.ApplyFiles(t, apitest.Files("u", offer.Body.String()))
	if apitest.Steps(got) != "link A lab.x 0 0" || len(got.Warnings) != 1 || !strings.Contains(got.Warnings[0], "not undone") {
		t.Errorf("got %+v", got)
	}
}

func TestRoutesFollowTheirTopicsUnlessTheyFreeOne(t *testing.T) {
	for script, want := range map[string]bool{"create B N": false, "create N": true} {
		w := configured(t)
		var first fsm.Op
		w.group.Intercept(func(op fsm.Op) error { first = op; w.group.Intercept(nil); return nil })
		w.ApplyFiles(t, apitest.Pruning(apitest.Files("g", script, "r", strings.Replace(routeToB, ":B", ":N", 1))))
		if routesFirst := first.Kind() != fsm.KindBatch; routesFirst != want {
			t.Errorf("%s: the first step is %T", script, first)
		}
	}
}

func TestOfflineCheckCountsWarnsAndReadsRouteFiles(t *testing.T) {
	got, err := floehttp.CheckFiles(apitest.Files("g", "create A link; link A C", "empty", ""))
	if err != nil || got.Topics != 2 || got.Links != 1 || len(got.Warnings) != 2 {
		t.Errorf("got %+v, %v", got, err)
	}
	if _, err := floehttp.CheckFiles(apitest.Files("r", "newrt|start\nmse|x\nnewrt|end|1\n")); err == nil {
		t.Error("an invalid route file passed")
	}
}
