package doctest_test

import (
	"encoding/binary"
	"encoding/json"
	"fmt"
	"path/filepath"
	"strings"

	"floe/scripts/floetest/needs"
	"floe/scripts/peers"
)

// drillSites follows sites.md from its first line to its last. The IceStorm of south is transient.
func drillSites(d *drill) {
	for _, tool := range []string{"icebox", "icestormadmin", "icestormdb", "git"} {
		needs.Tool(d.t, tool)
	}
	peers.Node(d.t)
	d.useOnlyIceConfig()
	d.env = append(d.env, "XDG_STATE_HOME="+d.dir)
	c := newCompany(d)

	readings, orders := c.startOnIceStorm()
	c.swapIceBox(orders, readings)
	c.on(c.workstation, func() {
		c.turnOnTLS()
		c.denyByDefault()
		c.convertLinks()
		c.keepGraphsInGit()
		c.renew()
		c.startWorker(readings)

		c.cutLine(c.north)
		c.renewToken(c.head, "worker")
		c.renew()
		for _, s := range c.sites() {
			c.retry("floe status --check --config " + s.name + ".toml")
		}
	})
	for _, s := range append(readings, orders) {
		s.finish()
	}
}

// section opens a section of the page, with the name and addresses of a site in place of those of north.
func (c *company) section(anchor string, s site) section {
	c.t.Helper()
	return c.open("sites.md#"+anchor).with("north", s.name, c.north.prefix, s.prefix, "/etc/", s.etc(), "/var/lib/icestorm", "/var/"+s.name+"/new")
}

// startOnIceStorm starts the linked IceStorms of the page's table, and their programs.
func (c *company) startOnIceStorm() (readings []*source, orders *source) {
	admin := "icestormadmin"
	for _, s := range c.sites() {
		c.run("mkdir -p " + s.etc() + "floe /var/" + s.name)
		config := fmt.Sprintf(iceStormConfig, s.name, s.host(), "/var/"+s.name)
		if s == c.south {
			config = strings.Replace(config, "IceStorm.LMDB.Path=/var/"+s.name, "IceStorm.Transient=1", 1)
		}
		c.write(s.etc()+"icestorm.config", config)
		c.startService(s, "icebox --Ice.Config="+s.etc()+"icestorm.config")
		admin += fmt.Sprintf(" '--IceStormAdmin.TopicManager.%s=%s'", s.name, c.service(s).Manager)
	}
	c.on(c.workstation, func() {
		for _, s := range c.sites() {
			c.run(fmt.Sprintf("%s -e 'create %s/plant.readings %[2]s/plant.orders'", admin, s.name))
		}
		for _, s := range c.plants() {
			c.run(fmt.Sprintf("%s -e 'link %s/plant.readings head/plant.readings; link head/plant.orders %[2]s/plant.orders 5'", admin, s.name))
		}
	})

	atHead := c.subscribe(c.head, "plant.readings")
	orders = c.newSource(c.head, "plant.orders")
	for _, s := range c.plants() {
		orders.expectAt(s.name, c.subscribe(s, "plant.orders"))
		plant := c.newSource(s, "plant.readings")
		plant.expectAt(s.name, c.subscribe(s, "plant.readings"))
		plant.expectAt("head", atHead)
		plant.resume()
		readings = append(readings, plant)
	}
	orders.resume()
	c.judge("start on IceStorm")
	return readings, orders
}

func (c *company) swapIceBox(orders *source, readings []*source) {
	orders.pause()
	for i, s := range c.sites() {
		swap := c.section("swap-icebox", s)
		c.on(s.server, func() { swap.run("Floe.Id", "config check") })
		if s == c.south {
			c.swapTransient(swap, s, readings[i])
		} else {
			c.startService(s, swap.command("floe --Ice.Config"))
		}
		c.on(s.server, func() { swap.run("--durable", "--max-age", "create state.", "--latest") })
		c.judge("swap icebox at "+s.name, refused, repeated)
	}
	orders.resume()
	c.judge("resume the orders")
}

// swapTransient first overlooks the page's step for a transient service, which floe must point out, and then follows it.
func (c *company) swapTransient(swap section, s site, readings *source) {
	readings.finish()
	c.startService(s, swap.command("floe --Ice.Config"))
	c.on(s.server, func() {
		c.runFailing(swap.command("--durable"), "Replace IceStorm.Transient with IceStorm.LMDB.Path")
		swap.run("mkdir", "sed ")
	})

	c.startService(s, swap.command("floe --Ice.Config"))
	c.on(s.server, func() { swap.run("floe create", "floe link") })
	for _, start := range c.subscribers[s.name] {
		start()
	}
	readings.resume()
}

