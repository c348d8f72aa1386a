package apply_test

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"

	"floe/fsm"
	"floe/scripts/floetest/apitest"
	"floe/topics/access"
	"floe/transport/http/api"
	"floe/transport/http/internal/apply"
)

// asRoot is the header of the administrator that withRoot adds.
var asRoot = []string{"Authorization", "Bearer root"}

func (w *fixture) withRoot() *fixture {
	w.group.Must(fsm.SetToken{Token: fsm.Token{Name: "root", Role: fsm.RoleCluster, Hash: fsm.HashToken("root")}})
	return w
}

func (w *fixture) addTokenWithGrant(name string) {
	w.group.Must(fsm.SetToken{Token: fsm.Token{Name: name, Role: fsm.RoleRead, Hash: fsm.HashToken(name)},
		Grant: &access.Grant{Subscribe: []string{"A"}}})
}

func (w *fixture) exportAsRoot(t *testing.T, name string) string {
	t.Helper()
	var export api.Export
	response := w.Send(t, "GET", "/v1/export", nil, asRoot...)
	if err := json.Unmarshal(response.Body.Bytes(), &export); err != nil || response.Code != 200 {
		t.Fatalf("status %d: %s", response.Code, response.Body)
	}
	return export.Files[slices.IndexFunc(export.Files, func(f api.File) bool { return f.Name == name })].Text
}

func (w *fixture) principals() (all []string) {
	for _, g := range w.group.View().Grants.Grants() {
		all = append(all, g.Who)
	}
	return all
}

func TestPrunedExportKeepsTheGrantsOfLaterTokens(t *testing.T) {
	for _, accessDefault := range []string{"allow", "deny"} {
		w := newFixture(t).withRoot()
		w.applyWith(t, apitest.Files("a", "access default "+accessDefault), asRoot...)
		w.addTokenWithGrant("early")
		job := apitest.Pruning(apitest.Files("access.txt", w.exportAsRoot(t, "access.txt")))
		w.addTokenWithGrant("late")
		w.addTokenWithGrant("later")

		if got := w.applyWith(t, apitest.Checking(job), asRoot...); got.Plan != "none" || got.Refusal != "" {
			t.Errorf("%s: the new tokens count as drift: %+v", accessDefault, got)
		}
		got := w.applyWith(t, job, asRoot...)
		if want := []string{"token:early", "token:late", "token:later"}; !slices.Equal(w.principals(), want) {
			t.Errorf("%s: grants of %q, want %q", accessDefault, w.principals(), want)
		}
		if want := "kept: the grant of token:late and 1 more; to prune it, add --except late"; !strings.Contains(fmt.Sprint(got.Warnings), want) {
			t.Errorf("%s: warnings %q, want %q", accessDefault, got.Warnings, want)
		}
		job.Prune = false
		if got := w.applyWith(t, job, asRoot...); got.Warnings != nil {
			t.Errorf("%s: warnings without a prune: %q", accessDefault, got.Warnings)
		}
	}
}

func TestKeepTokensSparesOnlyExistingTokensThatAreNoException(t *testing.T) {
	for script, want := range map[string][]string{
		"access default deny":                                        nil,
		"access default deny; keep tokens":                           {"token:a", "token:b"},
		"access default deny; keep tokens --except a":                {"token:b"},
		"access default deny; keep tokens --except a; keep tokens":   {"token:b"},
		"access default deny; keep tokens --except a --except b":     nil,
		"access default deny; keep tokens; access grant 10.0.0.1/32": {"10.0.0.1/32", "token:a", "token:b"},
	} {
		w := newFixture(t).withRoot()
		w.applyWith(t, apitest.Files("a", "access default deny; access grant token:unknown; access grant 10.0.0.1"), asRoot...)
		w.addTokenWithGrant("a")
		w.addTokenWithGrant("b")

		w.applyWith(t, apitest.Pruning(apitest.Files("a", script)), asRoot...)
		if !slices.Equal(w.principals(), want) {
			t.Errorf("%q left the grants of %q, want %q", script, w.principals(), want)
		}
	}
}

func TestDeletingTheLineOfAnExportedTokenPrunesItsGrant(t *testing.T) {
	w := newFixture(t).withRoot()
	w.applyWith(t, apitest.Files("a", "access default deny"), asRoot...)
	w.addTokenWithGrant("early")
	edited := strings.Replace(w.exportAsRoot(t, "access.txt"), "access grant token:early --subscribe A\n", "", 1)

	w.applyWith(t, apitest.Pruning(apitest.Files("access.txt", edited)), asRoot...)
	if got := w.principals(); got != nil {
		t.Errorf("%q left the grants of %q", edited, got)
	}
}

