package ice

import (
	"errors"
	"io"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"floe/scripts/e2e/internal/harness"
	"floe/scripts/floetest"
	"floe/scripts/peers"
)

// stranger is the address of a client that no configuration names.
const stranger = "10.9.0.99"

// peerGreeting opens a connection for calls on the peer port.
const peerGreeting = "\xf1FLOE\x02\x03\x00"

// admitted reports whether a listener keeps the connection of a client at from. The client waits for the Ice greeting
// or, if it has sent something, for the response.
func admitted(t *testing.T, from, to, send string) bool {
	t.Helper()
	conn, err := (&net.Dialer{LocalAddr: &net.TCPAddr{IP: net.ParseIP(from)}}).Dial("tcp", to)
	if err != nil {
		return false
	}
	defer conn.Close()
	conn.SetDeadline(time.Now().Add(floetest.Patience))
	io.WriteString(conn, send)
	_, err = conn.Read(make([]byte, 1))
	if errors.Is(err, os.ErrDeadlineExceeded) {
		t.Fatalf("%s neither responds nor closes", to)
	}
	return err == nil
}

func TestIceBoxAccessBeyondLoopback(t *testing.T) {
	t.Parallel()
	harness.InOwnNetwork(t, func() {
		for _, ip := range []string{"10.9.0.1", "10.9.0.2", "10.9.0.3", "10.9.0.4", "10.9.0.5", "10.9.0.6", stranger} {
			harness.RunTool(t, "ip", "address", "add", ip+"/32", "dev", "lo")
		}
		t.Run("endpoints", endpointsDecideAccess)
		t.Run("older data", olderDataStaysOnLoopback)
		t.Run("transient", transientServiceFollowsItsFile)
		t.Run("replicas", peerPortAdmitsOnlyReplicas)
	})
}

func output(p *peers.Process) string { return strings.Join(p.Lines(), "\n") }

func endpointsDecideAccess(t *testing.T) {
	for _, host := range []string{"", "0.0.0.0", "10.9.0.1"} {
		box := startBox(t, floetest.Binary(), boxConfig(t, host))
		s := managerAt("tcp", "10.9.0.1", "9100")
		call(t, s, "create", "T")
		if got := publishEndpoints(t, s); !strings.Contains(got, "-h 10.9.0.1 ") || strings.Contains(got, "127.0.0.1") {
			t.Errorf("host %q: publisher at %s, want 10.9.0.1 and no loopback address", host, got)
		}
		if !admitted(t, stranger, "10.9.0.1:9101", "") {
			t.Errorf("host %q: another host is refused", host)
		}
		contains(t, output(box), "open to any host", "listening for peer       127.0.0.1:", "listening for http       127.0.0.1:")
		box.Stop()
	}
	box := startBox(t, floetest.Binary(), boxConfig(t, "", "Floe.AllowFrom=10.9.0.2/32"))
	if admitted(t, stranger, "10.9.0.1:9100", "") || !admitted(t, "10.9.0.2", "10.9.0.1:9100", "") {
		t.Errorf("Floe.AllowFrom does not restrict the endpoints:\n%s", output(box))
	}
}

func transientServiceFollowsItsFile(t *testing.T) {
	for bind, want := range map[string]bool{"": true, "127.0.0.1": false} {
		box := startBox(t, floetest.Binary(), boxConfig(t, "", "IceStorm.Transient=1", "Floe.Bind="+bind))
		if got := admitted(t, stranger, "10.9.0.1:9101", ""); got != want {
			t.Errorf("Floe.Bind=%s: another host is served: %v, want %v\n%s", bind, got, want, output(box))
		}
		if want {
			contains(t, output(box), "Floe.Bind=127.0.0.1")
		}
		box.Stop()
	}
}

func olderDataStaysOnLoopback(t *testing.T) {
	database := t.TempDir()
	config := boxConfig(t, "", "IceStorm.LMDB.Path="+database, "Ice.Admin.Endpoints=tcp -p 9199")
	startBox(t, floetest.Binary(), config).Stop()
	if err := os.Remove(filepath.Join(database, "floe", "ice-any-host")); err != nil { // v0.3.0 wrote no such file
		t.Fatal(err)
	}
	for range 2 {
		box := startBox(t, floetest.Binary(), config)
		for _, port := range []string{":9100", ":9101", ":9199"} {
			if admitted(t, stranger, "10.9.0.1"+port, "") || !admitted(t, "127.0.0.1", "127.0.0.1"+port, "") {
				t.Errorf("port %s is not on loopback only", port)
			}
		}
		contains(t, output(box), "other hosts cannot connect", "Floe.Bind=0.0.0.0")
		box.Stop()
	}
	startBox(t, floetest.Binary(), config, "--Floe.Bind=0.0.0.0")
	if !admitted(t, stranger, "10.9.0.1:9100", "") {
		t.Error("Floe.Bind=0.0.0.0 does not open the endpoints")
	}
}

func peerPortAdmitsOnlyReplicas(t *testing.T) {
	r := newReplicaSet(t, []string{"10.9.0.4", "10.9.0.5", "10.9.0.6"}, "IceStorm.Node.Endpoints=tcp -h * -p 9102")
	r.start(floetest.Binary(), 0, 1, 2)
	admin(t, r.each[0], "create T")
	awaitTopics(t, r.each[2], "T")
	contains(t, output(r.running[0]), "admits only the hosts of the replicas", "10.9.0.4/32, 10.9.0.5/32, 10.9.0.6/32")
	if !admitted(t, "10.9.0.5", "10.9.0.4:9102", peerGreeting) || admitted(t, stranger, "10.9.0.4:9102", peerGreeting) {
		t.Error("the peer port does not admit exactly the replicas' hosts")
	}
}
