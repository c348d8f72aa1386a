package server

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"strings"
	"testing"

	"github.com/hashicorp/go-hclog"

	"floe/fsm"
	"floe/topics/access"
)

func TestIsAllowed(t *testing.T) {
	ranges := []netip.Prefix{netip.MustParsePrefix("10.1.0.0/16"), netip.MustParsePrefix("192.168.1.7/32"), netip.MustParsePrefix("fd00::/8")}
	for from, want := range map[string]bool{
		"127.0.0.1:1": true, "[::1]:1": true, "10.1.2.3:1": true, "10.2.0.1:1": false,
		"192.168.1.7:1": true, "192.168.1.8:1": false, "[::ffff:10.1.2.3]:1": true, "[fd12::1]:1": true, "[2001:db8::1]:1": false,
	} {
		if got := isAllowed(ipOf(netAddress(from)), ranges); got != want {
			t.Errorf("%s: got %t, want %t", from, got, want)
		}
	}
}

func netAddress(text string) net.Addr { return net.TCPAddrFromAddrPort(netip.MustParseAddrPort(text)) }

// fakeSocket yields one connection or datagram from each address, and then net.ErrClosed.
type fakeSocket struct {
	net.Listener
	net.PacketConn
	from   []string
	closed int
}

func (v *fakeSocket) next() (net.Addr, error) {
	if len(v.from) == 0 {
		return nil, net.ErrClosed
	}
	from := netAddress(v.from[0])
	v.from = v.from[1:]
	return from, nil
}

func (v *fakeSocket) Addr() net.Addr      { return netAddress("10.1.0.1:10000") }
func (v *fakeSocket) LocalAddr() net.Addr { return v.Addr() }
func (v *fakeSocket) Close() error        { return nil }

func (v *fakeSocket) Accept() (net.Conn, error) {
	from, err := v.next()
	return &fakeConn{from: from, to: v}, err
}

func (v *fakeSocket) ReadFrom([]byte) (int, net.Addr, error) {
	from, err := v.next()
	return 1, from, err
}

type fakeConn struct {
	net.Conn
	from net.Addr
	to   *fakeSocket
}

func (c *fakeConn) RemoteAddr() net.Addr { return c.from }
func (c *fakeConn) Close() error         { c.to.closed++; return nil }

// A client outside --allow-from is refused and counted per listener. It is logged once per listener and address, not
// for every attempt.
func TestGateCountsAndLogsRefusedClients(t *testing.T) {
	ranges := []netip.Prefix{netip.MustParsePrefix("10.1.0.0/16")}
	log := &strings.Builder{}
	g := newGate(hclog.New(&hclog.LoggerOptions{Output: log}))
	in := &fakeSocket{from: []string{"10.9.9.9:1", "10.1.2.3:2", "10.9.9.9:3", "10.9.9.8:4", "127.0.0.1:5", "10.9.9.9:6"}}
	l, accepted := g.listener("tcp", ranges, in), []string{}
	for {
		c, err := l.Accept()
		if err != nil {
			if !errors.Is(err, net.ErrClosed) {
				t.Error(err)
			}
			break
		}
		accepted = append(accepted, c.RemoteAddr().String())
	}
	if fmt.Sprint(accepted) != "[10.1.2.3:2 127.0.0.1:5]" || in.closed != 4 {
		t.Errorf("accepted %v and closed %d, want 2 accepted and 4 closed", accepted, in.closed)
	}
	if _, from, err := g.packets("udp", ranges, &fakeSocket{from: []string{"10.9.9.9:7", "10.1.2.3:8"}}).ReadFrom(nil); err != nil || from.String() != "10.1.2.3:8" {
		t.Errorf("a datagram from %v, %v", from, err)
	}
	g.listener("rmr", ranges, &fakeSocket{})
	if got := fmt.Sprint(g.counts()); got != "map[rmr:0 tcp:4 udp:1]" {
		t.Errorf("counted %s", got)
	}
	for line, want := range map[string]int{
		"[WARN]": 3,
		"connection refused by --allow-from: listener=10.1.0.1:10000 peer=10.9.9.9:1 suppressed=0": 1,
		"connection refused by --allow-from: listener=10.1.0.1:10000 peer=10.9.9.8:4 suppressed=0": 1,
		"datagram refused by --allow-from: listener=10.1.0.1:10000 peer=10.9.9.9:7 suppressed=0":   1,
	} {
		if got := strings.Count(log.String(), line); got != want {
			t.Errorf("%d lines, want %d, with %q:\n%s", got, want, line, log)
		}
	}
}

