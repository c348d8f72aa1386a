package doctest_test

import (
	"fmt"
	"slices"
	"strings"

	"github.com/nats-io/nats.go"
)

// threeHosts holds the addresses of n1, n2 and n3 in the manual.
var threeHosts = []string{"127.0.0.2", "127.0.0.3", "127.0.0.4"}

// startCluster bootstraps n1, n2 and n3 and starts traffic. It returns the section that starts the nodes.
func (d *drill) startCluster() section {
	d.t.Helper()
	bootstrap := d.open("clustering.md#bootstrap-a-cluster")
	bootstrap.follow()
	d.startTraffic("127.0.0.3", "127.0.0.2", "127.0.0.4") // the publishers use n2, which the manual drains
	return bootstrap
}

func drillMembership(d *drill) {
	d.startCluster()
	add, remove := d.open("clustering.md#add-a-node"), d.open("clustering.md#remove-a-node")
	add.follow()
	d.check("add", unnoticed)

	drain := d.open("clustering.md#stop-or-drain-a-node")
	d.run(makeN1Leader)
	drain.run("floe transfer")
	d.check("transfer", unnoticed)
	drain.run("floe drain n2")
	usesN2 := func(c *nats.Conn) bool { return c.ConnectedAddr() == d.localize("127.0.0.3:4222") }
	d.eventually("the NATS clients leave n2", func() bool { return !slices.ContainsFunc(d.natsConns, usesN2) })
	d.check("drain", failover)
	drain.run("--undo")
	d.moveClients("127.0.0.3")
	d.check("clients return to the drained node", failover)

	d.moveClients("127.0.0.5", "127.0.0.6")
	d.check("clients use the new nodes", failover)
	remove.follow()
	d.awaitExit("n4")
	d.runLines("stop n5")
	d.check("remove", failover)

	move := d.open("clustering.md#change-addresses")
	for _, network := range []string{"127.0.1.", "127.0.2."} {
		move.with("127.0.1.", network).follow()
		d.run("export FLOE_ADDR=" + network + "1")
		d.moveClients(network+"1", network+"2", network+"3")
		d.check("move to "+network+"x", outage)
	}
}

func drillReplaceNodes(d *drill) {
	d.startCluster()
	replace, add := d.open("clustering.md#replace-a-node"), d.open("clustering.md#add-a-node")
	for i, host := range threeHosts {
		id := fmt.Sprint("n", i+1)
		d.loseNodes(id)
		d.check("lose "+id, lostDisk)
		d.run(replace.with("ID", id).quote("floe remove ID"))
		add.with("n4", id, "127.0.0.5", host, "127.0.0.2", threeHosts[(i+1)%3]).run("--id n4")
		d.check("replace "+id, unnoticed)
	}
}

func drillDisposableMachines(d *drill) {
	bootstrap, recipe := d.open("clustering.md#bootstrap-a-cluster"), d.open("clustering.md#disposable-machines")
	flags := recipe.quote("--leave-on-stop") + " " + recipe.quote("--auto-remove") + " 10m"
	bootstrap.with("--bootstrap-expect", flags+" --bootstrap-expect").follow()
	hosts := append(slices.Clone(threeHosts), "127.0.0.7")
	d.startTraffic(threeHosts...)
	d.run("export FLOE_ADDR=" + strings.Join(hosts, ","))
	start := func(id, host string) { recipe.with("m1", id, "127.0.0.7", host, "floe.example.com", host).follow() }
	stop := func(id string) { d.runLines("stop " + id + "\nrm -r " + id) }

	start("m1", hosts[3])
	stop("n1")
	d.check("start first", failover)
	stop("n2")
	start("m2", hosts[0])
	d.check("stop first", failover)
	d.retry("floe status --check")
	for i, id := range []string{"n3", "m1"} {
		d.loseNodes(id)
		// No platform starts a machine within one heartbeat. The leader would still take the crashed node for a live voter.
		d.letTrafficRun(20)
		start(fmt.Sprint("m", i+3), hosts[i+1])
		d.check("replace the crashed "+id, lostDisk)
	}
}

