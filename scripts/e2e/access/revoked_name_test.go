package access

import (
	"crypto/rand"
	"crypto/x509"
	"errors"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"floe/fsm"
	"floe/scripts/floetest"
	"floe/transport/certs"
)

// commonNames are the ways in which CAs name nodes. ID stands for the node's id.
var commonNames = []string{"ID", "ID.plant.example", "floe.plant.example", ""}

// issue writes a certificate from the CA in dir to FILE.crt and FILE.key, for each of the files.
func issue(t *testing.T, dir string, name certs.Name, commonName string, files ...string) certs.Holder {
	t.Helper()
	ca, err := certs.LoadAuthority(dir)
	check(t, err)
	pair, err := ca.Issue(name, nil, time.Now(), time.Hour)
	check(t, err)
	pair.Cert.RawSubject = nil
	pair.Cert.Subject.CommonName = strings.ReplaceAll(commonName, "ID", name.Node)
	der, err := x509.CreateCertificate(rand.Reader, pair.Cert, ca.Cert, &pair.Key.PublicKey, ca.Key)
	check(t, err)
	pair.Cert, err = x509.ParseCertificate(der)
	check(t, err)
	for _, file := range files {
		check(t, pair.Save(filepath.Join(dir, file+".crt"), filepath.Join(dir, file+".key"), true))
	}
	return certs.HolderOf(pair.Cert, nil)
}

// startNamedNode starts a node with a new certificate, and waits until it is ready.
func startNamedNode(t *testing.T, dir, id, commonName string, flags ...string) *site {
	issue(t, dir, certs.Name{Node: id}, commonName, id, id+"-first")
	node := floetest.NewNode(t, id, append(floetest.WithCerts(dir, id), "--nats=:4222")...)
	s := &site{Node: node, t: t, certs: dir, root: principal{cert: "root"}}
	s.Start(flags...)
	s.awaitReady()
	return s
}

func (s *site) joinNamedNode(id, commonName string) *site {
	return startNamedNode(s.t, s.certs, id, commonName, "--join", s.Peer(), "--join-token", strings.TrimSpace(s.admin("token", "join")))
}

func (s *site) awaitReady() {
	c := s.http(s.root)
	floetest.Eventually(s.t, floetest.Patience, func() error {
		return errors.Join(c.Ready(s.t.Context()), c.ReadyForTraffic(s.t.Context()))
	})
}

// awaitOutput repeats a command until it has that exit code and prints the text.
func (s *site) awaitOutput(p principal, exit int, text string, args ...string) {
	s.t.Helper()
	floetest.Eventually(s.t, floetest.Patience, func() error {
		o := s.as(p, args...)
		if o.Exit != exit || !strings.Contains(o.Stdout+o.Stderr, text) {
			return errors.New(o.Stdout + o.Stderr)
		}
		return nil
	})
}

func TestRevokingANodesNameEndsItsOldKeyAndSparesTheMembers(t *testing.T) {
	for _, commonName := range commonNames {
		t.Run("name="+commonName, func(t *testing.T) {
			t.Parallel()
			testRevokedName(t, commonName)
		})
	}
}

func testRevokedName(t *testing.T, commonName string) {
	dir := floetest.Certs(t, "demo", []string{"client", "--name", "root", "--role", "cluster"})
	n1 := startNamedNode(t, dir, "n1", commonName)
	n2 := n1.joinNamedNode("n2", commonName)
	n3 := n1.joinNamedNode("n3", commonName)
	root, stolen := n1.root, principal{cert: "n2-first"}
	n1.awaitOutput(root, 1, "node n2 uses this certificate", "cert", "revoke", n1.files(stolen).Cert, "--diff")

	current := issue(t, dir, certs.Name{Node: "n2"}, commonName, "n2")
	n1.awaitOutput(root, 0, current.ID, "cert", "list")
	if commonName != "ID" {
		n1.refused(root, "floe cert revoke with the old file", "cert", "revoke", "cert:n2")
		issue(t, dir, certs.Name{Role: fsm.RoleRead}, "n2", "namesake")
		n1.must(principal{cert: "namesake"}, "topics")
		n1.awaitOutput(root, 0, "the certificate of node n2 is named", "cert", "revoke", "cert:n2")
		n1.refused(principal{cert: "namesake"}, "is revoked", "topics")
	}
	n1.awaitOutput(root, 0, "check the spelling", "cert", "revoke", current.Principal+"x")
	n1.must(stolen, "topics")

	for range 2 {
		n1.awaitOutput(root, 0, current.ID+" stays valid, because node n2", "cert", "revoke", current.Principal)
	}
	for id, n := range map[string]*site{"n1": n1, "n2": n2, "n3": n3} {
		n.awaitOutput(stolen, 1, "is revoked", "topics")
		n.awaitReady()
		n.must(principal{cert: id}, "create", id)
	}

	// A node learns of a peer's new certificate only in a handshake, and the old connections may still be open. A first
	// subscription opens a new one.
	sub, publisher := n1.nats(root).subscribe("a", ""), n2.nats(root)
	floetest.Eventually(t, floetest.Patience, func() error {
		publisher.publish("a")
		_, err := sub.NextMsg(time.Millisecond)
		return err
	})

	n2.Kill()
	for _, n := range []*site{n1, n3} {
		n.awaitOutput(root, 1, "node n2 does not respond", "cert", "revoke", current.Principal)
		n.awaitOutput(root, 0, "node n2 did not respond", "cert", "revoke", current.ID, "--diff")
	}
	n1.admin("cert", "revoke", "cert:app")
	n2.Start()
	n2.awaitReady()
}
