package ice

import (
	"fmt"
	"net"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"floe/scripts/e2e/internal/harness"
	"floe/scripts/floetest"
	"floe/scripts/floetest/needs"
	"floe/scripts/peers"
)

func contains(t *testing.T, text string, parts ...string) {
	t.Helper()
	for _, part := range parts {
		if !strings.Contains(text, part) {
			t.Errorf("no %q in:\n%s", part, text)
		}
	}
}

// failsWith makes a call and checks that it fails with the given exception.
func failsWith(t *testing.T, exception string, s peers.Service, words ...string) {
	t.Helper()
	if lines, exit := peers.Call(t, s, words...); exit == 0 || !strings.Contains(strings.Join(lines, "\n"), exception) {
		t.Errorf("%q at %s: exit %d, %q; want %s", words, s.Manager, exit, lines, exception)
	}
}

// createEventually creates a topic in a cluster that may be electing a leader.
func createEventually(t *testing.T, s peers.Service, topic string) {
	t.Helper()
	floetest.Eventually(t, floetest.Patience, func() error {
		if lines, exit := peers.Call(t, s, "create", topic); exit != 0 && !strings.Contains(fmt.Sprint(lines), "TopicExists") {
			return fmt.Errorf("%q", lines)
		}
		return nil
	})
}

func awaitTopics(t *testing.T, s peers.Service, want string) {
	t.Helper()
	floetest.Eventually(t, floetest.Patience, func() error {
		out, errs, _ := peers.Admin(t, s.Manager, append(slices.Clone(s.Properties), "topics")...)
		if strings.Join(strings.Fields(out), " ") != want {
			return fmt.Errorf("topics at %s: %q %s, want %s", s.Manager, out, errs, want)
		}
		return nil
	})
}

// boxConfig returns the argument for an IceBox with the manager on port 9100
// of ip and publishers on 9101.
func boxConfig(t *testing.T, ip string, more ...string) string {
	return "--Ice.Config=" + propertiesFile(t, append([]string{
		"IceBox.Service.IceStorm=IceStormService,37:createIceStorm", "IceBox.InheritProperties=1", "IceBox.PrintServicesReady=Bus",
		"Ice.Default.Host=" + ip, "IceStorm.TopicManager.Endpoints=default -p 9100", "IceStorm.Publish.Endpoints=default -p 9101",
		"IceStorm.LMDB.Path=" + t.TempDir(),
	}, more...))
}

func startBox(t *testing.T, program string, args ...string) *peers.Process {
	t.Helper()
	p := peers.Server(t, needs.Tool(t, program), args...)
	p.WaitLine("Bus ready")
	return p
}

func managerAt(transport, ip, port string, properties ...string) peers.Service {
	return peers.Service{Manager: "IceStorm/TopicManager:" + harness.Endpoint(transport, ip, port), Properties: properties}
}

// compareWithIceBox runs the same checks against the stock icebox and floe.
func compareWithIceBox(t *testing.T, check func(t *testing.T, program, ip string)) {
	needs.Tool(t, "icebox")
	t.Parallel()
	for name, program := range map[string]string{"icebox": "icebox", "floe": floetest.Binary()} {
		t.Run(name, func(t *testing.T) { check(t, program, floetest.NewIP(t)) })
	}
}

func TestIceBoxAdaptersStaySeparate(t *testing.T) {
	compareWithIceBox(t, func(t *testing.T, program, ip string) {
		startBox(t, program, boxConfig(t, ip, "Ice.Default.EncodingVersion=1.0"), "--Ice.MessageSizeMax=0")
		s := managerAt("tcp", ip, "9100", "--Ice.MessageSizeMax=0")
		call(t, s, "create", "T")
		failsWith(t, "ObjectNotExist", managerAt("tcp", ip, "9101"), "topics")
		failsWith(t, "ObjectNotExist", s, "call", "IceStorm/topic.T:"+harness.Endpoint("tcp", ip, "9101"), "destroy")
		failsWith(t, "ObjectNotExist", s, "call", "IceStorm/T.publish:"+harness.Endpoint("tcp", ip, "9100"), "tick")
		if got, want := lineValue(t, call(t, s, "proxies", "T"), "publisher"), "IceStorm/T.publish -t -e 1.0:tcp -h "+ip+" -p 9101 -t 60000"; got != want {
			t.Errorf("publisher %q, want %q", got, want)
		}
		udp, err := net.ListenPacket("udp", ip+":9101")
		if err != nil {
			t.Fatalf("udp was not configured: %v", err)
		}
		udp.Close()
		sub := peers.Subscribe(t, s, peers.CPP, "T")
		peers.Publish(t, s, peers.CPP, "T", "--size", "2700000")
		sub.WaitEvents(1)
	})
}

