package doctest_test

import (
	"cmp"
	"fmt"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"floe/cluster/logstore"
)

func drillRestore(d *drill) {
	d.runLines("floe start --data n1\n(umask 077; floe token add root --role cluster > root.token)\nexport FLOE_TOKEN_FILE=root.token")
	d.natsLogin = d.withToken("root.token")
	d.startTraffic("127.0.0.1")
	backup, restore := d.open("backup-and-recovery.md#back-up"), d.open("backup-and-recovery.md#restore")
	restoreInPlaceOf := func(old string) {
		backup.follow()
		savedRoute := d.rmr.route()
		d.check("back up "+old, unnoticed) // changes the route, so the restore must change it back
		d.runLines("stop " + old + "\nrm -r " + old)
		d.allowRouteChange()
		restore.follow()
		d.run("export FLOE_ADDR=127.0.0.5")
		d.awaitRoute("restore "+old, savedRoute)
	}
	restoreInPlaceOf("n1")
	d.moveClients("127.0.0.5")
	d.check("restore at a new address", outage)
	restoreInPlaceOf("r1")
	d.check("restore at the same address", outage)
}

func drillRestoreBesideOriginal(d *drill) {
	d.runLines("floe start")
	d.startTraffic("127.0.0.1")
	d.open("backup-and-recovery.md#back-up").follow()
	d.check("back up", unnoticed) // changes the route, so that of the backup is wrong
	restore := d.open("backup-and-recovery.md#restore")
	d.keepCreating("127.0.0.1")
	tryCopy := func(step, dir, host string) {
		d.run("floe pub ice.in rehearsal --addr " + host) // the original's subscriber would report it
		d.letTrafficRun(10 * messagesPerSecond)           // several times as long as a takeover of the applications takes
		d.runLines("stop " + dir + "\nrm -r " + dir)
		d.checkTraffic(step, unnoticed)
	}
	d.open("backup-and-recovery.md#rehearse-a-restore").follow()
	tryCopy("rehearse", "spare", "127.0.0.6 --token-file rehearsal.token")
	restore.follow()
	tryCopy("restore on a spare node", "r1", "127.0.0.5")
	d.check("the original changes a route", unnoticed)
}

func drillRestoreWithRoutesFile(d *drill) {
	d.runLines(inputFiles + "export FLOE_ROUTES_FILE=routes.txt FLOE_ADDR=127.0.0.5")
	restore := d.open("backup-and-recovery.md#restore")
	restore.run("floe start")
	d.run("floe create A")
	d.startIce(overIce, "A", "A", "127.0.0.5")
	d.check("start", newClients)
	for range 2 {
		d.open("backup-and-recovery.md#back-up").follow()
		d.runLines("stop r1\nrm -r r1")
		restore.run("floe start")
		d.retry("floe routes show | grep 'mse|1000'")
		d.runRestore(restore.command("floe restore"))
		d.check("restore", outage)
	}
}

// runRestore runs a restore, and reports a refusal as a finding.
func (d *drill) runRestore(line string) {
	d.t.Helper()
	const refusal = "the cluster is not empty"
	output, err := d.try(line)
	switch {
	case err != nil && strings.Contains(output, refusal):
		d.report(findings{"restore: " + refusal: output})
	case err != nil:
		d.report(findings{line: output})
	}
}

func drillLostMajority(d *drill) {
	bootstrap := d.startCluster()
	recovery := d.open("backup-and-recovery.md#recover-from-a-lost-majority")
	for range 2 {
		d.run("floe topics --addr 127.0.0.2") // the survivor has every change, so the recovery may lose none
		d.loseNodes("n2", "n3")
		d.checkTraffic("lose the majority", lostDisk)
		d.runLines("stop n1")
		recovery.follow()
		d.run(recovery.command("floe recover") + " " + recovery.quote("--yes"))
		bootstrap.run("--id n1")
		d.check("recover", outage)
		join := recovery.quote("--join 127.0.0.2:7400")
		d.runLines("floe start --id n2 --bind 127.0.0.3 --data n2 " + join + "\nfloe start --id n3 --bind 127.0.0.4 --data n3 " + join)
		d.check("add new nodes", unnoticed)
	}
}

// logEnd is the last entry of a stopped node's log.
type logEnd struct{ term, index int }

func (e logEnd) after(other logEnd) bool {
	return cmp.Or(e.term-other.term, e.index-other.index) > 0
}

// lastEntry reads the end of a node's log from the preview of a recovery.
func (d *drill) lastEntry(id string) (e logEnd) {
	d.t.Helper()
	preview, _ := d.try("floe recover --data " + id + " --members " + id + "=127.0.0.1:7400") // a preview exits with an error
	_, err := fmt.Sscanf(regexp.MustCompile(`entry \d+ in term \d+`).FindString(preview), "entry %d in term %d", &e.index, &e.term)
	d.must(err)
	return e
}

