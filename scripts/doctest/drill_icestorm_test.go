package doctest_test

import (
	"context"
	"fmt"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"floe/cluster/wake"
	"floe/scripts/floetest/needs"
	"floe/scripts/peers"
)

const (
	iceStormHost = "10.0.0.5"
	runIceStorm  = "icebox --Ice.Config=/etc/icestorm.config"

	iceStormConfig = `IceBox.Service.IceStorm=IceStormService,37:createIceStorm
IceBox.InheritProperties=1
IceStorm.InstanceName=%s
IceStorm.TopicManager.Endpoints=tcp -h %s -p 10000
IceStorm.Publish.Endpoints=tcp -h %[2]s -p 10001
IceStorm.LMDB.Path=%s
`
)

// iceStormStops is for a step that stops IceStorm, which does not save its queues.
var iceStormStops = allowance{overIce: {refused: unlimited, lost: crashLoss, reordered: unlimited}}

// startIceStorm starts a stock IceStorm, with a link from Rain to Wind. The shell also reaches its database as db.
func (d *drill) startIceStorm() {
	d.t.Helper()
	for _, tool := range []string{"icebox", "icestormadmin", "icestormdb"} {
		needs.Tool(d.t, tool)
	}
	d.run("mkdir -p etc /var/lib/icestorm/db && ln -s /var/lib/icestorm/db db")
	d.write("etc/icestorm.config", fmt.Sprintf(iceStormConfig, d.iceInstance, iceStormHost, "/var/lib/icestorm/db"))
	d.restartService(runIceStorm)
	d.run(d.iceAdmin(iceStormHost, "create Rain Wind; link Rain Wind 5"))
}

// restartService stops icebox, or floe in its place, and runs line instead. "stop service" stops that.
func (d *drill) restartService(line string) {
	d.t.Helper()
	d.runLines("stop service")
	d.start(&backgroundCommand{line: line, data: "service"})
	d.retry(d.iceAdmin(iceStormHost, "topics"))
}

// iceAdmin returns the command that runs an icestormadmin script.
func (d *drill) iceAdmin(host, script string) string {
	return fmt.Sprintf("icestormadmin --IceStormAdmin.Host=%s --IceStormAdmin.Port=10000 -e '%s'", host, script)
}

// addIceClients creates a topic at the service and starts a flow on it, which depends on the state from now on.
func (d *drill) addIceClients(topic string) {
	d.t.Helper()
	d.run(d.iceAdmin(iceStormHost, "create "+topic))
	d.startIce(overIce, topic, topic, iceStormHost)
	d.check("clients of "+topic+" start", newClients)
}

// useOnlyIceConfig removes the shell's variables that would override the Ice configuration.
func (d *drill) useOnlyIceConfig() {
	d.env = slices.DeleteFunc(d.env, func(variable string) bool {
		name, _, _ := strings.Cut(variable, "=")
		return name == "FLOE_BIND" || name == "FLOE_ADDR" || name == "FLOE_NATS"
	})
}

// replaceIceBox starts IceStorm under traffic and replaces it. It returns the command that runs floe.
func (d *drill) replaceIceBox() string {
	d.t.Helper()
	d.useOnlyIceConfig()
	d.startIceStorm()
	d.startIce(overIce, "Rain", "Wind", iceStormHost)
	d.open("migrate-from-icestorm.md#replace-icebox").follow()
	d.check("check the configuration", unnoticed)
	runFloe := d.open("icestorm.md#icebox-and-icegrid").with("config.icebox", "/etc/icestorm.config").command("floe")
	d.restartService(runFloe)
	d.check("replace icebox", iceStormStops)
	d.addIceClients("UnderFloe")
	return runFloe
}

