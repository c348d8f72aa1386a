package certs_test

import (
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"io"
	"net"
	"net/netip"
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"

	"floe/fsm"
	"floe/scripts/floetest/testca"
	"floe/scripts/floetest/virtual"
	"floe/topics/access"
	"floe/transport/certs"
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func TestCertificateThatPeersWouldRefuseIsNotLoaded(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		w, name := newTestCA(t, "demo"), certs.Name{Node: "n1"}
		files, foreign := w.files("n1", name, 999*time.Hour), newTestCA(t, "demo").files("n1", name, 999*time.Hour)
		node, ice := must(certs.Open(files, nil)), must(certs.OpenIce(files, nil))
		ice.Follow(node, true)
		reloadNode, reloadIce, first := run(t, node), run(t, ice), node.ID()
		for _, next := range []certs.Files{w.files("expired", name, -time.Minute), foreign} {
			write(t, files.Cert, read(t, next.Cert))
			write(t, files.Key, read(t, next.Key))
			reloadNode <- nil
			reloadIce <- nil
			virtual.Wait()
			if p := node.Problems(time.Now()); len(p) != 1 || node.ID() != first || ice.ID() != first {
				t.Errorf("%s was loaded, or not reported: %q", next.Cert, p)
			}
		}
		if p := must(certs.Open(files, nil)).Problems(time.Now()); len(p) != 1 || !strings.Contains(p[0], "do not accept") {
			t.Errorf("after a restart with those files: %q", p)
		}
		write(t, files.CA, append(read(t, files.CA), read(t, foreign.CA)...))
		time.Sleep(time.Second)
		if p := node.Problems(time.Now()); len(p) != 0 || node.ID() == first || ice.ID() != node.ID() {
			t.Errorf("the certificate was not loaded once its CA was added: %q", p)
		}
	})
}

func TestIceWithTheNodesCAAcceptsOnlyItsCluster(t *testing.T) {
	w := newTestCA(t, "demo")
	files, staging := w.files("n1", certs.Name{Node: "n1"}, time.Hour), *w.Authority
	staging.Cluster = "staging"
	issue := func(a *certs.Authority) *x509.Certificate {
		return must(a.Issue(certs.Name{Person: "c", Role: fsm.RoleOperate}, nil, time.Now(), time.Hour)).Cert
	}
	unnamed := issue(w.Authority)
	unnamed.URIs = nil
	for _, needsName := range []bool{true, false} {
		ice := must(certs.OpenIce(files, nil))
		ice.Follow(must(certs.Open(files, nil)), needsName)
		for cert, want := range map[*x509.Certificate]bool{issue(w.Authority): true, issue(&staging): false, unnamed: !needsName,
			issue(newTestCA(t, "demo").Authority): false} {
			state := testca.Presented(tls.Certificate{Leaf: cert})
			if _, err := ice.Identify(state, netip.Addr{}); (err == nil) != want || (ice.Recognize(state.PeerCertificates) == nil) != want {
				t.Errorf("%v with needsName %t: %v", cert.URIs, needsName, err)
			}
		}
	}
}

// passByte reports whether a new connection carries data. A revoked peer completes the handshake, to be told why it is refused.
func passByte(from, to net.Conn) error {
	go from.Write([]byte("x"))
	_, err := to.Read(make([]byte, 1))
	return err
}