// keepTwoOfFive leaves two stopped survivors, of which n1 lacks the topic "acknowledged" and the current route.
func (d *drill) keepTwoOfFive() (bootstrap, addVoters section) {
	bootstrap = d.startCluster()
	addVoters = d.open("clustering.md#add-a-node").with(" --non-voter", "")
	addVoters.follow()
	d.runLines("stop n1")
	d.check("n1 misses a change", failover)
	d.run("floe create acknowledged")
	d.run("floe topics --addr 127.0.0.3") // n2 has it
	d.loseNodes("n3", "n4", "n5")
	d.checkTraffic("lose the majority", lostDisk)
	d.runLines("stop n2")
	return bootstrap, addVoters
}

// recoverInWrongOrder lists n1 before n2, and leaves only n1 running.
func (d *drill) recoverInWrongOrder(bootstrap section) {
	for _, id := range []string{"n1", "n2"} {
		d.run("floe recover --data " + id + " --members n1=127.0.0.2:7400,n2=127.0.0.3:7400 --yes")
	}
	bootstrap.run("--id n1")
	output, err := d.try(bootstrap.command("--id n2"))
	if err == nil || !strings.Contains(output, "may have changes that the recovered cluster lacks") {
		d.report(findings{"n2 has not refused to start": output})
	}
	d.runFailing("floe status --check --addr 127.0.0.2", "may lack acknowledged changes")
}

func drillWrongOrder(d *drill) {
	bootstrap, addVoters := d.keepTwoOfFive()
	correct := d.open("backup-and-recovery.md#correct-the-order-of-survivors")
	d.allowRouteChange()
	d.recoverInWrongOrder(bootstrap)
	d.runLines("stop n1")
	correct.run("--data n2 --members", "--data n1 --members")
	bootstrap.run("--id n1", "--id n2")
	d.run("floe topics | grep acknowledged")
	d.check("start over", outage)
	addVoters.follow()
	d.check("add new nodes", unnoticed)

	d.runLines("stop n1\nfloe create dispensable\nfloe topics --addr 127.0.0.3")
	d.loseNodes("n4", "n5")
	d.runLines("stop n2")
	d.recoverInWrongOrder(bootstrap)
	d.runFailing("floe recover --data n2 --discard-newer", "add --yes")
	correct.run("--discard-newer")
	bootstrap.run("--id n2")
	d.retry("floe status --check --addr 127.0.0.2")
	d.run("! floe topics | grep dispensable")
	d.check("discard", outage)
}

func drillSeveralSurvivors(d *drill) {
	bootstrap, addVoters := d.keepTwoOfFive()
	recovery := d.open("backup-and-recovery.md#recover-from-a-lost-majority")
	flag := d.open("backup-and-recovery.md#several-survivors").quote("--members")
	command := func(member string, members ...string) string {
		id, _, _ := strings.Cut(member, "=")
		list := flag + " " + strings.Join(members, ",")
		return recovery.with("--data n1", "--data "+id, flag+" n1=127.0.0.2:7400", list).command("floe recover")
	}
	members := []string{"n1=127.0.0.2:7400", "n2=127.0.0.3:7400"}
	if d.lastEntry("n2").after(d.lastEntry("n1")) {
		slices.Reverse(members)
	}
	for _, member := range members {
		d.run(command(member, members...) + " " + recovery.quote("--yes"))
	}
	bootstrap.run("--id n1", "--id n2")
	d.run("floe routes show | grep -F " + d.rmr.route())
	d.check("recover", outage)
	addVoters.follow()
	d.check("add new nodes", unnoticed)
	d.runLines("stop n2")
	d.check("the first survivor stops", failover)
}

func drillSkipEntry(d *drill) {
	bootstrap := d.startCluster()
	ids := []string{"n1", "n2", "n3"}
	d.run("floe create skipped")
	output, err := d.try("floe history | awk '/skipped/ {printf $1}'")
	d.must(err)
	index, err := strconv.ParseUint(output, 10, 64)
	d.must(err)
	for _, host := range threeHosts {
		d.run("floe topics --addr " + host) // the node has the entry
	}
	d.killNodes(ids...) // a clean stop might put the entry into a snapshot
	for _, id := range ids {
		store, err := logstore.Open(filepath.Join(d.dir, id), logstore.Config{})
		d.must(err)
		d.must(store.Replace(index, []byte("not a command")))
		d.must(store.Close())
		d.start(d.node(bootstrap.command("--id " + id)))
	}
	skip := d.open("backup-and-recovery.md#skip-a-log-entry").with("4711", output, "N", output)
	for _, host := range threeHosts {
		d.retry("grep '" + skip.quote("entry N could not be applied") + "' <(floe status --addr " + host + ")")
	}
	d.checkTraffic("no node can apply the entry", crash)

	d.runLines("stop n1\nstop n2\nstop n3")
	for _, id := range ids {
		skip.with("n1", id).follow()
	}
	bootstrap.follow()
	d.check("skip", outage)
	d.run("floe create skipped")
	d.open("clustering.md#add-a-node").follow()
	d.check("repeat the change, and add nodes", unnoticed)
}
