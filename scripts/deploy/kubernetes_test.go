package deploy

import (
	"fmt"
	"strings"
	"sync"
	"testing"

	"floe/scripts/floetest/needs"
)

// TestKubernetes runs docs/operate/kubernetes.md on a real cluster. Each subtest installs its own release, and three run at
// once. A step needs only that install, so -run TestKubernetes/faults/eviction works.
func TestKubernetes(t *testing.T) {
	needs.Soak(t, "kubernetes")
	k := useKubernetes(t, ipv4)
	if k == nil {
		return
	}
	k.enforcePolicies(t)
	var all sync.WaitGroup // t.Parallel would allow one subtest per CPU, but they mostly wait
	slots := make(chan struct{}, 3)
	for name, test := range map[string]func(*testing.T, *namespace){
		"faults": testFaults, "data": testData, "tls": testTLS, "old-release": testOldRelease, "ric": testRIC,
		"restore": testRestore, "links": testLinks, "scale": testScale, "revisions": testRevisions,
		"old-release-tls": testOldReleaseWithTLS, "rendered": testRendered, "wrong-order": testWrongOrder,
		"closing-ice": testClosingIce, "one-step": testOldReleaseInOneStep, "one-step-tls": testOldReleaseWithTLSInOneStep,
	} {
		all.Go(func() {
			slots <- struct{}{}
			defer func() { <-slots }()
			t.Run(name, func(t *testing.T) { test(t, k.newNamespace(t)) })
		})
	}
	all.Wait()
}

// TestKubernetesWithIPv6 runs the pods and both hooks on a cluster that has no IPv4.
func TestKubernetesWithIPv6(t *testing.T) {
	k := ownKubernetes(t, ipv6)
	if k == nil {
		return
	}
	k.enforcePolicies(t)
	n := k.newNamespace(t)
	n.install("--set ipv6=true")
	n.awaitVoters(3)
	wantText(t, "the address of floe-0", n.get("pod/floe-0", "{.status.podIP}"), "fd00:")
	n.startIce()
	n.page("Upgrade").run("helm upgrade")
	n.awaitVoters(3)
	n.ice.check(t, "upgrade", 0)
	n.upgrade("--set replicas=2")
	n.awaitVoters(2)
	n.ice.check(t, "3 to 2", 0)
}

func (n *namespace) install(flags ...string) {
	n.t.Helper()
	page := n.page("Install")
	page.commands[0] += " " + strings.Join(flags, " ")
	status := page.run("helm install", "floe ready", "floe status")
	wantText(n.t, "floe status", status, "leader     floe-")
}

// anyAddress covers the pod network of any cluster that the tests run on.
const anyAddress = "0.0.0.0/0"

// createTLSSecrets follows the section on TLS, but returns its last command, which installs the chart.
func (n *namespace) createTLSSecrets() (install string) {
	n.t.Helper()
	page := n.page("TLS")
	page.run("cert ca", "cert node", "mv ", "floe-tls", "floe-gossip")
	return page.take("helm install")
}

// installWithTLS installs a release whose Ice and RMR ports are closed, and then opens them to the pods.
func (n *namespace) installWithTLS() {
	n.t.Helper()
	n.mustShell(n.createTLSSecrets())
	if ports := n.get("service/floe", "{.spec.ports[*].name}"); ports != "api" {
		n.t.Errorf("ports of the Service = %q, want only api", ports)
	}

	page := n.page("Ice and RMR with TLS")
	page.exports += "export CLIENTS=" + anyAddress + "\n"
	page.run("helm upgrade")
	n.awaitRollout()
}

// copyCertificate gives the pod tools a certificate of createTLSSecrets, and returns the flags that name it.
func (n *namespace) copyCertificate() (flags []string) {
	n.t.Helper()
	files := map[string]string{"--tls-ca": "ca.crt", "--tls-cert": "floe-4.crt", "--tls-key": "floe-4.key"}
	for flag, file := range files {
		n.must("exec", "tools", "--", "bash", "-c", `echo "$1" >/dev/shm/`+file, "-", read(n.t, n.dir, "certs", file))
		flags = append(flags, flag, "/dev/shm/"+file)
	}
	return flags
}

// wantUpgradeRefused runs an upgrade, which the chart's check must refuse because of the pod down.
func (n *namespace) wantUpgradeRefused(command, down string) {
	n.t.Helper()
	before, generation := n.pods(), n.get("statefulset/floe", "{.metadata.generation}")
	_, err := n.shell(command)
	wantText(n.t, "the error of the upgrade", fmt.Sprint(err), "pre-upgrade hooks failed")
	wantText(n.t, "the log of the check", n.must("logs", "job/floe-check", "-c", down), "error: ")
	if now := n.get("statefulset/floe", "{.metadata.generation}"); now != generation {
		n.t.Fatalf("generation of the StatefulSet = %s, want %s", now, generation)
	}
	n.wantPods(before)
}

