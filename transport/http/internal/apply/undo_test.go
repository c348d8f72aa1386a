package apply_test

import (
	"encoding/base64"
	"net/http"
	"strings"
	"testing"

	"floe/fsm"
	"floe/scripts/floetest/apitest"
	"floe/scripts/floetest/needs"
	"floe/topics"
	"floe/topics/access"
	"floe/transport/http/api"
)

// longName makes a few links too large for the history.
var longName = strings.Repeat("x", 240)

func TestChangeThatRevertCannotUndoWaitsForAnUndoFileThatRestoresAll(t *testing.T) {
	needs.Time(t)
	hub := "lab.hub" + longName
	links := func(cost string) string { return numbered("link "+hub+" %d"+longName+" "+cost, 1000) }
	table := func(port string) string {
		return "newrt|start\n" + numbered("mse|1000|%d|"+longName+port, 1000) + "newrt|end|1000\n"
	}
	w := configured(t)
	small := w.group.View().Index
	w.ApplyFiles(t, apitest.Files("g", "create "+hub+"\n"+numbered("create %d"+longName, 1000)))
	half := strings.Index(links("1"), "link "+hub+" 500x")
	w.ApplyFiles(t, apitest.Files("g", links("1")[:half]))
	w.ApplyFiles(t, apitest.Files("g", links("1")[half:], "r", table(":1")))
	w.group.Must(apitest.SubscribeOp(hub, "screen", "cert:a"))
	before := w.export(t)
	for _, c := range []struct {
		method, path string
		body         any
	}{
		{method: "POST", path: "/v1/revert", body: api.Revert{To: small}},
		{method: "POST", path: "/v1/apply", body: api.Apply{Prune: true, AllowEmpty: true}},
		{method: "POST", path: "/v1/apply", body: api.Apply{Script: links("2") + "create N; link A N; link B A"}},
		{method: "DELETE", path: "/v1/topics?name=" + hub, body: ""},
		{method: "POST", path: "/v1/routes", body: table(":2")},
		{method: "POST", path: "/v1/apply/files", body: api.ApplyFiles{Prune: true, AllowWidening: true, AllowLoss: true, Files: apitest.Files(
			"m", strings.Replace(twoMEIDs, "m2", "m3", 1),
			"s", "create A; clusters none; policy set b --durable; access grant cert:a").Files}},
	} {
		index := w.group.View().Index
		offer := w.Send(t, c.method, c.path, c.body, "Floe-Undo", "ask")
		if offer.Code != http.StatusPreconditionRequired || w.group.View().Index != index {
			t.Fatalf("%.30s: got %d %.200s", c.path, offer.Code, offer.Body)
		}
		done := w.Send(t, c.method, c.path, c.body, "Floe-Undo", offer.Header().Get("Floe-Undo"))
		if done.Code != http.StatusOK || w.group.View().Index == index || strings.Contains(done.Body.String(), "revert_to") {
			t.Fatalf("%.30s with the receipt: got %d %.200s", c.path, done.Code, done.Body)
		}
		undo := apitest.Files("undo", offer.Body.String())
		undo.AllowWidening = true // the last one removes the grant of cert:a
		if first, second := w.ApplyFiles(t, undo), w.ApplyFiles(t, undo); second.Index != first.Index || second.Warnings != nil {
			t.Errorf("%.30s: a second undo: %+v", c.path, second)
		}
		w.wantExport(t, before)
		if s := w.group.View().Graph.Topic(hub).Subscriptions; len(s) != 1 || s[0].Owner != "cert:a" {
			t.Errorf("%.30s: subscriptions %v", c.path, s)
		}
	}
}

func TestUndoFileIsOfferedAgainOnlyIfItsContentChanges(t *testing.T) {
	w, req := configured(t), apitest.Pruning(apitest.Files("s", "create A B; policy none"))
	send := func(receipt string, want int) string {
		t.Helper()
		response := w.Send(t, "POST", "/v1/apply/files", req, "Floe-Undo", receipt)
		if response.Code != want {
			t.Fatalf("got %d, want %d", response.Code, want)
		}
		return response.Header().Get("Floe-Undo")
	}
	if !w.ApplyFiles(t, apitest.Checking(req)).NeedsUndoFile {
		t.Error("the dry run does not announce the undo file")
	}
	receipt := send("ask", 428)
	w.group.Must(fsm.CreateTopic{Name: "also pruned"})
	receipt = send(receipt, 428)
	w.group.Must(apitest.SubscribeOp("A", "unaffected", ""))
	send(receipt, 200)
	req = apitest.Files("s", "policy set only.added --durable; access grant cert:new; link A B\n"+numbered("create %d"+longName, 2000),
		"r", "updatert|start\nmse|2000|-1|h:2\nupdatert|end|1\n")
	send("ask", 200)
}

