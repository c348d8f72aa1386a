package wire

import (
	"context"
	"errors"
	"io"
	"net"
	"sync/atomic"
	"testing"
	"time"

	"floe/scripts/floetest/memnet"
)

// v1Peer imitates a peer of protocol version 1. It refuses newer versions, and does not use records.
type v1Peer struct {
	net.Listener
	refused, accepted atomic.Int64
}

func newV1Peer(t *testing.T, port *Port) *v1Peer {
	l := memnet.Listen(t)
	o := &v1Peer{Listener: l}
	done := make(chan struct{})
	go func() {
		defer close(done)
		for {
			nc, err := l.Accept()
			if err != nil {
				return
			}
			go o.serve(nc, port) // exits when the port shuts down, if not earlier
		}
	}()
	t.Cleanup(func() { _ = l.Close(); <-done })
	return o
}

// serve performs the handshake of version 1, then lets port serve the connection without records.
func (o *v1Peer) serve(nc net.Conn, port *Port) {
	hello, _, err := readPreamble(nc)
	if err != nil {
		_ = nc.Close()
		return
	}
	response := preamble{version: plainVersion, kind: hello.kind}
	if hello.version != plainVersion {
		response.status = statusVersion
		o.refused.Add(1)
	}
	b := response.bytes()
	_, _ = nc.Write(b[:])
	if response.status != statusOK {
		_ = nc.Close()
		return
	}
	o.accepted.Add(1)
	if c, ok := port.accepted.add(nc, func() {}); ok {
		port.dispatch(c, newWindowed(nc, nc.(tcpConn), false), hello.kind)
	}
}

// During a rolling upgrade, nodes of different versions communicate in the older protocol version.
func TestCallsFallBackToVersion1(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		server, caller := openPort(t, Config{}), openPort(t, Config{})
		server.Serve(echo)
		old := newV1Peer(t, server)
		for range 3 {
			got, err := caller.Client().Call(within(t, 10*time.Second), old.Addr().String(), "echo", []byte("hello"))
			if err != nil || string(got) != "hello" {
				t.Fatalf("got %q, %v", got, err)
			}
		}
		if old.refused.Load() != 3 || old.accepted.Load() != 1 {
			t.Errorf("refused %d and accepted %d times, want 3 and 1", old.refused.Load(), old.accepted.Load())
		}

		// A version 1 dialer gets a version 1 response, and its frames have no checksums.
		raw := dialRaw(t, server)
		if err := greet(raw, plainVersion, kindRPC); err != nil {
			t.Fatal(err)
		}
		if _, err := raw.Write(rawFrame(-1, message{typ: msgRequest, id: 1, name: "echo"}.head(nil))); err != nil {
			t.Fatal(err)
		}
		if err := raw.SetReadDeadline(time.Now().Add(10 * time.Second)); err != nil {
			t.Fatal(err)
		}
		if _, err := io.ReadFull(raw, make([]byte, 4)); err != nil {
			t.Error(err)
		}
	})
}

// A peer's version is cached for only a minute, because the peer may be upgraded.
func TestCachedPeerVersionExpires(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		c := newClient(t, Options{})
		defer c.Close()
		c.noteOlder("a:1")
		if c.versionOf("a:1") != plainVersion || c.versionOf("b:1") != version {
			t.Error("versionOf does not return the cached version")
		}
		c.older["a:1"] = time.Now().Add(-rememberOlder)
		if c.versionOf("a:1") != version {
			t.Error("the cached version did not expire")
		}
		if _, err := c.Call(context.Background(), "127.0.0.1:1", "m", nil); errors.Is(err, errOlder) {
			t.Error(err)
		}
	})
}

// The preamble has no checksum. Corruption must not make the peer look like version 1, which would disable checksums
// for all later traffic.
func TestCorruptPreambleCausesNoDowngrade(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		server := openPort(t, Config{})
		server.Serve(echo)
		for bit := len(magic) * 8; bit < preambleSize*8; bit++ {
			hello := preamble{version: version, kind: kindRPC}.bytes()
			hello[bit/8] ^= 1 << (bit % 8)
			raw := dialRaw(t, server)
			if _, err := raw.Write(hello[:]); err != nil {
				t.Fatal(err)
			}
			if response, _, err := readPreamble(raw); err != nil || errors.Is(response.refusal(version, kindRPC), errOlder) {
				t.Errorf("bit %d: answered %+v, %v", bit, response, err)
			}
		}
	})
}
