package memnet

import (
	"net"
	"net/netip"
	"testing"
)

// Of returns the network of a test that runs under [Test], or nil for any other test.
func Of(t testing.TB) *Network {
	n, _ := For(t).(*Network)
	return n
}

// ListenAt is [Listen] for a given address.
func ListenAt(t testing.TB, address string) net.Listener {
	t.Helper()
	l, err := For(t).Listen("tcp", address)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = l.Close() })
	return l
}

// DialFrom is [Dial] for a connection that comes from the given IP address. The test must run under [Test].
func DialFrom(t testing.TB, from, address string) net.Conn {
	t.Helper()
	c, err := Of(t).DialFrom(t.Context(), netip.MustParseAddr(from), address)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.Close() })
	return c
}
