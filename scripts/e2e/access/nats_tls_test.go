package access

import (
	"crypto/tls"
	"net"
	"testing"

	"github.com/nats-io/nats.go"

	"floe/scripts/floetest"
)

func TestOnlyNATSAcceptsTLS12AndOnlyWithModernCiphers(t *testing.T) {
	s := startSecureSite(t)
	config := s.tls(s.root)
	config.MinVersion = tls.VersionTLS12
	config.MaxVersion = tls.VersionTLS12
	c := connectNATS(t, s.Node, s.root, config)
	sub := c.subscribe("a", "")
	c.publish("a")
	wantText(t, "the subject", c.next(sub).Subject, "a")

	if conn, err := tls.Dial("tcp", s.HTTP(), config); err == nil {
		conn.Close()
		t.Error("the HTTP port accepts TLS 1.2")
	}
	weak := config.Clone()
	weak.CipherSuites = []uint16{tls.TLS_ECDHE_ECDSA_WITH_AES_128_CBC_SHA}
	conn, err := nats.Connect(net.JoinHostPort(s.IP, "4222"), nats.Secure(weak), nats.Timeout(floetest.Patience))
	if err == nil {
		conn.Close()
		t.Fatal("the NATS port accepts a CBC cipher")
	}
	wantPart(t, "the error", err.Error(), "handshake failure")
}
