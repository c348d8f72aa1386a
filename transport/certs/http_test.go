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
	"floe/transport/certs"
)

// httpPort serves HTTP as a node does. It answers with the name in the
// caller's certificate.
func httpPort(t *testing.T, config *tls.Config, said io.Writer) (address string) {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	s := &http.Server{TLSConfig: config, ErrorLog: log.New(said, "", 0), Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		who := "nobody"
		if shown := r.TLS.PeerCertificates; len(shown) > 0 {
			name, err := certs.NameOf(shown[0])
			if err != nil {
				t.Error(err)
			}
			who = name.String()
		}
		_, _ = io.WriteString(w, who) // the caller sees what came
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

// caller is a client that speaks HTTP/1.1 alone, as ours does.
func caller(t *testing.T, config *tls.Config) *http.Client {
	t.Helper()
	only1 := &http.Protocols{}
	only1.SetHTTP1(true)
	transport := &http.Transport{TLSClientConfig: config, Protocols: only1}
	t.Cleanup(transport.CloseIdleConnections)
	return &http.Client{Transport: transport, Timeout: time.Minute}
}

// ask makes a request, and returns what the port holds of who asked, and the
// certificate it showed.
func ask(c *http.Client, scheme, address string) (who string, shown *tls.ConnectionState, err error) {
	resp, err := c.Get(scheme + "://" + address + "/")
	if err != nil {
		return "", nil, err
	}
	defer resp.Body.Close()
	b, err := io.ReadAll(resp.Body)
	return string(b), resp.TLS, err
}

// S1: people and programs need no certificate at the HTTP port, but one they
// show has to be good and of this cluster. Who is refused hears why, and so
// does the node.
func TestStrangersAtTheHTTPPort(t *testing.T) {
	here, there := newWorld(t, "demo"), newWorld(t, "demo")
	other := &world{t, here.dir, &certs.Authority{Cluster: "other", Cert: here.Cert, Key: here.Key}}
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
			said := &lines{}
			address := httpPort(t, here.node("n1", time.Hour).Server(), said)
			scheme := cmp.Or(c.scheme, "https")
			who, _, err := ask(caller(t, byHand(t, files[c.name], c.version)), scheme, address)
			switch {
			case c.who != "":
				if err != nil || who != c.who {
					t.Errorf("got %q, %v, want %q", who, err, c.who)
				}
				return
			case scheme == "http": // an answer in words, and not by the handler
				if err != nil || !strings.Contains(who, "HTTP request to an HTTPS server") {
					t.Errorf("got %q, %v", who, err)
				}
			case err == nil || !strings.Contains(err.Error(), c.caller):
				t.Errorf("the caller got %q, %v, want an error that says %q", who, err, c.caller)
			}
			eventually(t, "the node hears of "+c.reason, func() bool { return strings.Contains(said.String(), c.reason) })
		})
	}
}

// S1: whoever asks takes no answer from somebody who is no node of the cluster.
func TestStrangersInThePlaceOfAnHTTPPort(t *testing.T) {
	here, there := newWorld(t, "demo"), newWorld(t, "demo")
	other := &world{t, here.dir, &certs.Authority{Cluster: "other", Cert: here.Cert, Key: here.Key}}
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
		{"a person", "incompatible key usage", byHand(t, here.files("mallory", person, time.Hour), tls.VersionTLS13)},
		{"TLS 1.2", "protocol version", byHand(t, here.files("n4", certs.Name{Node: "n4"}, time.Hour), tls.VersionTLS12)},
	} {
		t.Run(c.name, func(t *testing.T) {
			who, _, err := ask(caller(t, asking), "https", httpPort(t, c.server, &lines{}))
			switch {
			case c.want == "" && (err != nil || who != "alice (read)"):
				t.Errorf("got %q, %v", who, err)
			case c.want != "" && (err == nil || !strings.Contains(err.Error(), c.want)):
				t.Errorf("got %q, %v, want %q", who, err, c.want)
			}
		})
	}
}

// P05: new files are taken at the HTTP port without a restart, the same
// authority's and then another's while both are trusted. No request fails
// meanwhile, and a connection that stands goes on.
func TestNewCertificatesAtTheHTTPPort(t *testing.T) {
	before, after := newWorld(t, "demo"), newWorld(t, "demo")
	n1 := before.node("n1", time.Hour)
	again := run(t, n1)
	address := httpPort(t, n1.Server(), io.Discard)
	alice := certs.Name{Role: fsm.RoleRead, Person: "alice"}
	old, newcomer := before.files("alice", alice, time.Hour), after.files("alice", alice, time.Hour)
	both := append(read(t, old.CA), read(t, newcomer.CA)...)
	write(t, newcomer.CA, both)
	client := func(f certs.Files, stands bool) *http.Client {
		config, err := certs.Client(f)
		if err != nil {
			t.Fatal(err)
		}
		c := caller(t, config)
		c.Transport.(*http.Transport).DisableKeepAlives = !stands
		return c
	}
	standing, fresh, meanwhile, next := client(old, true), client(old, false), client(old, false), client(newcomer, false)
	ends := func(c *http.Client) time.Time {
		t.Helper()
		who, state, err := ask(c, "https", address)
		if err != nil || who != "alice (read)" {
			t.Fatalf("got %q, %v", who, err)
		}
		return state.PeerCertificates[0].NotAfter
	}
	first := ends(standing)

	// One asks again and again over new connections, until all is over.
	ctx, end := context.WithCancel(t.Context())
	var asking sync.WaitGroup
	defer asking.Wait()
	defer end()
	asking.Go(func() {
		for ctx.Err() == nil {
			if who, _, err := ask(meanwhile, "https", address); err != nil || who != "alice (read)" {
				t.Errorf("meanwhile: got %q, %v", who, err)
				return
			}
		}
	})
	before.files("n1", certs.Name{Node: "n1"}, 90*24*time.Hour)
	again <- nil
	eventually(t, "the new certificate is shown", func() bool { return ends(fresh).After(first) })
	if _, _, err := ask(next, "https", address); err == nil {
		t.Error("the next authority is believed already")
	}
	write(t, old.CA, both)
	again <- nil
	eventually(t, "both authorities are believed", func() bool {
		who, _, err := ask(next, "https", address)
		return err == nil && who == "alice (read)"
	})
	if now := ends(standing); !now.Equal(first) {
		t.Error("the connection that stood was made anew")
	}
}