// copyToServer copies files that a section names from a site's directory on the workstation.
func (c *company) copyToServer(from section, s site, files ...string) {
	for _, file := range files {
		c.run("cp " + s.name + "/" + from.quote(file) + " " + s.etc() + "floe/")
	}
}

func (c *company) turnOnTLS() {
	for _, s := range c.sites() {
		c.section("turn-on-tls", s).follow()
	}
	c.run(c.section("turn-on-tls", c.north).quote("cat */ca.crt > sites.crt"))

	for _, s := range c.sites() {
		tls := c.section("turn-on-tls", s)
		c.run("cp sites.crt " + s.etc() + "floe/")
		c.copyToServer(tls, s, "ca.crt", "n1.crt", "n1.key", "gossip.key")
		c.write("added", tls.replaced(blockIn(c.t, "sites.md", "properties")))
		c.run("cat added >> " + s.etc() + "icestorm.config")
		c.startService(s, c.section("swap-icebox", s).command("floe --Ice.Config"))
		c.judge("turn on TLS at "+s.name, refused, repeated)
	}
}

func (c *company) denyByDefault() {
	for _, s := range c.sites() {
		c.section("deny-by-default", s).follow()
		c.judge("deny at " + s.name)
	}
}

func (c *company) convertLinks() {
	for _, s := range c.plants() {
		convert := c.section("convert-the-links", s)
		convert.run(convert.blocks[0].lines...)
		c.judge("convert the links of "+s.name, repeated)
	}
	for _, s := range c.sites() {
		convert := c.section("convert-the-links", s)
		convert.run(convert.blocks[1].lines...)
		c.run("floe links --json --config " + s.name + `.toml > links && grep '"encrypted": true' links && ! grep '"icestorm"' links`)
		c.runFailing("floe access check "+c.workstation.Host+" publish plant.orders --config "+s.name+".toml", "denied")
	}
	c.run("floe links --config head.toml | grep 'north/plant.orders.*cost 5'")
	c.judge("end the temporary grants")
}

func (c *company) runJob(s site) {
	c.t.Helper()
	c.section("keep-each-graph-in-git", s).run("floe apply")
}

func (c *company) keepGraphsInGit() {
	page := c.open("sites.md#keep-each-graph-in-git")
	c.run(page.quote("git init graphs"))
	c.run("git -C graphs config user.name Operator && git -C graphs config user.email operator@example.com")
	for _, s := range c.sites() {
		git := c.section("keep-each-graph-in-git", s)
		if s == c.head {
			git = git.with("--publish 'head/plant.>'", page.quote("--publish 'north/plant.>' --publish 'south/plant.>'"))
		}
		git.run(git.blocks[0].lines...)
		c.runJob(s)
	}
	page.run(page.blocks[2].lines...)
	c.judge("keep the graphs in git")

	// Others change the head office: a job recomputes a cost, another team gets a token, and someone adds a topic by hand.
	const atHead = " --config head.toml"
	c.run("echo 'link plant.orders north/plant.orders 9' | floe apply -" + atHead)
	c.run("floe create lab.samples plant.stray" + atHead)
	c.run("floe token add lab --publish 'lab.>' --out lab.token" + atHead)
	c.run("echo 'create plant.alarms; link plant.alarms south/plant.orders 3' >> graphs/head/graph.txt")
	c.run("git -C graphs commit -am 'Add alarms'")
	c.on(c.head.programs, func() { c.run(c.iceAdmin(c.head.host(), "create plant.own")) }) // as a program would, for its own events
	own := c.newSource(c.head, "plant.own")
	own.expectAt("head", c.subscribe(c.head, "plant.own"))
	own.resume()
	c.runJob(c.head)

	c.run("floe links" + atHead + " > links && grep 'north/plant.orders.*cost 9' links && grep 'plant.alarms to south.*cost 3' links")
	c.run("floe topics" + atHead + " > topics && ! grep plant.stray topics")
	c.run("floe pub lab.samples kept --token-file lab.token" + atHead)
	c.runFailing("floe destroy lab.samples --token-file head/git.token"+atHead, "denied")
	c.judge("run the job after other changes")
	own.finish()
}

