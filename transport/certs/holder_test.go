package certs_test

import (
	"crypto/tls"
	"crypto/x509"
	"io"
	"net"
	"net/netip"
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
			go dialled.Handshake()
			return accepted, accepted.Handshake()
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
