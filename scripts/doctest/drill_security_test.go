package doctest_test

import (
	"bytes"
	"encoding/pem"
	"path/filepath"

	"floe/scripts/floetest/needs"
)

func drillAccess(d *drill) {
	needs.Tool(d.t, "curl")
	d.runLines("floe start\nfloe create lab.a")
	ice := d.startIce(overIce, "lab.a", "lab.a", "127.0.0.1")
	anonymous := d.startNATS(natsClient{subject: "open"}, natsClient{subject: "open"}, "127.0.0.1")
	d.startRMR(d.localize("127.0.0.1:4561"), d.loadRoute)
	d.check("start", newClients)

	s := d.open("access.md#tokens-roles-and-grants")
	s.run("token add root", "export", "floe create", "token add sensors")
	d.checkRefused(anonymous)
	sensor := natsClient{"plant.a.temp", d.withToken("sensors.token")}
	sensors := d.startNATS(sensor, natsClient{"plant.a.temp", d.withToken("root.token")}, "127.0.0.1")
	d.check("add tokens", unnoticed)

	d.run(s.command("access grant") + " " + d.open("access.md#changing-access").quote("--check") + " | grep lab.a")
	d.check("preview the grant", unnoticed)
	s.run("access grant", "access default", "access check", "access list")
	d.runFailing(s.command("floe pub"), s.blocks[1].wantError)
	d.checkRefused(ice.flow)
	d.check("limit access", unnoticed)

	d.run(d.open("access.md#what-a-grant-hides").quote("floe token add prometheus --role read --publish '>' --out prometheus.token"))
	d.run(`curl -sS -H "Authorization: Bearer $(cat prometheus.token)" http://127.0.0.1:7480/metrics | grep 'topic="plant.a.temp"'`)
	d.runFailing("floe sub plant.a.temp --count 1 --token-file prometheus.token", "lacks subscribe")
	d.runFailing("floe pub alarms fire --token-file prometheus.token", "role")

	d.run(s.command("access grant") + " --publish alarms")
	d.startIce(overIce, "alarms", "alarms", "127.0.0.1")
	d.check("widen the grant", unnoticed)
	d.run("floe token remove sensors")
	d.checkRefused(sensors)
	d.check("remove a token", unnoticed)
}

// openSecurity opens a section of security.md. That page's nodes serve no clients, so it adds listeners for them.
func (d *drill) openSecurity(anchor string) section {
	return d.open("security.md#"+anchor).with("--listeners peer,http", "--listeners peer,http,ice,nats,rtg")
}

// startSecureNodes starts n1 of security.md, then traffic, and then n2.
func (d *drill) startSecureNodes() {
	d.t.Helper()
	d.openSecurity("security").follow()
	d.natsLogin = append(d.withToken("root.token"), d.trustCA())
	d.startTraffic("10.0.0.1")
	d.openSecurity("join-tokens").follow()
	d.check("join with a token", unnoticed)
}

func drillSecurity(d *drill) {
	d.startSecureNodes()
	d.moveClients("10.0.0.2", "10.0.0.1")
	d.check("clients use both nodes", failover)

	rotate := d.openSecurity("rotate-certificates")
	d.run(rotate.command("cert client") + " --role publish")
	alice := d.startNATS(natsClient{"alice", d.withCertificate("alice")}, natsClient{"alice", d.natsLogin}, "10.0.0.2")
	d.check("a client with a certificate starts", unnoticed)
	rotate.run("cert list", "cert revoke")
	d.checkRefused(alice)
	d.check("revoke", unnoticed)

	for range 2 {
		d.openSecurity("rotate-gossip-encryption-keys").with("5a0c19e4", unusedKey, "81f3b6aa", unusedKey).follow()
		d.check("rotate the gossip key", unnoticed)
	}
	d.openSecurity("restrict-addresses").follow()
	d.check("restrict addresses", failover)
	d.moveClients("10.0.0.2", "10.0.0.1")
	d.check("clients return to the restricted node", failover)
}

func drillRotateCertificates(d *drill) {
	d.startSecureNodes()
	d.moveClients("10.0.0.2", "10.0.0.1")
	d.check("clients use both nodes", failover)
	first, second := d.openSecurity("security"), d.openSecurity("join-tokens")
	replaceCertificates := func(ca string) {
		d.run(first.with("certs", ca).command("cert node") + " --force")
		d.run(second.with("certs", ca).command("cert node") + " --force")
		d.run("cp " + ca + "/n[12].* certs")
		d.awaitCertificate("10.0.0.1", "certs/n1.crt")
		d.awaitCertificate("10.0.0.2", "certs/n2.crt")
		d.check("certificates from "+ca, unnoticed)
	}
	trust := func(files string) {
		d.run("cat " + files + " > trusted && mv trusted certs/ca.crt")
		d.letTrafficRun(3 * messagesPerSecond) // nodes reload within 1 s, and close connections within 2 s
		d.check("trust "+files, unnoticed)
	}
	d.run("cp -r certs old-ca")
	replaceCertificates("old-ca")
	revoke := d.openSecurity("replace-a-stolen-node-key").with("certs", "old-ca")
	revoke.run("cert revoke")
	revoke.with("n2", "n1").run("cert revoke")
	d.checkRevocationUnnoticed("revoke the old files")
	replaceCertificates("old-ca")
	d.runLines("floe cert revoke cert:n1 --yes\nfloe cert revoke cert:n2 --yes")
	d.checkRevocationUnnoticed("revoke the nodes' names")

	first.with("certs", "new-ca").run("cert ca")
	trust("old-ca/ca.crt new-ca/ca.crt")
	replaceCertificates("new-ca")
	trust("new-ca/ca.crt")
	second.run("floe start")
	d.check("n2 restarts", failover)
	first.run("floe start")
	d.check("n1 restarts", failover)
}

