package doctest_test

import (
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"time"

	"floe/scripts/floetest/needs"
	"floe/scripts/peers"
	"floe/scripts/rmrapp"
	"floe/transport/rmr/proto"
)

// startProduction starts the cluster of the production guide, still without Ice and RMR, and a flow to its dashboard.
func (d *drill) startProduction(clientHosts ...string) {
	d.t.Helper()
	for _, anchor := range []string{"create-certificates", "configure-the-workstation", "start-the-nodes"} {
		d.open("production.md#" + anchor).follow()
	}
	dashboard := natsClient{"plant.b.temp", d.withCertificate("dashboard")}
	d.startNATS(natsClient{"plant.b.temp", d.withCertificate("admin")}, dashboard, clientHosts...)
	d.check("start", newClients)
}

func drillProduction(d *drill) {
	needs.Tool(d.t, "icestormadmin")
	hosts := []string{"10.0.0.1", "10.0.0.2", "10.0.0.3"}
	d.startProduction(hosts...)
	d.open("production.md#check-the-cluster").follow()
	d.run(`floe status --json | grep '"warnings": \[\]'`)
	d.open("production.md#create-tokens").follow()
	d.check("create tokens", unnoticed)
	sensor := natsClient{"plant.a.temp", append(d.withToken("sensors.token"), d.trustCA())}
	d.startNATS(sensor, natsClient{"plant.a.temp", d.withCertificate("dashboard")}, hosts...)
	d.check("a sensor starts", newClients)

	limit := d.open("production.md#limit-clients-to-their-topics")
	for _, line := range limit.commands() {
		limit.run(line)
		d.check(line, unnoticed)
	}

	d.connectPrograms(hosts)

	add := d.open("production.md#add-a-fourth-node")
	for _, s := range []section{add, add.with("n4", "n5", "10.0.0.4", "10.0.0.5")} {
		s.follow()
		d.run(s.quote("floe cert revoke cert:n4"))
		d.open("production.md#back-up").follow()
		d.run("floe backup inspect plant.backup")
		d.check("add a node, let it leave, and back up", unnoticed)
	}

	d.startAppWithoutItsNode(hosts)
}

// startAppWithoutItsNode kills the node in RMR_RTG_SVC, and then starts an application that floe has never seen.
func (d *drill) startAppWithoutItsNode(hosts []string) {
	d.t.Helper()
	s := d.open("production.md#connect-ice-and-rmr-programs")
	d.run("floe create plant.late")
	d.run(`printf 'updatert|start\nmse|1004|-1|topic:plant.late\nupdatert|end|1\n' | floe routes load -`)
	s.with("10.0.5.1", "10.0.5.2").run("listeners add")

	d.killNodes("n1")
	app := d.startApp(s, "10.0.5.2")
	d.startRMRToIce(app, 1004, "plant.late", hosts)
	d.check("an RMR application starts while its node is dead", crashOfARelay)

	d.open("production.md#start-the-nodes").run("--data n1")
	d.check("that node returns", unnoticed)
}

// startApp starts an RMR application on a host, with the route manager that a section names.
func (d *drill) startApp(s section, host string) *rmrapp.App {
	d.t.Helper()
	_, routeManager, _ := strings.Cut(s.quote("RMR_RTG_SVC=10.0.0.1:4561"), "=")
	app, err := rmrapp.Start(rmrapp.Config{
		Listen: d.localize(host + ":4560"), Control: d.localize(host + ":4561"),
		RouteManager: d.localize(routeManager), Every: time.Second, Forgiving: true,
	})
	d.must(err)
	d.t.Cleanup(app.Close)
	return app
}

func drillProductionFailover(d *drill) {
	d.startProduction("10.0.0.2") // the clients learn the other nodes from this one
	d.killNodes("n2")
	d.check("the clients' node dies", crash)
	d.open("production.md#start-the-nodes").run("--data n2")
	d.check("the node returns", unnoticed)
}

// connectPrograms admits Ice and RMR programs to the cluster of the production guide, and starts their traffic.
func (d *drill) connectPrograms(hosts []string) {
	d.t.Helper()
	s := d.open("production.md#connect-ice-and-rmr-programs")
	s.run("access grant")

	settings := s.quote(`listeners = ["peer", "http", "nats", "ice", "rmr", "rtg", "rmr-topics"]`) + "\n" +
		s.quote(`allow-from = "10.0.5.0/24"`)
	config := read(d.t, filepath.Join(d.dir, "floe.toml"))
	d.write("floe.toml", regexp.MustCompile(`(?m)^listeners = .*`).ReplaceAllLiteralString(config, settings))
	for _, node := range []string{"n1", "n2", "n3"} {
		d.open("production.md#start-the-nodes").run("--data " + node)
		d.check("restart "+node, failover)
	}

	s.run("MANAGER=")
	d.run(s.command("icestormadmin") + " | grep -F plant.a.temp")
	d.run("floe create plant.ice")
	d.startIce(overIce, "plant.ice", "plant.ice", hosts...)

	app := d.startApp(s, "10.0.5.1")
	s.run("listeners add", "routes load")
	d.retry(s.command("routes apps") + " | grep -w current")
	d.startRMRToIce(app, 1003, "plant.alarms", hosts)
	d.check("Ice and RMR programs start", newClients)
}

// startRMRToIce starts a flow from an application to an Ice subscriber of the topic to which mtype is routed.
func (d *drill) startRMRToIce(app *rmrapp.App, mtype int32, topic string, hosts []string) {
	d.t.Helper()
	d.eventually("the application has its route", func() bool { return len(app.Lookup(mtype, -1, "")) > 0 })

	f := d.newFlow(overRMR)
	subscriber := peers.Subscribe(d.t, d.iceService(hosts...), peers.CPP, topic, "--any", "--mode", "ordered", "--timeout", "60000")
	f.readers = append(f.readers, readNew(subscriber.Events, func(e peers.Event) {
		number, err := strconv.Atoi(e.Text)
		if err != nil {
			f.recordHarm(misdelivered)
			return
		}
		f.recordArrival(number)
	}))

	d.keepSending(f, func(number int) error {
		return app.Send(d.t.Context(), proto.Message{Type: mtype, SubID: -1, Payload: []byte(strconv.Itoa(number))}).Err
	})
}
