package access

import (
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/nats-io/nats.go"

	"floe/scripts/floetest"
	"floe/transport/certs"
)

func TestNodeWithARevokedCertificateSendsItsClientsAway(t *testing.T) {
	for _, c := range []struct {
		removed    bool
		commonName string
	}{{false, "ID"}, {true, "ID"}, {false, "floe.plant.example"}, {true, "ID.plant.example"}} {
		t.Run(fmt.Sprintf("removed=%t,name=%s", c.removed, c.commonName), func(t *testing.T) {
			t.Parallel()
			testRevokedNode(t, c.removed, c.commonName)
		})
	}
}

func testRevokedNode(t *testing.T, removed bool, commonName string) {
	dir := floetest.Certs(t, "demo", []string{"client", "--name", "root", "--role", "cluster"})
	root, own := principal{cert: "root"}, principal{cert: "n2"}
	n1 := startNamedNode(t, dir, "n1", commonName)
	n1.addToken("keeper", "--role", "cluster")
	old := n1.addToken("old", "--role", "cluster")
	n2 := n1.joinNamedNode("n2", commonName)
	n1.joinNamedNode("n3", commonName)
	n2.Kill()
	if removed {
		n1.admin("remove", "n2")
	}
	n1.admin("cert", "revoke", n1.files(own).Cert, "--yes")
	n1.admin("token", "remove", "old", "--yes")

	const reason = "states that its certificate"
	n2.Start()
	n2.WaitLog(reason)
	wantPart(t, "the traffic probe", fmt.Sprint(n2.http(root).ReadyForTraffic(t.Context())), reason)
	wantPart(t, "the readiness probe", fmt.Sprint(n2.http(root).Ready(t.Context())), reason)
	if conn, err := nats.Connect(net.JoinHostPort(n2.IP, "4222"), nats.Secure(n2.tls(old)), nats.Token(old.token)); err == nil {
		conn.Close()
		t.Error("NATS admits the removed token")
	}
	for _, p := range []principal{old, root, {cert: "n1"}} {
		wantPart(t, "the error of status", n2.as(p, "status").Stderr, reason)
	}
	wantPart(t, "the error of a stale read", n2.as(own, "topics", "--stale").Stderr, reason)
	wantPart(t, "the status", n2.must(own, "status"), reason)
	debug := n2.as(own, "debug", "--seconds", "0", filepath.Join(t.TempDir(), "debug.tar.gz"))
	if debug.Exit != 0 || strings.Contains(debug.Stderr, "node-n2/heap") || strings.Contains(debug.Stderr, "node-n2 is missing") {
		t.Error(debug)
	}

	n2.Stop()
	preview := floetest.Floe(t, "recover", "--data", n2.Dir, "--members", "n2="+n2.Peer())
	wantPart(t, "the preview of a recovery", preview.Stderr, "valid again")
	n2.Start()
	revokedFiles := map[string][]byte{}
	for _, path := range []string{n2.files(own).Cert, n2.files(own).Key} {
		text, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		revokedFiles[path] = text
	}
	issue(t, dir, certs.Name{Node: "n2"}, commonName, "n2")
	if removed {
		floetest.Eventually(t, floetest.Patience, func() error {
			if text := fmt.Sprint(n2.http(root).ReadyForTraffic(t.Context())); !strings.Contains(text, "not a member") {
				return errors.New(text)
			}
			return nil
		})
		return
	}
	n2.awaitReady()
	n2.admin("topics")
	n2.nats(root).publish("a")
	n2.refused(old, "token", "topics")

	// The node has now applied the revocation, and gets the old files back.
	n2.Stop()
	for path, text := range revokedFiles {
		if err := os.WriteFile(path, text, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	n2.Start()
	floetest.Eventually(t, floetest.Patience, func() error {
		if o := n2.as(own, "status"); !strings.Contains(o.Stdout, reason) {
			return fmt.Errorf("%v", o)
		}
		return nil
	})
	wantPart(t, "the error of a stale read", n2.as(own, "topics", "--stale").Stderr, reason)
	wantPart(t, "the error of a drain", n2.as(own, "drain").Stderr, reason)
	n1.refused(own, "revoked", "status")
}