func drillStolenNodeKey(d *drill) {
	d.startSecureNodes()
	d.moveClients("10.0.0.2", "10.0.0.1")
	d.check("clients use both nodes", failover)
	const withCopy = "env -u FLOE_TOKEN_FILE floe token add extra --role cluster --tls-cert certs/copy.crt --tls-key certs/copy.key"
	d.run("cp certs/n2.crt certs/copy.crt && cp certs/n2.key certs/copy.key")
	d.run(withCopy + " --out extra.token")
	copied := d.startNATS(natsClient{"copy", d.withCertificate("copy")}, natsClient{"copy", d.natsLogin}, "10.0.0.1")
	d.check("a copy of the key is in use", unnoticed)

	s := d.openSecurity("replace-a-stolen-node-key")
	d.runFailing(s.with("n2.crt.1", "copy.crt").command("cert revoke"), "node n2 uses this certificate")
	s.run("cert node")
	d.awaitCertificate("10.0.0.2", "certs/n2.crt")
	s.run("sleep", "cert revoke", "history", "token list", "access list", "members")
	d.checkRefused(copied)
	d.checkRevocationUnnoticed("revoke the old certificate")
	d.runFailing(withCopy, "is revoked")
	d.runFailing(withCopy+" --addr 10.0.0.2:7480", "is revoked")
	d.runFailing(s.command("floe topics"), s.quote("is revoked"))
	d.run(s.quote("floe token remove") + " extra")
	d.runFailing("floe topics --token-file extra.token", "unknown token")
	d.openSecurity("rotate-gossip-encryption-keys").with("5a0c19e4", unusedKey, "81f3b6aa", unusedKey).follow()
	d.check("remove what the key made", unnoticed)
}

// checkRevocationUnnoticed checks that neither the clients nor the status notice the revocation of a node's old certificate.
func (d *drill) checkRevocationUnnoticed(step string) {
	d.t.Helper()
	d.letTrafficRun(3 * messagesPerSecond) // longer than a poll and the wait for a member
	d.run("floe status > status.txt && ! grep -A9 problems: status.txt")
	d.check(step, unnoticed)
}

// awaitCertificate waits until the node presents the certificate in a file to new NATS clients.
func (d *drill) awaitCertificate(host, file string) {
	d.t.Helper()
	want, _ := pem.Decode([]byte(read(d.t, filepath.Join(d.dir, file))))
	d.eventually(host+" presents "+file, func() bool {
		conn := d.connectNATS(natsClient{login: d.natsLogin}, []string{host})
		defer conn.Close()
		state, err := conn.TLSConnectionState()
		return err == nil && bytes.Equal(state.PeerCertificates[0].Raw, want.Bytes)
	})
}

func drillSwitchToTLS(d *drill) {
	d.runLines("floe start --id n1 --bind 10.0.0.1\nfloe start --id n2 --bind 10.0.0.2 --data n2 --join 10.0.0.1")
	d.runLines("export FLOE_ADDR=10.0.0.1\nfloe create A")
	d.startIce(overIce, "A", "A", "10.0.0.1", "10.0.0.2")
	d.startRMR(d.localize("10.0.0.1:4561"), d.loadRoute)
	d.check("start", newClients)

	first, second := d.openSecurity("security"), d.openSecurity("join-tokens")
	first.run("cert ca", "cert node", "cert client", "> secret")
	second.run("cert node")
	d.runLines(first.command("floe start") + "\n" + second.with(" --join-token-file join.token", "").command("floe start"))
	first.run("export FLOE_ADDR", "token add", "export FLOE_TOKEN_FILE")
	d.check("switch to TLS", outage)
	second.with("n2", "n3", "10.0.0.2", "10.0.0.3").follow()
	d.check("add a node", unnoticed)
}

func drillSecureLink(d *drill) {
	d.openSecurity("federated-clusters").quote("--clusters-ca FILE") // it refers to the next section for the commands
	s := d.open("federation.md#encrypt-links").with("--listeners peer,http", "--listeners peer,http,ice")
	s.run(s.blocks[0].lines...)
	d.run(checkLinkEncrypted)
	f := d.newIceFlow(overIce)
	f.subscribe(d.iceService("10.1.0.1"), "News")
	f.publish(d.iceService("10.0.0.1"), "A")
	d.check("link", unnoticed)
	s.run("access grant")
	d.check("limit the sending cluster", unnoticed)
	s.run("--data west/data")
	d.check("the receiving cluster restarts", allowance{overIce: {repeated: inFlight}})
	s.run("--data east/data")
	d.check("the sending cluster restarts", outage)
}