func (n *namespace) evict(pod string) error {
	cmd := n.kubectl("create", "--raw", "/api/v1/namespaces/"+n.name+"/pods/"+pod+"/eviction", "-f", "-")
	const eviction = `{"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": %q}}`
	cmd.Stdin = strings.NewReader(fmt.Sprintf(eviction, pod))
	_, err := output(cmd)
	return err
}

func testFaults(_ *testing.T, n *namespace) {
	n.install()
	n.awaitVoters(3)
	n.startIce()
	n.step("update", testUpdateWhileFrozen)
	n.step("eviction", testEvictionWhileCutOff)
	n.step("no-quorum", testTrafficWithoutQuorum)
}

func testUpdateWhileFrozen(t *testing.T, n *namespace) {
	if !n.local {
		t.Skip("needs to signal a container")
	}
	container := strings.TrimPrefix(n.get("pod/floe-0", "{.status.containerStatuses[0].containerID}"), "containerd://")
	n.first.ctr(t, "tasks", "kill", "--signal", "SIGSTOP", container)
	n.must("wait", "--for=condition=Ready=false", "pod/floe-0", "--timeout=2m")
	changes := n.startChanges("floe")
	n.wantUpgradeRefused(n.page("Upgrade").take("helm upgrade"), "floe-0")

	// No check precedes this update, as if floe-0 had failed in the middle of one.
	n.must("rollout", "restart", "statefulset/floe")
	n.awaitLog("floe-2", "waiting to stop")
	changes.await(5)
	n.awaitVoters(3) // the liveness probe restarts floe-0
	n.ice.check(t, "update while a pod is frozen", eventsPerSecond)
}

func testEvictionWhileCutOff(t *testing.T, n *namespace) {
	n.cutOff("floe-2")
	changes := n.startChanges("floe-0.floe-peers")
	_, err := n.floe("floe-0", "status", "--check")
	wantText(t, "the error of status --check", fmt.Sprint(err), "floe-2 can't be reached")
	must(t, n.evict("floe-1"))
	n.awaitLog("floe-1", "waiting to stop")
	wantText(t, "the error of a second eviction", fmt.Sprint(n.evict("floe-0")), "disruption budget")
	changes.await(35) // outlasts the usual grace period
	n.reconnect("floe-2")
	n.awaitVoters(3)
	n.ice.check(t, "eviction while a pod is cut off", 0)
}

func testTrafficWithoutQuorum(t *testing.T, n *namespace) {
	n.cutOff("floe-2")
	n.must("delete", "pod", "floe-1", "--wait=false")
	n.awaitLog("floe-1", "waiting to stop")
	page := n.page("Updates and evictions")
	wantText(t, "the log", page.run("kubectl logs"), "unavailable=floe-2")
	uid := n.get("pod/floe-1", "{.metadata.uid}")
	page.run("stop-wait off")
	n.awaitReplaced("floe-1", uid)

	n.cutOff("floe-1")
	uid = n.get("pod/floe-0", "{.metadata.uid}")
	n.must("delete", "pod", "floe-0", "--timeout=2m") // it is in no majority, so it does not wait
	n.awaitReplaced("floe-0", uid)
	_, err := n.floe("floe-0", "create", "B")
	wantText(t, "the error of a change", fmt.Sprint(err), "no quorum")
	if ready := n.get("statefulset/floe", "{.status.readyReplicas}"); ready != "3" {
		t.Errorf("ready pods without quorum = %s, want 3", ready)
	}
	n.ice.check(t, "no quorum", 0)
	n.reconnect("floe-1")
	n.reconnect("floe-2")
	n.awaitVoters(3)
	n.ice.check(t, "return of the quorum", 0)
}

// awaitReplaced waits until a pod with another UID is ready.
func (n *namespace) awaitReplaced(pod, uid string) {
	n.t.Helper()
	patiently(n.t, func() error {
		text, err := n.try("get", "pod", pod,
			"-o", `jsonpath={.metadata.uid} {.status.conditions[?(@.type=="Ready")].status}`)
		if err == nil && (strings.HasPrefix(text, uid) || !strings.HasSuffix(text, " True")) {
			return fmt.Errorf("%s is not replaced and ready: %s", pod, text)
		}
		return err
	})
}

