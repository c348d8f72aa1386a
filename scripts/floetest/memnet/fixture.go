package memnet

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"sync"
	"syscall"
	"testing"
	"time"

	"floe/scripts/floetest/virtual"
)

// networks maps each test that runs under [Test] to its *Network.
var networks sync.Map

// Test runs a test in virtual time and gives it a new network, which [For] returns. The test cannot have subtests or
// be parallel.
func Test(t *testing.T, test func(t *testing.T)) {
	t.Helper()
	virtual.Test(t, func(t *testing.T) {
		networks.Store(t, New())
		t.Cleanup(func() { networks.Delete(t) })
		test(t)
	})
}

// Run is t.Run for a subtest that runs under [Test].
func Run(t *testing.T, name string, test func(t *testing.T)) {
	t.Helper()
	t.Run(name, func(t *testing.T) { Test(t, test) })
}

// Sockets opens listeners and connections, in memory or in the kernel.
type Sockets interface {
	Listen(network, address string) (net.Listener, error)
	DialContext(ctx context.Context, network, address string) (net.Conn, error)
}

// For returns the [*Network] of a test that runs under [Test], and the kernel's sockets for any other test. This lets
// one fixture work in both virtual and real time.
func For(t testing.TB) Sockets {
	if n, ok := networks.Load(t); ok {
		return n.(*Network)
	}
	return new(kernel)
}

// Active reports whether a test runs under [Test].
func Active(t testing.TB) bool {
	_, ok := networks.Load(t)
	return ok
}

type kernel struct{ net.Dialer }

// Listen implements Sockets.
func (*kernel) Listen(network, address string) (net.Listener, error) {
	return net.Listen(network, address)
}

// Listen listens on a free loopback port of the test's network until the test ends.
func Listen(t testing.TB) net.Listener {
	t.Helper()
	return ListenAt(t, "127.0.0.1:0")
}

// RefusingAddress returns a loopback address of the test's network that refuses connections until the test ends.
func RefusingAddress(t testing.TB) string {
	t.Helper()
	if Active(t) {
		l := Listen(t)
		defer l.Close()
		return l.Addr().String()
	}

	// A socket that is bound and does not listen refuses connections, and keeps other processes off its port.
	fd, err := syscall.Socket(syscall.AF_INET, syscall.SOCK_STREAM, 0)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = syscall.Close(fd) })
	if err := syscall.Bind(fd, &syscall.SockaddrInet4{Addr: [4]byte{127, 0, 0, 1}}); err != nil {
		t.Fatal(err)
	}
	bound, err := syscall.Getsockname(fd)
	if err != nil {
		t.Fatal(err)
	}
	return fmt.Sprintf("127.0.0.1:%d", bound.(*syscall.SockaddrInet4).Port)
}

// Dial connects to an address of the test's network. The connection is closed when the test ends.
func Dial(t testing.TB, address string) net.Conn {
	t.Helper()
	c, err := For(t).DialContext(context.Background(), "tcp", address)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.Close() })
	return c
}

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

// ServeHTTP is httptest.NewServer on the test's network. The server is closed when the test ends.
func ServeHTTP(t testing.TB, h http.Handler) *httptest.Server {
	t.Helper()
	s := &httptest.Server{Listener: Listen(t), Config: &http.Server{Handler: h, ReadHeaderTimeout: time.Minute}}
	s.Start()
	t.Cleanup(s.Close)
	return s
}

// HTTPClient returns a client on the test's network. A request, including its response body, may take a minute.
func HTTPClient(t testing.TB) *http.Client {
	c := &http.Client{Transport: &http.Transport{DialContext: For(t).DialContext}, Timeout: time.Minute}
	t.Cleanup(c.CloseIdleConnections)
	return c
}
