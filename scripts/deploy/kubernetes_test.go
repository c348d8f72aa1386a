package deploy

import (
	"fmt"
	"maps"
	"path/filepath"
	"syscall"
	"testing"
	"time"
)

// ricValues returns Helm flags that install floe in place of rtmgr, with the message type LOAD_HINT set to loadHint.
func ricValues(t *testing.T, replicas, loadHint int) []string {
	config := write(t, t.TempDir(), "rtmgr-config.yaml", fmt.Sprintf(`
PlatformComponents: [{name: E2MAN, fqdn: %s, port: 3801}]
messagetypes: [LOAD_HINT=%d]
PlatformRoutes:
  - {messagetype: RIC_E2_SETUP_REQ, subscriptionid: -1, endpoint: E2MAN}
  - {messagetype: LOAD_HINT, subscriptionid: -1, endpoint: E2MAN}
`, e2mgr, loadHint))
	return []string{"-f", chart + "/values-ric.yaml", "--set-file", "ric.config=" + config, "--set", fmt.Sprint("replicas=", replicas)}
}

func TestChartSurvivesUpgradeCrashAndScaling(t *testing.T) {
	if !isolated(t) {
		return
	}
	k, since := newKube(t), time.Now()
	k.upgrade(ricValues(t, 3, 40000)...)
	k.awaitCluster()
	ice, rmr, mtype := startIce(t, "floe.ricplt", maps.Values(k.pods)), startRMR(t), int32(50000)
	survived := func(step string) {
		t.Helper()
		k.awaitCluster()
		mtype++
		rmr.learnsRoute(t, mtype)
		rmr.flows(t)
		ice.flows(t)
		t.Logf("%s: %.1f s", step, time.Since(since).Seconds())
		since = time.Now()
	}
	survived("install")

	k.upgrade(ricValues(t, 3, 40001)...)
	awaitRoute(t, rmr.requester, 40001)
	survived("rolling upgrade")

	for i := range 3 {
		k.stop(i, syscall.SIGKILL)
	}
	k.start(0)
	k.awaitProbes(k.pods[0])
	if _, err := k.pods[0].floe("ready"); err == nil {
		t.Error("floe ready succeeded with one pod of three, want an error")
	}
	rmr.flows(t)
	ice.flows(t)
	k.reconcile()
	survived("no quorum, then all pods on new IPs")

	k.stop(0, syscall.SIGKILL)
	delete(k.volumes, "data-floe-0")
	k.reconcile()
	survived("lost volume")
	if got := k.pods[0].must("topics", "--stale"); got != "A\n" {
		t.Errorf("topics on the new volume = %q, want A", got)
	}

	k.upgrade(ricValues(t, 5, 40001)...)
	survived("3 to 5")

	k.upgrade(ricValues(t, 3, 40001)...)
	survived("5 to 3") // autoRemove takes two minutes

	k.upgrade(ricValues(t, 5, 40001)...)
	survived("3 to 5 on the volumes of removed members")
}

func TestChartWithTLS(t *testing.T) {
	if !isolated(t) {
		return
	}
	k, dir := newKube(t), t.TempDir()
	floe := filepath.Join(k.root, "bin/floe")
	run(t, floe, "cert", "ca", "--dir", dir, "--cluster", "floe")
	certs := map[string]string{"ca.crt": read(t, dir, "ca.crt")}
	for _, pod := range []string{"floe-0", "floe-1", "floe-2"} {
		run(t, floe, "cert", "node", "--dir", dir, "--id", pod)
		certs[pod+".crt"], certs[pod+".key"] = read(t, dir, pod+".crt"), read(t, dir, pod+".key")
	}
	k.secrets = map[string]map[string]string{"floe-tls": certs, "floe-gossip": {"key": "AAECAwQFBgcICQoLDA0ODw=="}}
	values := []string{"--set", "secrets.tls=floe-tls,secrets.gossip=floe-gossip", "--set-file", "routes=" + write(t, dir, "routes", routeTable(1000))}
	k.upgrade(values...)
	k.awaitCluster()
	if plain := k.pods[0].status().Plain; plain["peer"] != nil || plain["http"] != nil {
		t.Errorf("plaintext listeners: %v", plain)
	}
	eventually(t, func() error { return k.probe(k.pods[0], httpGet{Scheme: "http", Port: "metrics", Path: "/metrics"}) })

	k.secrets["floe-join"] = map[string]string{"floe-2": k.pods[0].must("token", "join")}
	k.stop(2, syscall.SIGKILL)
	delete(k.volumes, "data-floe-2")
	k.upgrade(append(values, "--set", "secrets.joinTokens=floe-join")...)
	k.awaitCluster()
	k.pods[2].must("routes", "lookup", "--mtype", "1000")
}

func TestChartGrowsFromOnePod(t *testing.T) {
	if !isolated(t) {
		return
	}
	k := newKube(t)
	k.upgrade("--set", "replicas=1")
	k.awaitCluster()
	k.upgrade()
	k.awaitCluster()
}
