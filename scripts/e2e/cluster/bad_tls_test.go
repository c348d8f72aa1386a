package cluster

import (
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"floe/scripts/floetest"
	"floe/transport/certs"
)

// badHandshakes holds invalid or incomplete TLS handshakes.
var badHandshakes = map[string]string{
	"garbage": garbage, "zeros": strings.Repeat("\x00", 64), "http": "GET / HTTP/1.1\r\nHost: x\r\n\r\n", "an Ice client": icePingRequest(), "a floe node": "\xf1FLOE\x02\x01\x00",
	"half a hello": "\x16\x03\x01\x02\x00\x01\x00\x01\xfc\x03\x03", "one byte": "\x16", "a long record": "\x16\x03\x01\xff\xff" + garbage, "an alert": "\x15\x03\x01\x00\x02\x02\x00", "malformed hello": "\x16\x03\x01\x00\x40\x01\x00\x00\x3c" + garbage[:60],
}

// upgrade is the HTTP request that opens an Ice WebSocket connection.
const upgrade = "GET / HTTP/1.1\r\nHost: x\r\nUpgrade: websocket\r\nConnection: Upgrade\r\nSec-WebSocket-Protocol: ice.zeroc.com\r\nSec-WebSocket-Version: 13\r\nSec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\n\r\n"

// webSocketFrame wraps data in a binary WebSocket frame with a zero mask.
func webSocketFrame(data string) string {
	return "\x82\xfe" + string([]byte{byte(len(data) >> 8), byte(len(data))}) + "\x00\x00\x00\x00" + data
}

// badWebSockets holds invalid or incomplete input for Ice over WebSocket.
var badWebSockets = map[string]string{
	"garbage": garbage, "zeros": strings.Repeat("\x00", 64), "an Ice client": icePingRequest(), "a floe node": "\xf1FLOE\x02\x01\x00\r\n\r\n", "a page": "GET / HTTP/1.1\r\nHost: x\r\n\r\n",
	"half an upgrade": upgrade[:80], "a long header": "GET / HTTP/1.1\r\nX: " + strings.Repeat("x", 1<<20), "a frame without a mask": upgrade + "\x82\x05hello", "text": upgrade + "\x81\x85\x00\x00\x00\x00hello",
	"reserved bits": upgrade + "\xf2\x85\x00\x00\x00\x00hello", "a frame of 2^63": upgrade + "\x82\xff\xff\xff\xff\xff\xff\xff\xff\xff\x00\x00\x00\x00", "half a frame": upgrade + webSocketFrame(icePingRequest())[:20],
	"a long ping": upgrade + "\x89\xfe\x01\x00\x00\x00\x00\x00" + garbage[:256], "garbage in a frame": upgrade + webSocketFrame(garbage[:1000]), "a frame of size 13": upgrade + webSocketFrame(iceHeader(0, 13)),
}

