package certs_test

import (
	"context"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"io"
	"net"
	"net/url"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"floe/transport/certs"
	"floe/transport/wire"
)

// federatedNode returns the source of a node that also trusts the CAs in the file clusters.
func (w *testCA) federatedNode(t *testing.T, id, clusters string) *certs.Source {
	t.Helper()
	f := w.files(id, certs.Name{Node: id}, time.Hour)
	f.Clusters = clusters
	s, err := certs.Open(f, nil)
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func federated(s *certs.Source) wire.Options {
	return wire.Options{WrapDialled: s.Dialled, WrapAccepted: s.Accepted, Abroad: func(method string) bool { return method == "ask" }}
}

// Between clusters that trust each other's CA, only the methods that Options.Abroad allows can be called, in either
// direction, and streams are refused. A cluster whose CA is not trusted cannot connect.
func TestForeignNodesMayCallOnlyAllowedMethods(t *testing.T) {
	west, east, third := newTestCA(t, "west"), newTestCA(t, "east"), newTestCA(t, "third")
	ca := func(w *testCA) string { return w.dir + "/" + certs.AuthorityCert }
	w, e := west.federatedNode(t, "n1", ca(east)), east.federatedNode(t, "n1", ca(west))
	opts := federated(e)
	port, err := wire.Listen(wire.Config{Options: opts, Bind: "127.0.0.1:0"})
	if err != nil {
		t.Fatal(err)
	}
	port.Serve(func(_ context.Context, from net.Addr, method string, _ []byte) ([]byte, error) {
		return []byte(method + " by " + from.(interface{ NodeID() string }).NodeID()), nil
	})
	port.ServeStreams(func(_ context.Context, s *wire.Stream) { _ = s.WriteFrame([]byte("come in")) })
	t.Cleanup(func() {
		ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
		defer cancel()
		if err := port.Shutdown(ctx); err != nil {
			t.Error(err)
		}
	})
	at := port.Advertised()
	callWith := func(o wire.Options, method string) (string, error) {
		c := wire.NewClient(o)
		defer c.Close()
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		b, err := c.Call(ctx, at, method, nil)
		return string(b), err
	}
	if got, err := callWith(federated(w), "ask"); got != "ask by n1" || err != nil {
		t.Errorf("allowed method: got %q, %v", got, err)
	}
	if got, err := callWith(federated(w), "join"); err == nil || !strings.Contains(err.Error(), "of another cluster") {
		t.Errorf("the client did not refuse a forbidden method: got %q, %v", got, err)
	}
	lax := federated(w)
	lax.Abroad = func(string) bool { return true }
	if got, err := callWith(lax, "join"); err == nil || !strings.Contains(err.Error(), "of another cluster") {
		t.Errorf("the server did not refuse a forbidden method: got %q, %v", got, err)
	}
	c := wire.NewClient(federated(w))
	defer c.Close()
	if s, err := c.OpenStream(t.Context(), at, "events", nil); err == nil {
		if _, err = s.ReadFrame(); err == nil {
			t.Error("a stream to another cluster was accepted")
		}
		_ = s.Close()
	}
	if own, err := callWith(federated(east.federatedNode(t, "n2", "")), "join"); own != "join by n2" || err != nil {
		t.Errorf("a node of the cluster: got %q, %v", own, err)
	}
	if _, err := callWith(federated(third.federatedNode(t, "n1", ca(east))), "ask"); err == nil || !strings.Contains(err.Error(), "rejects this node's certificate") {
		t.Errorf("an untrusted cluster: %v", err)
	}
	if _, err := callWith(federated(west.federatedNode(t, "n3", "")), "ask"); err == nil || !strings.Contains(err.Error(), "unknown authority") {
		t.Errorf("a client that does not trust the server: %v", err)
	}
	// Another cluster's CA cannot issue certificates for this cluster.
	forger := &testCA{t, west.dir, &certs.Authority{Cluster: "east", Cert: west.Cert, Key: west.Key}}
	if _, err := callWith(clientOf(t, forger.files("n2", certs.Name{Node: "n2"}, time.Hour), tls.VersionTLS13), "ask"); err == nil || !strings.Contains(err.Error(), "bad certificate") {
		t.Errorf("a forged node of this cluster: %v", err)
	}
}

func TestThirdPartyCAOfOtherClustersCannotIssueForThisCluster(t *testing.T) {
	own, third := newTestCA(t, "demo"), newTestCA(t, "west")
	third.Cert.URIs = []*url.URL{{Scheme: "spiffe", Host: "example"}}
	third.Cert = must(x509.ParseCertificate(must(x509.CreateCertificate(rand.Reader, third.Cert, third.Cert, third.Key.Public(), third.Key))))
	if err := third.Save(third.dir, true); err != nil {
		t.Fatal(err)
	}
	opts := federated(own.federatedNode(t, "n1", filepath.Join(third.dir, certs.AuthorityCert)))
	opts.Abroad = func(string) bool { return true }
	port := listen(t, opts, io.Discard)
	port.Serve(func(context.Context, net.Addr, string, []byte) ([]byte, error) { return nil, nil })
	for cluster, want := range map[string]bool{"west": true, "demo": false} {
		third.Cluster = cluster
		client := clientOf(t, third.files("n2", certs.Name{Node: "n2"}, time.Hour), tls.VersionTLS13)
		if _, err := call(t, client, port.Advertised()); (err == nil) != want {
			t.Errorf("a node of %s: %v", cluster, err)
		}
	}
}
