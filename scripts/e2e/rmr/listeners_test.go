package rmr

import (
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"

	"floe/scripts/e2e/internal/harness"
	"floe/scripts/floetest"
	"floe/scripts/rmrapp"
	"floe/transport/http/api"
)

// startPassiveApp starts an application that never requests a table, but waits for one on the default control port.
func startPassiveApp(t *testing.T, ip string) *rmrapp.App {
	t.Helper()
	a, err := rmrapp.Start(rmrapp.Config{Listen: ip + ":4560", Control: ip + ":4561", Forgiving: true})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(a.Close)
	return a
}

func waitProblem(n *floetest.Node, text string) {
	n.WaitStatus("reporting "+text, func(s api.Status) bool { return strings.Contains(strings.Join(s.Problems, "\n"), text) })
}

func TestUnmodifiedRICApplicationsGetTheirTables(t *testing.T) {
	t.Parallel()
	host, e2t := floetest.NewIP(t), floetest.NewIP(t)
	config := "\ufeff# caf\xe9\r\nPlatformComponents: [{name: E2MAN, fqdn: " + host + ", port: 4560}]\nmessagetypes: [HINT=40000]\n" +
		"PlatformRoutes: [{messagetype: HINT, subscriptionid: -1, endpoint: E2MAN}]\n"
	file := harness.TempFile(t, config)
	n := floetest.NewNode(t, "n1", "--nbi", ":3800", "--nbi-config", file)
	n.Start()
	waitProblem(n, host+":4560")
	e2mgr := startPassiveApp(t, host)
	announce := func(want string) {
		t.Helper()
		floetest.Eventually(t, floetest.Patience, func() error {
			r, err := http.Post("http://"+n.IP+":3800/ric/v1/handles/e2t?wait=applied&timeout=200ms", "application/json", strings.NewReader(`{"E2TAddress":"`+e2t+`:4560"}`))
			if err != nil {
				return err
			}
			defer r.Body.Close()
			if body, _ := io.ReadAll(r.Body); !strings.Contains(string(body), want) {
				return fmt.Errorf("%s: %s", r.Status, body)
			}
			return nil
		})
	}
	announce(`"missing":["` + e2t + `:4560"]`)
	a := startPassiveApp(t, e2t)
	announce(`"applied":true`)
	if !a.Ready() || !e2mgr.Ready() {
		t.Error("applied before the applications had a table")
	}
	n.WaitLog("routes are derived by")
	n.Stop()
	harness.WriteFile(t, file, strings.Replace(config, "40000", "40001", 1))
	n.Start()
	waitMembers(t, a, 40001, e2mgr.ID())
}

func TestListenOnlyAppGetsRoutesFileChangesAfterFailover(t *testing.T) {
	t.Parallel()
	file := harness.TempFile(t, "newrt|start\nmse|100|-1|a:1\nnewrt|end\n")
	c := floetest.StartCluster(t, 3, "--routes-file", file)
	ip := floetest.NewIP(t)
	a := startPassiveApp(t, ip)
	c.Nodes[0].Must("routes", "listeners", "add", ip)
	if got := c.Nodes[1].Must("routes", "listeners"); got != ip+":4561\n" {
		t.Errorf("listeners = %q, want %s:4561", got, ip)
	}
	var server string
	waitApps(t, c.Nodes[2], func(apps []api.App) error {
		if len(apps) != 1 || apps[0].State != "current" {
			return fmt.Errorf("%+v", apps)
		}
		server = apps[0].Node
		return nil
	})
	for _, n := range c.Nodes {
		if n.ID == server {
			n.Kill()
		}
	}
	harness.WriteFile(t, file, "newrt|start\nmse|100|-1|a:2\nnewrt|end\n")
	waitMembers(t, a, 100, "a:2")

	n := c.WaitLeader()
	harness.WriteFile(t, file, "newrt|start\nmse|100|-1|a:3\nmse|101|POLICY|a:3\nnewrt|end\n")
	for _, n := range c.Running() {
		n.WaitLog("line 3") // the node has finished loading the previous version
	}
	waitProblem(n, "not loaded: line 3")
	if o := n.Floe("routes", "load", "--leave-out", file); o.Exit != 0 || !strings.Contains(o.Stderr, "record left out") {
		t.Errorf("%v, want exit 0 and a warning about the omitted record", o)
	}
	waitMembers(t, a, 100, "a:3")
	n.Must("routes", "listeners", "remove", ip)
	if got := n.Must("routes", "apps"); strings.Contains(got, ip) {
		t.Errorf("apps = %s, want none at %s", got, ip)
	}
}
