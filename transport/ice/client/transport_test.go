package client

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"math/big"
	"net"
	"strings"
	"testing"
	"time"

	"floe/scripts/floetest/memnet"
	"floe/transport/delivery"
	"floe/transport/ice/proto"
	"floe/transport/internal/websocket"
)

// wrapped is a listener that passes each accepted connection through wrap.
type wrapped struct {
	net.Listener
	wrap func(net.Conn) (net.Conn, error)
}

func (w wrapped) Accept() (net.Conn, error) {
	for {
		nc, err := w.Listener.Accept()
		if err != nil {
			return nil, err
		}
		if better, err := w.wrap(nc); err == nil {
			return better, nil
		}
		nc.Close()
	}
}

// acceptWebSocket is the server's side of the upgrade.
func acceptWebSocket(nc net.Conn) (net.Conn, error) {
	return websocket.Accept(nc, func(string) error { return nil })
}

// certificate returns a self-signed certificate for 127.0.0.1.
func certificate(t *testing.T) (tls.Certificate, *x509.CertPool) {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	template := &x509.Certificate{
		SerialNumber: big.NewInt(1), NotAfter: time.Now().Add(time.Hour), IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)},
		IsCA: true, BasicConstraintsValid: true,
	}
	der, err := x509.CreateCertificate(rand.Reader, template, template, &key.PublicKey, key)
	if err != nil {
		t.Fatal(err)
	}
	cert, err := x509.ParseCertificate(der)
	if err != nil {
		t.Fatal(err)
	}
	pool := x509.NewCertPool()
	pool.AddCert(cert)
	return tls.Certificate{Certificate: [][]byte{der}, PrivateKey: key}, pool
}

func TestDeliveryOverTLSAndWebSocket(t *testing.T) {
	cert, pool := certificate(t)
	secure := func(nc net.Conn) (net.Conn, error) {
		nc = tls.Server(nc, &tls.Config{Certificates: []tls.Certificate{cert}})
		return nc, nc.(*tls.Conn).Handshake()
	}
	tests := []struct {
		kind proto.EndpointType
		wrap func(net.Conn) (net.Conn, error)
	}{
		{proto.EndpointSSL, secure},
		{proto.EndpointWS, acceptWebSocket},
		{proto.EndpointWSS, func(nc net.Conn) (net.Conn, error) {
			nc, err := secure(nc)
			if err != nil {
				return nil, err
			}
			return acceptWebSocket(nc)
		}},
	}
	for _, test := range tests {
		deliver := func(t *testing.T) {
			l, err := memnet.For(t).Listen("tcp", "127.0.0.1:0")
			if err != nil {
				t.Fatal(err)
			}
			s := serve(t, wrapped{l, test.wrap})
			endpoint := s.endpoint()
			endpoint.Type, endpoint.Resource = test.kind, "/chat"
			st := newFixture(t, Config{TLS: func() *tls.Config { return &tls.Config{RootCAs: pool} }}, delivery.Config{})
			st.group.subscribe("s", proxyTo(proto.Twoway, endpoint))
			st.publish(names(100)...)
			st.publish(strings.Repeat("x", 100_000))
			eventually(t, "101 arrive", func() bool { return st.receiver().Delivered == 101 })
		}
		memnet.Run(t, fmt.Sprint(test.kind), deliver)
		t.Run(fmt.Sprint(test.kind, " on a socket"), deliver)
	}
}

func TestSSLEndpointFailsWithoutCertificates(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		s := newServer(t)
		endpoint := s.endpoint()
		endpoint.Type = proto.EndpointSSL
		_, err := newClient(t, Config{}).ping(t.Context(), endpoint)
		if err == nil || !strings.Contains(err.Error(), "no certificates configured") {
			t.Errorf("got %v", err)
		}
	})
}
