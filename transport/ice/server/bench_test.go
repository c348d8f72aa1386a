package server

import (
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"testing"

	"bytes"

	"floe/transport/ice/proto"
)

// BenchmarkServerOneway measures the server's cost per event, with oneway events over loopback to a counting sink.
func BenchmarkServerOneway(b *testing.B) {
	for _, size := range []int{16, 256, 4096} {
		b.Run(fmt.Sprint(size), func(b *testing.B) { benchmarkOneway(b, Transport{}, size) })
	}
}

func benchmarkOneway(b *testing.B, tr Transport, size int) {
	h := start(b, Config{}, tr)
	p := validated(b, h.connect(b, tr))
	event := call(0, "sink", "tick", 0, func(dst []byte) []byte { return append(dst, make([]byte, size)...) })
	n := max(1, 60_000/len(event))
	batch := bytes.Repeat(event, n)
	b.ReportAllocs()
	b.SetBytes(int64(len(event)))
	b.ResetTimer()
	for left := b.N; left > 0; left -= n {
		p.send(batch[:min(left, n)*len(event)])
	}
	p.send(call(1, "sink", "last", 0, nil))
	p.wantReply(1)
	b.StopTimer()
	b.ReportMetric(float64(b.N)/b.Elapsed().Seconds(), "events/s")
	if got := h.objects.sink.events.Load(); got != int64(b.N)+1 {
		b.Errorf("%d events, want %d", got, b.N+1)
	}
}

func BenchmarkTwoway(b *testing.B) { benchmarkTwoway(b, Transport{}) }

// BenchmarkTLS compares tcp and ssl for 256-byte events, sequential calls and new connections.
func BenchmarkTLS(b *testing.B) {
	for _, tr := range []Transport{{Name: "tcp"}, {Name: "ssl", TLS: certificate(b)}} {
		b.Run("events/"+tr.Name, func(b *testing.B) { benchmarkOneway(b, tr, 256) })
		b.Run("calls/"+tr.Name, func(b *testing.B) { benchmarkTwoway(b, tr) })
		b.Run("connections/"+tr.Name, func(b *testing.B) { benchmarkConnect(b, tr) })
	}
}

func benchmarkConnect(b *testing.B, tr Transport) {
	h := start(b, Config{}, tr)
	first := make([]byte, proto.HeaderSize)
	for b.Loop() {
		conn := h.connect(b, tr)
		if _, err := io.ReadFull(conn, first); err != nil {
			b.Fatal(err)
		}
		conn.Close()
	}
	b.ReportMetric(float64(b.N)/b.Elapsed().Seconds(), "connections/s")
}

// connect opens a connection that skips TIME_WAIT when it is closed, so that ports do not run out.
func (h *harness) connect(b *testing.B, tr Transport) net.Conn {
	b.Helper()
	conn, err := net.Dial("tcp", h.addr)
	if err != nil {
		b.Fatal(err)
	}
	if err := conn.(*net.TCPConn).SetLinger(0); err != nil {
		b.Fatal(err)
	}
	if tr.TLS != nil {
		return tls.Client(conn, &tls.Config{InsecureSkipVerify: true})
	}
	return conn
}

func benchmarkTwoway(b *testing.B, tr Transport) {
	h := start(b, Config{}, tr)
	p := validated(b, h.connect(b, tr))
	ping := call(1, "typed", "ice_ping", 1, nil)
	b.ReportAllocs()
	for b.Loop() {
		p.send(ping)
		p.want(proto.MessageReply)
	}
}
