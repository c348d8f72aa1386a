package wire

import (
	"context"
	"net"
	"testing"
	"time"

	"go.uber.org/goleak"

	"floe/scripts/floetest/leftover"
	"floe/scripts/floetest/memnet"
	"floe/scripts/floetest/poll"
	"floe/transport/socket"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m, leftover.Options()...) }

// openPort opens a port on the loopback address, and shuts it down when the test ends.
func openPort(t testing.TB, cfg Config) *Port {
	t.Helper()
	setDefault(&cfg.Bind, "127.0.0.1:0")
	if cfg.Count == nil {
		cfg.Count = new(socket.Peers).Count // as in a node
	}
	cfg.Options = optionsFor(t, cfg.Options)
	p, err := listenFor(t, cfg)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { shutdown(t, p) })
	return p
}

// listenFor is Listen on the test's network.
func listenFor(t testing.TB, cfg Config) (*Port, error) {
	if !memnet.Active(t) {
		return Listen(cfg)
	}
	ln, err := memnet.For(t).Listen("tcp", cfg.Bind)
	if err != nil {
		return nil, err
	}
	return startPort(cfg.withDefaults(), ln, listenPackets(t, ln.Addr().(*net.TCPAddr).AddrPort()), ln.Addr().String()), nil
}

// optionsFor makes a client dial on the test's network. In real time, it also raises the default timeouts so that a
// busy machine does not reach them.
func optionsFor(t testing.TB, opts Options) Options {
	if memnet.Active(t) {
		opts.dial = memnet.For(t).DialContext
		return opts
	}
	for _, timeout := range []*time.Duration{&opts.HandshakeTimeout, &opts.StallTimeout, &opts.PeerTimeout} {
		setDefault(timeout, time.Minute)
	}
	return opts
}

func newClient(t testing.TB, opts Options) *Client { return NewClient(optionsFor(t, opts)) }

// wantElapsed checks how much virtual time has passed since start.
func wantElapsed(t *testing.T, start time.Time, want time.Duration) {
	t.Helper()
	if got := time.Since(start); got != want {
		t.Errorf("took %v, want %v", got, want)
	}
}

func shutdown(t testing.TB, p *Port) {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	if err := p.Shutdown(ctx); err != nil {
		t.Error(err)
	}
}

// within returns a context that is canceled after d, or when the test ends.
func within(t testing.TB, d time.Duration) context.Context {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), d)
	t.Cleanup(cancel)
	return ctx
}

var eventually = poll.Until

// dialRaw opens a bare TCP connection to p.
func dialRaw(t testing.TB, p *Port) net.Conn {
	t.Helper()
	return memnet.Dial(t, p.Addr().String())
}

// echo is a Handler that returns the request body.
func echo(_ context.Context, _ net.Addr, _ string, body []byte) ([]byte, error) {
	return body, nil
}
