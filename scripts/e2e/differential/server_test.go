package differential

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"floe/scripts/e2e/internal/harness"
	"floe/scripts/floetest"
	"floe/scripts/floetest/needs"
	"floe/scripts/peers"
)

// server is IceStorm or floe. All cases with its number of nodes share it.
type server struct {
	nodes            []peers.Service
	http             string // empty for IceStorm
	timeout          time.Duration
	subscriberConfig string // a file of Ice properties
	// starting is held while a case starts, which is its busy part. On a slow machine, cases then start later.
	starting *sync.Mutex
}

// pair holds the two servers that a case compares.
type pair struct{ storm, floe server }

// startServers starts both servers with default settings, except for their certificates and shortened times.
func startServers(t *testing.T, nodes int, timeout time.Duration) pair {
	dir := floetest.Certs(t, "demo", []string{"node", "--id", "ice", "--host", "127.0.0.1"})
	ca, cert, key := filepath.Join(dir, "ca.crt"), filepath.Join(dir, "ice.crt"), filepath.Join(dir, "ice.key")
	properties := []string{"IceSSL.CAs=" + ca, "IceSSL.CertFile=" + cert, "IceSSL.KeyFile=" + key}
	if *ice38 == "" {
		properties = append(properties, "Ice.Plugin.IceSSL=IceSSL:createIceSSL")
	}
	stormArgs := slices.Clone(properties)
	flags := []string{"--ice-tls-ca", ca, "--ice-tls-cert", cert, "--ice-tls-key", key}
	if timeout != defaultTimeout {
		seconds := fmt.Sprint(timeout.Seconds())
		heartbeat := defaultHeartbeat / (defaultTimeout / timeout)
		stormArgs = append(stormArgs, fmt.Sprint("Send.Timeout=", timeout.Milliseconds()), "Discard.Interval="+seconds, "Ice.ACM.Client.Timeout="+seconds)
		flags = append(flags, "--send-timeout", timeout.String(), "--discard-interval", timeout.String(), "--ice-heartbeat", heartbeat.String())
		properties = append(properties, "Ice.ACM.Server.Timeout="+seconds) // the subscribers' heartbeats depend on it
	}
	config := harness.TempFile(t, strings.Join(properties, "\n"))

	storm := server{timeout: timeout, subscriberConfig: config, starting: new(sync.Mutex)}
	if needs.Soaking("differential") {
		storm.nodes = startIceStorm(t, nodes, stormArgs)
	} else {
		// Replicas take long to elect a master on a busy machine, so one IceStorm stands for all of them.
		storm.nodes = slices.Repeat(startIceStorm(t, 1, stormArgs), nodes)
	}
	floe := server{timeout: timeout, subscriberConfig: config, starting: new(sync.Mutex)}
	floe.nodes, floe.http = startFloe(t, nodes, flags)
	return pair{storm: storm, floe: floe}
}

func startIceStorm(t *testing.T, replicas int, args []string) (nodes []peers.Service) {
	args = append(args, "--host", floetest.NewIP(t), "--replicas", fmt.Sprint(replicas))
	manager := peers.IceStorm(t, args...).Manager
	identity, endpoints, _ := strings.Cut(manager, ":")
	for endpoint := range strings.SplitSeq(endpoints, ":") {
		nodes = append(nodes, patientService(identity+":"+endpoint))
	}
	return nodes
}

func startFloe(t *testing.T, size int, flags []string) (nodes []peers.Service, http string) {
	binary := *program
	if binary != "" && !filepath.IsAbs(binary) {
		binary = filepath.Join("../../..", binary)
	}
	// With the default timing, a busy machine causes elections, which fail the set-up of a case.
	c := floetest.NewCluster(t, size, append(flags, "--timing", "wan")...)
	for _, n := range c.Nodes {
		n.Program = binary
		nodes = append(nodes, patientService(harness.Service(n).Manager))
	}
	first := c.Nodes[0]
	first.Start()
	for _, n := range c.Nodes[1:] {
		n.Start("--join", first.Peer())
	}
	c.WaitVoters(size)
	return nodes, first.HTTP()
}

// patientService returns a service whose clients wait for a busy machine.
func patientService(manager string) peers.Service {
	return peers.Service{Manager: manager, Properties: []string{"--timeout", "-1", "--Ice.Override.CloseTimeout=60000"}}
}

func (s server) call(t *testing.T, words ...string) []string {
	t.Helper()
	lines, exit := peers.Call(t, s.nodes[0], words...)
	if exit != 0 {
		t.Fatalf("icepeer %q failed: %q", words, lines)
	}
	return lines
}

func (s server) create(t *testing.T, topic topic) {
	s.call(t, "create", topic.name)
	if topic.linked {
		s.call(t, "create", topic.source())
		s.call(t, "link", topic.source(), topic.name, fmt.Sprint(topic.linkCost))
	}
	if topic.durable && s.http != "" {
		out := floetest.Floe(t, "policy", "set", topic.name, "--durable", "--addr", s.http, "--timeout", "1m")
		if out.Exit != 0 {
			t.Fatal(out)
		}
	}
}

// publish publishes count events, numbered from first. The publisher exits once the server has read them and closed
// the connection.
func (s server) publish(t *testing.T, topic topic, first, count int) {
	if count == 0 {
		return
	}
	args := []string{"--seq-start", fmt.Sprint(first), "--count", fmt.Sprint(count), "--size", fmt.Sprint(topic.size), "--mode", "batch"}
	if topic.linked {
		var costs []string
		for i := range costLevels {
			costs = append(costs, fmt.Sprint((first+i)%costLevels))
		}
		args = append(args, "--cost", strings.Join(costs, ","))
	}
	args = append(args, "--publisher-kind", "local")
	peers.Publish(t, s.nodes[topic.node], peers.CPP, topic.source(), args...)
}

func (s server) hasSubscriber(t *testing.T, topic topic) bool {
	lines := s.call(t, "subscribers", topic.name)
	return slices.ContainsFunc(lines, func(line string) bool { return strings.HasPrefix(line, "subscriber ") })
}
