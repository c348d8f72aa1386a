package rmr

import (
	"net"
	"net/http"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"floe/scripts/e2e/internal/harness"
	"floe/scripts/floetest"
)

// Importing from a running route manager reads its getdebuginfo endpoint and reproduces its route table.
func TestImportFromRunningRouteManagerReproducesTable(t *testing.T) {
	t.Parallel()
	config := filepath.Join(t.TempDir(), "rtmgr.yaml")
	text := "PlatformComponents:\n- {name: SUBMAN, fqdn: " + floetest.NewIP(t) + ", port: 4560}\n- {name: E2MAN, fqdn: " + floetest.NewIP(t) + ", port: 3801}\n" +
		"PlatformRoutes:\n- {messagetype: RIC_SUB_REQ, senderendpoint: SUBMAN, subscriptionid: -1, meid: '%meid'}\nmessagetypes: ['MINE=30500']\n"
	harness.WriteFile(t, config, text)
	old := floetest.StartNode(t, "n1", "--nbi", ":3800", "--nbi-config", config)
	base := "http://" + net.JoinHostPort(old.IP, "3800")
	post := func(path, body string, code int) {
		t.Helper()
		r, err := http.Post(base+"/ric/v1/handles/"+path, "application/json", strings.NewReader(body))
		if err != nil {
			t.Fatal(err)
		}
		r.Body.Close()
		if r.StatusCode != code {
			t.Fatalf("%s: status = %s, want %d", path, r.Status, code)
		}
	}
	old.WaitLog("routes are derived by what --nbi-config says")
	e2t, xapp := floetest.NewIP(t), floetest.NewIP(t) // floe connects to these addresses
	post("e2t", `{"E2TAddress":"`+e2t+`:38000","ranNamelist":["gnb1","gnb2"]}`, 201)
	post("xapp-handle", `{"eventType":"deployed","xApps":"[{\"name\":\"kpi\",\"instances\":[{\"name\":\"kpi-1\",\"ip\":\"`+xapp+`\",\"port\":4560,\"txMessages\":[\"RIC_SUB_REQ\"],\"rxMessages\":[\"MINE\"]}]}]"}`, 200)
	post("xapp-subscription-handle", `{"address":"`+xapp+`","port":4560,"subscription_id":9}`, 201)
	post("addrmrroute", `[{"TargetEndPoint":"10.0.0.8:4560,10.0.0.9:4560","MessageType":30000,"SenderEndPoint":"10.0.0.3:4560"}]`, 201)

	n := floetest.StartNode(t, "n1")
	if got := n.Must("import", "rtmgr", "--check", config, base); !strings.Contains(got, "+ mse|30000,10.0.0.3:4560|-1|10.0.0.8:4560,10.0.0.9:4560\n") || !strings.HasSuffix(got, "nothing was changed\n") {
		t.Errorf("check: %s, want a preview with the route for type 30000, and no change", got)
	}
	if got := n.Must("routes", "show"); strings.Contains(got, "mse|") {
		t.Errorf("--check made routes: %s", got)
	}
	n.Must("import", "rtmgr", config, base)
	if diff := cmp.Diff(n.Must("routes", "show"), old.Must("routes", "show")); diff != "" || !strings.Contains(n.Must("routes", "show"), "mme_ar|"+e2t+":38000|") {
		t.Errorf("routes (-imported +old):\n%s", diff)
	}
	if o := n.Floe("import", "rtmgr", config, base); o.Exit != 0 || !strings.HasSuffix(o.Stdout, "no change\n") || o.Stderr != "" {
		t.Errorf("a second time: %v", o)
	}
}
