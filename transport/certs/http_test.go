package certs_test

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"io"
	"log"
	"net"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"floe/fsm"
	"floe/scripts/floetest/syncbuf"
	"floe/transport/certs"
)

// httpPort starts an HTTPS server that responds with the name in the client's certificate.
func httpPort(t *testing.T, config *tls.Config, logged io.Writer) (address string) {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	s := &http.Server{TLSConfig: config, ErrorLog: log.New(logged, "", 0), Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		who := "nobody"
		if presented := r.TLS.PeerCertificates; len(presented) > 0 {
			name, err := certs.NameOf(presented[0])
			if err != nil {
				t.Error(err)
			}
			who = name.String()
		}
		_, _ = io.WriteString(w, who) // the client checks the body
	})}
	var serving sync.WaitGroup
	serving.Go(func() {
		if err := s.ServeTLS(l, "", ""); !errors.Is(err, http.ErrServerClosed) {
			t.Error(err)
		}
	})
	t.Cleanup(func() { _ = s.Close(); serving.Wait() })
	return l.Addr().String()
}

// caller returns a client that uses only HTTP/1.1, like floe's own.
func caller(t *testing.T, config *tls.Config) *http.Client {
	t.Helper()
	only1 := &http.Protocols{}
	only1.SetHTTP1(true)
	transport := &http.Transport{TLSClientConfig: config, Protocols: only1}
	t.Cleanup(transport.CloseIdleConnections)
	return &http.Client{Transport: transport, Timeout: time.Minute}
}

// getName makes a request, and returns the client's name as the server saw it, and the TLS state.
func getName(c *http.Client, scheme, address string) (who string, presented *tls.ConnectionState, err error) {
	resp, err := c.Get(scheme + "://" + address + "/")
	if err != nil {
		return "", nil, err
	}
	defer resp.Body.Close()
	b, err := io.ReadAll(resp.Body)
	return string(b), resp.TLS, err
}

// A client certificate is optional on the HTTP port, but must be valid and belong to this cluster. Both the client's
// error and the node's log give the reason for a rejection.
func TestHTTPServerRejectsInvalidClients(t *testing.T) {
	here, there := newTestCA(t, "demo"), newTestCA(t, "demo")
	other := &testCA{t, here.dir, &certs.Authority{Cluster: "other", Cert: here.Cert, Key: here.Key}}
	alice := certs.Name{Role: fsm.RoleOperate, Person: "alice"}
	files := map[string]certs.Files{
		"a person":       here.files("alice", alice, time.Hour),
		"a node":         here.files("n2", certs.Name{Node: "n2"}, time.Hour),
		"no certificate": {CA: here.dir + "/" + certs.AuthorityCert},
		"wrong CA":       there.files("alice", alice, time.Hour),
		"expired":        here.files("late", alice, -time.Hour),
		"other cluster":  other.files("other", alice, time.Hour),
	}
	for _, c := range []struct {
		name, who, caller, reason string
		scheme                    string
		version                   uint16
	}{
		{name: "a person", who: "alice (operate)"},
		{name: "a node", who: "node n2"},
		{name: "no certificate", who: "nobody"},
		{name: "wrong CA", caller: "unknown certificate authority", reason: "unknown authority"},
		{name: "expired", caller: "expired certificate", reason: "expired"},
		{name: "other cluster", caller: "bad certificate", reason: "to cluster other, this is demo"},
		{name: "TLS 1.2", version: tls.VersionTLS12, caller: "protocol version", reason: "unsupported versions"},
		{name: "TLS 1.1", version: tls.VersionTLS11, caller: "protocol version", reason: "unsupported versions"},
		{name: "plain", scheme: "http", reason: "client sent an HTTP request to an HTTPS server"},
	} {
		t.Run(c.name, func(t *testing.T) {
			logged := new(syncbuf.Buffer)
			address := httpPort(t, here.node("n1", time.Hour).Server(), logged)
			scheme := cmp.Or(c.scheme, "https")
			who, _, err := getName(caller(t, rawTLS(t, files[c.name], c.version)), scheme, address)
			switch {
			case c.who != "":
				if err != nil || who != c.who {
					t.Errorf("got %q, %v, want %q", who, err, c.who)
				}
				return
			case scheme == "http": // net/http responds with a plain-text error
				if err != nil || !strings.Contains(who, "HTTP request to an HTTPS server") {
					t.Errorf("got %q, %v", who, err)
				}
			case err == nil || !strings.Contains(err.Error(), c.caller):
				t.Errorf("the caller got %q, %v, want an error that says %q", who, err, c.caller)
			}
			eventually(t, "the node logs "+c.reason, func() bool { return strings.Contains(logged.String(), c.reason) })
		})
	}
}

