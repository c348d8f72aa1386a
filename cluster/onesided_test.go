package cluster

import (
	"context"
	"errors"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"floe/cluster/internal/discovery"
	"floe/cluster/internal/membership"
	"floe/transport/certs"
	"floe/transport/wire"
)

// madeBy is the certificate of a node by an authority of its own, which trusts others as well.
func madeBy(t *testing.T, dir string, trusted ...string) *certs.Source {
	t.Helper()
	a, err := certs.NewAuthority("demo", time.Now(), certs.AuthorityLife)
	if err != nil {
		t.Fatal(err)
	}
	pair, err := a.Issue(certs.Name{Node: "n1"}, nil, time.Now(), time.Hour)
	if err != nil {
		t.Fatal(err)
	}
	f := certs.Files{Cert: filepath.Join(dir, "n1.crt"), Key: filepath.Join(dir, "n1.key"), CA: filepath.Join(dir, "all.crt")}
	if err := errors.Join(a.Save(dir, false), pair.Save(f.Cert, f.Key, false)); err != nil {
		t.Fatal(err)
	}
	var all []byte
	for _, from := range append(trusted, dir) {
		b, err := os.ReadFile(filepath.Join(from, certs.AuthorityCert))
		if err != nil {
			t.Fatal(err)
		}
		all = append(all, b...)
	}
	if err := os.WriteFile(f.CA, all, 0o600); err != nil {
		t.Fatal(err)
	}
	s, err := certs.Open(f, nil)
	if err != nil {
		t.Fatal(err)
	}
	return s
}

// What a node says of one that it can't join or reach fits what is there: one that speaks TLS where it does not, one of another
// authority, another program; and nobody is told to start a node where one runs.
func TestOneSideSpeaksTLS(t *testing.T) {
	here, there := t.TempDir(), t.TempDir()
	theirs := madeBy(t, there)
	ours := madeBy(t, here)
	lenient := madeBy(t, t.TempDir(), there)
	under := func(s *certs.Source) wire.Options {
		return wire.Options{WrapDialled: s.Dialled, WrapAccepted: s.Accepted}
	}
	other := func(nc net.Conn) net.Conn {
		_, _ = nc.Write([]byte("HTTP/1.1 400 Bad Request\r\n\r\n"))
		return nc
	}
	for _, c := range []struct {
		name         string
		node, joiner wire.Options
		why          string
	}{
		{"plain at TLS", under(theirs), wire.Options{}, "perhaps it speaks TLS, and this side was started without --tls-ca, --tls-cert and --tls-key"},
		{"TLS at plain", wire.Options{}, under(ours), "perhaps it speaks no TLS, as it was started without --tls-ca, --tls-cert and --tls-key, and this side with them"},
		{"another authority", under(theirs), under(ours), "its certificate is from a CA that is not in this node's --tls-ca"},
		{"our authority is not known there", under(theirs), under(lenient), "it rejects this node's certificate: tls: unknown certificate authority; the CA of this node's --tls-cert is not in its --tls-ca"},
		{"another program", wire.Options{WrapAccepted: other}, wire.Options{}, "name a peer port, which is 7400 unless set"},
		{"another program, TLS", wire.Options{WrapAccepted: other}, under(ours), "it does not speak TLS: it was started without --tls-ca, --tls-cert and --tls-key"},
	} {
		t.Run(c.name, func(t *testing.T) {
			port, err := wire.Listen(wire.Config{Options: c.node, Bind: "127.0.0.1:0"})
			if err != nil {
				t.Fatal(err)
			}
			defer port.Shutdown(t.Context())
			port.Serve(func(context.Context, net.Addr, string, []byte) ([]byte, error) { return nil, nil })
			client := wire.NewClient(c.joiner)
			defer client.Close()
			_, err = client.Call(t.Context(), port.Advertised(), "cluster.hello", nil)
			if err == nil {
				t.Fatal("it was reached")
			}
			strange := discovery.Probe{Address: port.Advertised(), Err: err}
			n := &membership.Joiner{}
			alone := n.DescribeWait([]discovery.Probe{strange}, 1)
			beside := n.DescribeWait([]discovery.Probe{strange, {Address: "h:1", Err: errors.New("no such machine")}}, 1)
			joins := (&Unreachable{Address: strange.Address, Cause: err}).Error()
			for text, want := range map[string]string{
				alone:  "; something listens there: if it is a node, restart one",
				beside: "; something listens at " + strange.Address + ": if it is a node, restart one of the two with matching flags; start a node at h:1, or restart this node",
				joins:  "; if a node listens there, restart one",
			} {
				if !strings.Contains(text, c.why) || !strings.Contains(text, want) || strings.Contains(text, "start a node there") || strings.Contains(text, "send preamble") {
					t.Errorf("got  %s\nwant %s\nand  %s", text, c.why, want)
				}
			}
		})
	}
}
