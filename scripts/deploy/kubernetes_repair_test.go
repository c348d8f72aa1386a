package deploy

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// TestKubernetesWithDeadMachines runs both repairs after machines have died with their volumes.
func TestKubernetesWithDeadMachines(t *testing.T) {
	k := ownKubernetes(t, ipv4)
	if k == nil {
		return
	}
	k.enforcePolicies(t)
	n := k.newNamespace(t)
	machines := map[string]*machine{}
	for number := 1; number <= 4; number++ {
		m := n.startMachine(t, number)
		machines[m.name] = m
	}
	n.installInZones()
	id := n.awaitVoters(3)
	n.startIce()
	n.step("lost-volume", func(t *testing.T, n *namespace) {
		dead := machines[n.get("pod/floe-0", "{.spec.nodeName}")]
		dead.powerOff(t)
		n.release(dead)
		n.release(dead)
		n.replaceVolume()
		n.awaitVoters(3)
		n.ice.check(t, "lost volume", crashLoss)
	})
	n.step("lost-majority", func(t *testing.T, n *namespace) {
		n.upgrade("--set replicas=5")
		n.awaitVoters(5)
		var survivors, lost []string
		var dead []*machine
		for name, pods := range n.podsByMachine() {
			if len(pods) == 2 && survivors == nil {
				survivors = pods
				continue
			}
			lost = append(lost, pods...)
			dead = append(dead, machines[name])
		}
		if survivors == nil {
			t.Fatalf("the pods are not spread evenly: %v", n.podsByMachine())
		}
		queued := n.queueEvents(survivors...)
		// This publisher must leave a dead machine, whichever pod the other one uses.
		clients := n.iceClients("B")
		clients.endpoints = n.podEndpoint(lost[0])
		n.mustFloe("floe-0", "create", clients.topic)
		displaced := startIceStream(t, clients)
		n.cutOff(survivors[0]) // so that the previews must reverse the order
		n.awaitCommand(t, "exec", survivors[1], "--", "floe", "ready")
		n.mustFloe(survivors[1], "create", "Newest", "--timeout=30s")
		for _, m := range dead {
			m.powerOff(t)
		}
		before := n.pods()
		for _, m := range dead {
			n.release(m)
		}
		n.wantPods(before, lost...)
		n.ice.check(t, "dead majority", crashLoss)
		displaced.check(t, "publisher of a dead pod", crashLoss)

		n.recoverFrom(survivors, lost)
		if got := n.awaitVoters(5); got != id {
			t.Fatalf("cluster id = %s, want %s", got, id)
		}
		n.awaitIceTopic("Newest")
		n.ice.check(t, "recovery", 0)
		n.upgrade("--set replicas=3")
		n.awaitVoters(3)
		queued.receiveAll(t)
	})
}

// installInZones installs on the spare machines, with the values that the manual gives for zones.
func (n *namespace) installInZones() {
	n.t.Helper()
	_, zones, _ := strings.Cut(read(n.t, "../../docs/operate/kubernetes.md"), "```yaml\n")
	zones, _, _ = strings.Cut(zones, "```")
	n.must("create", "priorityclass", n.name, "--value=1")
	n.install("-f", write(n.t, n.dir, "zones.yaml", zones+fmt.Sprintf(`priorityClassName: %s
tolerations: [{key: %s}]
affinity:
  podAntiAffinity: {}
  nodeAffinity:
    requiredDuringSchedulingIgnoredDuringExecution: {nodeSelectorTerms: [{matchExpressions: [{key: %[2]s, operator: Exists}]}]}
`, n.name, spareTaint)))
	if placed := n.podsByMachine(); len(placed) != 3 {
		n.t.Fatalf("want the pods in three zones: %v", placed)
	}
}

func (n *namespace) podsByMachine() map[string][]string {
	placed := map[string][]string{}
	for line := range strings.Lines(n.pods()) {
		pod := strings.Fields(line)[0]
		name := n.get("pod/"+pod, "{.spec.nodeName}")
		placed[name] = append(placed[name], pod)
	}
	return placed
}

func (n *namespace) release(dead *machine) {
	n.t.Helper()
	n.must("wait", "--for=condition=Ready=Unknown", "node/"+dead.name, "--timeout=3m")
	page := n.page("Release a dead machine")
	page.exports += "MACHINE=" + dead.name + "\n"
	page.run("kubectl taint", "delete pod", "kubectl get pod")
}