// A client rejects a server that is not a node of its cluster.
func TestHTTPClientRejectsInvalidServers(t *testing.T) {
	here, there := newTestCA(t, "demo"), newTestCA(t, "demo")
	other := &testCA{t, here.dir, &certs.Authority{Cluster: "other", Cert: here.Cert, Key: here.Key}}
	person := certs.Name{Role: fsm.RoleCluster, Person: "mallory"}
	asking, err := certs.Client(here.files("alice", certs.Name{Role: fsm.RoleRead, Person: "alice"}, time.Hour))
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		name, want string
		server     *tls.Config
	}{
		{"good", "", here.node("n1", time.Hour).Server()},
		{"wrong CA", "unknown authority", there.node("n2", time.Hour).Server()},
		{"expired", "certificate has expired", here.node("n3", -time.Hour).Server()},
		{"other cluster", "to cluster other, your certificate to demo", other.node("o2", time.Hour).Server()},
		{"a person", "incompatible key usage", rawTLS(t, here.files("mallory", person, time.Hour), tls.VersionTLS13)},
		{"TLS 1.2", "protocol version", rawTLS(t, here.files("n4", certs.Name{Node: "n4"}, time.Hour), tls.VersionTLS12)},
	} {
		t.Run(c.name, func(t *testing.T) {
			who, _, err := getName(caller(t, asking), "https", httpPort(t, c.server, new(syncbuf.Buffer)))
			switch {
			case c.want == "" && (err != nil || who != "alice (read)"):
				t.Errorf("got %q, %v", who, err)
			case c.want != "" && (err == nil || !strings.Contains(err.Error(), c.want)):
				t.Errorf("got %q, %v, want %q", who, err, c.want)
			}
		})
	}
}

// The HTTP port picks up a renewed certificate, and then an additional CA, without a restart. No request fails
// meanwhile, and existing connections stay open.
func TestHTTPServerReloadsCertificates(t *testing.T) {
	before, after := newTestCA(t, "demo"), newTestCA(t, "demo")
	n1 := before.node("n1", time.Hour)
	again := run(t, n1)
	address := httpPort(t, n1.Server(), io.Discard)
	alice := certs.Name{Role: fsm.RoleRead, Person: "alice"}
	old, newcomer := before.files("alice", alice, time.Hour), after.files("alice", alice, time.Hour)
	both := append(read(t, old.CA), read(t, newcomer.CA)...)
	write(t, newcomer.CA, both)
	client := func(f certs.Files, keepAlive bool) *http.Client {
		config, err := certs.Client(f)
		if err != nil {
			t.Fatal(err)
		}
		c := caller(t, config)
		c.Transport.(*http.Transport).DisableKeepAlives = !keepAlive
		return c
	}
	persistent, fresh, background, next := client(old, true), client(old, false), client(old, false), client(newcomer, false)
	expiry := func(c *http.Client) time.Time {
		t.Helper()
		who, state, err := getName(c, "https", address)
		if err != nil || who != "alice (read)" {
			t.Fatalf("got %q, %v", who, err)
		}
		return state.PeerCertificates[0].NotAfter
	}
	first := expiry(persistent)

	// Send requests over new connections for the rest of the test.
	ctx, end := context.WithCancel(t.Context())
	var asking sync.WaitGroup
	defer asking.Wait()
	defer end()
	asking.Go(func() {
		for ctx.Err() == nil {
			if who, _, err := getName(background, "https", address); err != nil || who != "alice (read)" {
				t.Errorf("meanwhile: got %q, %v", who, err)
				return
			}
		}
	})
	before.files("n1", certs.Name{Node: "n1"}, 90*24*time.Hour)
	again <- nil
	eventually(t, "the new certificate is shown", func() bool { return expiry(fresh).After(first) })
	if _, _, err := getName(next, "https", address); err == nil {
		t.Error("the new CA was trusted too early")
	}
	write(t, old.CA, both)
	again <- nil
	eventually(t, "both CAs are trusted", func() bool {
		who, _, err := getName(next, "https", address)
		return err == nil && who == "alice (read)"
	})
	if now := expiry(persistent); !now.Equal(first) {
		t.Error("the existing connection was replaced")
	}
}
