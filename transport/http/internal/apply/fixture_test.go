package apply_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"floe/fsm"
	"floe/scripts/floetest/apitest"
	"floe/scripts/floetest/fakenode"
	"floe/topics/access"
	floehttp "floe/transport/http"
	"floe/transport/http/api"
)

// fixture drives the engine through the real handlers, which supply its State and Observer.
type fixture struct {
	apitest.Client
	group *apitest.Group
}

func newFixture(t *testing.T, change ...func(*floehttp.Config)) *fixture {
	t.Helper()
	w := &fixture{group: apitest.NewGroup()}
	config := floehttp.Config{Cluster: w.group}
	for _, f := range change {
		f(&config)
	}
	w.Handler = fakenode.NewServer(config).Handler()
	return w
}

// refuses checks that a dry run and the real apply fail alike, and change nothing.
func (w *fixture) refuses(t *testing.T, req api.ApplyFiles, want string, headers ...string) {
	t.Helper()
	before := w.group.View().Index
	dry := w.Send(t, "POST", "/v1/apply/files", apitest.Checking(req), headers...).Body.String()
	real := w.Send(t, "POST", "/v1/apply/files", req, headers...).Body.String()
	if apitest.Kind(real) == "" || !strings.Contains(real, want) || dry != real || w.group.View().Index != before {
		t.Errorf("want %q and no change; the dry run says %.300s and the apply %.300s", want, dry, real)
	}
}

func (w *fixture) export(t *testing.T) []api.File {
	t.Helper()
	export := apitest.MustCall[api.Export](t, w.Client, "GET", "/v1/export", nil)
	return append(export.Files, export.Slice...)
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
	w.group.Must(fsm.SetToken{Token: token("operator", fsm.RoleOperate)}, fsm.SetToken{Token: token("team", fsm.RoleOperate),
		Grant: &access.Grant{Manage: []string{"lab.>"}, Publish: []string{"lab.>", "east/X"}, Subscribe: []string{"lab.>"}}})
}

func numbered(format string, n int) string {
	var b strings.Builder
	for i := range n {
		fmt.Fprintf(&b, format+"\n", i)
	}
	return b.String()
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
	w.ApplyFiles(t, apitest.Files("routes", routeToB+twoMEIDs, "links", "link A lab.x; link A east/X 3; link A B 1; link lab.x lab.y",
		"topics", "create lab.y lab.x B A", "settings", `clusters add east h2,h1:1; policy set 'a;"b.>' --durable
		access grant token:ci --publish b --publish=a.*; access grant 10.0.0.1 --subscribe A`))
	return w
}
