package ice

import (
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"floe/scripts/floetest"
	"floe/scripts/peers"
)

// madeCerts makes an authority with a certificate for a node at an address, and one for a person.
func madeCerts(t *testing.T, cluster, ip, person string) (dir string) {
	t.Helper()
	return floetest.Certs(t, cluster, []string{"node", "--id", "n1", "--host", ip}, []string{"client", "--name", person, "--role", "operate"})
}

// withSSL are the properties of Ice that have a program speak ssl by these files.
func withSSL(cert, key, authority string) []string {
	return []string{"--Ice.Plugin.IceSSL=IceSSL:createIceSSL", "--IceSSL.CertFile=" + cert, "--IceSSL.KeyFile=" + key, "--IceSSL.CAs=" + authority}
}

// S5: the stock icestormadmin over ssl, by the certificate that it shows, and over tcp: changes are for certificates alone,
// the rest is open, and what is refused says why.
func TestIceAccessByCertificate(t *testing.T) {
	t.Parallel()
	n := floetest.NewNode(t, "n1")
	ours, other := madeCerts(t, "demo", n.IP, "alice"), madeCerts(t, "other", n.IP, "mallory")
	ssl := "IceStorm/TopicManager:ssl -h " + n.IP + " -p 10001"
	n.Flags = []string{"--ice-ssl", ":10001", "--ice-tls-cert", ours + "/n1.crt", "--ice-tls-key", ours + "/n1.key", "--ice-tls-ca", ours + "/ca.crt",
		"--ice-allow", "change=cert; subscribe=cert:alice,10.0.0.0/8"}
	n.Start()
	n.WaitReady()
	alice := withSSL(ours+"/alice.crt", ours+"/alice.key", ours+"/ca.crt")

	if _, stderr, exit := peers.Admin(t, n.Ice(), "create A"); exit != 1 || !strings.Contains(stderr, "create is not allowed for 127.") || !strings.Contains(stderr, "--ice-allow") {
		t.Errorf("create over tcp: exit %d, %q", exit, stderr)
	}
	if stdout, stderr, exit := peers.Admin(t, ssl, append(alice, "create A B", "link A B 5", "links")...); exit != 0 || !strings.Contains(stdout, "B with cost 5") {
		t.Errorf("over ssl with a certificate: exit %d, %q, %q", exit, stdout, stderr)
	}
	if stdout, stderr, exit := peers.Admin(t, n.Ice(), "topics"); exit != 0 || stdout != "A\nB\n" {
		t.Errorf("topics over tcp: exit %d, %q, %q", exit, stdout, stderr)
	}
	if _, stderr, exit := peers.Admin(t, n.Ice(), "destroy A"); exit != 1 || !strings.Contains(stderr, "destroy is not allowed for") {
		t.Errorf("destroy over tcp: exit %d, %q", exit, stderr)
	}
	mallory := withSSL(other+"/mallory.crt", other+"/mallory.key", ours+"/ca.crt")
	if _, stderr, exit := peers.Admin(t, ssl, append(mallory, "destroy A")...); exit != 1 {
		t.Errorf("over ssl with a certificate of others: exit %d, %q", exit, stderr)
	}
	nobody := []string{"--Ice.Plugin.IceSSL=IceSSL:createIceSSL", "--IceSSL.CAs=" + ours + "/ca.crt"}
	if _, stderr, exit := peers.Admin(t, ssl, append(nobody, "destroy A")...); exit != 1 || !strings.Contains(stderr, "destroy is not allowed for") {
		t.Errorf("over ssl without a certificate: exit %d, %q", exit, stderr)
	}
	if got := n.Must("topics"); got != "A\nB\n" {
		t.Errorf("topics: %q", got)
	}

	// Who it was stands in the history and in the log; what was refused, in the log and the metrics.
	if h := n.Must("history"); !strings.Contains(h, "cert:alice") {
		t.Errorf("history: %s", h)
	}
	n.WaitLog("request refused by --ice-allow")
	if _, text := floetest.Get(n.HTTP(), "/metrics"); !strings.Contains(text, `floe_ice_requests_refused_total{what="change"} 3`) {
		t.Errorf("no count of what was refused")
	}
	status := n.Must("status")
	for _, want := range []string{"ice        " + n.Ice() + "  plain, this machine only\n", "ice-ssl    " + net.JoinHostPort(n.IP, "10001") + "\n", "ice-allow  change=cert; subscribe=cert:alice,10.0.0.0/8\n"} {
		if !strings.Contains(status, want) {
			t.Errorf("status lacks %q: %s", want, status)
		}
	}
}

// Ice over ssl goes by new files without a restart, its programs' connections by theirs.
func TestIceCertificatesAreReplaced(t *testing.T) {
	t.Parallel()
	n := floetest.NewNode(t, "n1")
	dir, successor := madeCerts(t, "demo", n.IP, "alice"), madeCerts(t, "demo", n.IP, "alice")
	ssl := "IceStorm/TopicManager:ssl -h " + n.IP + " -p 10001"
	n.Flags = []string{"--ice-ssl", ":10001", "--ice-tls-cert", dir + "/n1.crt", "--ice-tls-key", dir + "/n1.key", "--ice-tls-ca", dir + "/ca.crt", "--ice-allow", "change=cert"}
	n.Start()
	n.WaitReady()
	before, after := withSSL(dir+"/alice.crt", dir+"/alice.key", dir+"/ca.crt"), withSSL(successor+"/alice.crt", successor+"/alice.key", successor+"/ca.crt")
	if _, stderr, exit := peers.Admin(t, ssl, append(before, "create A")...); exit != 0 {
		t.Fatalf("exit %d, %s", exit, stderr)
	}
	if _, _, exit := peers.Admin(t, ssl, append(after, "create B")...); exit != 1 {
		t.Fatal("the next authority is believed already")
	}
	for _, name := range []string{"ca.crt", "n1.key", "n1.crt"} {
		b, err := os.ReadFile(filepath.Join(successor, name))
		if err == nil {
			err = os.WriteFile(filepath.Join(dir, name), b, 0o600)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	floetest.Eventually(t, floetest.Patience, func() error {
		if _, stderr, exit := peers.Admin(t, ssl, append(after, "create B")...); exit != 0 {
			return fmt.Errorf("by the new certificates: exit %d, %s", exit, stderr)
		}
		return nil
	})
	if got := n.Must("topics"); got != "A\nB\n" {
		t.Errorf("topics: %q", got)
	}
}
