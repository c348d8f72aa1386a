package nats

import (
	"crypto/tls"
	"io"
	"strings"
	"testing"

	"github.com/hashicorp/go-hclog"

	"floe/scripts/floetest/memnet"
	"floe/scripts/floetest/syncbuf"
	"floe/scripts/floetest/virtual"
)

func TestBadInputIsCountedAndExplainedButAHealthCheckIsNot(t *testing.T) {
	sends := func(text string) func(*memnet.Conn) {
		return func(c *memnet.Conn) { io.WriteString(c, text) }
	}
	const upgrade = "GET / HTTP/1.1\r\nUpgrade: websocket\r\n\r\n"
	for name, tt := range map[string]struct {
		tls    *tls.Config
		client func(*memnet.Conn)
		reason string // in the log; empty if nothing may be counted
	}{
		"reset":             {client: (*memnet.Conn).Reset},
		"reset before TLS":  {tls: &tls.Config{}, client: (*memnet.Conn).Reset},
		"close before TLS":  {tls: &tls.Config{}, client: func(c *memnet.Conn) { c.Close() }},
		"plaintext for TLS": {tls: &tls.Config{}, client: sends("CONNECT {}\r\n"), reason: "does not look like a TLS handshake"},
		"unknown operation": {client: sends("GOT /\r\n"), reason: string(errOperation)},
		"WebSocket":         {client: sends(upgrade), reason: noWebSocket},
		"WebSocket for TLS": {tls: &tls.Config{}, client: sends(upgrade), reason: noWebSocket},
	} {
		memnet.Run(t, name, func(t *testing.T) {
			var log syncbuf.Buffer
			n := startWith(t, Config{TLS: tt.tls, Log: hclog.New(&hclog.LoggerOptions{Output: &log})})
			tt.client(n.dial().Conn.(*memnet.Conn))
			virtual.Wait()
			var want uint64
			if tt.reason != "" {
				want = 1
			}
			if got := n.server.Stats().BadInput; got != want || !strings.Contains(log.String(), tt.reason) {
				t.Errorf("counted %d and logged %q, want %d and %q", got, log.String(), want, tt.reason)
			}
		})
	}
}
