package nats

import (
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"floe/scripts/e2e/internal/harness"
	"floe/scripts/floetest"
)

const withWebSocket = "--nats-ws=:4223"

func dialWebSocket(scheme string, n *floetest.Node, options ...nats.Option) (*nats.Conn, error) {
	return nats.Connect(scheme+"://"+net.JoinHostPort(n.IP, "4223"), append([]nats.Option{
		nats.Timeout(floetest.Patience), nats.ReconnectWait(50 * time.Millisecond), nats.MaxReconnects(-1),
	}, options...)...)
}

// connectWebSocket returns a client once it knows that number of nodes.
func connectWebSocket(t *testing.T, scheme string, n *floetest.Node, nodes int, options ...nats.Option) natsClient {
	t.Helper()
	var conn *nats.Conn
	floetest.Eventually(t, floetest.Patience, func() (err error) {
		conn, err = dialWebSocket(scheme, n, options...)
		return err
	})
	t.Cleanup(conn.Close)

	floetest.Eventually(t, floetest.Patience, func() error {
		if known := conn.Servers(); len(known) != nodes {
			return fmt.Errorf("the client knows %q", known)
		}
		return nil
	})
	return natsClient{conn, t}
}

func TestWebSocketClientIsListedCountedAndLimited(t *testing.T) {
	t.Parallel()
	config := harness.TempFile(t, "nats-ws = ':4223'\nnats-ws-origins = ['https://a.example', 'HTTPS://B.example:443']\n")
	n := floetest.StartNode(t, "n1", "--config", config, "--nats-max-connections=1")
	n.Must("create", "news")
	from := func(origin string) nats.Option {
		return nats.WebSocketConnectionHeaders(map[string][]string{"Origin": {origin}})
	}
	if _, err := dialWebSocket("ws", n, from("https://c.example")); err == nil {
		t.Error("a page of another origin has connected")
	}
	n.WaitLog("--nats-ws-origins")

	client := connectWebSocket(t, "ws", n, 1, from("https://b.example"), nats.Name("page"))
	sub := client.sub("news")
	n.Must("pub", "news", "hello")
	sub.expect("hello")
	if _, err := dialWebSocket("ws", n); err == nil || !strings.Contains(err.Error(), "maximum connections") {
		t.Errorf("a client over the limit got %v", err)
	}

	for command, want := range map[string]string{"clients --protocol nats": "page", "status": "nats-ws", "trace topic news": "NATS"} {
		if out := n.Must(strings.Fields(command)...); !strings.Contains(out, want) {
			t.Errorf("floe %s lacks %q:\n%s", command, want, out)
		}
	}
	_, metrics := floetest.Get(n.HTTP(), "/metrics")
	for _, want := range []string{`floe_connections{listener="nats-ws"} 1`, `floe_bad_input_total{listener="nats-ws"} 1`} {
		if !strings.Contains(metrics, want) {
			t.Errorf("the metrics lack %s", want)
		}
	}
}

func TestWebSocketClientLeavesADrainedNodeForOneWithTheListener(t *testing.T) {
	t.Parallel()
	c := floetest.NewCluster(t, 3)
	for i, listener := range []string{withWebSocket, withNATS, withWebSocket} {
		c.Nodes[i].Start(listener, "--bootstrap-expect=3", "--join", c.Peers())
	}
	c.WaitVoters(3)
	client := connectWebSocket(t, "ws", c.Nodes[0], 2)
	sub := client.sub("news")

	c.Nodes[0].Must("drain")
	client.waitReconnected()
	large := strings.Repeat("0123456789", 90_000)
	client.pub("news", large)
	sub.expect(large)
	if got, want := client.ConnectedServerName(), c.Nodes[2].ID; got != want {
		t.Errorf("the client moved to %s, want %s", got, want)
	}
}

func TestWebSocketHasTLSAndTokensButAsksForNoCertificate(t *testing.T) {
	t.Parallel()
	n := floetest.NewNode(t, "n1", withWebSocket)
	dir := floetest.Certs(t, "demo", []string{"node", "--id", n.ID, "--host", n.IP}, []string{"client", "--name", "root", "--role", "cluster"})
	n.Start(floetest.WithCerts(dir, n.ID)...)
	var token string
	floetest.Eventually(t, floetest.Patience, func() error {
		out := n.Floe("token", "add", "root", "--role", "cluster",
			"--tls-ca", dir+"/ca.crt", "--tls-cert", dir+"/root.crt", "--tls-key", dir+"/root.key")
		if out.Exit != 0 {
			return errors.New(out.String())
		}
		token = strings.TrimSpace(out.Stdout)
		return nil
	})

	refusesCertificateRequests := nats.Secure(&tls.Config{
		GetClientCertificate: func(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
			t.Error("the node asked for a client certificate")
			return new(tls.Certificate), nil
		},
	})
	trusts := nats.RootCAs(dir + "/ca.crt")
	if _, err := dialWebSocket("wss", n, refusesCertificateRequests, trusts); !errors.Is(err, nats.ErrAuthorization) {
		t.Errorf("a client without a token got %v", err)
	}
	if _, err := dialWebSocket("ws", n, nats.Token(token)); err == nil {
		t.Error("a client without TLS has connected")
	}

	client := connectWebSocket(t, "wss", n, 1, trusts, nats.Token(token))
	sub, large := client.sub("news"), strings.Repeat("0123456789", 90_000)
	for _, text := range []string{"small", large} {
		client.pub("news", text)
		sub.expect(text)
	}

	n.Stop()
	n.Start(append(floetest.WithCerts(dir, n.ID), "--insecure=nats")...)
	connectWebSocket(t, "ws", n, 1, nats.Token(token)).flush()
}

func TestWebSocketClientsLearnNoAddressesWithAPublishedOne(t *testing.T) {
	t.Parallel()
	c := floetest.StartCluster(t, 2, withWebSocket, "--nats-published", floetest.NewIP(t))
	c.WaitSame()
	client := connectWebSocket(t, "ws", c.Nodes[0], 1)
	client.flush()
	if got := client.DiscoveredServers(); len(got) > 0 {
		t.Errorf("the client knows %q", got)
	}
}
