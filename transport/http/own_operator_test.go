package http

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"testing"
	"time"

	"floe/fsm"
	"floe/scripts/floetest/apitest"
	"floe/scripts/floetest/testca"
	"floe/scripts/floetest/virtual"
	"floe/topics/access"
	"floe/transport/certs"
	"floe/transport/standing"
)

func TestRequestIsFromThisMachineOnlyOverLoopbackOrItsOwnAddress(t *testing.T) {
	local := &net.TCPAddr{IP: net.ParseIP("192.0.2.1"), Port: 7480}
	ctx := context.WithValue(t.Context(), http.LocalAddrContextKey, local)
	for remote, want := range map[string]bool{"192.0.2.1:9": true, "127.0.0.1:9": true, "[::1]:9": true, "192.0.2.2:9": false, "": false} {
		r := &http.Request{RemoteAddr: remote}
		if got := isFromThisMachine(r.WithContext(ctx)); got != want {
			t.Errorf("from %q: got %t, want %t", remote, got, want)
		}
	}
}

// nodeCertificate returns a node's certificate, and a source that serves it.
func nodeCertificate(t *testing.T, ca *testca.CA) (tls.Certificate, *certs.Source) {
	pair, err := ca.Issue(certs.Name{Node: "n1"}, nil, time.Now(), time.Hour)
	if err != nil {
		t.Fatal(err)
	}
	key, err := x509.MarshalPKCS8PrivateKey(pair.Key)
	if err != nil {
		t.Fatal(err)
	}
	write := func(kind string, der []byte) string {
		name := filepath.Join(t.TempDir(), "node.pem")
		if err := os.WriteFile(name, pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: der}), 0o600); err != nil {
			t.Fatal(err)
		}
		return name
	}
	source, err := certs.Open(certs.Files{CA: ca.File, Cert: write("CERTIFICATE", pair.Cert.Raw), Key: write("PRIVATE KEY", key)}, nil)
	if err != nil {
		t.Fatal(err)
	}
	return tls.Certificate{Leaf: pair.Cert}, source
}

func TestOutdatedNodeIsInspectedOnlyFromItsMachineWithItsCertificate(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		ca := testca.New(t, "demo")
		certificate, source := nodeCertificate(t, ca)
		own, other := testca.Presented(certificate), testca.Presented(ca.Client("admin", fsm.RoleCluster, time.Hour))
		group := apitest.NewGroup()
		group.Must(fsm.RevokeCertificate{Certificate: access.Revocation{ID: source.ID()}})
		outdated := standing.Fixed{Phase: standing.Outdated}
		const here, elsewhere = "127.0.0.1:9", "192.0.2.2:9"
		for name, c := range map[string]struct {
			standing      standing.Fixed
			request, from string
			tls           *tls.ConnectionState
			want          int
		}{
			"own inspection":      {outdated, "GET /v1/status", here, own, 200},
			"another machine":     {outdated, "GET /v1/status", elsewhere, own, 503},
			"another certificate": {outdated, "GET /v1/status", here, other, 503},
			"no certificate":      {outdated, "GET /v1/status", here, &tls.ConnectionState{}, 503},
			"no TLS":              {outdated, "GET /v1/status", here, nil, 503},
			"a change":            {outdated, "POST /v1/drain?unknown=1", here, own, 503}, // 400 if it were admitted
			"not about the node":  {outdated, "GET /v1/topics?unknown=1", here, own, 503},
			"not outdated":        {standing.Fixed{}, "GET /v1/status", here, own, 401},
		} {
			h := NewComplete(Config{Cluster: group, Nodes: stubNodes{}, TLS: &tls.Config{}, Certificates: source, Standing: c.standing}).Handler()
			got := statusOf(h, c.request, "", func(r *http.Request) {
				*r = *r.WithContext(context.WithValue(r.Context(), http.LocalAddrContextKey, &net.TCPAddr{IP: net.IPv6loopback}))
				r.RemoteAddr = c.from
				r.TLS = c.tls
			})
			if got != c.want {
				t.Errorf("%s: status %d, want %d", name, got, c.want)
			}
		}
	})
}
