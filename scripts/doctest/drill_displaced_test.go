package doctest_test

func drillUndoRecoveryAfterJoin(d *drill) {
	bootstrap := d.startCluster()
	recovery := d.open("backup-and-recovery.md#recover-from-a-lost-majority")
	d.runLines("stop n3\nfloe create later\nfloe topics --addr 127.0.0.2")
	d.run(recovery.with("n1", "n3", "127.0.0.2", "127.0.0.4").command("floe recover") + " --yes --force")
	bootstrap.run("--id n3")
	for _, host := range threeHosts {
		d.retry("grep 'To undo the recovery' <(floe status --addr " + host + ")")
	}
	d.runFailing("floe status --check --addr 127.0.0.4", "displaced a running majority")
	d.runLines("floe join 127.0.0.4:7400 --addr 127.0.0.2\nfloe join 127.0.0.4:7400 --addr 127.0.0.3")
	d.retry("floe status --check --addr 127.0.0.4")
	d.run("! floe topics | grep later")
	d.checkTraffic("join the recovered node", crash)

	d.runLines("stop n1\nstop n2\nstop n3\nfor n in n1 n2 n3; do mv $n $n.old; done")
	d.run("mv n1.old/backup-before-join-* n1")
	d.run(recovery.command("floe recover") + " --yes")
	bootstrap.follow()
	d.run("floe topics | grep later")
	d.check("undo", crash)
}

func drillRecoverNodeThatLeft(d *drill) {
	d.run("export FLOE_LEAVE_ON_STOP=true")
	bootstrap := d.startCluster()
	recoverN1 := d.open("backup-and-recovery.md#recover-from-a-lost-majority").command("floe recover") + " --yes"
	d.runLines("stop n1")
	d.runFailing(recoverN1, "is running")
	d.runLines("stop n2\nstop n3\nmv n2 n2.old\nrm -r n3")
	d.run(recoverN1 + " > plan && grep 'last changed .* ago' plan && grep -F 'no (left)' plan")
	bootstrap.follow()
	d.check("recover", outage)
}