func TestIceBoxTransientService(t *testing.T) {
	compareWithIceBox(t, func(t *testing.T, program, ip string) {
		config := boxConfig(t, ip, "IceStorm.Transient=1")
		for range 2 {
			box := startBox(t, program, config)
			call(t, managerAt("tcp", ip, "9100"), "create", "T")
			box.Stop()
		}
	})
}

func TestTransientKeepsPersistentState(t *testing.T) {
	t.Parallel()
	n := floetest.StartNode(t, "n1")
	n.Must("create", "kept")
	n.Stop()
	n.Start("--IceStorm.Transient=1")
	n.WaitLog("already holds persistent state")
	awaitTopics(t, harness.Service(n), "kept")
}

// sslIdentities creates certificates from one CA, and returns a function that gives the IceSSL arguments for each name.
// No certificate contains the IP address at which it is used.
func sslIdentities(t *testing.T, names ...string) func(name string) []string {
	dir := t.TempDir()
	at := func(file string) string { return filepath.Join(dir, file) }
	issue := func(name string, more ...string) {
		peers.Run(t, "openssl", append([]string{"req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes",
			"-subj", "/O=Plant, Inc./CN=" + name, "-keyout", at(name + ".key"), "-out", at(name + ".pem")}, more...)...)
	}
	issue("ca")
	for _, name := range names {
		issue(name, "-CA", at("ca.pem"), "-CAkey", at("ca.key"))
		peers.Run(t, "openssl", "pkcs12", "-export", "-in", at(name+".pem"), "-inkey", at(name+".key"), "-out", at(name+".p12"), "-passout", "pass:sesame")
	}
	return func(name string) []string {
		args := []string{"--Ice.Plugin.IceSSL=IceSSL:createIceSSL", "--Ice.Default.Protocol=ssl", "--IceSSL.DefaultDir=" + dir, "--IceSSL.CAs=ca.pem"}
		if name != "" {
			args = append(args, "--IceSSL.CertFile="+name+".p12", "--IceSSL.Password=sesame")
		}
		return args
	}
}

func TestIceBoxOverSSL(t *testing.T) {
	as := sslIdentities(t, "server", "operator", "sensor")
	compareWithIceBox(t, func(t *testing.T, program, ip string) {
		startBox(t, program, append(as("server"), boxConfig(t, ip, `IceSSL.TrustOnly.Server.IceStorm.TopicManager=O="Plant, Inc.",CN=operator`))...)
		operator, sensor := managerAt("ssl", ip, "9100", as("operator")...), managerAt("ssl", ip, "9100", as("sensor")...)
		call(t, operator, "create", "T")
		sub := peers.Subscribe(t, operator, peers.CPP, "T", "--endpoints", "ssl -h 127.0.0.1")
		peers.Publish(t, operator, peers.CPP, "T")
		sub.WaitEvents(1)

		ping := []string{"call", "IceStorm/T.link:" + harness.Endpoint("ssl", ip, "9101"), "ice_ping"}
		call(t, sensor, ping...)
		failsWith(t, "Exception", sensor, "topics")
		failsWith(t, "Exception", managerAt("ssl", ip, "9100", as("")...), ping...)
		failsWith(t, "Exception", managerAt("tcp", ip, "9100", "--Ice.Override.ConnectTimeout=200"), "topics")
	})
}