func drillReplaceIceBox(d *drill) {
	runFloe := d.replaceIceBox()
	back, again := d.open("migrate-from-icestorm.md#go-back-to-icestorm"), d.open("migrate-from-icestorm.md#migrate-again")
	goBack := func() {
		d.run(back.quote("floe export --icestorm data.mdb --ice-config /etc/icestorm.config"))
		d.runLines("stop service")
		d.run(back.quote("cp data.mdb db/   # IceStorm's user must own it"))
		d.restartService(back.quote(runIceStorm))
		d.check("go back", outage)
	}
	migrateAgain := func(moveAway string) {
		d.runLines("stop service")
		d.runFailing(runFloe, "data.mdb")
		d.run("mv db/" + again.quote(moveAway) + " old-" + moveAway)
		d.restartService(runFloe)
		d.check("migrate again without "+moveAway, iceStormStops)
	}
	backUp := d.open("migrate-from-icestorm.md#replace-icebox").quote("icestormdb --export") + " nightly.export --dbpath db"
	d.retry("! " + backUp)
	d.runFailing(backUp, "MDB_VERSION_MISMATCH")
	goBack()
	d.run(backUp)
	d.addIceClients("UnderIceStorm")
	migrateAgain("floe")
	d.run("mv " + back.quote("data.mdb") + " earlier.mdb")
	goBack()
	d.run(d.iceAdmin(iceStormHost, "create Discarded"))
	migrateAgain("data.mdb")

	restrict := d.open("icestorm.md#who-can-connect").with("10.0.0.1", iceStormHost)
	for _, property := range []string{"Floe.Bind=10.0.0.1", "Floe.AllowFrom=10.0.0.0/24"} {
		d.run("echo " + restrict.quote(property) + " >> /etc/icestorm.config")
	}
	diagnose := d.open("troubleshooting.md#floe-runs-in-place-of-icebox").with("FILE", "/etc/icestorm.config")
	d.run(diagnose.quote("floe config check FILE"))
	d.restartService(runFloe)
	d.run(diagnose.quote("floe status --ice-config FILE"))
	d.run(d.open("icestorm.md#find-the-node").with("config.icebox", "/etc/icestorm.config").quote("floe status --ice-config config.icebox"))
	d.check("restrict the clients", outage)
}

// keepCreatingOverIce runs a client that connects and creates its topics again and again.
func (d *drill) keepCreatingOverIce(s peers.Service, topics ...string) {
	args := append([]string{"--IceStormAdmin.TopicManager.Default=" + s.Manager,
		"-e", "create " + strings.Join(topics, "; create ")}, s.Properties...)
	ctx, cancel := context.WithTimeout(d.t.Context(), maxMessages*messageInterval)
	var running sync.WaitGroup
	var served atomic.Bool
	running.Go(func() {
		for wake.After(ctx, 4*messageInterval) {
			output, _ := exec.CommandContext(ctx, "icestormadmin", args...).CombinedOutput() // the service may be down
			if strings.Contains(string(output), "exists") {
				served.Store(true)
			}
		}
	})
	d.t.Cleanup(func() {
		cancel()
		running.Wait()
	})
	d.eventually("the client that creates topics is served", served.Load)
}

func drillRestoreInPlaceOfIceBox(d *drill) {
	runFloe := d.replaceIceBox()
	d.keepCreatingOverIce(d.iceService(iceStormHost), "Rain", "UnderFloe")
	restore := d.open("migrate-from-icestorm.md#restore-a-backup")
	d.runLines("floe backup floe.backup --ice-config /etc/icestorm.config\nstop service\nrm -r db/floe")
	d.runFailing("floe config check /etc/icestorm.config", "floe restore")
	d.runFailing(runFloe, "floe restore")
	for _, step := range []string{"restore a lost directory", "restore over a state"} {
		restore.follow()
		d.restartService(runFloe)
		d.check(step, outage)
		d.runLines("stop service")
	}

	back := d.open("migrate-from-icestorm.md#go-back-to-icestorm")
	for _, source := range []string{"--data db/floe", "--data floe.backup"} {
		d.run(back.quote("floe export --icestorm data.mdb --ice-config /etc/icestorm.config") + " " + back.quote(source))
		d.runLines("stop service\nmv data.mdb db/")
		d.restartService(runIceStorm)
		d.check("go back with "+source, iceStormStops)
	}
}

func drillRestoreReplicas(d *drill) {
	d.replaceIceBox()
	d.keepCreatingOverIce(d.iceService(replicaHosts...), "Rain", "UnderFloe")
	d.run("floe policy set UnderFloe --durable --ice-config /etc/icestorm.config")
	d.check("make a topic durable", unnoticed)
	d.runLines("stop service\nfor n in 0 1 2; do cp -a db/. db$n; done")
	d.configureReplicas()
	d.restartReplicas("floe", 0, 1, 2)
	d.check("add replicas", outage)
	d.run("floe backup floe.backup --ice-config replica0.config")
	d.runLines("stop replica0\nstop replica1\nstop replica2\nrm -r db0/floe-0 db2/floe-2")
	for id := range replicaHosts {
		d.open("migrate-from-icestorm.md#restore-a-backup").with("db/floe", fmt.Sprintf("db%d/floe-%[1]d", id)).follow()
	}
	d.restartReplicas("floe", 0, 1, 2)
	d.check("restore", outage)
}

var replicaHosts = []string{iceStormHost, "10.0.0.6", "10.0.0.7"}

