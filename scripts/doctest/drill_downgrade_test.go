package doctest_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"floe/fsm"
	"floe/scripts/floetest"
)

// installLastRelease builds the newest release as old/floe.
func (d *drill) installLastRelease() {
	releases := strings.Fields(read(d.t, root+"/scripts/e2e/cluster/testdata/releases/releases.txt"))
	d.run("mkdir old")
	d.must(os.Symlink(floetest.BuildRelease(d.t, releases[len(releases)-1]), filepath.Join(d.dir, "old/floe")))
}

func drillDowngradeIceBox(d *drill) { d.downgradeIceBox([]string{"db/floe"}) }

func drillDowngradeReplicas(d *drill) {
	d.downgradeIceBox([]string{"db0/floe-0", "db1/floe-1", "db2/floe-2"})
}

// downgradeIceBox goes back to the last release in both ways, on a service that has these data directories. Each way must
// keep a subscriber that IceStorm's old database lacks.
func (d *drill) downgradeIceBox(dirs []string) {
	d.useOnlyIceConfig()
	d.installLastRelease()
	const older = "old/floe"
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
	restart(older)
	d.check("replace icebox", iceStormStops)
	upgrade := func() {
		restart("floe")
		d.retry(fmt.Sprintf(`floe status --json --ice-config %s | grep -E '"cluster_version": ?%d'`, config, fsm.ProgramVersion))
		d.check("upgrade", outage)
	}
	section := func(dir string) section {
		return d.open("upgrades.md#downgrade-in-place-of-icebox").
			with("db/floe", dir, "db/", filepath.Dir(dir)+"/", "/etc/icestorm.config", config)
	}

	d.addIceClients("BeforeBackup")
	d.run(older + " backup before-upgrade.backup --ice-config " + config)
	upgrade()
	d.runLines(stopAll)
	for _, dir := range dirs {
		d.run(section(dir).quote("floe restore before-upgrade.backup --data db/floe --yes"))
	}
	restart(older)
	d.check("downgrade by a restore", outage)

	upgrade()
	d.addIceClients("AfterUpgrade")
	d.runLines(stopAll)
	d.run(section(dirs[0]).quote("floe export --icestorm data.mdb --data db/floe --ice-config /etc/icestorm.config"))
	for _, dir := range dirs {
		d.run(section(dir).quote("mv db/floe db/floe.newer"))
		d.run(section(dir).quote("cp data.mdb db/"))
	}
	restart(older)
	d.check("downgrade by an export", outage)
	upgrade()
}