func testData(_ *testing.T, n *namespace) {
	const withNATS = "--set nats=true"
	n.install(withNATS)
	id := n.awaitVoters(3)
	n.startIce()
	messages := n.startNATS()
	wantSameCluster := func(n *namespace, step string) {
		n.t.Helper()
		if got := n.awaitVoters(3); got != id {
			n.t.Fatalf("cluster id = %s, want %s", got, id)
		}
		n.wantTopic("floe-0")
		n.ice.check(n.t, step, 0)
		messages.check(n.t, step)
	}
	n.step("lost-volume", func(_ *testing.T, n *namespace) {
		n.startChanges("floe")
		n.replaceVolume()
		wantSameCluster(n, "lost volume")
	})
	n.step("upgrade", func(_ *testing.T, n *namespace) {
		n.page("Upgrade").run("helm upgrade")
		wantSameCluster(n, "upgrade")
	})
	n.step("lost-majority", func(t *testing.T, n *namespace) {
		for _, pod := range []string{"floe-0", "floe-1"} { // or one would wait until the other has rejoined
			_, err := n.floe(pod, "settings", "stop-wait", "off")
			must(t, err)
		}
		n.must("delete", "pvc", "data-floe-0", "data-floe-1", "--wait=false")
		n.must("delete", "pod", "floe-0", "floe-1")
		n.awaitLog("floe-0", "problem")
		n.recoverFrom([]string{"floe-2"}, []string{"floe-0", "floe-1"})
		wantSameCluster(n, "lost majority")
	})
	n.step("reinstall", func(_ *testing.T, n *namespace) {
		n.page("Uninstall").run("helm uninstall", "kubectl wait")
		n.install(withNATS)
		wantSameCluster(n, "new install on the old volumes")
	})
	n.step("restore", func(t *testing.T, n *namespace) {
		n.page("Back up").run("floe backup -")
		n.page("Uninstall").run("helm uninstall", "kubectl wait")
		n.page("Delete the data").run("delete pvc")
		n.install(withNATS)
		if n.awaitVoters(3) == id {
			t.Fatal("the new cluster has the old one's id")
		}
		page := n.page("Restore")
		page.run("floe restore")
		page.take("--replace") // testRestore runs it
		n.wantTopic("floe-2")
		n.ice.check(t, "restore", 0)
		messages.check(t, "restore")
		n.page("Back up").run("floe backup -")
	})
}

// replaceVolume gives floe-0 a new volume, and checks that no other pod restarts.
func (n *namespace) replaceVolume() {
	n.t.Helper()
	before, claim := n.pods(), n.get("pvc/data-floe-0", "{.metadata.uid}")
	n.page("Replace a lost volume").run("delete pvc", "delete pod")
	patiently(n.t, func() error {
		uid, err := n.try("get", "pvc/data-floe-0", "-o", "jsonpath={.metadata.uid}")
		if uid == claim {
			return fmt.Errorf("the claim %s is still there", uid)
		}
		return err
	})
	n.wantPods(before, "floe-0")
}

func testTLS(t *testing.T, n *namespace) {
	n.installWithTLS()
	n.awaitVoters(3)
	n.startIce()
	flags := n.copyCertificate()
	n.step("names", func(t *testing.T, n *namespace) {
		for _, host := range []string{"floe", "floe." + n.name, "floe." + n.name + ".svc.cluster.local"} {
			url := "https://" + host + ":7480/healthz"
			got := n.must("exec", "tools", "--", "curl", "-sS", "--cacert", "/dev/shm/ca.crt", url)
			wantText(t, "the response of "+host, got, "ok")
		}
	})
	n.step("lost-volume", func(t *testing.T, n *namespace) {
		before := n.pods()
		n.startChanges("floe", flags...)
		n.replaceVolume()
		n.awaitLog("floe-0", "requires a join token")
		n.page("Join tokens").run("token join")
		n.awaitVoters(3)
		n.page("Join tokens").run("token join") // the second time, in the page's order
		n.replaceVolume()
		n.awaitVoters(3)
		n.wantTopic("floe-0")
		n.wantPods(before, "floe-0")
		n.ice.check(t, "two lost volumes", 0)
	})
	n.step("scale", func(t *testing.T, n *namespace) {
		n.giveJoinTokens("floe-3", "floe-4")
		page := n.page("Scale")
		page.run("replicas=5")
		n.awaitVoters(5)
		n.ice.check(t, "3 to 5", 0)

		// Without the hook, Kubernetes stops both surplus pods at once, but only one can be spared.
		n.cutOff("floe-2")
		changes := n.startChanges("floe-0.floe-peers", flags...)
		n.upgrade("--set replicas=3 --no-hooks")
		changes.await(20)
		if pods := n.pods(); strings.Count(pods, "\n") != 4 {
			t.Errorf("want 4 pods while floe-2 is cut off:\n%s", pods)
		}
		n.reconnect("floe-2")
		n.must("wait", "--for=delete", "pod/floe-3", "pod/floe-4", "--timeout=3m")
		n.ice.check(t, "5 to 3 while a pod is cut off", 0)

		n.giveJoinTokens("floe-3", "floe-4") // in case they have been removed by now
		n.upgrade("--set replicas=5")
		n.awaitVoters(5)
		wantText(t, "the log of the Job", page.run("replicas=3", "kubectl logs"), "removed floe-3")
		n.awaitVoters(3)
		n.ice.check(t, "5 to 3", 0)
	})
	n.step("grow", func(t *testing.T, n *namespace) {
		before := n.pods()
		n.page("Grow the volumes").run("kubectl patch", "delete statefulset", "helm upgrade")
		n.awaitVoters(3)
		wantText(t, "the claim", n.get("pvc/data-floe-2", "{.spec.resources}"), "20Gi")
		wantText(t, "the claim template", n.get("statefulset/floe", "{.spec.volumeClaimTemplates}"), "20Gi")
		n.wantPods(before)
		n.ice.check(t, "larger volumes", 0)
	})
	n.step("lost-majority", func(t *testing.T, n *namespace) {
		lost := []string{"floe-0", "floe-1"}
		for _, pod := range lost {
			n.mustFloe(pod, "settings", "stop-wait", "off")
		}
		n.recoverFrom([]string{"floe-2"}, lost)
		n.awaitCommand(t, "exec", "service/floe", "--", "floe", "ready")
		n.giveJoinTokens(lost...)
		n.awaitVoters(3)
		n.ice.check(t, "lost majority", 0)
	})
}

