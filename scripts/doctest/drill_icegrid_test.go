package doctest_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"floe/scripts/floetest"
	"floe/scripts/peers"
)

// startLocatedIce starts a flow on a new topic. Its clients find the topic manager through the registry.
func (d *drill) startLocatedIce(registry *peers.Registry, manager, topic string) {
	d.t.Helper()
	service := peers.Service{Manager: manager, Properties: []string{"--Ice.Default.Locator=" + registry.Locator}}
	f := d.newIceFlow(overIce)
	f.subscribe(service, topic, "--create")
	f.moveTo = func(...string) { f.publish(service, topic) }
	f.moveTo()
	d.check("clients of "+topic+" start", newClients)
}

// awaitActive waits until IceGrid knows that a server has started, and so can stop it cleanly.
func (d *drill) awaitActive(grid *peers.Registry, server string) {
	d.t.Helper()
	d.eventually(server+" is active", func() bool { return strings.HasPrefix(grid.Admin(d.t, "server state "+server), "active") })
}

func drillDeployInIceGrid(d *drill) {
	grid := peers.IceGrid(d.t, "node1")
	s := d.open("icestorm.md#icegrid").with("single.xml", root+"/scripts/deploy/icegrid/single.xml")
	grid.Admin(d.t, d.localize(s.quote("application add single.xml host1=10.0.0.1"))+" floe="+floetest.Binary())
	d.startLocatedIce(grid, "Bus/TopicManager", "A")
	for range 2 {
		d.awaitActive(grid, "Bus")
		grid.Admin(d.t, "server stop Bus")
		d.check("the publisher activates the server again", outage)
	}
}

const iceStormDescriptor = `<icegrid><application name="Plant" import-default-templates="true"><node name="node1">
<icebox id="Bus" exe=%q activation="on-demand">
<service-instance template="IceStorm" topic-manager-endpoints="tcp -h 10.0.0.5" publish-endpoints="tcp -h 10.0.0.5"/>
</icebox></node></application></icegrid>`

func drillMigrateInIceGrid(d *drill) {
	const manager = "Plant.IceStorm/TopicManager"
	d.useOnlyIceConfig()
	grid := peers.IceGrid(d.t, "node1")
	descriptor := filepath.Join(d.dir, "plant.xml")
	d.write("plant.xml", fmt.Sprintf(iceStormDescriptor, "icebox"))
	grid.Admin(d.t, "application add "+descriptor)
	d.startLocatedIce(grid, manager, "UnderIceStorm")

	replace := d.open("migrate-from-icestorm.md#replace-icebox").with("FILE", descriptor, "ID", "Bus")
	update := func(exe string) {
		d.write("plant.xml", fmt.Sprintf(iceStormDescriptor, exe))
		grid.Admin(d.t, replace.quote("application update FILE"))
	}
	config := "../*/" + replace.quote("servers/ID/config/config") // the node's directory is beside that of the shell
	replace.with("/etc/icestorm.config", config).follow()
	d.awaitActive(grid, "Bus")
	database := grid.Admin(d.t, "service property Bus Plant.IceStorm Plant.IceStorm.LMDB.Path")
	update(floetest.Binary())
	d.check("replace icebox", iceStormStops)
	d.startLocatedIce(grid, manager, "UnderFloe")

	back := d.open("migrate-from-icestorm.md#go-back-to-icestorm").with("/etc/icestorm.config", config, "db/", database)
	stop := func() {
		d.awaitActive(grid, "Bus")
		grid.Admin(d.t, back.quote("server disable")+" Bus")
		grid.Admin(d.t, back.quote("server stop")+" Bus")
	}
	d.run(back.quote("floe export --icestorm data.mdb --ice-config /etc/icestorm.config"))
	stop()
	d.run(back.quote("cp data.mdb db/   # IceStorm's user must own it"))
	update("icebox")
	grid.Admin(d.t, back.quote("server enable")+" Bus")
	d.check("go back", outage)

	stop()
	d.run("mv " + database + "/" + d.open("migrate-from-icestorm.md#migrate-again").quote("floe") + " old-floe")
	update(floetest.Binary())
	grid.Admin(d.t, "server enable Bus")
	d.check("migrate again", iceStormStops)
}

