package certs_test

import (
	"io"
	"net"
	"slices"
	"testing"
	"time"

	"floe/fsm"
	"floe/topics/access"
	"floe/transport/certs"
	"floe/transport/wire"
)

func TestIceSSLPeerConnectionEndsWithItsCertificate(t *testing.T) {
	for event, stays := range map[string]bool{"reload": true, "revoked": false, "CA lost": false, "renewed": true, "unverified": true} {
		ca, old := newTestCA(t, "demo"), newTestCA(t, "demo")
		own := read(t, ca.dir+"/ca.crt")
		both := slices.Concat(own, read(t, old.dir+"/ca.crt"))
		write(t, ca.dir+"/ca.crt", both)
		write(t, old.dir+"/ca.crt", both)
		open := func(files certs.Files) *certs.IceSSLSource {
			return must(certs.OpenIceSSL(certs.IceSSL{Files: files, VerifyPeer: map[bool]int{false: 2}[event == "unverified"]}, nil))
		}
		name, v := certs.Name{Node: "any"}, new(fsm.View)
		n1, n2 := open(ca.files("n1", name, time.Hour)), open(old.files("n2", name, time.Hour))
		n1.UseState(func() *fsm.View { return v })
		l := must(net.Listen("tcp", "127.0.0.1:0"))
		defer l.Close()
		// connect returns the end that n1 has of a connection.
		connect := func(from, to *certs.IceSSLSource) (*certs.Conn, error) {
			here := from.PeerDialled(must(net.Dial("tcp", l.Addr().String())), l.Addr().String()).(*certs.Conn)
			there := to.PeerAccepted(must(l.Accept()), false, "Node").(*certs.Conn)
			if to == n1 {
				here, there = there, here
			}
			t.Cleanup(func() { here.Close(); there.Close() })
			return here, passByte(there, here)
		}
		conns, serving := []*certs.Conn{must(connect(n1, n2)), must(connect(n2, n1))}, n2
		if event == "renewed" {
			serving = open(ca.files("n2", name, time.Hour))
		}
		port := listen(t, wire.Options{WrapAccepted: func(c net.Conn) net.Conn { return serving.PeerAccepted(c, false, "Node") }}, io.Discard)
		if event != "unverified" {
			v.Members = []fsm.Member{{ID: "n2", Addresses: map[string][]string{"peer": {port.Advertised()}}}}
		}
		if event == "revoked" {
			v.Grants = must(v.Grants.WithPolicy(access.Policy{Revoked: []access.Revocation{{ID: n2.ID()}}}))
		} else if event != "reload" {
			write(t, ca.dir+"/ca.crt", own)
		}
		reload := run(t, n1.Source)
		reload <- nil
		reload <- nil // the first has been handled
		for i, ends := range [][2]*certs.IceSSLSource{{n1, n2}, {n2, n1}} {
			if _, err := conns[i].Write([]byte("x")); (err == nil) != stays {
				t.Errorf("%s, connection %d: writing gives %v", event, i, err)
			}
			if _, err := connect(ends[0], ends[1]); (err == nil) != (stays && event != "renewed") {
				t.Errorf("%s, connection %d: connecting again gives %v", event, i, err)
			}
		}
	}
}