// testWrongOrder recovers with a stale survivor first, and then takes each of the page's ways on.
func testWrongOrder(_ *testing.T, n *namespace) {
	n.install()
	survivors, lost := []string{"floe-0", "floe-1"}, []string{"floe-2"}
	for topic, correct := range map[string]func(*namespace){
		"startOver": func(n *namespace) { n.recoverWith([]string{"floe-1", "floe-0"}, lost, ",startOver=true", newestFirst) },
		"discardNewer": func(n *namespace) {
			page := n.recoveryPage([]string{"floe-1"}, nil, ",discardNewer=true")
			page.run("delete statefulset")
			page.take("delete pod")
			n.must("delete", "pod", "floe-1")
			page.run("export REVISION=")
			page.take("preview=true")
			page.take("export SURVIVORS=")
			page.run("condition=complete", "delete pvc", "helm upgrade")
		},
	} {
		n.step(topic, func(t *testing.T, n *namespace) {
			n.awaitVoters(3)
			n.cutOff("floe-0")
			n.awaitCommand(t, "exec", "floe-1", "--", "floe", "ready")
			n.mustFloe("floe-1", "create", topic, "--timeout=30s")
			n.mustFloe("floe-1", "topics")                       // so that its log has the entry, whichever pod leads
			n.mustFloe("floe-2", "settings", "stop-wait", "off") // unlike a lost pod, it would wait for floe-0
			n.recoverWith(survivors, lost, "", func(string) []string { return survivors })
			n.awaitLog("floe-1", "with startOver=true and floe-1 first in survivors, or with discardNewer=true")
			patiently(t, func() error {
				if status, err := n.floe("floe-0", "status"); !strings.Contains(status, "floe-1 had a later one") {
					return fmt.Errorf("floe-0 does not report floe-1 (error: %v):\n%s", err, status)
				}
				return nil
			})

			correct(n)
			n.awaitVoters(3)
			if topics := n.mustFloe("floe-0", "topics"); strings.Contains(topics, topic) != (topic == "startOver") {
				t.Errorf("the topics are:\n%s", topics)
			}
		})
	}
}

// recoverFrom follows the page's recovery, and orders the survivors by their previews.
func (n *namespace) recoverFrom(survivors, lost []string) {
	n.t.Helper()
	n.recoverWith(survivors, lost, "", newestFirst)
}

// recoveryPage opens the page's recovery after its first command. It appends values to each --set.
func (n *namespace) recoveryPage(survivors, lost []string, values string) *manual {
	page := n.page("Recover from a lost majority")
	page.take("export LOST=")
	page.exports += fmt.Sprintf("LOST=%q SURVIVORS=%q\n", strings.Join(lost, " "), strings.Join(survivors, " "))
	for i, command := range page.commands {
		page.commands[i] = strings.Replace(command, "recover=$pod", "recover=$pod"+values, 1)
	}
	return page
}

func (n *namespace) recoverWith(survivors, lost []string, values string, order func(previews string) []string) {
	n.t.Helper()
	page := n.recoveryPage(survivors, lost, values)
	previews := page.run("delete statefulset", "delete pod", "export REVISION=", "preview=true")
	if strings.Count(previews, "\nlast ") != len(survivors) || strings.Contains(previews, "recovered;") {
		n.t.Fatalf("want a preview for each of %q:\n%s", survivors, previews)
	}
	page.take("export SURVIVORS=")
	page.exports += fmt.Sprintf("SURVIVORS=%q\n", strings.Join(order(previews), " "))
	if logs := page.run("condition=complete"); strings.Count(logs, "recovered;") != len(survivors) {
		n.t.Fatalf("want a recovery for each of %q:\n%s", survivors, logs)
	}
	page.run("delete pvc", "helm upgrade")
}

// newestFirst returns the nodes in the output of floe recover, by the term and then the index of their last entries.
func newestFirst(previews string) (nodes []string) {
	entries := regexp.MustCompile(`(?ms)^node +(\S+),.*?^last +entry (\d+) in term (\d+)`).FindAllStringSubmatch(previews, -1)
	position := func(entry []string) string { return fmt.Sprintf("%20s %20s", entry[3], entry[2]) }
	slices.SortFunc(entries, func(a, b []string) int { return cmp.Compare(position(b), position(a)) })
	for _, entry := range entries {
		nodes = append(nodes, entry[1])
	}
	return nodes
}
