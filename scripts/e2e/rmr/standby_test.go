package rmr

import (
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"floe/scripts/e2e/internal/harness"
	"floe/scripts/floetest"
	"floe/scripts/rmrapp"
	"floe/transport/http/api"
)

func TestStandbyClusterTouchesNoApplicationUntilSwitched(t *testing.T) {
	t.Parallel()
	host := floetest.NewIP(t)
	config := harness.TempFile(t, "PlatformComponents: [{name: E2MAN, fqdn: "+host+", port: 4560}]\n"+
		"PlatformRoutes: [{messagetype: RIC_E2_SETUP_REQ, subscriptionid: -1, endpoint: E2MAN}]\n")
	rtmgr := harness.TempFile(t, `{"RouteTable":["newrt|start","mse|12001|-1|`+host+`:4560","mse|20010|20009|x:1","newrt|end"]}`)
	app := startPassiveApp(t, host)
	n := floetest.StartNode(t, "n1", "--nbi-config", config, "--rtg-standby", "--rtg-known-only")
	stranger := harness.StartApps(t, 1, func(int) rmrapp.Config {
		return harness.WithRouteManager(n, rmrapp.Config{Every: 50 * time.Millisecond})
	})[0]
	waitAppList(t, n, "n1", "standby")
	n.WaitStatus("warning of standby", func(s api.Status) bool {
		return slices.ContainsFunc(s.Warnings, func(w string) bool { return strings.Contains(w, "in standby") })
	})
	want := func(text string, args ...string) {
		t.Helper()
		if got := n.Must(args...); got != text {
			t.Errorf("floe %s printed %q, want %q", args, got, text)
		}
	}
	want("from every application:\n  rtmgr  mse|20010|20009|x:1\n  floe   none\n  loses  x:1\nreceivers that lose messages: x:1\n",
		"routes", "compare", rtmgr)
	n.Must("import", "rtmgr", rtmgr)
	want("the tables are the same: no receiver loses messages\n", "routes", "compare", rtmgr)
	if app.Ready() || app.Connections() > 0 {
		t.Error("floe contacted the application in standby")
	}

	const off = "standby is off: floe sends route tables\n"
	want(off, "routes", "standby", "off")
	waitTables(t, rmrapp.Fleet{app}, routeTable(n))
	n.WaitLog("stays on its seed table")
	n.Kill()
	n.Start()
	n.WaitReady()
	want(off, "routes", "standby")
	if stranger.Ready() {
		t.Error("an unregistered application got a table")
	}
}

func TestRestoreFindsAMovedOriginalThroughItsApplication(t *testing.T) {
	t.Parallel()
	old, file := floetest.StartNode(t, "old"), filepath.Join(t.TempDir(), "backup")
	old.Must("routes", "load", harness.TempFile(t, "newrt|start\nmse|1000|-1|127.0.0.1:1\nnewrt|end\n"))
	apps := harness.StartApps(t, 1, func(int) rmrapp.Config {
		return harness.WithRouteManager(old, rmrapp.Config{Forgiving: true})
	})
	waitAppList(t, old, "old", "current")
	old.Must("backup", file)
	old.Stop()
	expect := func(o floetest.Output, standby bool) {
		t.Helper()
		if o.Exit != 0 || strings.Contains(o.Stdout, "is in standby") != standby {
			t.Fatalf("%v, want standby: %v", o, standby)
		}
	}
	moved := floetest.StartNode(t, "moved")
	expect(moved.Floe("restore", "--take-over", file), false)
	moved.Must("routes", "load", harness.TempFile(t, "newrt|start\nmse|1000|-1|127.0.0.1:2\nnewrt|end\n"))
	waitTables(t, apps, routeTable(moved))

	expect(floetest.Floe(t, "restore", file, "--data", t.TempDir()), true)
	expect(floetest.StartNode(t, "spare").Floe("restore", file), true)
}