// configureReplicas writes replicaN.config for each replica, with dbN as its database.
func (d *drill) configureReplicas() {
	common := "IceStorm.Election.MasterTimeout=2\nIceStorm.Election.ElectionTimeout=2\n"
	var managers, publishers []string
	for i, host := range replicaHosts {
		common += fmt.Sprintf("IceStorm.Nodes.%d=IceStorm/node%[1]d:tcp -h %s -p 10002\n", i, host)
		managers = append(managers, "tcp -h "+host+" -p 10000")
		publishers = append(publishers, "tcp -h "+host+" -p 10001")
	}
	common += "IceStorm.ReplicatedTopicManagerEndpoints=" + strings.Join(managers, ":") + "\n"
	common += "IceStorm.ReplicatedPublishEndpoints=" + strings.Join(publishers, ":") + "\n"
	for i, host := range replicaHosts {
		own := fmt.Sprintf(iceStormConfig, d.iceInstance, host, fmt.Sprint("db", i))
		own += fmt.Sprintf("IceStorm.NodeId=%d\nIceStorm.Node.Endpoints=tcp -h %s -p 10002\n", i, host)
		d.write(fmt.Sprintf("replica%d.config", i), own+common)
	}
}

// restartReplicas stops the replicas that have these ids, and then starts program in their place.
func (d *drill) restartReplicas(program string, ids ...int) {
	d.t.Helper()
	for _, id := range ids {
		d.runLines(fmt.Sprint("stop replica", id))
	}
	for _, id := range ids {
		name := fmt.Sprint("replica", id)
		d.start(&backgroundCommand{line: program + " --Ice.Config=" + name + ".config", data: name})
	}
	for _, id := range ids {
		line := d.iceAdmin(replicaHosts[id], "topics")
		d.report(d.await(func() findings {
			if output, err := d.try(line); err != nil {
				return findings{line: output}
			}
			return nil
		}))
	}
}

func drillReplicas(d *drill) {
	needs.Tool(d.t, "icebox")
	d.useOnlyIceConfig()
	d.run("mkdir db0 db1 db2")
	d.configureReplicas()
	d.restartReplicas("icebox", 0, 1, 2)
	d.addIceClients("UnderIceStorm")
	d.restartReplicas("floe", 0, 1, 2)
	d.check("replace all replicas", iceStormStops)
	d.addIceClients("UnderFloe")

	for id := range 2 {
		s := d.open("icestorm.md#replicas").with("N", fmt.Sprint(id))
		d.retry("floe status --check --ice-config replica2.config")
		d.run(fmt.Sprintf("%s --ice-config replica%d.config", s.quote("floe drain"), id))
		d.runLines(fmt.Sprintf("stop replica%d\nrm -r db%[1]d/%s", id, s.quote("floe-N")))
		d.restartReplicas("floe", id)
		d.check(fmt.Sprint("replace the data of replica ", id), failover)
	}

	back := d.open("migrate-from-icestorm.md#go-back-to-icestorm").with("/etc/icestorm.config", "replica2.config")
	d.run(back.quote("floe export --icestorm data.mdb --ice-config /etc/icestorm.config"))
	d.runLines("stop replica0\nstop replica1\nstop replica2\nfor db in db0 db1 db2; do cp data.mdb $db/; done")
	d.restartReplicas("icebox", 0, 1, 2)
	d.check("go back", outage)
}

func drillAddReplicas(d *drill) {
	runFloe := d.replaceIceBox()
	d.keepCreatingOverIce(d.iceService(replicaHosts...), "Rain", "UnderFloe")
	d.run("ln -s /var/lib/icestorm/db db0")
	d.configureReplicas()
	for round, prepareHosts := range []string{"mkdir db1 db2", "cp -a db/. db1 && cp -a db/. db2"} {
		d.runLines("stop service\n" + prepareHosts)
		d.open("migrate-from-icestorm.md#add-replicas").follow()
		d.restartReplicas("floe", 0, 1, 2)
		d.check("add replicas", outage)
		d.moveClients(replicaHosts...)
		d.runLines("stop replica0")
		d.check("the first replica stops", failover)
		d.retry("floe topics --ice-config replica1.config")
		d.runFailing(runFloe, "stop all replicas")
		d.restartReplicas("floe", 0)
		d.addIceClients(fmt.Sprint("UnderReplicas", round))

		back := d.open("migrate-from-icestorm.md#return-to-one-server")
		d.run(back.quote("floe status") + " --ice-config replica0.config")
		d.runLines("stop replica2\nstop replica1\nstop replica0")
		d.restartService(runFloe)
		for _, id := range []string{"1", "2"} {
			d.run(fmt.Sprintf("mv db%s/%s db%[1]s/old%[3]d", id, back.with("N", id).quote("floe-N"), round))
		}
		d.check("return to one server", outage)
	}
}

