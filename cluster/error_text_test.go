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

	"github.com/google/go-cmp/cmp"

	"floe/cluster/internal/discovery"
	"floe/cluster/internal/membership"
	"floe/transport/certs"
	"floe/transport/wire"
)

func TestNoQuorumText(t *testing.T) {
	for want, e := range map[string]NoQuorum{
		"no quorum: 1 of 3 voters reachable, 2 needed; start 1 more, or see floe recover if they are permanently lost":                    {Voters: 3, Reachable: 1},
		"no quorum: 2 of 5 voters reachable, 3 needed, last leader n1; start 1 more, or see floe recover if they are permanently lost; x": {Voters: 5, Reachable: 2, LastLeader: "n1", Reason: "x"},
		"no quorum: 2 of 3 voters reachable, 2 needed, last leader n1; an election is under way, try again":                               {Voters: 3, Reachable: 2, LastLeader: "n1"},
		"no quorum: 2 of 3 voters reachable, 2 needed; x":                                                                                 {Voters: 3, Reachable: 2, Reason: "x"},
		"no quorum: left": {Reason: "left"},
	} {
		if diff := cmp.Diff(e.Error(), want); diff != "" {
			t.Error(diff)
		}
	}
}

func TestNoLeaderWaitFitsTheDefaultTimeout(t *testing.T) {
	for _, timing := range []Timing{LAN, Fast, WAN} {
		bound := timing.noLeaderAfter() + timing.pollTimeout()
		if want := min(2*timing.Election+time.Second, 4750*time.Millisecond); bound != want {
			t.Errorf("%v: got %v, want %v", timing, bound, want)
		}
	}
	if _, err := ParseTiming("slow"); err == nil {
		t.Error("ParseTiming accepted an unknown name")
	}
}

// newCertificate creates a CA and a node certificate in dir. The node also trusts the CAs in the trusted directories.
func newCertificate(t *testing.T, dir string, trusted ...string) *certs.Source {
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

// The error of a failed join fits the cause: TLS on one side only, another CA, or another program. It never advises
// starting a node where a process already listens.
func TestJoinErrorExplainsATLSMismatch(t *testing.T) {
	here, there := t.TempDir(), t.TempDir()
	theirs := newCertificate(t, there)
	ours := newCertificate(t, here)
	lenient := newCertificate(t, t.TempDir(), there)
	under := func(s *certs.Source) wire.Options {
		return wire.Options{WrapDialled: s.Dialled, WrapAccepted: s.Accepted}
	}
	other := func(nc net.Conn) net.Conn {
		_, _ = nc.Write([]byte("SSH-2.0-OpenSSH_9.2\r\n"))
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
				t.Fatal("the call succeeded, want an error")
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
