package doctest_test

import (
	"maps"
	"os/exec"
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
		replace.follow()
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
	d.retry("grep removed n1/identity.json")
	d.runLines("stop n1\nstop n2\nstop n3\nmv n2 n2.old\nmv n3 n3.old")
	d.run(recovery.command("floe recover") + " --yes")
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
