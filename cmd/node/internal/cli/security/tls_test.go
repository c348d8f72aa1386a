package security

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"floe/cmd/node/internal/cli/clitest"
	"floe/fsm"
	"floe/transport/certs"
	"floe/transport/http/api"
	"floe/transport/wire"
)

// An event stream is refused if its node claims a different id than its certificate has.
func TestEventStreamNodeIDMustMatchCertificate(t *testing.T) {
	dir := clitest.MakeCerts(t, "n1", "n2")
	r, _ := clitest.StartNode(t, append(clitest.TLSFlags(dir, "n1"), "--id", "n1")...)
	peer, _ := clitest.AwaitMatch(&r.Out, `listening for peer +(\S+)`, nil)
	n2, err := certs.Open(certs.Files{Cert: dir + "/n2.crt", Key: dir + "/n2.key", CA: dir + "/ca.crt"}, nil)
	if err != nil {
		t.Fatal(err)
	}
	c := wire.NewClient(wire.Options{WrapDialled: n2.Dialled})
	defer c.Close()
	for ends, want := range map[[2]string]string{{"n3", "n1"}: "says that it is node n3", {"n2", "n4"}: "this is node n1, not n4", {"n2", "n1"}: "not no such cluster"} {
		s, err := c.OpenStream(t.Context(), peer, "native.events", fmt.Appendf(nil, `{"node":%q,"cluster":"no such cluster","to":%q}`, ends[0], ends[1]))
		if err != nil {
			t.Fatal(err)
		}
		_, err = s.ReadFrame()
		_ = s.Close()
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("as %s to %s: got %v, want %q", ends[0], ends[1], err, want)
		}
	}
}

// writeExpiredCert writes a certificate that expired an hour ago, and its key.
func writeExpiredCert(t *testing.T, dir string, name certs.Name, file string) {
	t.Helper()
	a, err := certs.LoadAuthority(dir)
	if err != nil {
		t.Fatal(err)
	}
	pair, err := a.Issue(name, nil, time.Now().Add(-2*time.Hour), time.Hour)
	if err == nil {
		err = pair.Save(filepath.Join(dir, file+".crt"), filepath.Join(dir, file+".key"), true)
	}
	if err != nil {
		t.Fatal(err)
	}
}

// The error names the expired certificate as the cause, whether it is the client's or the node's.
func TestErrorNamesExpiredCertificate(t *testing.T) {
	dir := clitest.MakeCerts(t, "n1", "n2")
	writeExpiredCert(t, dir, certs.Name{Role: fsm.RoleCluster, Person: "late"}, "late")
	writeExpiredCert(t, dir, certs.Name{Node: "n2"}, "n2")
	_, good := clitest.StartNode(t, clitest.TLSFlags(dir, "n1")...)
	_, ended := clitest.StartNode(t, clitest.TLSFlags(dir, "n2")...)
	late := []string{"--tls-cert", dir + "/late.crt", "--tls-key", dir + "/late.key"}
	for _, c := range []struct {
		address, want string
		args          []string
	}{
		{good, "it rejects the client certificate (--tls-cert): tls: expired certificate", append([]string{"topics"}, late...)},
		{good, "it rejects the client certificate (--tls-cert): tls: expired certificate", append([]string{"create", "A"}, late...)},
		{ended, "renew the node's certificate", []string{"topics"}},
		{ended, "certificate has expired", []string{"topics"}},
		{ended, "certificate has expired", []string{"create", "A"}},
	} {
		code, _, errs := clitest.RunAt(c.address, append(c.args, "--tls-ca", dir+"/ca.crt")...)
		if code != api.ExitUnreachable || !strings.Contains(errs, c.want) {
			t.Errorf("%q: code %d, %s, want %q", c.args, code, errs, c.want)
		}
	}
}