func TestAddingALineForATokenNeedsAnExceptionSoThatDeletingItPrunes(t *testing.T) {
	w := newFixture(t).withRoot()
	w.applyWith(t, apitest.Files("a", "access default deny"), asRoot...)
	export := w.exportAsRoot(t, "access.txt")
	w.addTokenWithGrant("a")
	w.addTokenWithGrant("b")
	w.addTokenWithGrant("other")
	const grants = "access grant token:a --subscribe B; access grant token:b; access grant 10.0.0.1"
	const exceptions = "keep tokens --except a --except b"

	w.refuses(t, apitest.Files("access.txt", export, "team.txt", grants), "Add this line: "+exceptions+`"`, asRoot...)
	_, err := apply.Check(apitest.Files("access.txt", export, "team.txt", grants), func(error) *api.Error { return nil })
	if err == nil || !strings.HasSuffix(err.Error(), exceptions) {
		t.Errorf("the check without a cluster returned %v", err)
	}

	complete := apitest.Files("access.txt", export+exceptions, "team.txt", grants)
	complete.AllowWidening = true
	w.applyWith(t, complete, asRoot...)
	w.applyWith(t, apitest.Pruning(apitest.Files("access.txt", export+exceptions)), asRoot...)
	if want := []string{"token:other"}; !slices.Equal(w.principals(), want) {
		t.Errorf("grants of %q, want %q", w.principals(), want)
	}
}

func TestKeepCostsLeavesOnlyTheCostsOfExistingLinksFromMatchingTopics(t *testing.T) {
	w := newFixture(t).withRoot()
	w.applyWith(t, apitest.Files("g", `create a.x b c; clusters add east h1
		link a.x b 7; link a.x east/X 7; link a.x --to-messages 100 7; link a.x Old/X 7 --at "tcp -h old -p 1"
		link a.x Old/Y 7 --at "tcp -h old -p 1"; link a.x east/Gone 7; link b a.x 7`), asRoot...)

	job := apitest.Pruning(apitest.Files("graph.txt", `create a.x b c
		link a.x b 1; link a.x east/X 1; link a.x --to-messages 100; link a.x Old/X 1 --at "tcp -h old -p 1"
		link a.x Old/Y 1 --at "tcp -h new -p 1"; link a.x c 2; link b a.x 3`, "keep.txt", "keep costs other a.*"))
	w.applyWith(t, allowingLoss(job), asRoot...)

	want := `create a.x
create b
create c
link a.x Old/X 7 --at "tcp -h old -p 1 -t 60000"
link a.x Old/Y 7 --at "tcp -h new -p 1 -t 60000"
link a.x b 7
link a.x c 2
link a.x east/X 7
link a.x --to-messages 100 7
link b a.x 3
`
	if got := w.exportAsRoot(t, "graph.txt"); got != want {
		t.Errorf("the graph is\n%s\nwant\n%s", got, want)
	}
	if got := w.applyWith(t, apitest.Checking(job), asRoot...); got.Plan != "none" {
		t.Errorf("the kept costs count as drift: %+v", got)
	}
}

func TestKeepCostsWorksUnderAGrant(t *testing.T) {
	w := configured(t)
	w.addTokens()
	asTeam := []string{"Authorization", "Bearer team"}
	w.applyWith(t, apitest.Files("costs", "link lab.x lab.y 4"), asTeam...)

	if got := w.applyWith(t, apitest.Pruning(apitest.Files("g", "link lab.x lab.y; keep costs lab.x")), asTeam...); len(got.Changes) > 0 {
		t.Errorf("with keep costs: %+v", got.Changes)
	}
	if got := w.applyWith(t, apitest.Files("g", "link lab.x lab.y"), asTeam...); len(got.Changes) != 1 || got.Changes[0].Cost != 0 {
		t.Errorf("without keep costs: %+v, want the cost 0", got.Changes)
	}
}

func TestMistypedKeepIsRefused(t *testing.T) {
	w := newFixture(t)
	for script, want := range map[string]string{
		"keep":                         "expected keep costs",
		"keep costs":                   "expected keep costs",
		"keep links a":                 "expected keep costs",
		"keep costs a..b":              "is not a pattern",
		"keep costs a --except b":      "is not a pattern",
		"keep costs a # by a job":      "starts no comment",
		"keep tokens a":                "unexpected word",
		"keep tokens --except a,b":     "the name of one token",
		"keep tokens --except token:a": "the name of one token",
		"create a /*\n*/ keep costs a": "a comment joins",
	} {
		w.refuses(t, apitest.Files("g", script), want)
	}
}
