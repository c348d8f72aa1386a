package deploy

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"floe/fsm"
	"floe/transport/http/api"
)

// installOld runs an install command of the manual with the chart and the image of the last release.
func (n *namespace) installOld(command string) {
	n.t.Helper()
	n.copyChart(kubernetesFiles("old/scripts/deploy/"+chart), "old")
	n.mustShell(strings.NewReplacer("scripts/deploy/helm/floe", "./old", "image.tag=1", "image.tag=old").Replace(command))
	n.awaitVoters(3)
	wantText(n.t, "the image of floe-0", n.get("pod/floe-0", "{.spec.containers[0].image}"), "/floe:old")
}

func (n *namespace) installOldRelease(flags string) {
	n.t.Helper()
	n.installOld(n.page("Install").take("helm install") + " " + flags)
}

func (n *namespace) installOldReleaseWithTLS(flags string) {
	n.t.Helper()
	n.installOld(n.createTLSSecrets() + " " + flags)
}

// The chart and the image change in two upgrades, of which only the second restarts the pods.
func testOldRelease(_ *testing.T, n *namespace) {
	n.installOldRelease("")
	n.startIce()
	n.step("cut-off", func(_ *testing.T, n *namespace) {
		n.cutOff("floe-0")
		n.wantUpgradeRefused(n.page("Upgrade").take("helm upgrade"), "floe-0")
		n.reconnect("floe-0")
		n.awaitVoters(3)
	})
	n.step("upgrade", func(t *testing.T, n *namespace) {
		n.startChanges("floe")
		before := n.pods()
		n.upgrade("--wait") // the new chart with the old image
		n.must("get", "networkpolicy/floe")
		n.awaitVoters(3)
		n.wantPods(before)

		n.page("Upgrade").run("helm upgrade")
		n.awaitVoters(3)
		wantText(t, "the image of floe-0", n.get("pod/floe-0", "{.spec.containers[0].image}"), "/floe:2")
		n.ice.check(t, "upgrade of the chart, then of the image", 0)

		before = n.pods()
		n.page("Upgrade").run("helm upgrade")
		n.wantPods(before)
		n.ice.check(t, "the same upgrade again", 0)
	})
}

// With TLS, port 7481 is closed to unlisted addresses, which must fail neither a probe nor the check of an upgrade.
func testOldReleaseWithTLS(t *testing.T, n *namespace) {
	n.installOldReleaseWithTLS("")
	n.mustFloe("floe-0", "create", "Secret")
	publish := func() { n.mustFloe("floe-0", "pub", "Secret", "text") } // an idle topic has no series
	publish()
	get := func(path string) (string, error) {
		url := "http://" + n.get("pod/floe-0", "{.status.podIP}") + ":7481" + path
		return n.try("exec", "tools", "--", "curl", "-sS", "--max-time", "10", url)
	}
	wantPage := func(path, want string) {
		t.Helper()
		text, err := get(path)
		must(t, err)
		wantText(t, path, text, want)
	}
	wantPage("/metrics", "may not read the metrics")

	_, err := n.shell(n.page("Upgrade").take("helm upgrade") + " --set serviceMonitor.enabled=true")
	wantText(t, "the error of an upgrade with a ServiceMonitor", fmt.Sprint(err), "--set 'metricsFrom={CIDR,...}'")

	n.upgrade("--wait") // the new chart with the old image
	n.awaitVoters(3)

	n.page("Upgrade").run("helm upgrade")
	n.awaitVoters(3)
	wantText(t, "the image of floe-0", n.get("pod/floe-0", "{.spec.containers[0].image}"), "/floe:2")
	wantPage("/metrics", "may not read the metrics")
	wantPage("/healthz", "ok")
	wantPage("/readyz/traffic", "ready")

	page := n.page("Metrics with TLS")
	page.exports += "export SCRAPERS=" + n.get("pod/tools", "{.status.podIP}") + "/32\n"
	page.run("helm upgrade")
	n.awaitVoters(3)
	publish()
	wantPage("/metrics", `topic="Secret"`)
}

// The manual's way: the chart and the image change in one upgrade, which keeps the list of namespaces.
func testOldReleaseInOneStep(t *testing.T, n *namespace) {
	const ports = "4222 7480 10000"
	listed, unlisted := n.newNamespace(t), n.newNamespace(t)
	n.installOldRelease("--set 'nats=true,clientNamespaces={" + listed.name + "}'")
	n.startIce()
	listed.startIceAt(n, "Listed")
	messages := n.startNATS()
	n.startChanges("floe")

	n.upgradeOldRelease()
	n.must("get", "networkpolicy/floe")
	n.ice.check(t, "upgrade of chart and image, own namespace", 0)
	listed.ice.check(t, "upgrade of chart and image, listed namespace", 0)
	messages.check(t, "upgrade of chart and image")
	if n.local { // another cluster may ignore policies
		unlisted.awaitOpenPorts(n, ports, "")
	}
}

func testOldReleaseWithTLSInOneStep(t *testing.T, n *namespace) {
	n.installOldReleaseWithTLS("--set 'nats=true,allowFrom={" + anyAddress + "}'")
	n.startIce()
	messages := n.startNATS()
	n.startChanges("floe", n.copyCertificate()...)
	n.upgradeOldRelease()
	n.ice.check(t, "upgrade of chart and image", 0)
	messages.check(t, "upgrade of chart and image")
}

// upgradeOldRelease runs the manual's upgrade, and waits until the cluster version has risen.
func (n *namespace) upgradeOldRelease() {
	n.t.Helper()
	n.mustShell(n.page("Upgrade").take("helm upgrade"))
	n.awaitVoters(3)
	patiently(n.t, func() error {
		var s api.Status
		must(n.t, json.Unmarshal([]byte(n.mustFloe("floe-0", "status", "--json")), &s))
		if s.ClusterVersion != fsm.ProgramVersion {
			return fmt.Errorf("cluster version = %d, want %d", s.ClusterVersion, fsm.ProgramVersion)
		}
		return nil
	})
}
