package relay_test

import (
	"encoding/binary"
	"io"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"

	"floe/scripts/floetest/frames"
	"floe/scripts/floetest/memnet"
	"floe/scripts/floetest/syncbuf"
	"floe/transport/rmr/relay"
)

// hello returns a 345-byte frame.
func hello(t testing.TB) []byte { return frame(t, text(7, "hello-world")) }

func bothLengths(t testing.TB, n uint32) []byte {
	b := frames.PatchRMR(hello(t), 0, n)
	binary.BigEndian.PutUint32(b[4:], n)
	return b
}

// unmarked returns a frame as RMR wrote it before 3.7.1, with one length and no '$'.
func unmarked(t testing.TB) []byte {
	b := frame(t, text(7, "hello-world"))
	clear(b[4:9])
	return b
}

// swapped returns a frame with both lengths in big endian, which makes the library wait for 1.5 GB.
func swapped(t testing.TB) []byte {
	b := frame(t, text(7, "hello-world"))
	copy(b[:4], b[4:8])
	return b
}

// A frame that would crash or hang the RMR library closes its own connection, is counted, and is not forwarded. A frame
// from an old RMR release, without a '$', is forwarded. One with a header under 280 bytes is not.
func TestHostileFrames(t *testing.T) {
	const plenAt, len0At, len2At, versionAt = 50 + 4, 50 + 196, 50 + 204, 50 + 8
	tests := []struct {
		name   string
		bytes  []byte
		passes bool
	}{
		{"header length near 2^32", frames.PatchRMR(hello(t), len0At, 0xffffffff-100), false},
		{"header length under 280", frames.PatchRMR(hello(t), len0At, 200), false},
		{"frame of 2 GiB", bothLengths(t, 0x7fffffff), false},
		{"frame over the limit", bothLengths(t, 1<<20+1), false},
		{"frame of no length", bothLengths(t, 0), false},
		{"negative frame length", bothLengths(t, 0xffffff00), false},
		{"payload longer than the frame", frames.PatchRMR(hello(t), plenAt, 1000), false},
		{"negative payload", frames.PatchRMR(hello(t), plenAt, 0xfffffff0), false},
		{"HTTP request", []byte("GET / HTTP/1.1\r\nHost: x\r\n\r\n"), false},
		{"old framing without a mark", unmarked(t), true},
		{"length in big endian", swapped(t), true},
		{"no data 1", frames.PatchRMR(hello(t), len2At, 0), true},
		{"unknown version", frames.PatchRMR(hello(t), versionAt, 99), true},
	}
	to := rawApp(t)
	n := start(t, relay.Config{Limit: 1 << 20})
	n.load(t, "mse | 7 | -1 | "+to.name)
	bad := uint64(0)
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			nc := dial(t, n.rmr)
			write(t, nc, tt.bytes)
			if tt.passes {
				got := to.next(t)
				if length := binary.LittleEndian.Uint32(got); int(length) != len(got) || len(got) != len(tt.bytes) {
					t.Errorf("length %d of %d bytes", length, len(got))
				}
			} else {
				bad++
				frames.ExpectClosed(t, nc)
			}
			if err := n.Send(new(text(7, "still there"))); err != nil {
				t.Fatal(err)
			}
			if m := parse(t, to.next(t)); string(m.Payload) != "still there" {
				t.Errorf("payload = %q, want the next message", m.Payload)
			}
			eventually(t, "the bad input is counted", func() bool { return listener(n).BadInput == bad })
		})
	}
}

// A connection that stalls within a frame is closed. One that is idle between frames stays open, and so does one that
// sends slowly but completes each frame in time.
func TestStalledFrames(t *testing.T) { memnet.Test(t, testStalledFrames) }

func testStalledFrames(t *testing.T) {
	to := rawApp(t)
	n := start(t, relay.Config{})
	n.load(t, "mse | 7 | -1 | "+to.name)
	whole := frame(t, text(7, "hello"))
	silent, stalled, busy := dial(t, n.rmr), dial(t, n.rmr), dial(t, n.rmr)
	write(t, silent, whole)
	to.next(t)
	write(t, stalled, whole[:100])
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		began := time.Now()
		frames.ExpectClosed(t, stalled)
		if took := time.Since(began); took < 30*time.Second || took > 31*time.Second {
			t.Errorf("the stalled connection was closed after %v, want 30s", took)
		}
	}()
	// Every write ends in the middle of a frame.
	rest := whole
	for done := false; !done; {
		write(t, busy, append(append([]byte(nil), rest...), whole[:50]...))
		rest = whole[50:]
		to.next(t)
		select {
		case <-ended:
			done = true
		case <-time.After(time.Second):
		}
	}
	write(t, busy, rest)
	to.next(t)
	write(t, silent, whole)
	to.next(t)
	eventually(t, "the stalled one alone is counted", func() bool { got := listener(n); return got.BadInput == 1 && got.Connections == 2 })
}

func TestTooManyConnections(t *testing.T) { memnet.Test(t, testTooManyConnections) }

func testTooManyConnections(t *testing.T) {
	to := rawApp(t)
	n := start(t, relay.Config{Conns: 2, PerAddress: 1})
	n.load(t, "mse | 7 | -1 | "+to.name)
	first, second := dial(t, n.rmr), dial(t, n.rmr) // loopback addresses are exempt from PerAddress
	for _, nc := range []net.Conn{first, second} {
		write(t, nc, frame(t, text(7, "")))
		to.next(t)
	}
	if _, err := dial(t, n.rmr).Read(make([]byte, 1)); err != io.EOF {
		t.Errorf("third: %v, want EOF", err)
	}
	first.Close()
	eventually(t, "the first connection is released", func() bool { return listener(n).Connections == 1 })
	write(t, dial(t, n.rmr), frame(t, text(7, "")))
	to.next(t)
	eventually(t, "all are counted", func() bool { got := listener(n); return got.Refused == 1 && got.Received == 3 })
}

// Table data sent to the relay does not change the routes. It is logged once for each sending address.
func TestTableDataFromPeersIsIgnored(t *testing.T) { memnet.Test(t, testTableDataFromPeersIsIgnored) }

func testTableDataFromPeersIsIgnored(t *testing.T) {
	log := &syncbuf.Buffer{}
	n := start(t, relay.Config{Log: hclog.New(&hclog.LoggerOptions{Output: log})})
	before := n.group.View().Index
	peers := []string{"127.0.0.1", "127.0.0.2", "127.0.0.3"}
	for _, peer := range peers {
		nc := dialFrom(t, peer, n.rmr)
		for _, name := range []string{"table-push-ok", "delta-push-ok", "meid-push-ok", "table-request"} {
			write(t, nc, vectors(t, name)[0])
		}
	}
	eventually(t, "all are refused", func() bool { s := n.Stats(); return s.Tables == 9 && s.Total.Dropped[relay.NoEntry] == 12 })
	if n.group.View().Index != before {
		t.Error("table data changed the replicated state")
	}
	for _, peer := range peers {
		if logged := log.String(); strings.Count(logged, "table data from a peer, ignored: peer="+peer+":") != 1 {
			t.Errorf("%s: unexpected log:\n%s", peer, logged)
		}
	}
}
