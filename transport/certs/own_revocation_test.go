package certs_test

import (
	"crypto/tls"
	"errors"
	"io"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"floe/fsm"
	"floe/topics/access"
	"floe/transport/certs"
	"floe/transport/wire"
)

// revokeAt makes s refuse the certificate with an id.
func revokeAt(s *certs.Source, id string) {
	v := new(fsm.View)
	v.Grants = must(v.Grants.WithPolicy(access.Policy{Revoked: []access.Revocation{{ID: id}}}))
	s.UseState(func() *fsm.View { return v })
}

// watchWithMember gives s a state with the member n1 at address, and counts the changes of s.Revoked.
func watchWithMember(s *certs.Source, dir, address string) *atomic.Int32 {
	v, changes := new(fsm.View), new(atomic.Int32)
	v.Members = []fsm.Member{{ID: "n1", Addresses: map[string][]string{"peer": {address}}}}
	s.UseState(func() *fsm.View { return v })
	s.WatchRevocation(filepath.Join(dir, "revoked"), func() { changes.Add(1) })
	return changes
}

func wantCallRefused(t *testing.T, from wire.Options, address, want string) {
	t.Helper()
	if _, err := call(t, from, address); err == nil || !strings.Contains(err.Error(), want) {
		t.Fatalf("the call gives %v, want %q", err, want)
	}
}

func TestNodeIsRevokedFromAMembersNoticeUntilItLoadsAnotherCertificate(t *testing.T) {
	ca := newTestCA(t, "demo")
	files := ca.files("n2", certs.Name{Node: "n2"}, time.Hour)
	n1, n2 := ca.node("n1", time.Hour), must(certs.Open(files, nil))
	revokeAt(n1, n2.ID())
	address := peerPort(t, n1, io.Discard).Advertised()
	changes := watchWithMember(n2, ca.dir, address)
	reload := run(t, n2)
	for range 2 {
		wantCallRefused(t, wire.Options{WrapDialled: n2.Dialled}, address, "revoked certificate")
	}
	reload <- nil
	reload <- nil // the first has been handled
	if n2.Revoked() == nil || changes.Load() != 1 {
		t.Fatalf("Revoked = %v after %d changes", n2.Revoked(), changes.Load())
	}
	restarted := must(certs.Open(files, nil))
	watchWithMember(restarted, ca.dir, address)
	if restarted.Revoked() == nil {
		t.Error("a restart forgets the revocation")
	}

	late := n2.Dialled(must(net.Dial("tcp", address)), address) // presents the old certificate
	defer late.Close()
	ca.files("n2", certs.Name{Node: "n2"}, time.Hour)
	reload <- nil
	reload <- nil
	must(late.Write([]byte("preamble")))
	if _, err := late.Read(make([]byte, 8)); err == nil || !strings.Contains(err.Error(), "revoked certificate") {
		t.Errorf("the old certificate gives %v", err)
	}
	if n2.Revoked() != nil || changes.Load() != 2 {
		t.Errorf("with a new certificate, Revoked = %v after %d changes", n2.Revoked(), changes.Load())
	}
	if _, err := os.Stat(filepath.Join(ca.dir, "revoked")); err == nil {
		t.Error("the record remains")
	}
	must(call(t, wire.Options{WrapDialled: n2.Dialled}, address))
}

func TestNoticeCountsOnlyFromAVerifiedMember(t *testing.T) {
	ca, linked := newTestCA(t, "demo"), newTestCA(t, "linked")
	n1 := certs.Name{Node: "n1"}
	for name, test := range map[string]struct {
		sender  certs.Files
		refusal string
	}{
		"member":          {ca.files("n1", n1, time.Hour), "revoked certificate"},
		"no member":       {ca.files("n9", certs.Name{Node: "n9"}, time.Hour), "revoked certificate"},
		"another cluster": {linked.files("n1", n1, time.Hour), "revoked certificate"},
		"unknown CA":      {newTestCA(t, "demo").files("n1", n1, time.Hour), "unknown authority"},
		"expired member":  {ca.files("old", n1, -time.Hour), "expired"},
	} {
		t.Run(name, func(t *testing.T) {
			pair := must(tls.LoadX509KeyPair(test.sender.Cert, test.sender.Key))
			address := listen(t, wire.Options{WrapAccepted: func(nc net.Conn) net.Conn {
				c := tls.Server(nc, &tls.Config{Certificates: []tls.Certificate{pair}})
				_, _ = io.WriteString(c, "revoked\n") // fails if the dialer rejects the sender
				return c
			}}, io.Discard).Advertised()
			files := ca.files("n2", certs.Name{Node: "n2"}, time.Hour)
			files.Clusters = filepath.Join(linked.dir, certs.AuthorityCert)
			n2 := must(certs.Open(files, nil))
			watchWithMember(n2, t.TempDir(), address)
			wantCallRefused(t, wire.Options{WrapDialled: n2.Dialled}, address, test.refusal)
			if (n2.Revoked() != nil) != (name == "member") {
				t.Errorf("Revoked = %v", n2.Revoked())
			}
		})
	}
}