// The TLS, WebSocket and metrics ports get invalid input, both before the TLS handshake and after it from a client with
// a valid certificate. The node closes each connection, keeps serving, and logs no panic.
func TestBadBytesOnEverySecuredPort(t *testing.T) {
	t.Parallel()
	dir := floetest.Certs(t, "demo", []string{"node", "--id", "n1"}, []string{"client", "--name", "root", "--role", "cluster"})
	n := floetest.NewNode(t, "n1", append(floetest.WithCerts(dir, "n1"), "--ice-ssl", ":10001", "--ice-ws", ":10002", "--ice-wss", ":10003", "--metrics", ":7481", "--ice-read-timeout", "5s")...)
	n.Start()
	at := func(port string) string { return net.JoinHostPort(n.IP, port) }
	waitReadyAt(t, at("7481"))
	files := certs.Files{Cert: filepath.Join(dir, "root.crt"), Key: filepath.Join(dir, "root.key"), CA: filepath.Join(dir, "ca.crt")}
	with := []string{"--tls-ca", files.CA, "--tls-cert", files.Cert, "--tls-key", files.Key}
	n.Must(append([]string{"create", "T"}, with...)...)
	root, err := tls.LoadX509KeyPair(files.Cert, files.Key)
	if err != nil {
		t.Fatal(err)
	}
	own, err := tls.LoadX509KeyPair(filepath.Join(dir, "n1.crt"), filepath.Join(dir, "n1.key"))
	if err != nil {
		t.Fatal(err)
	}
	// A TLS handshake is also invalid input on a port that expects a WebSocket upgrade.
	inside := func(cases map[string]string) map[string]string {
		cases = maps.Clone(cases)
		cases["tls"] = "\x16\x03\x01\x02\x00\x01\x00\x01\xfc\x03\x03"
		return cases
	}

	var all sync.WaitGroup
	problems := make(chan string, 400)
	send := func(where string, cases map[string]string, dial func() (net.Conn, error)) {
		for name, bytes := range cases {
			all.Go(func() {
				conn, err := dial()
				if err == nil {
					err = expectClose(conn, bytes)
				}
				if err != nil {
					problems <- fmt.Sprintf("%s, %s: %v", where, name, err)
				}
			})
		}
	}
	plain := func(address string) func() (net.Conn, error) {
		return func() (net.Conn, error) { return net.DialTimeout("tcp", address, floetest.Patience) }
	}
	secure := func(address string, who tls.Certificate) func() (net.Conn, error) {
		config := &tls.Config{InsecureSkipVerify: true, Certificates: []tls.Certificate{who}}
		return func() (net.Conn, error) {
			return tls.DialWithDialer(&net.Dialer{Timeout: floetest.Patience}, "tcp", address, config)
		}
	}
	for _, address := range []string{n.Peer(), n.HTTP(), at("10001"), at("10003")} {
		send(address+" before the handshake", badHandshakes, plain(address))
	}
	send("--ice-ws", inside(badWebSockets), plain(at("10002")))
	send("--metrics", badInput["http"], plain(at("7481")))
	send("--peer", badInput["peer"], secure(n.Peer(), own))
	send("--http", badInput["http"], secure(n.HTTP(), root))
	send("--ice-ssl", badInput["ice"], secure(at("10001"), root))
	send("--ice-wss", inside(badWebSockets), secure(at("10003"), root))
	all.Wait()
	close(problems)
	for p := range problems {
		t.Error(p)
	}

	if got := topicNames(t, n, with...); len(got) != 1 || got[0] != "T" {
		t.Errorf("topics = %v, want T", got)
	}
	code, metrics := floetest.Get(at("7481"), "/metrics")
	for _, listener := range []string{"peer", "http", "ssl", "ws", "wss"} {
		if !strings.Contains(metrics, fmt.Sprintf("floe_bad_input_total{listener=%q} ", listener)) || strings.Contains(metrics, fmt.Sprintf("floe_bad_input_total{listener=%q} 0\n", listener)) {
			t.Errorf("no bad input counted on %s (%d)", listener, code)
		}
	}
	for line := range strings.Lines(n.Log()) {
		if len(line) > 1000 {
			t.Errorf("a line of %d bytes: %.200s", len(line), line)
		}
	}
	if log := n.Log(); strings.Contains(log, "panic") || strings.Contains(log, "goroutine ") || strings.Count(log, "\n") > 100 {
		t.Errorf("a panic, or a flood of lines: %s", n.Tail())
	}
}

// expectClose sends bytes and waits for the server to close the connection. On an idle machine that takes at most 5 s.
func expectClose(conn net.Conn, bytes string) error {
	defer conn.Close()
	if err := conn.SetDeadline(time.Now().Add(40 * time.Second)); err != nil {
		return err
	}
	_, _ = io.WriteString(conn, bytes) // the server may close before everything is written
	if _, err := io.Copy(io.Discard, conn); errors.Is(err, os.ErrDeadlineExceeded) {
		return errors.New("still open after 40 s")
	}
	return nil
}
