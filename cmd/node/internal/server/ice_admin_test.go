package server

import (
	"crypto/tls"
	"io"
	"net"
	"net/netip"
	"path/filepath"
	"strconv"
	"sync/atomic"
	"testing"
	"time"

	"floe/fsm"
	"floe/scripts/floetest"
	"floe/scripts/floetest/testca"
	"floe/topics/access"
	"floe/transport/certs"
	iceconfig "floe/transport/ice/config"
	"floe/transport/ice/proto"
)

func TestIdleAdminConnectionEndsWithItsCertificate(t *testing.T) {
	t.Parallel()
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	ca, old, dir := testca.New(t, "demo"), testca.New(t, "demo"), t.TempDir()
	files := certs.Files{CA: filepath.Join(dir, "ca"), Cert: filepath.Join(dir, "cert"), Key: filepath.Join(dir, "key")}
	pair, err := ca.Issue(certs.Name{Node: "n1"}, nil, time.Now(), time.Hour)
	check(err)
	check(pair.Save(files.Cert, files.Key, false))
	testca.Write(t, files.CA, ca, old)
	plan := &iceconfig.Admin{Communicator: iceconfig.Communicator{SSL: &certs.IceSSL{Files: files, VerifyPeer: 2}}}
	plan.Object.Endpoints = []iceconfig.Endpoint{{Endpoint: proto.Endpoint{Type: proto.EndpointSSL, Host: "127.0.0.1"}, IP: netip.MustParseAddr("127.0.0.1")}}
	config := Config{DataDir: t.TempDir(), Bind: "127.0.0.1", Listen: map[string]string{"peer": ":0", "http": ":0"}, LogOutput: io.Discard}
	config.Timing, config.IceAdmin = "lan", plan
	n, err := New(config)
	check(err)
	defer n.Close()
	var grants atomic.Pointer[access.Table]
	ports, err := n.NewAdminPorts(n.log, func() *fsm.View { return &fsm.View{Grants: grants.Load()} })
	check(err)
	defer ports.Caller.Close(t.Context())
	defer ports.Shutdown(t.Context())
	at, err := ports.Serve(&plan.Object, n.ice)
	check(err)
	expect := func(c net.Conn, want proto.MessageType) {
		header := make([]byte, proto.HeaderSize)
		if _, err := io.ReadFull(c, header); err != nil || proto.MessageType(header[8]) != want {
			t.Fatalf("got %x, %v; want the message type %d", header, err, want)
		}
	}
	stolen := ca.Client("stolen", fsm.RoleRead, time.Hour)
	var conns []net.Conn
	for _, cert := range []tls.Certificate{old.Client("old", fsm.RoleRead, time.Hour), stolen} {
		c, err := tls.Dial("tcp", "127.0.0.1:"+strconv.Itoa(int(at[0].Port)), &tls.Config{Certificates: []tls.Certificate{cert}, InsecureSkipVerify: true})
		check(err)
		defer c.Close()
		c.SetDeadline(time.Now().Add(floetest.Patience))
		expect(c, proto.MessageValidateConnection)
		conns = append(conns, c)
	}
	testca.Write(t, files.CA, ca)
	expect(conns[0], proto.MessageCloseConnection)
	revoked, err := grants.Load().WithPolicy(access.Policy{Revoked: []access.Revocation{{ID: certs.ID(stolen.Leaf)}}})
	check(err)
	grants.Store(revoked)
	expect(conns[1], proto.MessageCloseConnection)
}
