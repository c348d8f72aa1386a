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
	"floe/scripts/peers"
)

// server is IceStorm or floe. All cases share it.
type server struct {
	peers.Service
	http             string // empty for IceStorm
	timeout          time.Duration
	subscriberConfig string // a file of Ice properties
	// starting is held while a case starts, which is its busy part. On a slow machine, cases then start later.
	starting *sync.Mutex
}

// startServers starts both servers with default settings, except for their certificates and a shortened timeout.
func startServers(t *testing.T, timeout time.Duration) (storm, floe server) {
	dir := floetest.Certs(t, "demo", []string{"node", "--id", "ice", "--host", "127.0.0.1"})
	ca, cert, key := filepath.Join(dir, "ca.crt"), filepath.Join(dir, "ice.crt"), filepath.Join(dir, "ice.key")
	properties := []string{"Ice.Plugin.IceSSL=IceSSL:createIceSSL", "IceSSL.CAs=" + ca, "IceSSL.CertFile=" + cert, "IceSSL.KeyFile=" + key}
	stormArgs := append([]string{"--host", floetest.NewIP(t)}, properties...)
	n := floetest.NewNode(t, "n1", "--ice-tls-ca", ca, "--ice-tls-cert", cert, "--ice-tls-key", key)
	if timeout != defaultTimeout {
		seconds := fmt.Sprint(timeout.Seconds())
		stormArgs = append(stormArgs, fmt.Sprint("Send.Timeout=", timeout.Milliseconds()), "Discard.Interval="+seconds, "Ice.ACM.Client.Timeout="+seconds)
		n.Flags = append(n.Flags, "--send-timeout", timeout.String(), "--discard-interval", timeout.String())
		properties = append(properties, "Ice.ACM.Server.Timeout="+seconds) // the subscribers' heartbeats depend on it
	}
	config := harness.TempFile(t, strings.Join(properties, "\n"))

	storm = server{Service: peers.IceStorm(t, stormArgs...).Service, timeout: timeout, subscriberConfig: config, starting: new(sync.Mutex)}
	n.Program = *program
	if n.Program != "" && !filepath.IsAbs(n.Program) {
		n.Program = filepath.Join("../../..", n.Program)
	}
	n.Start()
	n.WaitReady()
	floe = server{Service: harness.Service(n), http: n.HTTP(), timeout: timeout, subscriberConfig: config, starting: new(sync.Mutex)}

	patient := []string{"--timeout", "-1", "--Ice.Override.CloseTimeout=60000"}
	storm.Properties = patient
	floe.Properties = patient
	return storm, floe
}

func (s server) call(t *testing.T, words ...string) []string {
	t.Helper()
	lines, exit := peers.Call(t, s.Service, words...)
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
	peers.Publish(t, s.Service, peers.CPP, topic.source(), args...)
}

func (s server) hasSubscriber(t *testing.T, topic topic) bool {
	lines := s.call(t, "subscribers", topic.name)
	return slices.ContainsFunc(lines, func(line string) bool { return strings.HasPrefix(line, "subscriber ") })
}
