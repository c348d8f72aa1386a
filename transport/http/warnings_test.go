package http_test

import (
	"fmt"
	"strings"
	"testing"

	"floe/fsm"
	"floe/routing/derive"
	"floe/scripts/floetest/apitest"
	floehttp "floe/transport/http"
	"floe/transport/http/api"
)

func TestDestroyWarnsOfLinksFromOtherClusters(t *testing.T) {
	w, _, _ := teamFixture(t, func(c *floehttp.Config) { c.Clusters = announcing{} })
	for _, request := range []string{
		"DELETE /v1/topics/plan?name=a.x",
		"DELETE /v1/topics?name=a.x",
	} {
		if got := w.withToken(t, "team", request); !strings.Contains(got, `floe link there: 'east/e' to 'a.x' with cost 0, and 1 link that your grant hides"`) {
			t.Errorf("%s: got %s", request, got)
		}
	}
}

func TestPruneKeepsATopicThatAnotherClusterLinksTo(t *testing.T) {
	w, _, _ := teamFixture(t, func(c *floehttp.Config) { c.Clusters = announcing{} })
	got := w.withToken(t, "team", `POST /v1/apply {"script":"create a.y","prune":true}`)
	if !strings.Contains(got, "topic 'a.x', because another cluster links to it") || w.group.View().Graph.Topic("a.x") == nil {
		t.Errorf("got %s", got)
	}
}

func TestMEIDChangeWarnsIfTheInventoryOverridesIt(t *testing.T) {
	w, _, _ := teamFixture(t)
	w.group.Must(fsm.ChangeFacts{Changes: []derive.Change{{Kind: derive.PutE2T, E2T: "e:1", RANs: []string{"g"}}}})
	for _, row := range [][2]string{
		{`POST /v1/meids {"owner":"e:1","meids":["g","h"]}`, `"changed":2}`},
		{`POST /v1/meids {"owner":"other:1","meids":["g","h"]}`, `: RAN g at e:1"`},
		{`DELETE /v1/meids {"meids":["g","h"]}`, `: RAN g at e:1"`},
	} {
		if got := w.withToken(t, "root", row[0]); !strings.Contains(got, row[1]) {
			t.Errorf("%q: got %s", row, got)
		}
	}
}

func TestDestroyAndRevertCountTheLinksThatAGrantHides(t *testing.T) {
	w, _, _ := teamFixture(t)
	w.group.Must(fsm.Link{From: "a.x", To: "secret"}, fsm.Link{From: "secret", To: "a.x"})
	index := w.group.View().Index
	for _, request := range []string{
		"DELETE /v1/topics/plan?name=a.x",
		`POST /v1/apply {"script":"create a.y","prune":true,"check":true}`,
		"DELETE /v1/topics?name=a.x",
		fmt.Sprintf(`POST /v1/revert {"to":%d,"check":true}`, index),
		fmt.Sprintf(`POST /v1/revert {"to":%d}`, index),
		fmt.Sprintf(`POST /v1/revert {"to":%d}`, index), // nothing is left to change
	} {
		if got := w.withToken(t, "team", request); !strings.Contains(got, "2 links that your grant hides") || strings.Contains(got, "secret") {
			t.Errorf("%s: got %s", request, got)
		}
	}
}

func TestResponsesCarryTheWarningsOfTheCommands(t *testing.T) {
	w, _, _ := teamFixture(t)
	w.group.Must(fsm.SetPolicy{Policy: fsm.Policy{Pattern: "a.x", Durable: true}}, fsm.CreateTopic{Name: "c*"})
	for _, row := range []struct{ request, want string }{
		{`POST /v1/links {"from":"a.x","to":"secret"}`, `"warnings":["the link from the durable topic 'a.x'`},
		{`POST /v1/links {"from":"secret","to":"a.x","cost":3}`, ""},
		{`POST /v1/policies {"pattern":"a*","durable":true}`, `"warning":"the pattern a*: * and`},
		{`POST /v1/policies {"pattern":"c*","durable":true}`, ""},
		{`POST /v1/policies {"pattern":"b.*","durable":true}`, ""},
		{`POST /v1/clusters {"name":"east","addresses":["east:7400"]}`, ""},
	} {
		got := w.withToken(t, "root", row.request)
		if !strings.HasPrefix(got, "200") || !strings.Contains(got, row.want) || strings.Contains(got, "warning") != (row.want != "") {
			t.Errorf("%s: got %s", row.request, got)
		}
	}
}

func TestChangeThatABrowserSendsAgainActsOnce(t *testing.T) {
	w := newFixture(t)
	create := func(name, id string) string {
		return string(apitest.Kind(w.Send(t, "POST", "/v1/topics", api.NewTopic{Name: name}, "Floe-Request-Id", id).Body.String()))
	}
	for _, step := range []struct{ name, id, want string }{
		{"one", "1", ""}, {"two", "2", ""}, {"again", "1", "unknown_outcome"}, {"three", "", ""}, {"four", "", ""},
	} {
		if got := create(step.name, step.id); got != step.want || (w.group.View().Graph.Topic(step.name) == nil) != (got != "") {
			t.Errorf("%+v: got %q", step, got)
		}
	}
}
