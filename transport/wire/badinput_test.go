package wire

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"io"
	"net"
	"os"
	"runtime"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"

	"floe/scripts/floetest/memnet"
	"floe/scripts/floetest/syncbuf"
	"floe/scripts/floetest/virtual"
)

// hello returns the dialer's preamble for k.
func hello(k kind) []byte {
	b := preamble{version: version, kind: k}.bytes()
	return b[:]
}

// rawFrame returns a frame whose length field is n, or the real length of body if n is negative.
func rawFrame(n int64, body []byte) []byte {
	if n < 0 {
		n = int64(len(body))
	}
	return append(binary.BigEndian.AppendUint32(nil, uint32(n)), body...)
}

// withPreamble returns the preamble for k, followed by a record that contains parts.
func withPreamble(k kind, parts ...[]byte) []byte {
	b := &bufferConn{}
	if _, err := newRecordConn(b, time.Minute).Write(join(parts...)); err != nil {
		panic(err)
	}
	return join(hello(k), b.Bytes())
}

// bufferConn is a net.Conn that reads from and writes to a buffer.
type bufferConn struct {
	net.Conn
	bytes.Buffer
}

func (c *bufferConn) Read(b []byte) (int, error)       { return c.Buffer.Read(b) }
func (c *bufferConn) Write(b []byte) (int, error)      { return c.Buffer.Write(b) }
func (c *bufferConn) SetReadDeadline(time.Time) error  { return nil }
func (c *bufferConn) SetWriteDeadline(time.Time) error { return nil }

// corruptLast flips a bit in the last byte of b.
func corruptLast(b []byte) []byte {
	b[len(b)-1] ^= 1
	return b
}

func join(parts ...[]byte) []byte { return bytes.Join(parts, nil) }

// waitClosed reads nc until the peer closes it. It waits ten seconds of virtual time, or a minute on a real socket.
func waitClosed(nc net.Conn) error {
	limit := time.Minute
	if _, inMemory := nc.(*memnet.Conn); inMemory {
		limit = silentPeriods*DefaultPeerTimeout + time.Second
	}
	_ = nc.SetReadDeadline(time.Now().Add(limit))
	_, err := io.Copy(io.Discard, nc)
	if errors.Is(err, os.ErrDeadlineExceeded) {
		return err
	}
	return nil // EOF and a reset both mean closed
}

func TestBadInputClosesThatConnectionOnly(t *testing.T) {
	// IceP, protocol 1.0, encoding 1.0, validateConnection, uncompressed, size 14.
	ice := []byte{'I', 'c', 'e', 'P', 1, 0, 1, 0, 3, 0, 14, 0, 0, 0}
	request := message{typ: msgRequest, id: 1, name: "m"}.head(nil)
	tests := map[string][]byte{
		"ice client waits silently":   {},
		"ice validate connection":     ice,
		"http":                        []byte("GET /metrics HTTP/1.1\r\nHost: x\r\n\r\n"),
		"http/2":                      []byte("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"),
		"tls client hello":            {0x16, 3, 1, 2, 0, 1, 0, 1, 0xfc, 3, 3},
		"rmr":                         append([]byte{0x62, 1, 0, 0, 0, 0, 1, 0x62, '$'}, make([]byte, 345)...),
		"rmr with the magic's length": append([]byte{0xf1, 1, 0, 0, 0, 0, 1, 0xf1, '$'}, make([]byte, 488)...),
		"zeroes":                      make([]byte, 4096),
		"half a preamble":             hello(kindRPC)[:5],
		"version 1":                   []byte(magic + "\x01\x03\x00"),
		"unknown version":             []byte(magic + "\x09\x03\x00"),
		"unknown kind":                []byte(magic + "\x02\x63\x00"),
		"rpc: record stalled":         withPreamble(kindRPC, rawFrame(-1, request))[:20],
		"rpc: empty record":           join(hello(kindRPC), make([]byte, recordHead)),
		"rpc: record over the limit":  join(hello(kindRPC), bytes.Repeat([]byte{0xff}, recordHead)),
		"rpc: corrupt":                corruptLast(withPreamble(kindRPC, rawFrame(-1, request))),
		"events: corrupt":             corruptLast(withPreamble(kindEvents, rawFrame(-1, []byte{byte(streamOpen), 0}))),
		"rpc: frame over the limit":   withPreamble(kindRPC, rawFrame(1<<31, nil)),
		"rpc: empty frame":            withPreamble(kindRPC, rawFrame(0, nil)),
		"rpc: frame of a byte":        withPreamble(kindRPC, rawFrame(-1, []byte{1})),
		"rpc: unknown type":           withPreamble(kindRPC, rawFrame(-1, make([]byte, 9))),
		"rpc: a server's frame":       withPreamble(kindRPC, rawFrame(-1, message{typ: msgReply}.head(nil))),
		"rpc: truncated name":         withPreamble(kindRPC, rawFrame(-1, request[:len(request)-1])),
		"rpc: length stalled":         withPreamble(kindRPC, []byte{0, 0}),
		"rpc: frame stalled":          withPreamble(kindRPC, rawFrame(16<<20, request)),
		"events: not opened":          hello(kindEvents),
		"events: begins with data":    withPreamble(kindEvents, rawFrame(-1, []byte{byte(streamData), 1})),
		"events: truncated name":      withPreamble(kindEvents, rawFrame(-1, []byte{byte(streamOpen), 9, 1})),
		"events: frame over limit":    withPreamble(kindEvents, rawFrame(-1, []byte{byte(streamOpen), 0}), rawFrame(17<<20, nil)),
		"events: opened twice":        withPreamble(kindEvents, rawFrame(-1, []byte{byte(streamOpen), 0}), rawFrame(-1, []byte{byte(streamOpen), 0})),
		"events: unknown type":        withPreamble(kindEvents, rawFrame(-1, []byte{byte(streamOpen), 0}), rawFrame(-1, []byte{77})),
		"events: frame stalled":       withPreamble(kindEvents, rawFrame(-1, []byte{byte(streamOpen), 0}), rawFrame(100, nil)),
	}
	for name, give := range tests {
		memnet.Run(t, name, func(t *testing.T) {
			server, caller := openPort(t, Config{}), openPort(t, Config{})
			server.Serve(echo)
			server.ServeStreams(discardFrames)
			if _, err := caller.Client().Call(t.Context(), server.Advertised(), "m", nil); err != nil {
				t.Fatal(err)
			}
			nc := dialRaw(t, server)
			if _, err := nc.Write(give); err != nil {
				t.Fatal(err)
			}
			if err := waitClosed(nc); err != nil {
				t.Fatalf("not closed: %v", err)
			}
			eventually(t, "counted", func() bool { return server.BadInput() == 1 })
			eventually(t, "only the caller is connected", func() bool { return server.Stats().Conns == 1 })
			if _, err := caller.Client().Call(within(t, 5*time.Second), server.Advertised(), "m", nil); err != nil {
				t.Errorf("call on another connection: %v", err)
			}
		})
	}
}

