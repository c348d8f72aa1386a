package http_test

import (
	"strings"
	"testing"

	"floe/fsm"
	"floe/routing/derive"
	floehttp "floe/transport/http"
)

func TestDestroyWarnsOfVisibleLinksFromOtherClusters(t *testing.T) {
	w, _, _ := teamFixture(t, func(c *floehttp.Config) { c.Clusters = announcing{} })
	for _, request := range []string{
		"DELETE /v1/topics/plan?name=a.x",
		`POST /v1/apply {"script":"create a.y","prune":true,"check":true}`,
		"DELETE /v1/topics?name=a.x",
	} {
		if got := w.withToken(t, "team", request); !strings.Contains(got, `floe link there: 'east/e' to 'a.x' with cost 0"`) {
			t.Errorf("%s: got %s", request, got)
		}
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
