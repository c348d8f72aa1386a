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

// makeCerts creates a CA, a certificate for node n1 at ip, and a client certificate for person.
func makeCerts(t *testing.T, cluster, ip, person string) (dir string) {
	t.Helper()
	return floetest.Certs(t, cluster, []string{"node", "--id", "n1", "--host", ip}, []string{"client", "--name", person, "--role", "operate"})
}

// sslProperties returns the Ice properties that make a client use SSL with these files.
func sslProperties(cert, key, authority string) []string {
	return []string{"--Ice.Plugin.IceSSL=IceSSL:createIceSSL", "--IceSSL.CertFile=" + cert, "--IceSSL.KeyFile=" + key, "--IceSSL.CAs=" + authority}
}

// With change=cert, the stock icestormadmin needs a client certificate to change anything, but can still read over TCP.
// Each refusal gives its reason.
func TestIceAccessByCertificate(t *testing.T) {
	t.Parallel()
	n := floetest.NewNode(t, "n1")
	ours, other := makeCerts(t, "demo", n.IP, "alice"), makeCerts(t, "other", n.IP, "mallory")
	ssl := "IceStorm/TopicManager:ssl -h " + n.IP + " -p 10001"
	n.Flags = []string{"--ice-ssl", ":10001", "--ice-tls-cert", ours + "/n1.crt", "--ice-tls-key", ours + "/n1.key", "--ice-tls-ca", ours + "/ca.crt",
		"--ice-allow", "change=cert; subscribe=cert:alice,10.0.0.0/8"}
	n.Start()
	n.WaitReady()
	alice := sslProperties(ours+"/alice.crt", ours+"/alice.key", ours+"/ca.crt")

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
	mallory := sslProperties(other+"/mallory.crt", other+"/mallory.key", ours+"/ca.crt")
	if _, stderr, exit := peers.Admin(t, ssl, append(mallory, "destroy A")...); exit != 1 {
		t.Errorf("over ssl with a certificate from another CA: exit %d, %q", exit, stderr)
	}
	anonymous := []string{"--Ice.Plugin.IceSSL=IceSSL:createIceSSL", "--IceSSL.CAs=" + ours + "/ca.crt"}
	if _, stderr, exit := peers.Admin(t, ssl, append(anonymous, "destroy A")...); exit != 1 || !strings.Contains(stderr, "destroy is not allowed for") {
		t.Errorf("over ssl without a certificate: exit %d, %q", exit, stderr)
	}
	if got := n.Must("topics"); got != "A\nB\n" {
		t.Errorf("topics = %q, want A and B", got)
	}

	// The history names the client. Refusals appear in the log and the metrics.
	if h := n.Must("history"); !strings.Contains(h, "cert:alice") {
		t.Errorf("history = %s, want it to name cert:alice", h)
	}
	n.WaitLog("request refused by --ice-allow")
	if _, text := floetest.Get(n.HTTP(), "/metrics"); !strings.Contains(text, `floe_ice_requests_refused_total{what="change"} 3`) {
		t.Errorf("the metrics do not count 3 refused requests")
	}
	status := n.Must("status")
	for _, want := range []string{"ice        " + n.Ice() + "  plain, this machine only\n", "ice-ssl    " + net.JoinHostPort(n.IP, "10001") + "\n", "ice-allow  change=cert; subscribe=cert:alice,10.0.0.0/8\n"} {
		if !strings.Contains(status, want) {
			t.Errorf("status lacks %q: %s", want, status)
		}
	}
}

// The SSL listener picks up replaced certificate files without a restart.
func TestIceSSLReloadsCertificates(t *testing.T) {
	t.Parallel()
	n := floetest.NewNode(t, "n1")
	dir, successor := makeCerts(t, "demo", n.IP, "alice"), makeCerts(t, "demo", n.IP, "alice")
	ssl := "IceStorm/TopicManager:ssl -h " + n.IP + " -p 10001"
	n.Flags = []string{"--ice-ssl", ":10001", "--ice-tls-cert", dir + "/n1.crt", "--ice-tls-key", dir + "/n1.key", "--ice-tls-ca", dir + "/ca.crt", "--ice-allow", "change=cert"}
	n.Start()
	n.WaitReady()
	before, after := sslProperties(dir+"/alice.crt", dir+"/alice.key", dir+"/ca.crt"), sslProperties(successor+"/alice.crt", successor+"/alice.key", successor+"/ca.crt")
	if _, stderr, exit := peers.Admin(t, ssl, append(before, "create A")...); exit != 0 {
		t.Fatalf("create over SSL: exit %d, %s, want exit 0", exit, stderr)
	}
	if _, _, exit := peers.Admin(t, ssl, append(after, "create B")...); exit != 1 {
		t.Fatal("the new CA is trusted before the files were replaced")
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
			return fmt.Errorf("with the new certificates: exit %d, %s", exit, stderr)
		}
		return nil
	})
	if got := n.Must("topics"); got != "A\nB\n" {
		t.Errorf("topics = %q, want A and B", got)
	}
}