func TestAlertIsNoProofOfARevocation(t *testing.T) {
	ca := newTestCA(t, "demo")
	n1, revoked := ca.node("n1", time.Hour), ca.node("n2", time.Hour)
	// This port refuses a valid certificate with an alert, as one of another cluster does.
	config := rawTLS(t, ca.files("n1", certs.Name{Node: "n1"}, time.Hour), 0)
	config.ClientAuth = tls.RequireAnyClientCert
	config.VerifyConnection = func(tls.ConnectionState) error { return errors.New("revoked") }
	refuse := func(nc net.Conn) net.Conn { return tls.Server(nc, config) }
	addresses := map[string]string{
		"bad certificate":     listen(t, wire.Options{WrapDialled: n1.Dialled, WrapAccepted: refuse}, io.Discard).Advertised(),
		"expired certificate": peerPort(t, n1, io.Discard).Advertised(),
	}
	for alert, s := range map[string]*certs.Source{"bad certificate": revoked, "expired certificate": ca.node("n3", -time.Hour)} {
		watchWithMember(s, t.TempDir(), addresses[alert])
		wantCallRefused(t, wire.Options{WrapDialled: s.Dialled}, addresses[alert], alert)
		if s.Revoked() != nil {
			t.Errorf("%s: Revoked = %v", alert, s.Revoked())
		}
	}
}

func TestRevokedDialerOfAnOlderReleaseGetsAnAlert(t *testing.T) {
	ca := newTestCA(t, "demo")
	n1, files := ca.node("n1", time.Hour), ca.files("n2", certs.Name{Node: "n2"}, time.Hour)
	revokeAt(n1, must(certs.Open(files, nil)).ID())
	wantCallRefused(t, clientOf(t, files, tls.VersionTLS13), peerPort(t, n1, io.Discard).Advertised(), "bad certificate")
}

func TestIceSSLNoticeCountsOnlyFromAVerifiedMember(t *testing.T) {
	for sender, verifyPeer := range map[string]int{"member": 2, "no member": 2, "unverified": 0} {
		ca := newTestCA(t, "demo")
		open := func(id string, verifyPeer int) *certs.IceSSLSource {
			return must(certs.OpenIceSSL(certs.IceSSL{Files: ca.files(id, certs.Name{Node: "any"}, time.Hour), VerifyPeer: verifyPeer}, nil))
		}
		n1, n2 := open("n1", 2), open("n2", verifyPeer)
		revokeAt(n1.Source, n2.ID())
		accept := func(c net.Conn) net.Conn { return n1.PeerAccepted(c, false, "Node") }
		address := listen(t, wire.Options{WrapAccepted: accept}, io.Discard).Advertised()
		memberAddress := address
		if sender == "no member" {
			memberAddress = "127.0.0.1:1"
		}
		watchWithMember(n2.Source, ca.dir, memberAddress)
		wantCallRefused(t, wire.Options{WrapDialled: n2.PeerDialled}, address, "revoked certificate")
		if (n2.Revoked() != nil) != (sender == "member") {
			t.Errorf("%s: Revoked = %v", sender, n2.Revoked())
		}
	}
}

func TestRecordedRevocationAppliesOnlyToItsCertificate(t *testing.T) {
	ca := newTestCA(t, "demo")
	revoked, renewed := ca.node("n2", time.Hour), ca.node("n2", time.Hour)
	record := filepath.Join(ca.dir, "revoked")
	write(t, record, []byte(revoked.ID()+" n1\n"))
	watchWithMember(revoked, ca.dir, "")
	if revoked.Revoked() == nil {
		t.Error("the recorded certificate is not revoked")
	}
	watchWithMember(renewed, ca.dir, "")
	if err := renewed.Revoked(); err != nil {
		t.Errorf("after a start with a new certificate, Revoked = %v", err)
	}
	if _, err := os.Stat(record); err == nil {
		t.Error("the record remains")
	}
}

func TestTextOfTheNoticeIsDataAfterTheFirstBytes(t *testing.T) {
	ca := newTestCA(t, "demo")
	n1, n2 := ca.node("n1", time.Hour), ca.node("n2", time.Hour)
	watchWithMember(n2, ca.dir, "")
	near, far := net.Pipe()
	dialled, accepted := n2.Dialled(near, ""), n1.Accepted(far)
	messages := []string{"preamble", "revoked\n"}
	var sending sync.WaitGroup
	defer sending.Wait()
	defer near.Close()
	sending.Go(func() {
		defer far.Close()
		for _, text := range messages {
			_, _ = io.WriteString(accepted, text) // the reader reports a failure
		}
	})
	for _, want := range messages {
		got := make([]byte, len(want))
		if _, err := io.ReadFull(dialled, got); err != nil || string(got) != want {
			t.Fatalf("got %q, %v, want %q", got, err, want)
		}
	}
	if err := n2.Revoked(); err != nil {
		t.Error(err)
	}
}