// letTeamSeeA shows the team the link from A to lab.x, which it may not create.
func (w *fixture) letTeamSeeA() {
	lab := []string{"lab.>"}
	w.group.Must(fsm.SetGrant{Grant: access.Grant{Who: "token:team", Manage: lab, Publish: lab, Subscribe: []string{"A"}}})
}

func TestRevertIsNamedOnlyIfTheCallerCanRunIt(t *testing.T) {
	w := configured(t)
	before := w.export(t)
	to := w.ApplyFiles(t, apitest.Pruning(apitest.Files("g", "create A", "r", routeOut))).RevertTo
	apitest.MustCall[api.Reverted](t, w.Client, "POST", "/v1/revert", api.Revert{To: to})
	w.wantExport(t, before)
	w.addTokens()
	w.letTeamSeeA()
	body := w.Send(t, "POST", "/v1/apply/files", apitest.Pruning(apitest.Files("g", "create lab.y")), "Authorization", "Bearer team").Body.String()
	if !strings.Contains(body, "destroy") || strings.Contains(body, "revert_to") {
		t.Errorf("got %s", body)
	}
}

func TestUndoFileGivesNoMoreAccessThanItsCallerHas(t *testing.T) {
	w := configured(t)
	undo := func(op fsm.Op) string {
		b, _ := fsm.Command{Op: op}.Encode()
		return "floe-undo 1 " + w.group.View().ClusterID + "\n" + base64.StdEncoding.EncodeToString(b) + "\nend\n"
	}
	valid := undo(fsm.CreateTopic{Name: "A"})
	w.refuses(t, apitest.Files("u", undo(fsm.DropMember{ID: "n1"})), "cannot hold")
	w.refuses(t, apitest.Files("u", undo(fsm.ChangeAccess{Default: "deny"})), "lock out")
	w.refuses(t, apitest.Files("u", strings.TrimSuffix(valid, "end\n")), "incomplete")
	w.refuses(t, apitest.Files("u", strings.Replace(valid, "\n", "\n?", 1)), "damaged")
	w.refuses(t, apitest.Files("u", strings.Replace(valid, "1111", "3333", 1)), "belongs to cluster")
	w.refuses(t, apitest.Files("u", valid, "g", "create N"), "by itself")
	w.addTokens()
	w.refuses(t, apitest.Files("u", undo(fsm.ChangeAccess{Drop: []string{"token:team"}})), "role cluster", "Authorization", "Bearer operator")
	for _, text := range []string{valid, undo(apitest.SubscribeOp("lab.x", "s", "cert:other"))} {
		w.refuses(t, apitest.Files("u", text), "forbidden", "Authorization", "Bearer team")
	}
	to, _ := apitest.RemoteCluster{}.Topic(t.Context(), "east", "X")
	to.Topic++
	w.Send(t, "POST", "/v1/apply/files", apitest.Files("u", undo(fsm.Link{From: "lab.x", Remote: &to})), "Authorization", "Bearer team")
	if l := w.group.View().Graph.FindLink("lab.x", to.Identity); l == nil || l.Remote.Topic == to.Topic {
		t.Errorf("the link is %+v, want it to have the id of its name", l)
	}
}

func TestCallerWithAGrantGetsAnUndoAndLearnsItsLimits(t *testing.T) {
	w, req := configured(t), apitest.Pruning(apitest.Files("g", "create lab.y"))
	w.addTokens()
	diff := func() string {
		return w.Send(t, "POST", "/v1/apply/files", apitest.Checking(req), "Authorization", "Bearer team").Body.String()
	}
	if got := diff(); !strings.Contains(got, "that your grant hides") || strings.Contains(got, "cannot undo all") {
		t.Errorf("with a hidden link: %s", got)
	}
	w.letTeamSeeA()
	if got := diff(); !strings.Contains(got, "cannot undo all") {
		t.Errorf("with a link that it cannot create: %s", got)
	}
	offer := w.Send(t, "POST", "/v1/apply/files", req, "Authorization", "Bearer team", "Floe-Undo", "ask")
	w.Send(t, "POST", "/v1/apply/files", req, "Authorization", "Bearer team")
	undone := w.Send(t, "POST", "/v1/apply/files", apitest.Files("u", offer.Body.String()), "Authorization", "Bearer team")
	if x := w.group.View().Graph.Topic("lab.x"); x == nil || len(x.Links) != 1 {
		t.Errorf("after the undo: %+v; %s", x, undone.Body)
	}
}

