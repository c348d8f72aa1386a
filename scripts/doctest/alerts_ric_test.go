package doctest_test

import (
	"context"
	"fmt"
	"net/http"
	"path/filepath"
	"strings"
	"testing"

	"floe/scripts/floetest"
	"floe/scripts/rmrapp"
)

// monitoredRIC is a monitored site that manages the routes of one platform component and one xApp.
type monitoredRIC struct {
	*monitoredSite
	configFile          string
	componentIP, xAppIP string
}

func startMonitoredRIC(t *testing.T, flags ...string) *monitoredRIC {
	r := &monitoredRIC{configFile: filepath.Join(t.TempDir(), "rtmgr.yaml"), componentIP: floetest.NewIP(t), xAppIP: floetest.NewIP(t)}
	r.writeConfig(t, "SUBMAN")
	r.monitoredSite = startMonitoredSite(t, 1, append(flags, "--nbi", ":3800", "--nbi-config", r.configFile)...)
	r.startApp(r.componentIP)
	return r
}

// writeConfig writes a configuration with the component SUBMAN, and a route to the named receiver.
func (r *monitoredRIC) writeConfig(t *testing.T, receiver string) {
	replaceFile(t, r.configFile, fmt.Sprintf(`
PlatformComponents: [{name: SUBMAN, fqdn: %s, port: 4560}]
PlatformRoutes:
  - {messagetype: RIC_SUB_RESP, subscriptionid: -1, endpoint: %s}
  - {messagetype: RIC_SUB_FAILURE, subscriptionid: -1, endpoint: SUBMAN}
`, r.componentIP, receiver))
}

// startApp starts an RMR application that requests its table.
func (r *monitoredRIC) startApp(ip string) *rmrapp.App {
	app, err := rmrapp.Start(rmrapp.Config{Listen: ip + ":4560", Control: ip + ":4561", RouteManager: r.first.IP + ":4561"})
	if err != nil {
		r.t.Fatal(err)
	}
	r.t.Cleanup(func() { app.Close() })
	return app
}

func (r *monitoredRIC) deployXApp() *rmrapp.App {
	app := r.startApp(r.xAppIP)
	r.notify("deployed")
	return app
}

// awaitTable waits until the application has a table, and Prometheus knows the application.
func (r *monitoredRIC) awaitTable(app *rmrapp.App) {
	ctx, cancel := context.WithTimeout(r.t.Context(), floetest.Patience)
	defer cancel()
	err := app.WaitReady(ctx)
	if err != nil {
		r.t.Fatal(err)
	}
	r.prometheus.awaitValue(fmt.Sprintf("floe_app_failing{app=%q}", app.ID()), 0)
}

// notify reports an event of the xApp, as appmgr does.
func (r *monitoredRIC) notify(event string) {
	xApps := fmt.Sprintf(`[{"name":"kpi","instances":[{"name":"kpi-1","ip":%q,"port":4560,"rxMessages":["RIC_INDICATION"]}]}]`, r.xAppIP)
	body := fmt.Sprintf(`{"eventType":%q,"xApps":%q}`, event, xApps)
	response, err := http.Post("http://"+r.first.IP+":3800/ric/v1/handles/xapp-handle", "application/json", strings.NewReader(body))
	if err != nil {
		r.t.Fatal(err)
	}
	response.Body.Close()
	if response.StatusCode != http.StatusOK {
		r.t.Fatalf("xapp-handle: %s", response.Status)
	}
}
