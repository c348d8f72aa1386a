package cli

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"floe/fsm"
	"floe/transport/certs"
	"floe/transport/http/api"
	"floe/transport/wire"
)

// makeCerts creates a CA, a certificate for each node id, and a gossip key in the file "secret".
func makeCerts(t *testing.T, ids ...string) (dir string) {
	t.Helper()
	dir = t.TempDir()
	commands := [][]string{{"ca", "--cluster", "demo"}}
	for _, id := range ids {
		commands = append(commands, []string{"node", "--id", id})
	}
	for _, args := range commands {
		if code, _, errs := runFloe(t, nil, append([]string{"cert", "--dir", dir}, args...)...); code != 0 {
			t.Fatal(errs)
		}
	}
	if err := os.WriteFile(filepath.Join(dir, "secret"), []byte("YWFhYWFhYWFhYWFhYWFhYWFhYWFhYWFhYWFhYWFhYWE="), 0o600); err != nil {
		t.Fatal(err)
	}
	return dir
}

// tlsFlags returns the flags that start node id with the files from makeCerts.
func tlsFlags(dir, id string) []string {
	return []string{"--metrics", "127.0.0.1:0", "--tls-ca", dir + "/ca.crt", "--tls-cert", dir + "/" + id + ".crt", "--tls-key", dir + "/" + id + ".key", "--gossip-key-file", dir + "/secret"}
}

// An event stream is refused if its node claims a different id than its certificate has.
func TestEventStreamNodeIDMustMatchCertificate(t *testing.T) {
	dir := makeCerts(t, "n1", "n2")
	r, _ := start(t, append(tlsFlags(dir, "n1"), "--id", "n1")...)
	peer, _ := r.out.await(`listening for peer +(\S+)`, nil)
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
	dir := makeCerts(t, "n1", "n2")
	writeExpiredCert(t, dir, certs.Name{Role: fsm.RoleCluster, Person: "late"}, "late")
	writeExpiredCert(t, dir, certs.Name{Node: "n2"}, "n2")
	_, good := start(t, tlsFlags(dir, "n1")...)
	_, ended := start(t, tlsFlags(dir, "n2")...)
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
		code, _, errs := runLive(c.address, append(c.args, "--tls-ca", dir+"/ca.crt")...)
		if code != api.ExitUnreachable || !strings.Contains(errs, c.want) {
			t.Errorf("%q: code %d, %s, want %q", c.args, code, errs, c.want)
		}
	}
}