func TestUndoneLinkIsLookedUpOnlyForAnotherClusterUnderAGrant(t *testing.T) {
	w, all := newFixture(t), []string{">"}
	w.ApplyFiles(t, apitest.Files("g", "create a.x secret; clusters add east h"))
	w.addTokens()
	w.group.Must(fsm.SetGrant{Grant: access.Grant{Who: "token:team", Publish: all, Subscribe: all, Manage: all}})
	gone, _ := apitest.RemoteCluster{}.Topic(t.Context(), "east", "x")
	gone.Identity.Name = "topic.missing"
	external := &topics.Remote{Identity: topics.Identity{Name: "topic.x", Category: "Other"}, Proxy: []byte("p")}
	for link, token := range map[fsm.Link]string{{From: "a.x", Remote: &gone}: "operator", {From: "a.x", Remote: external}: "team", {From: "a.x", To: "secret"}: "team"} {
		b, _ := fsm.Command{Op: link}.Encode()
		undo := apitest.Files("u", "floe-undo 1 "+w.group.View().ClusterID+"\n"+base64.StdEncoding.EncodeToString(b)+"\nend\n")
		if got := w.Send(t, "POST", "/v1/apply/files", undo, "Authorization", "Bearer "+token).Body.String(); apitest.Kind(got) != "" {
			t.Errorf("%+v: %s", link, got)
		}
	}
}

func TestUndoFileThatWidensAccessByRemovingAGrantNeedsPermission(t *testing.T) {
	w := configured(t)
	w.group.Must(fsm.SetGrant{Grant: access.Grant{Who: "cert:new", Publish: []string{"a"}}})
	b, _ := fsm.Command{Op: fsm.ChangeAccess{Drop: []string{"cert:new"}}}.Encode()
	undo := apitest.Files("u", "floe-undo 1 "+w.group.View().ClusterID+"\n"+base64.StdEncoding.EncodeToString(b)+"\nend\n")

	dryRun := w.ApplyFiles(t, apitest.Checking(undo))
	status, body, _ := w.Do(t, "POST", "/v1/apply/files", undo)
	if dryRun.Refusal == "" || status != http.StatusBadRequest || w.group.View().Grants.Of("cert:new") == nil {
		t.Fatalf("got %d %s, after the refusal %q in the dry run", status, body, dryRun.Refusal)
	}

	undo.AllowWidening = true
	w.ApplyFiles(t, undo)
	if w.group.View().Grants.Of("cert:new") != nil {
		t.Error("the grant is still there")
	}
}

func TestFileThatEndsTheDefaultDenyNeedsPermission(t *testing.T) {
	w := configured(t)
	w.group.Must(fsm.SetToken{Token: fsm.Token{Name: "root", Role: fsm.RoleCluster, Hash: fsm.HashToken("root")}})
	apply := func(files api.ApplyFiles) (body string, denies bool) {
		body = w.Send(t, "POST", "/v1/apply/files", files, "Authorization", "Bearer root").Body.String()
		return body, w.group.View().Grants.Policy().Deny
	}
	b, _ := fsm.Command{Op: fsm.ChangeAccess{Default: "allow"}}.Encode()
	undo := apitest.Files("u", "floe-undo 1 "+w.group.View().ClusterID+"\n"+base64.StdEncoding.EncodeToString(b)+"\nend\n")

	w.group.Must(fsm.SetAccessDefault{Deny: true})
	if body, denies := apply(undo); !denies || !strings.Contains(body, "--allow-widening") {
		t.Fatalf("without permission: %s", body)
	}
	undo.AllowWidening = true
	if body, denies := apply(undo); denies {
		t.Errorf("with permission: %s", body)
	}

	w.group.Must(fsm.SetAccessDefault{Deny: true})
	if body, denies := apply(apitest.Files("s", "access default allow")); !denies || !strings.Contains(body, "floe export") {
		t.Errorf("a script with that line: %s", body)
	}
}
