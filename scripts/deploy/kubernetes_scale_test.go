package deploy

import (
	"fmt"
	"testing"
)

// testScale scales down while every pod holds durable events.
func testScale(_ *testing.T, n *namespace) {
	n.install()
	n.awaitVoters(3)
	n.startIce()
	n.step("down", func(t *testing.T, n *namespace) {
		page := n.page("Scale")
		page.run("replicas=5")
		n.awaitVoters(5)
		queued := n.queueEvents("floe-0", "floe-1", "floe-2", "floe-3", "floe-4")

		// The first attempt removes floe-4, and fails at floe-3.
		before := n.pods()
		n.cutOff("floe-3")
		n.wantScalingRefused(3, "floe-3 does not respond")
		n.wantPods(before)
		n.reconnect("floe-3")
		n.awaitCommand(t, "exec", "floe-3", "--", "floe", "ready")

		t.Log(page.run("replicas=3", "kubectl logs"))
		n.awaitVoters(3)
		n.wantPods(before, "floe-3", "floe-4")
		queued.receiveAll(t)
		n.ice.check(t, "5 to 3", 0)
	})
	n.step("tokens", func(t *testing.T, n *namespace) {
		queued := n.queueEvents("floe-0", "floe-1", "floe-2")
		n.mustShell("kubectl exec floe-0 -- floe token add root --role cluster | " +
			"kubectl create secret generic floe-admin --from-file=token=/dev/stdin")
		n.wantScalingRefused(1, "token")
		n.upgrade("--set replicas=1,secrets.adminToken=floe-admin")
		n.must("wait", "--for=delete", "pod/floe-1", "pod/floe-2", "--timeout=3m")
		n.mustFloe("floe-0", "ready")
		queued.receiveAll(t)
		n.ice.check(t, "3 to 1", 0)
	})
}

// testRevisions rolls back to fewer replicas, and tries upgrades that Kubernetes would refuse.
func testRevisions(_ *testing.T, n *namespace) {
	n.install("--set replicas=1,storage.size=10240Mi") // Kubernetes stores 10Gi
	n.upgrade("--set replicas=3")
	n.awaitVoters(3)
	n.step("rollback", func(_ *testing.T, n *namespace) {
		queued := n.queueEvents("floe-0", "floe-1", "floe-2")
		n.mustShell("helm rollback floe 1")
		n.wantOneVoterWith(queued)
		n.mustShell("helm rollback floe 2")
		n.awaitVoters(3)
	})
	n.step("refused", func(t *testing.T, n *namespace) {
		wantRefused := func(command, reason string, voters int) {
			t.Helper()
			before := n.pods()
			_, err := n.shell(command)
			wantText(t, "the error", fmt.Sprint(err), reason)
			n.awaitVoters(voters)
			n.wantPods(before)
		}
		const upgrade = "helm upgrade floe scripts/deploy/helm/floe --reuse-values "
		wantRefused(upgrade+"--set replicas=1,storage.size=20Gi", "change storage", 3)
		wantRefused(upgrade+"--set replicas=1,storage.className=other", "change storage", 3)

		n.must("scale", "statefulset/floe", "--replicas=5")
		n.awaitVoters(5)
		wantRefused(upgrade+"--set-string image.tag=2", "kubectl has changed", 5)
		wantRefused("helm rollback floe 1", "floe-scale-", 5)
		n.must("delete", "secret", "-l", "owner=helm,name=floe,status=pending-rollback")
		n.upgrade("--set replicas=5") // kubectl and Helm now share the field
		wantRefused(upgrade+"--set replicas=3", "kubectl has changed", 5)

		n.must("delete", "statefulset", "floe", "--cascade=orphan")
		n.upgrade("--set replicas=5")
		queued := n.queueEvents("floe-0", "floe-1", "floe-2", "floe-3", "floe-4")
		n.upgrade("--set replicas=1")
		n.wantOneVoterWith(queued)
	})
	n.step("other-changes", func(t *testing.T, n *namespace) {
		n.must("set", "env", "statefulset/floe", "TZ=UTC")
		n.upgrade("--set replicas=2")
		n.awaitVoters(2)
		n.upgrade("--set replicas=1,nats=true")
		n.awaitVoters(1)
		wantText(t, "the flags of floe-0", n.get("pod/floe-0", "{.spec.containers[0].args}"), "--nats")
	})
	n.step("no-hooks", func(_ *testing.T, n *namespace) {
		n.upgrade("--set replicas=2")
		n.must("scale", "statefulset/floe", "--replicas=3")
		n.awaitVoters(3)
		n.page("Without hooks").run("floe scale-down")
		n.upgrade("--set replicas=1 --no-hooks --force-conflicts")
		n.awaitVoters(1)
	})
}

// wantOneVoterWith checks that floe-0 alone accepts changes, and delivers the backlog of all pods.
func (n *namespace) wantOneVoterWith(queued backlog) {
	n.t.Helper()
	n.awaitVoters(1)
	n.mustFloe("floe-0", "create", randomName())
	queued.receiveAll(n.t)
}

func (n *namespace) wantScalingRefused(replicas int, reason string) {
	n.t.Helper()
	_, err := n.shell(fmt.Sprint("helm upgrade floe scripts/deploy/helm/floe --reuse-values --set replicas=", replicas))
	wantText(n.t, "the error of the upgrade", fmt.Sprint(err), "pre-upgrade hooks failed")
	wantText(n.t, "the log of the Job", n.must("logs", "job/floe-remove", "--all-containers", "--ignore-errors"), reason)
}
