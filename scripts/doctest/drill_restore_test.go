package doctest_test

import (
	"fmt"
	"maps"
	"os/exec"
	"strings"
	"sync"
	"time"

	"floe/cluster/wake"
	"floe/scripts/peers"
)

// keepCreating starts an Ice client again and again, which creates the topic of the Ice publisher as an application does
// at its start.
func (d *drill) keepCreating(hosts ...string) {
	ctx, program, manager := d.t.Context(), peers.Program(d.t), d.iceService(hosts...).Manager
	var creating sync.WaitGroup
	creating.Go(func() {
		for i := 0; i < maxMessages && wake.After(ctx, 200*time.Millisecond); i++ {
			// It fails while the topic exists or the nodes are down.
			_ = exec.CommandContext(ctx, program, "admin", "--manager", manager, "create", "ice.in").Run()
		}
	})
	d.t.Cleanup(creating.Wait)
}

// restoreAfterChange takes a backup, changes the route, and expects restore to change it back.
func (d *drill) restoreAfterChange(step string, allowed allowance, restore func()) {
	d.open("backup-and-recovery.md#back-up").follow()
	savedRoute := d.rmr.route()
	d.check("back up", unnoticed)
	d.allowRouteChange()
	restore()
	d.awaitRoute(step, savedRoute)
	d.check(step, allowed)
}

func drillRestoreStoppedNodes(d *drill) {
	bootstrap := d.startCluster()
	d.keepCreating(threeHosts...)
	for _, damage := range []string{"true", "rm -r n1 n2/identity.json; echo damaged > n3/raft.db"} {
		d.restoreAfterChange("restore after "+damage, outage, func() {
			d.runLines("stop n1\nstop n2\nstop n3\n" + damage)
			d.open("backup-and-recovery.md#restore-into-stopped-nodes").follow()
			bootstrap.follow()
		})
	}
}

func drillRestoreOverUsedCluster(d *drill) {
	d.runLines("floe start --data n1")
	d.startTraffic("127.0.0.1")
	d.keepCreating("127.0.0.1")
	replace := d.open("backup-and-recovery.md#restore-over-a-cluster-in-use")
	d.restoreAfterChange("replace", unnoticed, replace.follow)
	// Until the restore, the topic that the client has created has no link, so its events reach no subscriber.
	withoutLinks := maps.Clone(outage)
	withoutLinks[overIce] = maps.Clone(outage[overIce])
	withoutLinks[overIce][lost] = unlimited
	d.restoreAfterChange("replace what clients have created", withoutLinks, func() {
		d.runLines("stop n1\nrm -r n1 replaced.backup\nfloe start --data n1")
		d.retry("floe topics | grep ice.in")
		d.runFailing("floe restore floe.backup", "--replace")
		d.runFailing(replace.command("floe restore"), "--take-over")
		replace.with("--yes", "--yes "+replace.quote("--take-over")).follow()
	})
}

func drillUndoRecovery(d *drill) {
	bootstrap := d.startCluster()
	d.keepCreating(threeHosts...)
	recovery := d.open("backup-and-recovery.md#recover-from-a-lost-majority")
	mistake := recovery.with("n1", "n3", "127.0.0.2", "127.0.0.4").command("floe recover") + " --yes"
	d.runLines("stop n3\nfloe create later")
	d.runFailing(mistake, "is running")
	d.checkTraffic("a refused recovery", failover)
	d.run(mistake + " " + d.open("backup-and-recovery.md#undo-a-recovery").quote("--force"))
	bootstrap.run("--id n3")
	d.retry("grep removed n1/identity.json && grep removed n2/identity.json")
	d.runLines("stop n1\nstop n2\nstop n3")
	undo := d.open("backup-and-recovery.md#undo-a-recovery")
	if d.lastEntry("n2").after(d.lastEntry("n1")) { // the manual takes n1 for the last leader
		undo = undo.with("n1=127.0.0.2:7400,n2=127.0.0.3:7400", "n2=127.0.0.3:7400,n1=127.0.0.2:7400")
	}
	undo.follow()
	bootstrap.follow()
	d.run("floe topics | grep later")
	d.check("undo", crash)
}

func drillLostToken(d *drill) {
	d.runLines("floe start --data n1\nfloe token add root --role cluster --out root.token\nexport FLOE_TOKEN_FILE=root.token")
	d.run("floe token add app --role publish --out app.token")
	d.natsLogin = d.withToken("app.token")
	d.startTraffic("127.0.0.1")
	d.keepCreating("127.0.0.1")
	d.run(": > root.token")
	d.open("troubleshooting.md#replace-a-lost-token").follow()
	d.run("export FLOE_TOKEN_FILE=rescue.token")
	d.check("replace the token", unnoticed)
}

