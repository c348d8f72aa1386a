package wire

import (
	"bytes"
	"crypto/ed25519"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"io"
	"math/big"
	"net"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"

	"floe/scripts/floetest/memnet"
)

// overTLS returns options that use TLS, with the same certificate on both sides.
func overTLS(t *testing.T) Options {
	t.Helper()
	public, private, err := ed25519.GenerateKey(nil)
	if err != nil {
		t.Fatal(err)
	}
	template := &x509.Certificate{
		SerialNumber: big.NewInt(1),
		NotAfter:     time.Now().Add(time.Hour),
		IPAddresses:  []net.IP{net.IPv4(127, 0, 0, 1)},
	}
	der, err := x509.CreateCertificate(nil, template, template, public, private)
	if err != nil {
		t.Fatal(err)
	}
	root, err := x509.ParseCertificate(der)
	if err != nil {
		t.Fatal(err)
	}
	pool := x509.NewCertPool()
	pool.AddCert(root)
	certs := []tls.Certificate{{Certificate: [][]byte{der}, PrivateKey: private}}
	return Options{
		WrapAccepted: func(nc net.Conn) net.Conn {
			return tls.Server(nc, &tls.Config{Certificates: certs, ClientCAs: pool, ClientAuth: tls.RequireAnyClientCert})
		},
		WrapDialled: func(nc net.Conn, address string) net.Conn {
			host, _, _ := net.SplitHostPort(address)
			return tls.Client(nc, &tls.Config{Certificates: certs, RootCAs: pool, ServerName: host})
		},
	}
}

func TestCallsAndStreamsOverTLS(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		opts := overTLS(t)
		server, caller := openPort(t, Config{Options: opts}), openPort(t, Config{Options: opts})
		server.Serve(echo)
		server.ServeStreams(discardFrames)
		want := bytes.Repeat([]byte("x"), 1<<20)
		got, err := caller.Client().Call(within(t, 5*time.Second), server.Advertised(), "m", want)
		if err != nil || !bytes.Equal(got, want) {
			t.Errorf("got %d bytes, %v, want %d", len(got), err, len(want))
		}
		s := openStream(t, caller.Client(), server)
		if err := s.WriteFrame(want); err != nil {
			t.Error(err)
		}
		if err := s.Close(); err != nil {
			t.Error(err)
		}
	})
}

func TestClosingATLSConnectionDoesNotWaitForThePeer(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		opts := overTLS(t)
		near, far := net.Pipe() // a write blocks until it is read
		defer far.Close()
		peer := opts.WrapDialled(far, "127.0.0.1:1")
		go peer.Write([]byte("x"))
		accepted := opts.WrapAccepted(near).(*tls.Conn)
		go peer.Read(make([]byte, 1)) // takes the session ticket, and then one byte
		if _, err := accepted.Read(make([]byte, 1)); err != nil {
			t.Fatal(err)
		}
		if _, err := accepted.Write([]byte("y")); err != nil {
			t.Fatal(err)
		}
		c, _ := new(connSet).add(accepted, nil)

		start := time.Now()
		err := c.Close()

		wantElapsed(t, start, 0)
		if _, readErr := peer.Read(make([]byte, 1)); err != nil || readErr != io.EOF {
			t.Errorf("Close returned %v, and the peer read %v, want EOF", err, readErr)
		}
	})
}

// If the peer closes without responding, the error suggests causes that depend on whether this side uses TLS.
func TestTLSMismatchErrorSuggestsCause(t *testing.T) {
	secure := overTLS(t)
	closes := func(nc net.Conn) net.Conn { _ = nc.Close(); return nc }
	untrusted := func(nc net.Conn) net.Conn { // closes after the TLS handshake
		server := secure.WrapAccepted(nc).(*tls.Conn)
		_ = server.Handshake()
		_ = nc.Close()
		return server
	}
	for _, c := range []struct {
		name           string
		server, caller Options
		want           string
	}{
		{"plain at TLS", secure, Options{}, "closed by the peer before it answered: perhaps it speaks TLS, and this side was started without --tls-ca, --tls-cert and --tls-key; or it is at its connection limit"},
		{"TLS at plain", Options{}, secure, "closed by the peer before it answered: perhaps it speaks no TLS, as it was started without --tls-ca, --tls-cert and --tls-key, and this side with them; or"},
		{"plain, closed", Options{WrapAccepted: closes}, Options{}, "perhaps it speaks TLS"},
		{"TLS, closed", Options{WrapAccepted: closes}, secure, "perhaps it speaks no TLS"},
		{"TLS, closed after it", Options{WrapAccepted: untrusted}, secure, "closed by the peer before it answered: perhaps it rejects this side's certificate; or"},
	} {
		t.Run(c.name, func(t *testing.T) {
			var log bytes.Buffer
			server := openPort(t, Config{Options: c.server, Log: hclog.New(&hclog.LoggerOptions{Output: &log})})
			server.Serve(echo)
			client := newClient(t, c.caller)
			defer client.Close()
			_, err := client.Call(within(t, time.Minute), server.Advertised(), "m", nil)
			var unwelcome *UnwelcomeError
			if !errors.As(err, &unwelcome) || !unwelcome.Answers() || !strings.Contains(err.Error(), c.want) {
				t.Errorf("got %v, want one that says %q", err, c.want)
			}
			if c.name == "TLS at plain" {
				eventually(t, "counted", func() bool { return server.BadInput() == 1 })
			}
			shutdown(t, server)
			if c.name == "TLS at plain" && !strings.Contains(log.String(), "it looks like TLS") {
				t.Errorf("the log of the plain side: %s", log.String())
			}
		})
	}
}

func TestPlainCallToTLSPortIsNotSent(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		server, caller := openPort(t, Config{Options: overTLS(t)}), openPort(t, Config{})
		server.Serve(echo)
		_, err := caller.Client().Call(within(t, 5*time.Second), server.Advertised(), "m", nil)
		if got, want := outcomeOf(err), "not sent"; got != want {
			t.Errorf("got %s (%v), want %s", got, err, want)
		}
		silent := dialRaw(t, server)
		if err := waitClosed(silent); err != nil {
			t.Errorf("silent connection not closed: %v", err)
		}
		eventually(t, "both counted", func() bool { return server.BadInput() >= 2 })
	})
}

// interruptedConn fails one write, as a deadline does.
type interruptedConn struct {
	net.Conn
	failNext bool
}

func (c *interruptedConn) Write(b []byte) (int, error) {
	if c.failNext {
		c.failNext = false
		return 0, os.ErrDeadlineExceeded
	}
	return c.Conn.Write(b)
}

func TestAbortedGreetingDoesNotLookLikeCorruption(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		secure := overTLS(t)
		l := memnet.Listen(t)
		seen := make(chan error)
		go func() {
			nc, err := l.Accept()
			if err == nil {
				defer nc.Close()
				_, err = secure.WrapAccepted(nc).Read(make([]byte, 1))
			}
			seen <- err
		}()

		c := NewClient(Options{dial: memnet.Of(t).DialContext, WrapDialled: func(nc net.Conn, address string) net.Conn {
			raw := &interruptedConn{Conn: nc}
			conn := secure.WrapDialled(raw, address).(*tls.Conn)
			if err := conn.Handshake(); err != nil {
				t.Error(err)
			}
			raw.failNext = true
			return conn
		}})
		defer c.Close()
		_, err := c.connect(t.Context(), l.Addr().String(), kindRPC, time.Second)
		if got := <-seen; err == nil || strings.Contains(got.Error(), "bad record MAC") {
			t.Errorf("the dial returned %v, and the peer read %v", err, got)
		}
	})
}