func TestSlowBytesAreClosedAfterTheHandshakeTimeout(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		server := openPort(t, Config{})
		nc := dialRaw(t, server)
		start := time.Now()
		var wg sync.WaitGroup
		wg.Go(func() { // one byte at a time never resets the clock
			for _, b := range hello(kindRPC) {
				if _, err := nc.Write([]byte{b}); err != nil {
					return
				}
				<-time.After(DefaultHandshakeTimeout / 3)
			}
		})
		if err := waitClosed(nc); err != nil {
			t.Errorf("not closed: %v", err)
		}
		wantElapsed(t, start, DefaultHandshakeTimeout)
		wg.Wait()
		eventually(t, "counted", func() bool { return server.BadInput() == 1 })
	})
}

func TestPortProbeIsNotCountedAsBadInput(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		server := openPort(t, Config{})
		for range 3 {
			_ = dialRaw(t, server).Close()
		}
		virtual.Wait()
		eventually(t, "all gone", func() bool { return server.Stats().Conns == 0 })
		if got := server.BadInput(); got != 0 {
			t.Errorf("got %d, want 0", got)
		}
	})
}

func TestMemoryStaysFlatUnderBadInput(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		server := openPort(t, Config{Options: Options{HandshakeTimeout: time.Minute, StallTimeout: time.Minute}})
		server.Serve(echo)
		claim := withPreamble(kindRPC, rawFrame(16<<20, message{typ: msgRequest, id: 1, name: "m"}.head(nil)))
		before := heap()
		conns := make([]net.Conn, 200)
		for i := range conns {
			conns[i] = dialRaw(t, server)
			if _, err := conns[i].Write(claim); err != nil {
				t.Fatal(err)
			}
		}
		virtual.Wait()
		eventually(t, "all are reading", func() bool { return server.Stats().Conns == len(conns) })
		if got := heap() - before; got > 40<<20 {
			t.Errorf("200 claims of 16 MiB take %d MiB, want under 40", got>>20)
		}
		for _, nc := range conns {
			_ = nc.Close()
		}
	})
}

func heap() int64 {
	runtime.GC()
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return int64(m.HeapAlloc)
}

func TestRepeatedBadInputIsLoggedOnce(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		var out syncbuf.Buffer
		server := openPort(t, Config{Log: hclog.New(&hclog.LoggerOptions{Output: &out})})
		var peer string
		for range 20 {
			nc := dialRaw(t, server)
			setDefault(&peer, nc.LocalAddr().String())
			if _, err := nc.Write([]byte("GET / HTTP/1.0\r\n\r\n")); err != nil {
				t.Fatal(err)
			}
			if err := waitClosed(nc); err != nil {
				t.Fatal(err)
			}
			eventually(t, "the first log line", func() bool { return out.String() != "" }) // logging follows the close
		}
		eventually(t, "all counted", func() bool { return server.BadInput() == 20 })
		got := out.String()
		if n := strings.Count(got, "\n"); n != 1 {
			t.Errorf("got %d lines, want 1:\n%s", n, got)
		}
		for _, want := range []string{"listener=--peer", server.Addr().String(), "peer=" + peer, "not floe's peer protocol"} {
			if !strings.Contains(got, want) {
				t.Errorf("no %q in:\n%s", want, got)
			}
		}
	})
}

