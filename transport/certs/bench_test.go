package certs_test

import (
	"context"
	"io"
	"net"
	"testing"
	"time"

	"floe/transport/certs"
	"floe/transport/wire"
)

// BenchmarkPeer measures the cost of mutual TLS on the peer port, for sequential 4 KiB calls and for new connections.
func BenchmarkPeer(b *testing.B) {
	w := newTestCA(b, "demo")
	n1, n2 := w.node("n1", time.Hour), w.node("n2", time.Hour)
	for _, c := range []struct {
		name   string
		n1, n2 *certs.Source
	}{{"plain", nil, nil}, {"tls", n1, n2}} {
		port := listen(b, optionsOf(c.n1), io.Discard)
		port.Serve(func(_ context.Context, _ net.Addr, _ string, body []byte) ([]byte, error) { return body, nil })
		body := make([]byte, 4<<10)
		call := func(b *testing.B, client *wire.Client) {
			if _, err := client.Call(b.Context(), port.Advertised(), "echo", body); err != nil {
				b.Fatal(err)
			}
		}
		b.Run("calls/"+c.name, func(b *testing.B) {
			client := wire.NewClient(optionsOf(c.n2))
			defer client.Close()
			b.ReportAllocs()
			for b.Loop() {
				call(b, client)
			}
		})
		b.Run("connections/"+c.name, func(b *testing.B) {
			b.ReportAllocs()
			for b.Loop() {
				client := wire.NewClient(optionsOf(c.n2))
				call(b, client)
				client.Close()
			}
		})
	}
}

func optionsOf(s *certs.Source) wire.Options {
	if s == nil {
		return wire.Options{}
	}
	return wire.Options{WrapDialled: s.Dialled, WrapAccepted: s.Accepted}
}