// drillRestoreWithOneDiskLost restores a cluster that was built with floe join, and got its tokens after the backup.
func drillRestoreWithOneDiskLost(d *drill) {
	start := func() {
		for i, host := range threeHosts {
			d.runLines(fmt.Sprintf("floe start --id n%d --bind %s --data n%[1]d", i+1, host))
		}
	}
	const join = "floe join 127.0.0.2:7400 --addr 127.0.0.3\nfloe join 127.0.0.2:7400 --addr 127.0.0.4"
	d.runLines(inputFiles + "export FLOE_ROUTES_FILE=routes.txt FLOE_ADDR=127.0.0.2")
	start()
	d.retry("floe routes show --addr 127.0.0.3 | grep 'mse|1000'") // that is no client's change
	d.runLines(join + "\nfloe create A")
	d.startIce(overIce, "A", "A", "127.0.0.3")
	d.check("start", newClients)
	d.retry("floe ready --addr 127.0.0.4")
	d.open("backup-and-recovery.md#back-up").follow()
	d.runLines("floe token add root --role cluster --out root.token\nexport FLOE_TOKEN_FILE=root.token")
	restoreWithout := func(lost string) {
		d.runLines("stop n1\nstop n2\nstop n3\nrm -r " + lost)
		d.open("backup-and-recovery.md#restore-into-stopped-nodes").follow()
		start()
		d.retry("floe status --addr 127.0.0.3 | grep 'is alone'")
		d.runLines(strings.ReplaceAll(join, "floe join", "floe join --join-token spent"))
		d.runFailing("env -u FLOE_TOKEN_FILE floe topics", "token")
		d.check("restore without the disk of "+lost, outage)
	}
	restoreWithout("n1")
	restoreWithout("n3")

	d.runLines("floe token add removed --out removed.token\nrm floe.backup")
	d.open("backup-and-recovery.md#back-up").follow()
	d.run("floe token remove removed")
	restoreWithout("n1")
	d.runFailing("floe topics --token-file removed.token", "unknown token")

	// The only directory that remains has missed a withdrawal that the backup has.
	d.run("floe token add early --out early.token")
	d.retry("floe topics --addr 127.0.0.4 --token-file early.token")
	d.runLines("stop n3\nfloe token remove early\nrm floe.backup")
	d.open("backup-and-recovery.md#back-up").follow()
	d.runLines("stop n1\nstop n2\nrm -r n1 n2")
	d.open("backup-and-recovery.md#restore-into-stopped-nodes").follow()
	start()
	d.retry("floe status --addr 127.0.0.3 | grep 'is alone'")
	d.runLines(strings.ReplaceAll(join, "floe join", "floe join --join-token spent"))
	d.check("restore over an older directory", outage)
	for _, host := range threeHosts {
		d.runFailing("floe topics --token-file early.token --addr "+host, "unknown token")
	}

	// All disks are lost, and the service manager starts the nodes empty.
	const stopAll = "stop n1\nstop n2\nstop n3"
	d.runLines(stopAll + "\nrm -r n1 n2 n3")
	for i, host := range threeHosts { // on other addresses, so that they accept no events
		d.runLines(fmt.Sprintf("floe start --id n%d --bind %s0 --data n%[1]d", i+1, host))
	}
	d.runLines(stopAll)
	d.open("backup-and-recovery.md#restore-into-stopped-nodes").follow()
	start()
	d.retry("floe status --addr 127.0.0.3 | grep 'is alone'")
	d.runLines(strings.ReplaceAll(join, "floe join", "floe join --join-token spent"))
	d.check("restore after an empty start", outage)
	for _, host := range threeHosts {
		d.runFailing("env -u FLOE_TOKEN_FILE floe destroy A --yes --addr "+host, "token")
	}
}

// drillRestoreWithoutSecrets restores a cluster of which only the backup and the clients are left.
func drillRestoreWithoutSecrets(d *drill) {
	bootstrap := d.open("clustering.md#bootstrap-a-cluster")
	bootstrap.follow()
	d.runLines("floe token add root --role cluster --out root.token\nexport FLOE_TOKEN_FILE=root.token")
	d.run("floe token add app --role publish --out app.token")
	d.natsLogin = d.withToken("app.token")
	d.startTraffic(threeHosts...)
	d.open("backup-and-recovery.md#back-up").follow()
	d.runLines("stop n1\nstop n2\nstop n3\nrm -r n1 n2 n3 root.token\nunset FLOE_TOKEN_FILE")

	restore := d.open("backup-and-recovery.md#restore-into-stopped-nodes")
	d.runFailing(restore.with(" --take-over", "").command("--data n1"), "add --take-over")
	restore.follow()
	d.open("backup-and-recovery.md#access-after-a-restore").follow()
	d.run("export FLOE_TOKEN_FILE=rescue.token")
	bootstrap.run("--id n1", "--id n2", "--id n3")
	for _, host := range threeHosts {
		d.retry("floe token list --addr " + host + " | grep app")
		d.runFailing("env -u FLOE_TOKEN_FILE floe destroy ice.in --yes --addr "+host, "token")
	}
	d.run("floe token remove root")
	d.check("restore without a secret", outage)
}

// drillRestoreOverMovedSubscriber restores a backup that has a durable subscriber's earlier port.
func drillRestoreOverMovedSubscriber(d *drill) {
	d.runLines("floe start --data n1\nfloe create orders other\nfloe policy set orders --durable")
	service, f := d.iceService("127.0.0.1"), d.newIceFlow(overDurableIce)
	first := f.subscribe(service, "orders", "--identity", "billing")
	f.publish(service, "orders")
	d.check("start", newClients)
	d.open("backup-and-recovery.md#back-up").follow()
	first.Kill()
	f.subscribe(service, "orders", "--identity", "billing")
	d.check("restart the subscriber", crash)
	d.run("floe destroy other")
	d.open("backup-and-recovery.md#restore-over-a-cluster-in-use").follow()
	d.run("floe topics | grep other")
	d.check("replace", unnoticed)
}