func TestConnectionLimits(t *testing.T) {
	memnet.Run(t, "listener", func(t *testing.T) {
		var out syncbuf.Buffer
		server := openPort(t, Config{MaxConns: 2, Log: hclog.New(&hclog.LoggerOptions{Output: &out})})
		for range 2 {
			dialRaw(t, server)
		}
		eventually(t, "two open", func() bool { return server.Stats().Conns == 2 })
		if err := waitClosed(dialRaw(t, server)); err != nil {
			t.Errorf("third connection not closed: %v", err)
		}
		if got := server.Stats().RefusedConns; got != 1 {
			t.Errorf("got %d refused, want 1", got)
		}
		eventually(t, "a log line about the refusal", func() bool { return strings.Contains(out.String(), "connection refused") })
	})
	memnet.Run(t, "loopback is exempt from the per-client limit", func(t *testing.T) {
		server := openPort(t, Config{MaxConnsPerClient: 1})
		for range 5 {
			dialRaw(t, server)
		}
		eventually(t, "five open", func() bool { return server.Stats().Conns == 5 })
	})
}

func TestHandshakeErrorsNameTheCause(t *testing.T) {
	tests := map[string]struct {
		response []byte
		want     string
	}{
		"older version":   {[]byte(magic + "\x01\x03\x01"), "peer speaks wire version 1"},
		"newer version":   {[]byte(magic + "\x07\x03\x01"), "peer speaks wire version 7, this program 2"},
		"unknown kind":    {[]byte(magic + "\x01\x03\x02"), "does not know rpc"},
		"not served":      {[]byte(magic + "\x01\x03\x03"), "does not serve rpc"},
		"closed":          {nil, "closed by the peer before it answered"},
		"other protocol":  {[]byte("SSH-2.0-OpenSSH_9.2\r\n"), errNoPreamble.Error()},
		"HTTP":            {[]byte("HTTP/1.1 400 Bad Request\r\n"), "that is an HTTP port"},
		"cut answer":      {[]byte(magic), io.ErrUnexpectedEOF.Error()},
		"another's kind":  {[]byte(magic + "\x01\x01\x00"), "peer answered with"},
		"unknown verdict": {[]byte(magic + "\x01\x03\x63"), "status 99"},
	}
	for name, test := range tests {
		t.Run(name, func(t *testing.T) {
			ours, theirs := net.Pipe()
			var wg sync.WaitGroup
			wg.Go(func() {
				defer theirs.Close()
				_, _ = io.ReadFull(theirs, make([]byte, preambleSize))
				_, _ = theirs.Write(test.response)
			})
			err := greet(ours, kindRPC)
			if err == nil || !strings.Contains(err.Error(), test.want) {
				t.Errorf("got %v, want %q", err, test.want)
			}
			_ = ours.Close()
			wg.Wait()
		})
	}
}

// A connection is closed if neither Raft nor memberlist accepts it.
func TestUnacceptedRaftOrGossipConnectionIsClosed(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		server := openPort(t, Config{})
		for _, k := range []kind{kindRaft, kindGossip} {
			nc := dialRaw(t, server)
			if _, err := nc.Write(hello(k)); err != nil {
				t.Fatal(err)
			}
			if err := waitClosed(nc); err != nil {
				t.Errorf("%s: not closed: %v", k, err)
			}
		}
		eventually(t, "released", func() bool { return server.Stats().Conns == 0 })
	})
}

func TestShutdownClosesHalfOpenConnectionsAtOnce(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		server := openPort(t, Config{Options: Options{HandshakeTimeout: time.Hour}})
		nc := dialRaw(t, server)
		eventually(t, "accepted", func() bool { return server.Stats().Conns == 1 })
		if err := server.Shutdown(context.Background()); err != nil {
			t.Error(err)
		}
		if err := waitClosed(nc); err != nil {
			t.Errorf("not closed: %v", err)
		}
	})
}

func TestResponseAcceptsOnlyWithItsKindAndVersion(t *testing.T) {
	for p, accepts := range map[preamble]bool{
		{version: version, kind: kindRaft, status: statusOK}:     true,
		{version: version + 1, kind: kindRaft, status: statusOK}: false,
		{version: version, kind: kindRPC, status: statusOK}:      false,
	} {
		if err := p.refusal(kindRaft); (err == nil) != accepts {
			t.Errorf("%+v: %v", p, err)
		}
	}
}
