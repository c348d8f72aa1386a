package doctest_test

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"floe/scripts/floetest"
)

// installRelease builds a release, and returns the command that runs it.
func (d *drill) installRelease(version string) string {
	releases := strings.Fields(read(d.t, root+"/scripts/e2e/cluster/testdata/releases/releases.txt"))
	commit := releases[slices.Index(releases, version)+1]
	d.run("mkdir " + version)
	d.must(os.Symlink(floetest.BuildRelease(d.t, commit), filepath.Join(d.dir, version, "floe")))
	return version + "/floe"
}

// restartAfterImportRace acts as the supervisor of v0.6.0. A replica of that release exits if it asks for the others'
// databases just after one of them has imported its own.
func (d *drill) restartAfterImportRace() {
	for _, n := range d.background {
		if n.stopped || !strings.HasPrefix(n.line, "v0.6.0/") {
			continue
		}
		select {
		case <-n.done:
		default:
			continue
		}
		if strings.Contains(read(d.t, n.outputPath), "import IceStorm's database: node ") {
			n.stopped = true
			d.start(&backgroundCommand{line: n.line, data: n.data})
		}
	}
}

func drillDowngradeIceBox(d *drill) { d.downgradeIceBox([]string{"db/floe"}) }

func drillDowngradeReplicas(d *drill) {
	d.downgradeIceBox([]string{"db0/floe-0", "db1/floe-1", "db2/floe-2"})
}

// downgradeIceBox goes back to older releases in both ways, on a service that has these data directories. Each way must
// keep a subscriber that IceStorm's old database lacks.
func (d *drill) downgradeIceBox(dirs []string) {
	d.useOnlyIceConfig()
	v5, v6 := d.installRelease("v0.5.0"), d.installRelease("v0.6.0")
	config := "/etc/icestorm.config"
	restart := func(program string) { d.restartService(program + " --Ice.Config=" + config) }
	const stopAll = "stop service\nstop replica2\nstop replica1\nstop replica0"
	if len(dirs) == 1 {
		d.startIceStorm()
	} else {
		config = "replica0.config"
		restart = func(program string) { d.restartReplicas(program, 0, 1, 2) }
		d.run("mkdir db0 db1 db2")
		d.configureReplicas()
		restart("icebox")
	}
	d.addIceClients("UnderIceStorm")
	restart(v6)
	d.check("replace icebox", iceStormStops)
	upgrade := func() {
		restart("floe")
		d.retry("floe status --json --ice-config " + config + ` | grep -E '"cluster_version": ?([89]|[0-9]{2})'`)
		d.check("upgrade", outage)
	}
	section := func(dir string) section {
		return d.open("upgrades.md#downgrade-in-place-of-icebox").
			with("db/floe", dir, "db/", filepath.Dir(dir)+"/", "/etc/icestorm.config", config)
	}

	d.addIceClients("BeforeBackup")
	d.run(v6 + " backup floe.backup --ice-config " + config)
	upgrade()
	d.runLines(stopAll)
	for _, dir := range dirs {
		d.run(filepath.Dir(v6) + "/" + section(dir).quote("floe restore floe.backup --data db/floe --with-access --yes"))
	}
	restart(v6)
	d.check("downgrade by a restore", outage)

	for round, older := range []string{v6, v5} {
		upgrade()
		d.addIceClients(fmt.Sprint("AfterUpgrade", round))
		d.runLines(stopAll)
		d.run(section(dirs[0]).quote("floe export --icestorm data.mdb --data db/floe --ice-config /etc/icestorm.config"))
		for _, dir := range dirs {
			d.run(section(dir).quote("mv db/floe db/floe.newer"))
			d.run(section(dir).quote("cp data.mdb db/"))
		}
		restart(older)
		d.check("downgrade by an export to "+older, outage)
		d.run("rm -r data.mdb db*/*.newer")
	}
	upgrade()
}
