package node

import (
	"io"
	"net"
	"strings"
	"testing"

	"floe/cmd/node/internal/cli/clitest"
	"floe/scripts/floetest"
)

// planDevNode plans one node, and returns its peer address and a function that releases its ports.
func planDevNode(t *testing.T, flags ...string) (peer string, release func()) {
	std := clitest.Process()
	std.Err = io.Discard
	p, err := newDevPlanner(std, flags)
	if err != nil {
		t.Error(err)
		return "", func() {}
	}
	nodes, err := p.plan("data", []string{"n1"})
	if err != nil {
		t.Error(err)
		return "", p.release
	}
	return nodes[0].listeners["peer"], p.release
}

func TestDevPlannerNeverBindsPortsThatAnotherHasClaimed(t *testing.T) {
	ip := floetest.NewIP(t)
	peer, release := planDevNode(t, "--bind", ip)
	defer release()
	planned := make(chan struct{})
	defer func() { <-planned }()
	go func() {
		defer close(planned)
		for i := range 20 {
			other, release := planDevNode(t, "--bind", ip, "--http", []string{":7480", ":8080"}[i%2])
			release()
			if other != ip+":7500" {
				t.Errorf("plan %d has the peer address %s, want port 7500", i, other)
			}
		}
	}()
	for {
		l, err := net.Listen("tcp", peer)
		if err != nil {
			t.Fatalf("the node that claimed the port cannot start: %v", err)
		}
		l.Close()
		select {
		case <-planned:
			return
		default:
		}
	}
}

func TestDevPlannerSkipsBusyPortsAndDoesNotKeepTheirClaim(t *testing.T) {
	for name, occupy := range map[string]func(ip string) (io.Closer, error){
		"listener": func(ip string) (io.Closer, error) { return net.Listen("tcp", ip+":10000") },
		"claim":    func(ip string) (io.Closer, error) { return net.ListenPacket("udp", ip+":7480") },
	} {
		ip := floetest.NewIP(t)
		socket, err := occupy(ip)
		if err != nil {
			t.Fatal(err)
		}
		for _, port := range []string{":7500", ":7400"} {
			peer, release := planDevNode(t, "--bind", ip)
			t.Cleanup(release)
			socket.Close()
			if peer != ip+port {
				t.Errorf("%s: the peer address is %s, want port %s", name, peer, port)
			}
		}
	}
}

func TestDevTurnsOnBothNATSListenersUnlessTheUserChooses(t *testing.T) {
	for flag, want := range map[string]string{
		"--log-level=warn":      "--port-offset 100 --nats :4322 --nats-ws :4323",
		"--nats-ws=off":         "--port-offset 100 --nats :4322",
		"--nats-ws=:8080":       "--port-offset 100 --nats :4322 --nats-ws :8180",
		"--nats=:4223":          "--port-offset 100 --nats :4323",
		"--listeners=peer,http": "--port-offset 100",
	} {
		p, err := newDevPlanner(clitest.Process(), []string{flag})
		if err != nil {
			t.Fatal(err)
		}
		if got := strings.Join(p.portFlags(100), " "); got != want {
			t.Errorf("%s: got %s, want %s", flag, got, want)
		}
	}
}
