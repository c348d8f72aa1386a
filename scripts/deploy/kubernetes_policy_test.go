package deploy

import (
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

// TestKubernetesNetworkPolicy starts with a network that ignores policies, and then enforces them.
func TestKubernetesNetworkPolicy(t *testing.T) {
	k := ownKubernetes(t, ipv4)
	if k == nil {
		return
	}
	n, listed, unlisted := k.newNamespace(t), k.newNamespace(t), k.newNamespace(t)
	n.install("--set 'nats=true,clientNamespaces={"+listed.name+"}'",
		"--set 'natsWebSocket.enabled=true,natsWebSocket.origins={https://app.example}'")
	n.awaitVoters(3)
	n.startIce()
	const (
		allPorts    = "4222 4223 4560 4561 4563 7400 7480 7481 10000"
		clientPorts = "4222 4223 4560 4561 4563 7481 10000"
	)

	unlisted.awaitOpenPorts(n, allPorts, allPorts)
	n.wantPolicyChecks("the policy is NOT enforced")

	k.enforcePolicies(t)
	unlisted.awaitOpenPorts(n, allPorts, "")
	listed.awaitOpenPorts(n, allPorts, clientPorts)
	n.awaitOpenPorts(n, allPorts, allPorts)
	n.wantPolicyChecks("connection refused")

	listed.startIceAt(n, "Listed")
	listed.ice.check(t, "clients in a listed namespace", 0)

	for origin, want := range map[string]string{"https://app.example": "101", "https://other.example": "403"} {
		wantText(t, "the response to a page of "+origin, listed.openWebSocket("floe."+n.name+":4223", origin), want)
	}

	before := n.pods()
	n.upgrade("--set 'clientNamespaces={" + listed.name + "," + unlisted.name + "}'")
	unlisted.awaitOpenPorts(n, allPorts, clientPorts)
	n.wantPods(before)

	n.page("Upgrade").run("helm upgrade") // its check and the next command's Job are new pods
	n.awaitVoters(3)
	n.upgrade("--set replicas=2")
	n.awaitVoters(2)
	listed.ice.check(t, "upgrade and scale-down, listed namespace", 0)
	n.ice.check(t, "upgrade and scale-down, own namespace", 0)

	n.upgrade("--set 'clientNamespaces={*}'")
	unlisted.awaitOpenPorts(n, allPorts, allPorts)
}

// awaitOpenPorts waits until this namespace's pod can connect to exactly the wanted ones among the ports of a release.
func (n *namespace) awaitOpenPorts(release *namespace, ports, want string) {
	n.t.Helper()
	const script = `for port in $1; do
		if [[ $(curl -so /dev/null --max-time 1 -w '%{num_connects}' http://$0:$port/healthz) == 1 ]]; then echo $port; fi
	done`
	address := release.get("pod/floe-0", "{.status.podIP}")

	eventually(n.t, func() error {
		open := n.must("exec", "tools", "--", "bash", "-c", script, address, ports)
		if diff := cmp.Diff(want, strings.Join(strings.Fields(open), " ")); diff != "" {
			return fmt.Errorf("ports that are open to %s (-want +got):\n%s", n.name, diff)
		}
		return nil
	})
}

// openWebSocket returns the HTTP status of a handshake from this namespace's pod.
func (n *namespace) openWebSocket(address, origin string) string {
	status, _ := n.try("exec", "tools", "--", "curl", "-so", "/dev/null", "-w", "%{http_code}", // an accepted one times out
		"--max-time", "5", "-H", "Connection: Upgrade", "-H", "Upgrade: websocket", "-H", "Sec-WebSocket-Version: 13",
		"-H", "Sec-WebSocket-Key: AAAAAAAAAAAAAAAAAAAAAA==", "-H", "Origin: "+origin, "http://"+address)
	return status
}

var checkInNotes = regexp.MustCompile(`(?s)  kubectl -n \S+ exec \S+ -- floe ready.*NOT enforced"`)

// wantPolicyChecks runs the commands that show whether the policy is enforced: the manual's, and that of the notes.
func (n *namespace) wantPolicyChecks(want string) {
	n.t.Helper()
	notes, err := n.shell("helm get notes floe")
	must(n.t, err)

	for source, command := range map[string]string{
		"the manual": n.page("Check that the policy is enforced").take("floe-outsider"),
		"the notes":  checkInNotes.FindString(notes),
	} {
		text, err := n.shell("{ " + command + "; } 2>&1 || true")
		must(n.t, err)
		n.t.Logf("the check in %s prints: %s", source, text)
		wantText(n.t, "the output of the check in "+source, text, want)
	}
}