func TestOpenPeerConnectionEndsWithItsCertificate(t *testing.T) {
	for event, stays := range map[string]bool{"reload": true, "revoked": false, "CA lost": false, "renewed": true, "another node renewed": false} {
		ca, old := newTestCA(t, "demo"), newTestCA(t, "demo")
		own := read(t, ca.dir+"/ca.crt")
		both := slices.Concat(own, read(t, old.dir+"/ca.crt"))
		write(t, ca.dir+"/ca.crt", both)
		write(t, old.dir+"/ca.crt", both)
		n1, n2, v := ca.node("n1", time.Hour), old.node("n2", time.Hour), new(fsm.View)
		n1.UseState(func() *fsm.View { return v })
		l := must(net.Listen("tcp", "127.0.0.1:0"))
		defer l.Close()
		connect := func() (*certs.Conn, error) {
			dialled := n2.Dialled(must(net.Dial("tcp", l.Addr().String())), "").(*certs.Conn)
			accepted := n1.Accepted(must(l.Accept())).(*certs.Conn)
			t.Cleanup(func() { dialled.Close(); accepted.Close() })
			return accepted, passByte(dialled, accepted)
		}
		c := must(connect())
		if id := map[string]string{"renewed": "n2", "another node renewed": "n3"}[event]; id != "" {
			at := peerPort(t, ca.node(id, time.Hour), io.Discard).Advertised()
			v.Members = []fsm.Member{{ID: "n2", Addresses: map[string][]string{"peer": {at}}}}
		}
		if event == "revoked" {
			v.Grants = must(v.Grants.WithPolicy(access.Policy{Revoked: []access.Revocation{{ID: n2.ID()}}}))
		} else if event != "reload" {
			write(t, ca.dir+"/ca.crt", own)
		}
		reload := run(t, n1)
		reload <- nil
		reload <- nil // the first has been handled
		if _, err := c.Write([]byte("x")); (err == nil) != stays {
			t.Errorf("%s: writing gives %v", event, err)
		}
		if _, err := connect(); (err == nil) != (event == "reload") {
			t.Errorf("%s: connecting again gives %v", event, err)
		}
	}
}

func TestHolderHasThePrincipalAndRoleOfItsCertificate(t *testing.T) {
	ca := testca.New(t, "demo")
	reader := ca.Client("alice", fsm.RoleRead, time.Hour).Leaf
	otherURI := must(url.Parse("spiffe://example/alice"))
	unnamed, twoURIs := *reader, *reader
	unnamed.URIs = []*url.URL{otherURI}
	twoURIs.URIs = []*url.URL{otherURI, reader.URIs[0]}
	for name, c := range map[string]struct {
		cert      *x509.Certificate
		principal string
		role      fsm.Role
	}{
		"client":          {reader, "cert:alice", fsm.RoleRead},
		"node":            {must(ca.Issue(certs.Name{Node: "n1"}, nil, time.Now(), time.Hour)).Cert, "cert:n1", fsm.RoleCluster},
		"no floe URI":     {&unnamed, "cert:alice", ""},
		"another URI too": {&twoURIs, "cert:alice", fsm.RoleRead},
	} {
		if h := certs.HolderOf(c.cert, nil); h.Principal != c.principal || h.Role != c.role {
			t.Errorf("%s: got %s with role %q, want %s with %q", name, h.Principal, h.Role, c.principal, c.role)
		}
	}
}

func TestCertificateIsNotIssuedForBothANodeAndARole(t *testing.T) {
	if _, err := testca.New(t, "demo").Issue(certs.Name{Node: "n1", Role: fsm.RoleRead}, nil, time.Now(), time.Hour); err == nil {
		t.Error("a reader got a node's certificate")
	}
}

func TestValidIDAcceptsOnlyTheFormOfAnID(t *testing.T) {
	id := certs.ID(new(x509.Certificate))
	for text, want := range map[string]bool{id: true, id[1:]: false, id + "0": false, strings.ToUpper(id): false} {
		if got := certs.ValidID(text); got != want {
			t.Errorf("%q: got %t, want %t", text, got, want)
		}
	}
}

func TestIdentifiedClientIsListedWhileItsCAIsTrusted(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		kept, dropped := testca.New(t, "demo"), testca.New(t, "demo")
		s, replace := testca.Trust(t, kept, dropped)
		alice, from := kept.Client("alice", fsm.RoleRead, time.Hour), netip.MustParseAddr("192.0.2.1")
		must(s.Identify(testca.Presented(alice), from))
		must(s.Identify(testca.Presented(dropped.Client("bob", fsm.RoleRead, time.Hour)), from))
		if all := s.Holders(); len(all) != 2 {
			t.Errorf("with both CAs: %+v", all)
		}
		replace(kept)
		if all := s.Holders(); len(all) != 1 || all[0].ID != certs.ID(alice.Leaf) || all[0].From != from.String() {
			t.Errorf("with only the CA of alice: %+v", all)
		}
	})
}