// renew renews the job's token and the certificates at every site.
func (c *company) renew() {
	for _, s := range c.sites() {
		c.renewToken(s, "git")

		renew := c.section("renew-the-certificates", s)
		for _, suffix := range []string{".crt", ".key"} {
			c.run(fmt.Sprintf("cp %s/n1%s old-node%[2]s && cp %[1]s/admin%[2]s old-admin%[2]s", s.name, suffix))
		}
		renew.run(renew.blocks[0].lines...)
		renew.run(renew.blocks[0].lines...) // a repeat must not hide the certificates that were in use
		c.copyToServer(renew, s, "n1.crt", "n1.key")
		for _, line := range renew.blocks[1].lines {
			c.run("set -e; " + renew.command(line)) // a failure in a loop counts too
		}
		for _, old := range []string{"old-node", "old-admin"} {
			c.runFailing(fmt.Sprintf("floe topics --config %s.toml --tls-cert %s.crt --tls-key %[2]s.key", s.name, old), "is revoked")
		}

		c.runJob(s)
		c.judge("renew the certificates of "+s.name, repeated, reordered)
	}
}

func (c *company) renewToken(s site, name string) {
	c.run("cp " + s.name + "/" + name + ".token old.token")
	useOld := "floe topics --token-file old.token --config " + s.name + ".toml"

	renew := c.section("renew-a-token", s).with("git", name)
	renew.run("token renew", "mv ")
	c.run(useOld)
	renew.run("token retire")
	c.runFailing(useOld, "token")
	c.judge("renew the token "+name+" of "+s.name, repeated, reordered)
}

// startWorker starts the page's program, which must get every reading since its group was declared.
func (c *company) startWorker(readings []*source) {
	scripts := filepath.Join(absoluteRoot(), "scripts", "peers")
	c.write("Plant.ice", read(c.t, filepath.Join(scripts, "slice", "Peer.ice")))
	page := c.open("sites.md#read-the-events-in-javascript")
	page.follow()
	c.runJob(c.head)

	c.write("worker.mjs", blockIn(c.t, "sites.md", "js"))
	c.run("ln -s " + filepath.Join(scripts, "js", "node_modules") + " node_modules")
	worker := &backgroundCommand{line: page.quote("node worker.mjs")}
	events := c.printedBy(worker)
	for _, s := range readings {
		s.expectAt("the worker", events)
	}
	c.letTrafficRun(messagesPerSecond)
	c.start(worker)
	c.judge("start the worker", reordered)
}

// printedBy returns the receiver for a worker, which need not run yet.
func (c *company) printedBy(worker *backgroundCommand) receiver {
	var events []peers.Event
	parsed := 0 // bytes
	return func() []peers.Event {
		if worker.outputPath == "" {
			return nil
		}
		for line := range strings.Lines(read(c.t, worker.outputPath)[parsed:]) {
			if strings.HasSuffix(line, "\n") {
				events = append(events, c.parseReading(line))
				parsed += len(line)
			}
		}
		return events
	}
}

// parseReading parses a line of the worker, which must be the JSON of a call of Peer.Events.count.
func (c *company) parseReading(line string) peers.Event {
	var args struct {
		Number int `json:",string"`
		Body   []byte
	}
	text, isCount := strings.CutPrefix(line, "count ")
	if err := json.Unmarshal([]byte(text), &args); !isCount || err != nil || len(args.Body) < 14 {
		c.t.Fatalf("the worker printed %q\n%s", line, c.logs())
	}
	publisher := int(binary.LittleEndian.Uint16(args.Body[12:])) // see peers/cpp/event.h
	return peers.Event{Topic: "plant.readings", Ours: true, Publisher: publisher, Seq: args.Number}
}

// cutLine isolates a plant until both ends report their links as down. The jobs of the other sites keep working.
func (c *company) cutLine(plant site) {
	c.must(c.network.Partition("cut", c.machines(plant), false))
	c.retry("! floe status --check --config head.toml")
	c.on(plant.programs, func() { c.retry("floe status --config " + plant.name + ".toml | grep head/plant.readings") })
	c.runJob(c.head)
	c.on(plant.programs, func() { c.runJob(plant) })

	c.must(c.network.Heal("cut"))
	c.judge("cut the line of "+plant.name, reordered)
}