func drillMovePublishers(d *drill) {
	d.iceInstance = "Weather"
	d.startIceStorm()
	d.startIce(overIce, "Rain", "Wind", iceStormHost)
	d.addIceClients("Snow")
	s := d.open("migrate-from-icestorm.md#import-into-a-separate-cluster")
	leaving := peers.Subscribe(d.t, d.iceService(iceStormHost), peers.CPP, "Snow", "--identity", "leaving", "--unsubscribe")
	d.run(s.with("FILE", "saved.export", "DIR", "db").quote("icestormdb --export FILE --dbpath DIR"))
	s.follow()
	d.check("import", unnoticed)

	leaving.Stop()
	move := d.open("migrate-from-icestorm.md#move-publishers-without-downtime")
	d.run(move.with("TOPIC", "Snow", "IDENTITY", "leaving").quote("floe unsubscribe TOPIC IDENTITY"))
	for _, f := range d.flows {
		f.moveTo("127.0.0.1")
		d.check("move a publisher", allowance{overIce: {reordered: unlimited}})
	}
	s.run("/var/lib/icestorm/db")
	d.runLines("stop service")
	d.check("import again, and stop IceStorm", unnoticed)
}

func drillBridge(d *drill) {
	d.startIceStorm()
	d.run(d.iceAdmin(iceStormHost, "unlink Rain Wind"))
	iceStorm, floe := d.iceService(iceStormHost), d.iceService("127.0.0.1")
	rain, wind := d.newIceFlow(overIce), d.newIceFlow(overIce)
	rainSubscriber := rain.subscribe(iceStorm, "Rain", "--unsubscribe")
	windSubscriber := wind.subscribe(iceStorm, "Wind", "--unsubscribe")
	rain.publish(iceStorm, "Rain")
	wind.publish(iceStorm, "Wind")
	d.check("start", unnoticed)

	s := d.open("migrate-from-icestorm.md#move-clients-in-any-order").with("PROXY", "'"+iceStorm.Manager+"'")
	d.runLines("floe start")
	for range 2 {
		d.run(s.quote("floe import icestorm --from PROXY --leave-out"))
		s.follow()
		d.check("bridge", unnoticed)
	}
	moveSubscriber := func(f *iceFlow, topic string, old *peers.Subscriber) {
		twice := allowance{overIce: {repeated: unlimited, reordered: unlimited}}
		f.subscribe(floe, topic)
		d.check("subscribe at floe", twice)
		old.Stop()
		d.check("unsubscribe at IceStorm", twice)
	}
	movePublisher := func(f *iceFlow, topic string) {
		f.publish(floe, topic)
		d.check("move a publisher", allowance{overIce: {reordered: unlimited}})
	}
	moveSubscriber(rain, "Rain", rainSubscriber)
	movePublisher(rain, "Rain")
	movePublisher(wind, "Wind")
	moveSubscriber(wind, "Wind", windSubscriber)
	d.runLines("stop service")
	d.run(s.quote("floe import bridge --undo PROXY"))
	d.check("stop IceStorm, and undo the bridge", unnoticed)
}

func drillIceListeners(d *drill) {
	needs.Tool(d.t, "icestormadmin")
	d.runLines("floe cert ca --dir certs --cluster demo\nfloe cert node --dir certs --id s1 --host 127.0.0.9")
	d.runLines("cat certs/s1.crt certs/ca.crt > cert.pem\ncp certs/s1.key key.pem")
	d.runLines("floe start --id s1 --bind 127.0.0.9 --data s1\nexport FLOE_ADDR=127.0.0.9")
	d.startTraffic("127.0.0.9")
	d.open("icestorm.md#icestorm-compatibility").with("127.0.0.2", "127.0.0.9").follow()
	f := d.startIce(overIce, "A", "B", "127.0.0.9")
	d.check("use icestormadmin", unnoticed)

	d.open("icestorm.md#ssl-and-websocket").follow()
	d.check("restart with more listeners", outage)
	service := d.iceService("127.0.0.9")
	service.Properties = append(service.Properties, "--Ice.Plugin.IceSSL=IceSSL:createIceSSL", "--IceSSL.CAs="+d.dir+"/cert.pem")
	for _, transport := range []string{"ssl", "ws", "wss"} {
		f.publish(service, "A", "--transport", transport)
		d.check("publish over "+transport, unnoticed)
	}
}