func TestSelfSignedCertificateIsTrustedUntilItExpires(t *testing.T) {
	ca := testca.New(t, "demo")
	s := must(certs.OpenIce(certs.Files{CA: ca.File}, nil))
	h := certs.HolderOf(ca.Cert, [][]*x509.Certificate{{ca.Cert}})
	if got := s.TrustedUntil(append(h.Authorities, "unknown")...); !got.Equal(ca.Cert.NotAfter) {
		t.Errorf("trusted until %v, want %v", got, ca.Cert.NotAfter)
	}
}

func TestUnlistedCAIsTrustedOnlyWithThePlatformsCAs(t *testing.T) {
	withCA := newTestCA(t, "demo").files("n1", certs.Name{Node: "n1"}, time.Hour)
	withoutCA := certs.Files{Cert: withCA.Cert, Key: withCA.Key}
	for name, c := range map[string]struct {
		settings certs.IceSSL
		want     bool
	}{
		"platform":               {certs.IceSSL{Files: withoutCA, PlatformCAs: true}, true},
		"platform and a CA file": {certs.IceSSL{Files: withCA, PlatformCAs: true}, false},
		"neither":                {certs.IceSSL{Files: withoutCA}, false},
	} {
		until := must(certs.OpenIceSSL(c.settings, nil)).TrustedUntil("unknown")
		if until.IsZero() == c.want {
			t.Errorf("%s: trusted until %v", name, until)
		}
	}
}

func TestIceWithItsOwnCAAcceptsAnyClusterName(t *testing.T) {
	apps := testca.New(t, "apps")
	ice := must(certs.OpenIce(certs.Files{CA: apps.File}, nil))
	ice.Follow(newTestCA(t, "demo").node("n1", time.Hour), true)
	if _, err := ice.Identify(testca.Presented(apps.Client("app", fsm.RoleRead, time.Hour)), netip.Addr{}); err != nil {
		t.Error(err)
	}
}

func TestOnlyThisClustersCertificatesAreAdministratorsOverIce(t *testing.T) {
	own, other := newTestCA(t, "demo"), testca.New(t, "other")
	ours := testca.From(t, own.Authority)
	forger := testca.From(t, new(*other.Authority))
	forger.Cluster = "demo"
	unnamed := newTestCA(t, "other")
	unnamed.Cert.URIs = nil
	unnamed.Cert = must(x509.ParseCertificate(must(x509.CreateCertificate(rand.Reader, unnamed.Cert, unnamed.Cert, unnamed.Key.Public(), unnamed.Key))))
	thirdParty := testca.From(t, unnamed.Authority)
	for _, tt := range []struct {
		name    string
		ownCert bool
		cluster string
		cert    tls.Certificate
		want    fsm.Role
	}{
		{"ours", false, "demo", ours.Client("c", fsm.RoleCluster, time.Hour), fsm.RoleCluster},
		{"ours, by the Ice certificate", true, "", ours.Client("c", fsm.RoleCluster, time.Hour), fsm.RoleCluster},
		{"the node's name first", true, "other", ours.Client("c", fsm.RoleCluster, time.Hour), fsm.RoleOperate},
		{"no name of our own", false, "", ours.Client("c", fsm.RoleCluster, time.Hour), fsm.RoleOperate},
		{"theirs", true, "demo", other.Client("c", fsm.RoleCluster, time.Hour), fsm.RoleOperate},
		{"their name from a third party", true, "demo", thirdParty.Client("c", fsm.RoleCluster, time.Hour), fsm.RoleOperate},
		{"their reader", true, "demo", other.Client("c", fsm.RoleRead, time.Hour), fsm.RoleRead},
		{"our name from their CA", true, "demo", forger.Client("c", fsm.RoleCluster, time.Hour), fsm.RoleOperate},
	} {
		var files certs.Files
		if tt.ownCert {
			files = own.iceFiles("n1", time.Hour)
		}
		files.CA = t.TempDir() + "/both.crt"
		testca.Write(t, files.CA, ours, other, thirdParty)
		ice := must(certs.OpenIce(files, nil))
		ice.SetCluster(tt.cluster)
		if h, err := ice.Identify(testca.Presented(tt.cert), netip.Addr{}); err != nil || h.Role != tt.want {
			t.Errorf("%s: got the role %q, %v; want %q", tt.name, h.Role, err, tt.want)
		}
	}
}
