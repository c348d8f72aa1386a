package deploy

import (
	"fmt"
	"strings"
	"testing"
)

// testRendered installs and scales with manifests that are rendered without a cluster.
func testRendered(_ *testing.T, n *namespace) {
	n.runHooks(renderCommand(3) + " --set secrets.tls=not-yet,secrets.gossip=not-yet") // a first sync makes them later
	n.sync(3)
	n.awaitVoters(3)
	n.step("hooks", func(_ *testing.T, n *namespace) {
		queued := n.queueEvents("floe-0", "floe-1", "floe-2")
		n.sync(3)
		n.awaitVoters(3)
		n.sync(1)
		n.wantOneVoterWith(queued)
	})
	n.step("apply", func(_ *testing.T, n *namespace) {
		n.mustShell(renderCommand(3) + " | kubectl apply -f -")
		n.awaitVoters(3)
		queued := n.queueEvents("floe-0", "floe-1", "floe-2")
		n.page("Without hooks").run("floe scale-down")
		n.must("delete", "jobs", "--all") // so that the hook runs as an ordinary Job
		n.mustShell(renderCommand(1) + " | kubectl apply -f -")
		n.wantOneVoterWith(queued)
	})
}

func renderCommand(replicas int) string {
	return fmt.Sprint("helm template floe scripts/deploy/helm/floe --kubeconfig /dev/null -n $NAMESPACE ",
		"--set-string image.repository=$REGISTRY/floe,image.tag=1 --set clientNamespaces[0]=$NAMESPACE,replicas=", replicas)
}

// sync does what Argo CD does, also for a first install: it runs the pre-upgrade hooks, and then applies the rest.
func (n *namespace) sync(replicas int) {
	n.t.Helper()
	n.runHooks(renderCommand(replicas))
	n.mustShell(renderCommand(replicas) + " --no-hooks | kubectl apply -f -")
}

// runHooks runs the pre-upgrade hooks that a command renders, and waits for their success.
func (n *namespace) runHooks(render string) {
	n.t.Helper()
	manifests, err := n.shell(render)
	must(n.t, err)
	wantText(n.t, "the rendered manifests", manifests, "pre-upgrade")
	for manifest := range strings.SplitSeq(manifests, "---\n") {
		if strings.Contains(manifest, "pre-upgrade") {
			hook := write(n.t, n.dir, "hook.yaml", manifest)
			n.must("replace", "--force", "--save-config", "-f", hook)
			n.must("wait", "--for=condition=complete", "--timeout=3m", "-f", hook)
		}
	}
}