func TestIceBoxAdminObject(t *testing.T) {
	compareWithIceBox(t, func(t *testing.T, program, ip string) {
		box := startBox(t, program, boxConfig(t, ip, "Ice.Admin.Endpoints=tcp -p 9199", "Ice.Admin.InstanceName=box",
			"Ice.Admin.Facets=IceBox.ServiceManager IceBox.Service.IceStorm.Metrics",
			"IceMX.Metrics.All.GroupBy=service-topic", "IceMX.Metrics.All.Reject.topic=hidden"))
		facet := func(name string) string { return "box/admin -f " + name + ":" + harness.Endpoint("tcp", ip, "9199") }
		s := managerAt("tcp", ip, "9100")
		admin(t, s, "create A B hidden; link A B")
		sub := peers.Subscribe(t, s, peers.CPP, "B")
		peers.Publish(t, s, peers.CPP, "A", "--count", "3")
		sub.WaitEvents(3)
		const want = "topic IceStorm-A published=3 forwarded=0\ntopic IceStorm-B published=0 forwarded=3\n" +
			"subscribers IceStorm-A current=1 delivered=3\nsubscribers IceStorm-B current=1 delivered=3"
		for _, encoding := range []string{"1.0", "1.1"} {
			floetest.Eventually(t, floetest.Patience, func() error {
				// IceStorm counts a batch of events that crosses a link as one event, so only the first line of the
				// metrics is predictable.
				got := peers.Metrics(t, facet("IceBox.Service.IceStorm.Metrics -e "+encoding), "All")
				if first, _, _ := strings.Cut(want, "\n"); got != want && (program != "icebox" || !strings.HasPrefix(got, first)) {
					return fmt.Errorf("encoding %s:\n%s", encoding, got)
				}
				return nil
			})
		}
		failsWith(t, "FacetNotExist", s, "call", facet("Process"), "shutdown")
		peers.Run(t, "iceboxadmin", "--IceBoxAdmin.ServiceManager.Proxy="+facet("IceBox.ServiceManager"), "shutdown")
		if exit := box.Wait(); exit != 0 {
			t.Errorf("exit code %d, want 0", exit)
		}
	})
}

// Three replicas share one address. Two of them also share a process, as in
// IceStorm's own repgrid test, and all traffic between them uses IceSSL.
func TestReplicaFilesFormOneCluster(t *testing.T) {
	t.Parallel()
	ip, database, ssl := floetest.NewIP(t), t.TempDir(), sslIdentities(t, "server")("server")
	replica := func(id int) string {
		lines := []string{fmt.Sprintf("IceStorm.NodeId=%d", id), "IceStorm.LMDB.Path=" + database, "Ice.Default.Host=" + ip}
		for i, adapter := range []string{"TopicManager", "Publish", "Node"} {
			lines = append(lines, fmt.Sprintf("IceStorm.%s.Endpoints=default -p 91%d%d", adapter, id, i),
				fmt.Sprintf("IceStorm.Nodes.%d=IceStorm/node%[1]d:default -p 91%[1]d2", i))
		}
		return fmt.Sprintf("--IceBox.Service.S%d=IceStormService,38:createIceStorm --Ice.Config=%s", id, propertiesFile(t, lines))
	}
	common := slices.Concat(ssl, []string{"--IceBox.InheritProperties", "--IceBox.PrintServicesReady=Bus"})
	first := startBox(t, floetest.Binary(), append(slices.Clone(common), replica(0))...)
	startBox(t, floetest.Binary(), append(common, replica(1), replica(2))...)
	createEventually(t, managerAt("ssl", ip, "9100", ssl...), "A")
	first.Kill()
	createEventually(t, managerAt("ssl", ip, "9110", ssl...), "B")
	last := managerAt("ssl", ip, "9120", ssl...)
	awaitTopics(t, last, "A B")
	floetest.Eventually(t, floetest.Patience, func() error {
		if got := lineValue(t, call(t, last, "proxies", "A"), "publisher"); !strings.Contains(got, "-p 9111") || strings.Contains(got, "-p 9110") {
			return fmt.Errorf("publisher %s", got)
		}
		return nil
	})
}

// A publisher proxy that was issued while both adapters shared one port points to the topic manager's port. It must
// keep working.
func TestOldPublisherProxiesWorkAfterAdaptersAreSeparated(t *testing.T) {
	t.Parallel()
	n := floetest.StartNode(t, "n1")
	n.Must("create", "T")
	n.Stop()
	ip, port, _ := net.SplitHostPort(n.Ice())
	n.Start("--IceStorm.TopicManager.Endpoints="+harness.Endpoint("tcp", ip, port), "--IceStorm.Publish.Endpoints="+harness.Endpoint("tcp", ip, "9101"))
	n.WaitReady()
	call(t, harness.Service(n), "call", "IceStorm/T.publish:"+harness.Endpoint("tcp", ip, port), "tick")
	failsWith(t, "ObjectNotExist", managerAt("tcp", ip, "9101"), "topics")
}
