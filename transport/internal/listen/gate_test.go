package listen

import (
	"errors"
	"net"
	"net/netip"
	"strings"
	"syscall"
	"testing"

	"github.com/hashicorp/go-hclog"
)

type client struct {
	net.Conn
	from   string
	closed bool
}

func (c *client) RemoteAddr() net.Addr {
	return net.TCPAddrFromAddrPort(netip.MustParseAddrPort(c.from))
}
func (c *client) Close() error { c.closed = true; return nil }

func TestGateLimitsConnectionsPerAddress(t *testing.T) {
	var log strings.Builder
	g := NewGate(6, 2, hclog.New(&hclog.LoggerOptions{Output: &log}), "listener", "tcp")
	admit := func(from string, want bool) {
		t.Helper()
		if c := (&client{from: from}); g.Admit(c) != want || c.closed == want {
			t.Errorf("%s: closed %t, want admitted %t", from, c.closed, want)
		}
	}
	admit("10.0.0.1:1", true)
	admit("10.0.0.1:2", true)
	admit("10.0.0.1:3", false)
	admit("[::ffff:10.0.0.1]:4", false)
	admit("10.0.0.2:1", true)
	for i := range 4 {
		admit("127.0.0.1:1", i < 3) // only the listener's limit applies
	}
	g.Release(&client{from: "10.0.0.1:1"})
	admit("10.0.0.1:5", true)
	if got := g.Stats(); got != (Stats{Open: 6, Accepted: 7, Refused: 3}) {
		t.Errorf("got %+v", got)
	}
	if got := log.String(); strings.Count(got, "\n") != 2 || !strings.Contains(got, `peer=10.0.0.1:3 reason="the address has 2 connections" listener=tcp`) {
		t.Errorf("logged %s", got)
	}
}

func TestServeContinuesAfterAcceptErrors(t *testing.T) {
	g, results, handled := NewGate(1, 1, hclog.NewNullLogger()), []error{syscall.EMFILE, syscall.ENOBUFS, nil, nil, net.ErrClosed}, 0
	err := g.Serve(nil, func() (c net.Conn, err error) {
		err, results = results[0], results[1:]
		return &client{from: "127.0.0.1:1"}, err
	}, func(net.Conn) { handled++ })
	if got := g.Stats(); !errors.Is(err, net.ErrClosed) || handled != 1 || got != (Stats{Open: 1, Accepted: 1, Refused: 1, AcceptErrors: 2}) {
		t.Errorf("got %v, %d handled, %+v", err, handled, got)
	}
}

func TestSetLimitsChangesOnlyGivenLimits(t *testing.T) {
	g := NewGate(3, 1, hclog.NewNullLogger())
	g.SetLimits(0, 2)
	for _, from := range []string{"10.0.0.1:1", "10.0.0.1:2", "10.0.0.1:3", "10.0.0.2:1", "10.0.0.3:1"} {
		g.Admit(&client{from: from})
	}
	if got := g.Stats(); got.Open != 3 || g.from[netip.MustParseAddr("10.0.0.1")] != 2 {
		t.Errorf("got %+v from %v, want 3 open, 2 of them from one address", got, g.from)
	}
}

func TestSiblingsShareTheLimitButNotTheirCounters(t *testing.T) {
	first := NewGate(1, 100, hclog.NewNullLogger())
	second := first.Sibling()
	admitted, _ := net.Pipe()
	refused, _ := net.Pipe()
	defer admitted.Close()
	if !first.Admit(admitted) || second.Admit(refused) {
		t.Fatal("want only the first connection admitted")
	}

	first.Release(admitted)
	if !second.Admit(admitted) {
		t.Error("the released place is not free")
	}
	if a, b := first.Stats(), second.Stats(); a != (Stats{Accepted: 1}) || b != (Stats{Open: 1, Accepted: 1, Refused: 1}) {
		t.Errorf("counted %+v and %+v", a, b)
	}
}