func drillLossOfQuorum(d *drill) {
	bootstrap := d.startCluster()
	stale := d.open("clustering.md#loss-of-quorum").quote("--stale")
	for _, down := range [][2]string{{"n2", "n3"}, {"n1", "n2"}} {
		d.runLines("stop " + down[0] + "\nstop " + down[1])
		d.checkTraffic("stop a majority", failover)
		d.retry("! floe topics --timeout 5s")
		d.run("floe topics " + stale + " | grep ice.in")
		d.checkTraffic("no quorum", unnoticed)
		bootstrap.run("--id "+down[0], "--id "+down[1])
		d.check("the majority returns", unnoticed)
	}
}

func drillChangeTiming(d *drill) {
	bootstrap := d.startCluster()
	timing := d.open("clustering.md#timing-and-slow-networks")
	for _, value := range []string{"wan", "lan"} {
		for _, id := range []string{"n1", "n2", "n3"} {
			d.runLines(bootstrap.command("--id "+id) + " " + timing.quote("--timing") + " " + timing.quote(value))
			d.check(id+" restarts with "+value, failover)
		}
	}
}

func drillNodePerHost(d *drill) {
	d.open("clustering.md#bootstrap-a-cluster").follow()
	s := d.open("production.md#one-node-per-host")
	start := "floe start --id local --bind 127.0.0.9 --data local " + s.quote("--join") + " 127.0.0.2 " + s.quote("--non-voter")
	d.runLines(start)
	d.startTraffic("127.0.0.9")
	for range 2 {
		d.runLines("stop local")
		d.check("the local node stops", failover)
		d.runLines(start)
		d.check("the local node returns", unnoticed)
		d.moveClients("127.0.0.9")
		d.check("the clients restart", failover)
	}
}

func drillUpgrade(d *drill) {
	d.installLastRelease()
	const oldPath, newPath = "PATH=$PWD/old:$PATH ", "PATH=$PWD/bin:$PATH "
	d.run("export " + oldPath)
	bootstrap, upgrade := d.open("clustering.md#bootstrap-a-cluster"), d.open("upgrades.md#rolling-upgrade")
	bootstrap.follow()
	d.startOrdinaryTraffic(threeHosts...)
	restart := func(step, path string, ids ...string) {
		for _, id := range ids {
			d.runLines(path + bootstrap.command("--id "+id))
			d.retry(upgrade.quote("floe ready") + " --addr " + threeHosts[id[1]-'1'])
			d.retry(upgrade.quote("floe status") + " --check")
			d.check(step+" "+id, failover)
		}
	}
	d.run(upgrade.quote("floe backup before-upgrade.backup"))
	savedRoute := d.rmr.route()
	restart("upgrade", newPath, "n1", "n2")
	downgrade := d.open("upgrades.md#downgrade")
	restart("downgrade", oldPath, "n2", "n1")
	restart("upgrade", newPath, "n1", "n2", "n3")
	d.run("export " + newPath)
	d.run(upgrade.quote("floe members"))
	d.run(upgrade.quote("floe status --json") + " | grep " + upgrade.quote("cluster_version"))
	d.check("upgrade the client", unnoticed)

	d.runLines("stop n1\nstop n2\nstop n3\nrm -r n1 n2 n3")
	d.allowRouteChange()
	for _, dir := range []string{"n1", "n2", "n3"} {
		d.run(strings.Replace(downgrade.quote("floe restore before-upgrade.backup --data DIR"), "DIR", dir, 1) + " " + downgrade.quote("--take-over"))
	}
	d.run("export " + oldPath)
	bootstrap.follow()
	d.awaitRoute("downgrade by a restore", savedRoute)
	d.check("downgrade by a restore", outage)
}

func drillDiagnose(d *drill) {
	d.runLines(linkedTopics)
	d.startTraffic("127.0.0.1")
	clients, health := d.open("monitoring.md#clients"), d.open("monitoring.md#health-checks")
	for range 2 {
		d.open("monitoring.md#monitor-a-cluster").follow()
		clients.follow()
		d.run(health.quote("floe ready"))
		d.run(health.quote("floe ready --traffic"))
		d.open("troubleshooting.md#find-a-missing-event").follow()
		d.open("troubleshooting.md#report-a-bug").follow()
		d.check("diagnose", unnoticed)
	}
	d.run(clients.with("ID", `$(floe clients --topic nats.out | grep -o '[^ ]*/nats-[0-9]*')`).quote("floe disconnect ID"))
	d.eventually("the NATS subscriber reconnects", func() bool { return d.natsConns[0].Stats().Reconnects > 0 })
	d.check("disconnect", allowance{overNATS: natsReconnects})
}
