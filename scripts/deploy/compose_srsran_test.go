package deploy

import (
	"fmt"
	"path/filepath"
	"reflect"
	"strings"
	"testing"

	"floe/scripts/rmrapp"
)

// srsRANProject is the part of srsRAN's Compose file that the override changes. Its simulator accepts the managers'
// calls and sends no table. Building it needs a registry, so a node in standby stands in.
const srsRANProject = `
services:
  rtmgr_sim:
    image: localhost/floe
    build: {context: .}
    command: [start, --id=simulator, --data=/dev/shm/simulator, --bind=10.0.2.15, --allow-from=10.0.2.0/24, --ice=off,
      "--peer=127.0.0.1:7400", "--http=127.0.0.1:7480", "--nbi=:12020", --rtg-standby]
    networks: {ric_network: {ipv4_address: 10.0.2.15}}
networks:
  ric_network: {ipam: {config: [{subnet: 10.0.2.0/24}]}}
`

// srsRANGateway is the address of the RMR applications, which run beside the test.
const srsRANGateway = "10.0.2.1"

// callRouteManager makes a manager's call at the simulator's address.
func callRouteManager(t *testing.T, handle, body string) {
	t.Helper()
	eventually(t, func() error {
		return try("curl", "-fsS", "--noproxy", "*", "--max-time", "10", "-d", body,
			"-H", "Content-Type: application/json", "http://10.0.2.15:12020/ric/v1/handles/"+handle)
	})
}

// wantSubscriptionRouted subscribes an xApp as submgr does, and waits until e2term has the route for its indications.
func wantSubscriptionRouted(t *testing.T, e2term *rmrapp.App, id int32) {
	t.Helper()
	const indication = 12050
	callRouteManager(t, "xapp-subscription-handle",
		fmt.Sprintf(`{"address": %q, "port": 4999, "subscription_id": %d}`, srsRANGateway, id))
	want := [][]string{{srsRANGateway + ":4999"}}
	eventually(t, func() error {
		if got := e2term.Lookup(indication, id, ""); !reflect.DeepEqual(got, want) {
			return fmt.Errorf("route of subscription %d = %v, want %v; tables: %v", id, got, want, e2term.History())
		}
		return nil
	})
}

// testSrsRANOverride switches a running RIC from the simulator to floe, goes back and switches again.
func testSrsRANOverride(t *testing.T, _ string) {
	clone, err := filepath.Abs("../..")
	must(t, err)
	ric := filepath.Join(t.TempDir(), "floe-soak-ric")
	inRIC := func(args ...string) string {
		return compose(t, append([]string{"--project-directory", ric}, args...)...)
	}
	write(t, ric, "docker-compose.yml", srsRANProject)
	inRIC("up", "-d")

	const routesFile = "ric/configs/routes.rtg"
	var records string
	rmr := newRMRStream(t, srsRANGateway, func(mtype int32, endpoint string) {
		records += fmt.Sprintf("rte|%d|%s\n", mtype, endpoint)
		write(t, ric, routesFile, "newrt|start\n"+records+"newrt|end\n")
	})
	e2term := startApp(t, rmrapp.Config{
		Listen: srsRANGateway + ":38000", Control: srsRANGateway + ":4561", Seed: read(t, ric, routesFile),
	})
	register := func() { callRouteManager(t, "e2t", fmt.Sprintf(`{"E2TAddress": %q}`, e2term.ID())) }
	rmr.start(t, e2term)
	register()
	rmr.checkTraffic(t, "simulator")

	switchOver := func(step string, subscription int32) *manual {
		m := openManual(t, "compose.md", "Replace rtmgr_sim in srsRAN's RIC", ric)
		m.take("export FLOE_CLONE")
		t.Setenv("FLOE_CLONE", clone)
		m.run("cp ", "up -d")
		unsetenv(t, "FLOE_CLONE") // as in a new terminal
		m.commands[0] = strings.Replace(m.commands[0], "10.0.2.10", srsRANGateway, 1)
		m.run("listeners add")
		rmr.check(t, step)
		wantSubscriptionRouted(t, e2term, subscription)
		wantText(t, "the list of applications", m.run("routes apps"), e2term.ControlAddress())
		return m
	}
	goBack := func(step string, m *manual) {
		m.run("rm ", "up -d")
		wantText(t, "the list of containers", inRIC("ps", "--no-trunc"), "--id=simulator")
		register()
		rmr.checkTraffic(t, step)
	}
	m := switchOver("switch over", 1)
	goBack("go back", m)
	m = switchOver("switch over again", 2)

	inRIC("up", "-d", "--wait", "--force-recreate")
	rmr.check(t, "container replaced")
	inRIC("down")
	inRIC("up", "-d", "--wait")
	register()
	rmr.check(t, "down and up")
	wantSubscriptionRouted(t, e2term, 3)
	goBack("go back again", m)
}