// testClosingIce checks that an upgrade closes the Ice and RMR ports of a release with TLS only if allowFrom says so.
func testClosingIce(t *testing.T, n *namespace) {
	install := n.createTLSSecrets()
	n.mustShell(install + " --set 'allowFrom={" + anyAddress + "}'")
	n.awaitVoters(3)
	n.startIce() // the status mentions the closed port only if there is a subscriber

	withOwnValues := strings.Replace(install, "helm install", "helm upgrade", 1)
	before := n.pods()
	_, err := n.shell(withOwnValues)
	wantText(t, "the error of an upgrade without allowFrom", fmt.Sprint(err), "--set 'allowFrom={CIDR,...}'")
	n.wantPods(before)

	n.mustShell(withOwnValues + " --set-json 'allowFrom=[]'")
	n.awaitVoters(3)
	wantText(t, "the status", n.mustFloe("floe-0", "status"), "set allowFrom")
	n.mustShell(withOwnValues) // the ports are closed already
}

func (n *namespace) giveJoinTokens(pods ...string) {
	n.t.Helper()
	for _, pod := range pods {
		n.mustShell(strings.ReplaceAll(n.page("Join tokens").take("token join"), "floe-0", pod))
	}
}

// testRIC installs one pod with TLS in place of rtmgr, and scales it.
func testRIC(t *testing.T, n *namespace) {
	n.replaceRtmgr()
	n.upgrade("--set 'extraArgs={--timing=wan}'") // opens Ice, whose traffic the further steps count too
	n.awaitRollout()
	var rmr *rmrTraffic
	if n.local {
		n.must("exec", "floe-0", "--", "floe", "routes", "listeners", "add", isolationIP) // no appmgr knows the requester
		rmr = startRMR(t, n.get("service/service-ricplt-rtmgr-rmr", "{.spec.clusterIP}"),
			n.get("service/service-ricplt-rtmgr-http", "{.spec.clusterIP}"))
	}
	id := n.awaitVoters(1)
	n.startIce()
	messages := n.startNATS()
	survived := func(n *namespace, step string, voters int) {
		n.t.Helper()
		if got := n.awaitVoters(voters); got != id {
			n.t.Fatalf("cluster id = %s, want %s", got, id)
		}
		if rmr != nil {
			rmr.check(n.t)
		}
		n.ice.check(n.t, step, 0)
		messages.check(n.t, step)
	}
	n.giveJoinTokens("floe-1", "floe-2")
	n.upgrade("--set replicas=3")
	survived(n, "1 to 3", 3)
	n.step("all-pods", func(_ *testing.T, n *namespace) {
		n.must("delete", "pods", "-l", "app.kubernetes.io/name=floe", "--timeout=3m")
		survived(n, "deletion of all pods", 3)
	})
	n.step("scale", func(_ *testing.T, n *namespace) {
		before := n.pods()
		for _, size := range []int{5, 3, 5} { // the last time on the volumes of removed members
			if size == 5 {
				n.giveJoinTokens("floe-3", "floe-4")
			}
			n.upgrade(fmt.Sprint("--set replicas=", size))
			survived(n, fmt.Sprint("scaling to ", size), size)
		}
		n.wantPods(before)
	})
}
