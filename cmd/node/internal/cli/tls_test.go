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

// madeCerts makes an authority and certificates of nodes, and a secret for gossip.
func madeCerts(t *testing.T, ids ...string) (dir string) {
	t.Helper()
	dir = t.TempDir()
	for _, args := range append([][]string{{"ca", "--cluster", "demo"}}, each(ids, func(id string) []string { return []string{"node", "--id", id} })...) {
		if code, _, errs := runFloe(t, nil, append([]string{"cert", "--dir", dir}, args...)...); code != 0 {
			t.Fatal(errs)
		}
	}
	if err := os.WriteFile(filepath.Join(dir, "secret"), []byte("YWFhYWFhYWFhYWFhYWFhYWFhYWFhYWFhYWFhYWFhYWE="), 0o600); err != nil {
		t.Fatal(err)
	}
	return dir
}

func each[A, B any](list []A, f func(A) B) []B {
	var out []B
	for _, a := range list {
		out = append(out, f(a))
	}
	return out
}

// tlsFlags are those of a node with certificates.
func tlsFlags(dir, id string) []string {
	return []string{"--metrics", "127.0.0.1:0", "--tls-ca", dir + "/ca.crt", "--tls-cert", dir + "/" + id + ".crt", "--tls-key", dir + "/" + id + ".key", "--gossip-key-file", dir + "/secret"}
}

// A stream of events is refused where its node claims another id than its certificate.
func TestStreamsAreBoundToCertificates(t *testing.T) {
	dir := madeCerts(t, "n1", "n2")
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

// expired makes the files of a holder whose certificate ended an hour ago.
func expired(t *testing.T, dir string, name certs.Name, file string) {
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

// P05: that a certificate ended is said on the command line, whichever side
// it is of, and not that the node can't be reached for some other reason.
func TestExpiredCertificatesOnTheCommandLine(t *testing.T) {
	dir := madeCerts(t, "n1", "n2")
	expired(t, dir, certs.Name{Role: fsm.RoleCluster, Person: "late"}, "late")
	expired(t, dir, certs.Name{Node: "n2"}, "n2")
	_, good := start(t, tlsFlags(dir, "n1")...)
	_, ended := start(t, tlsFlags(dir, "n2")...)
	late := []string{"--tls-cert", dir + "/late.crt", "--tls-key", dir + "/late.key"}
	for _, c := range []struct {
		address, want string
		args          []string
	}{
		{good, "it rejects the client certificate (--tls-cert): tls: expired certificate", append([]string{"topics"}, late...)},
		{good, "it rejects the client certificate (--tls-cert): tls: expired certificate", append([]string{"create", "A"}, late...)},
		{ended, "certificate has expired", []string{"topics"}},
		{ended, "certificate has expired", []string{"create", "A"}},
	} {
		code, _, errs := runLive(c.address, append(c.args, "--tls-ca", dir+"/ca.crt")...)
		if code != api.ExitUnreachable || !strings.Contains(errs, c.want) {
			t.Errorf("%q: code %d, %s, want %q", c.args, code, errs, c.want)
		}
	}
}