func TestOwnListReplacesTheCommonOneOnAnyListener(t *testing.T) {
	c, own := tlsNode(), []netip.Prefix{netip.MustParsePrefix("10.0.7.0/24")}
	c.AllowFromFor = map[string][]netip.Prefix{"nbi": own, "http": own, "peer": own}
	o, g := optionsOf(t, c, "nbi", ":1", "ice", ":2"), newGate(hclog.NewNullLogger())
	for name, first := range map[string]string{"nats": "10.9.9.9:1", "ice": "10.0.0.1:1", "nbi": "10.0.7.1:1", "http": "10.0.7.1:1"} {
		l := (&sockets{gate: g}).restrict(o, name, name, &fakeSocket{from: []string{"10.9.9.9:1", "10.0.0.1:1", "10.0.7.1:1"}})
		if conn, err := l.Accept(); err != nil || conn.RemoteAddr().String() != first {
			t.Errorf("--%s first admits %v, %v; want %s", name, conn, err, first)
		}
	}
	if admits := (&Node{options: o, gate: g}).admitPeers(nil); !admits(own[0].Addr()) || admits(c.AllowFrom[0].Addr()) {
		t.Error("the peer port does not apply its list")
	}
	if o.AllowFrom = nil; !strings.HasPrefix(fmt.Sprint(o.checkAllowFrom()), "--ice ") {
		t.Errorf("a plaintext listener without any list gives %v", o.checkAllowFrom())
	}
}

func TestWarningNamesOnlyTheRangesThatGrantsLeaveOpen(t *testing.T) {
	grants, _ := access.NewTable([]access.Grant{{Who: access.Anonymous}, {Who: "10.0.4.0/24"}, {Who: "10.0.5.0/24", Manage: []string{"a"}}})
	c := tlsNode()
	c.AllowFromFor = map[string][]netip.Prefix{"ice-ssl": everyHost}
	got := optionsOf(t, c, "ice-ssl", ":1").listenerWarnings(&fsm.View{Grants: grants})
	if !strings.Contains(fmt.Sprint(got), "anonymous changes from 10.0.5.0/24;") {
		t.Errorf("got %q", got)
	}
}

func TestMetricsListenerAppliesItsListToScrapesInsteadOfConnections(t *testing.T) {
	o := &options{}
	o.AllowFrom = []netip.Prefix{netip.MustParsePrefix("10.0.0.0/8")}
	o.AllowFromFor = map[string][]netip.Prefix{"metrics": {netip.MustParsePrefix("10.1.0.0/16")}}
	n := &Node{options: o, gate: newGate(hclog.NewNullLogger())}
	in := &fakeSocket{from: []string{"192.0.2.1:1"}}

	if _, err := (&sockets{gate: n.gate}).restrict(o, "metrics", "metrics", in).Accept(); err != nil {
		t.Errorf("the connection of an unlisted address: %v", err)
	}

	for from, want := range map[string]bool{"10.1.2.3:1": true, "127.0.0.1:1": true, "10.2.0.1:1": false, "192.0.2.1:1": false} {
		if got := n.mayScrape(in.Addr(), netAddress(from)); got != want {
			t.Errorf("%s may scrape = %t, want %t", from, got, want)
		}
	}
	if got := n.gate.counts()["metrics"]; got != 2 {
		t.Errorf("refusals = %d, want 2", got)
	}
}
