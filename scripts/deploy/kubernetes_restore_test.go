package deploy

import (
	"fmt"
	"strings"
	"testing"
)

// testRestore restores while a client creates its topics. The subscriber subscribes only once, before the backup, so
// it receives events only while the backup is in force.
func testRestore(_ *testing.T, n *namespace) {
	n.installWithTLS()
	n.awaitVoters(3)
	n.startIce()
	n.page("Back up").run("floe backup -")
	n.keepCreating("A", "Late")
	n.step("volumes", func(t *testing.T, n *namespace) {
		n.page("Uninstall").run("helm uninstall", "kubectl wait")
		n.page("Delete the data").run("delete pvc")
		n.install("--set secrets.tls=floe-tls,secrets.gossip=floe-gossip,replicas=2 --set 'allowFrom={" + anyAddress + "}'")
		// The spent tokens stay in the Secret, and floe-3 leaves a volume behind.
		n.giveJoinTokens("floe-2", "floe-3")
		n.upgrade("--set replicas=4")
		n.awaitVoters(4)
		n.upgrade("--set replicas=3")
		_, err := n.shell("helm upgrade floe scripts/deploy/helm/floe --reuse-values --set image.tag=missing --timeout=5s")
		wantText(t, "the error of an upgrade to a missing image", fmt.Sprint(err), "pre-upgrade hooks failed")
		n.must("delete", "job", "floe-check", "--ignore-not-found")
		for _, step := range []string{"restore into new volumes", "second restore"} {
			n.awaitIceTopic("Late")
			n.mustFloe("floe-0", "create", "Mistake") // fails if it has survived the previous restore
			id := n.awaitVoters(3)
			page := n.page("Restore into the volumes")
			if step == "restore into new volumes" {
				n.refusedRestore("{--take-over}", "{--yes}", "add --take-over", "restoreArgs")
			}
			page.run("export REVISION=", "delete statefulset", "delete pod floe-restore", "kubectl attach")
			n.ice.forget()
			page.run("helm upgrade")
			if n.awaitVoters(3) == id {
				t.Fatal("the restored cluster has the old one's id")
			}
			n.ice.check(t, step, 0)
		}
		n.giveJoinTokens("floe-3")
		n.upgrade("--set replicas=4")
		n.awaitVoters(4)
	})
	n.step("replace", func(t *testing.T, n *namespace) {
		for _, step := range []string{"restore with --replace", "second restore with --replace"} {
			n.mustFloe("floe-0", "destroy", "A")
			n.awaitIceTopic("A")
			page := n.page("Restore")
			_, err := n.shell(page.take("floe restore"))
			wantText(t, "the error of a plain restore", fmt.Sprint(err), "--replace")
			page.run("--replace")
			n.wantTopic("floe-2")
			n.ice.forget()
			n.ice.check(t, step, 0)
		}
	})
}

// refusedRestore follows the manual with a mistake in place of a text, and checks the log of the failed pod.
func (n *namespace) refusedRestore(text, mistake string, want ...string) {
	n.t.Helper()
	page := n.page("Restore into the volumes")
	page.run("export REVISION=", "delete statefulset", "delete pod floe-restore")
	loop := strings.NewReplacer(text, mistake, "--timeout=2m", "--timeout=20s").Replace(page.take("kubectl attach"))
	page.take("helm upgrade")
	_, _ = n.shell(page.exports + loop) // whether a command fails depends on how soon the pod does
	n.must("wait", "--for=jsonpath={.status.phase}=Failed", "pod/floe-restore", "--timeout=1m")
	for _, part := range want {
		wantText(n.t, "the log of the restore", n.must("logs", "floe-restore"), part)
	}
}

func iceAdmin(args ...string) []string {
	manager := "IceStorm/TopicManager:tcp -h floe -p 10000"
	return append([]string{"icepeer", "admin", "--manager", manager, "--Ice.Override.ConnectTimeout=1000"}, args...)
}

// keepCreating has an Ice client connect and create each of the topics several times a second, until the test ends.
func (n *namespace) keepCreating(topics ...string) {
	n.t.Helper()
	const script = `while read -t 0.3; (($? > 128)); do for topic in $0; do "$@" $topic; done; done; exit 0`
	shell := []string{"exec", "-i", "tools", "--", "bash", "-c", script, strings.Join(topics, " ")}
	cmd := n.kubectl(append(shell, iceAdmin("create")...)...)
	stdin, err := cmd.StdinPipe()
	must(n.t, err)
	must(n.t, cmd.Start())
	n.t.Cleanup(func() {
		stdin.Close()
		must(n.t, cmd.Wait())
	})
}

// awaitIceTopic waits until an Ice client can retrieve a topic.
func (n *namespace) awaitIceTopic(topic string) {
	n.t.Helper()
	n.awaitCommand(n.t, append([]string{"exec", "tools", "--"}, iceAdmin("links", topic)...)...)
}
