package certs_test

import (
	"context"
	"crypto/tls"
	"net"
	"strings"
	"testing"
	"time"

	"floe/transport/certs"
	"floe/transport/wire"
)

// linkSender opens a link connection, and returns the cluster name that the receiver has verified.
func linkSender(t *testing.T, from, to wire.Options) (string, error) {
	t.Helper()
	port, err := wire.Listen(wire.Config{Options: to, Bind: "127.0.0.1:0"})
	if err != nil {
		t.Fatal(err)
	}
	defer port.Shutdown(context.Background())
	tcp, err := net.Dial("tcp", port.Advertised())
	if err != nil {
		t.Fatal(err)
	}
	defer tcp.Close()
	c := wire.NewClient(from)
	defer c.Close()
	if _, err := c.OpenLink(tcp, port.Advertised()); err != nil {
		return "", err
	}
	accepted, err := port.LinkListener().Accept()
	if err != nil {
		t.Fatal(err)
	}
	return accepted.RemoteAddr().(certs.Addr).ClusterName(), nil
}

func TestLinkConnectionIdentifiesItsCluster(t *testing.T) {
	west, east := newTestCA(t, "west"), newTestCA(t, "east")
	ca := func(w *testCA) string { return w.dir + "/" + certs.AuthorityCert }
	// north is a third cluster name under the key of west's CA.
	north := &testCA{t, west.dir, &certs.Authority{Cluster: "north", Cert: west.Cert, Key: west.Key}}
	node := func(w *testCA, id, clusters string) wire.Options { return federated(w.federatedNode(t, id, clusters)) }
	client := clientOf(t, west.files("alice", certs.Name{Role: "cluster", Person: "alice"}, time.Hour), tls.VersionTLS13)
	for name, tt := range map[string]struct {
		from, to      wire.Options
		want, wantErr string
	}{
		"mutual trust":          {from: node(west, "w1", ca(east)), to: node(east, "e1", ca(west)), want: "west"},
		"shared CA":             {from: node(north, "n1", ca(west)), to: node(west, "w2", ca(west)), want: "north"},
		"shared CA, not listed": {from: node(north, "n2", ca(west)), to: node(west, "w3", ""), wantErr: "bad certificate"},
		"name of another CA":    {from: node(north, "n3", ca(east)), to: node(east, "e2", ca(west)), wantErr: "bad certificate"},
		"sender is not trusted": {from: node(west, "w4", ca(east)), to: node(east, "e3", ""), wantErr: "rejects this node"},
		"client certificate":    {from: client, to: node(east, "e4", ca(west)), wantErr: "bad certificate"},
		"no TLS":                {wantErr: "require TLS"},
		"no TLS at the receiver": {
			from:    wire.Options{WrapDialled: func(c net.Conn, _ string) net.Conn { return c }},
			wantErr: "does not know link connections",
		},
	} {
		got, err := linkSender(t, tt.from, tt.to)
		if got != tt.want || err != nil && (tt.wantErr == "" || !strings.Contains(err.Error(), tt.wantErr)) {
			t.Errorf("%s: got %q, %v; want %q, %q", name, got, err, tt.want, tt.wantErr)
		}
	}
}