func drillRestoreInIceGrid(d *drill) {
	const manager = "Plant.IceStorm/TopicManager"
	d.useOnlyIceConfig()
	grid := peers.IceGrid(d.t, "node1")
	deploy := func(verb, exe string) {
		d.write("plant.xml", fmt.Sprintf(iceStormDescriptor, exe))
		grid.Admin(d.t, "application "+verb+" "+filepath.Join(d.dir, "plant.xml"))
	}
	deploy("add", "icebox")
	d.startLocatedIce(grid, manager, "UnderIceStorm")
	d.awaitActive(grid, "Bus")
	data := grid.Admin(d.t, "service property Bus Plant.IceStorm Plant.IceStorm.LMDB.Path") + "/floe"
	deploy("update", floetest.Binary())
	d.check("replace icebox", iceStormStops)
	d.startLocatedIce(grid, manager, "UnderFloe")
	d.keepCreatingOverIce(peers.Service{Manager: manager, Properties: []string{"--Ice.Default.Locator=" + grid.Locator}}, "UnderFloe")
	d.run("floe backup floe.backup --ice-config ../*/servers/Bus/config/config")

	restore := d.open("migrate-from-icestorm.md#restore-a-backup").with("db/floe", data)
	d.awaitActive(grid, "Bus")
	grid.Admin(d.t, restore.quote("server disable")+" Bus")
	grid.Admin(d.t, restore.quote("server stop")+" Bus")
	d.run("mv " + data + " lost")
	restore.follow()
	grid.Admin(d.t, restore.quote("server enable")+" Bus")
	d.check("restore", outage)
}

func drillRestoreReplicasInIceGrid(d *drill) {
	const manager = "Bus/TopicManager"
	config := func(id string) string { return " --ice-config ../*/servers/Bus" + id + "/config/config" }
	d.useOnlyIceConfig()
	grid := peers.IceGrid(d.t, "node1", "node2", "node3")
	hosts := d.localize("host1=10.0.0.1 host2=10.0.0.2 host3=10.0.0.3")
	grid.Admin(d.t, "application add "+root+"/scripts/deploy/icegrid/replicated.xml "+hosts+" floe="+floetest.Binary())
	d.startLocatedIce(grid, manager, "A")
	d.keepCreatingOverIce(peers.Service{Manager: manager, Properties: []string{"--Ice.Default.Locator=" + grid.Locator}}, "A")
	ids := []string{"1", "2", "3"}
	data := map[string]string{}
	for _, id := range ids {
		d.awaitActive(grid, "Bus"+id)
		data[id] = grid.Admin(d.t, "service property Bus"+id+" IceStorm IceStorm.LMDB.Path") + "/floe-" + id
	}
	d.run("floe backup floe.backup" + config("1"))

	const section = "migrate-from-icestorm.md#restore-a-backup"
	onEach := func(command string) {
		for _, id := range ids {
			grid.Admin(d.t, d.open(section).quote(command)+" Bus"+id)
		}
	}
	for _, lost := range []bool{true, false} {
		d.run("floe create AfterBackup" + config("1"))
		onEach("server disable")
		onEach("server stop")
		for _, id := range ids {
			if lost {
				d.run("mv " + data[id] + " lost-" + id)
			}
			d.open(section).with("db/floe", data[id]).follow()
		}
		onEach("server enable")
		d.check(fmt.Sprint("restore, directories lost: ", lost), outage)
		for _, id := range ids {
			d.awaitActive(grid, "Bus"+id)
			d.run("floe links A" + config(id))
			d.runFailing("floe links AfterBackup"+config(id), "AfterBackup")
		}
	}
}

func drillStableAddresses(d *drill) {
	registry := peers.IceGridRegistry(d.t)
	d.env = append(d.env, "LOCATOR="+registry.Locator)
	s := d.open("icestorm.md#stable-addresses").with("PROXY", `"$LOCATOR"`, "ID[/REPLICAGROUP]", "n1/bus")
	start := "floe start " + s.quote("--ice-locator PROXY") + " " + s.quote("--ice-adapter-id ID[/REPLICAGROUP]")
	d.runLines(start)
	d.eventually("the node registers", func() bool { return registry.AdapterEndpoints(d.t, "n1") != "" })
	d.startLocatedIce(registry, "IceStorm/TopicManager @ bus", "A")
	for _, host := range []string{"127.0.1.1", "127.0.2.1"} {
		d.runLines(start + " --bind " + host)
		d.eventually("the node registers again", func() bool {
			return strings.Contains(registry.AdapterEndpoints(d.t, "n1"), d.localize(host))
		})
		d.moveClients() // the publisher restarts with its old configuration
		d.check("move to "+host, outage)
	}

	file := filepath.Join(d.t.TempDir(), "adapters")
	properties := s.quote("IceStorm.TopicManager.AdapterId=n1\nIceStorm.TopicManager.ReplicaGroupId=bus\n" +
		"IceStorm.Publish.AdapterId=n1-publish\nIceStorm.Publish.ReplicaGroupId=bus-publish")
	if err := os.WriteFile(file, []byte(properties), 0o600); err != nil {
		d.t.Fatal(err)
	}
	start = "floe start " + s.quote("--ice-locator PROXY") + " " + s.with("FILE", file).quote("--ice-config FILE")
	d.runLines(start + " --bind 127.0.2.1")
	d.eventually("both adapters register", func() bool {
		return registry.AdapterEndpoints(d.t, "n1") != "" && registry.AdapterEndpoints(d.t, "n1-publish") != ""
	})
	d.moveClients()
	d.check("switch to indirect proxies", outage)
	d.runLines(start + " --bind 127.0.1.1")
	d.check("the running publisher follows the node", outage)
}
