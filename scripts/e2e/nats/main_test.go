// Package nats tests the NATS listener of the built binary with the Go, JavaScript and C clients, and compares it
// with nats-server. Start reading at core_test.go.
package nats

import (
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

func TestMain(m *testing.M) { harness.Main(m) }

const withNATS = "--nats=:4222"

func natsOf(n *floetest.Node) string { return net.JoinHostPort(n.IP, "4222") }

// natsClient is a nats.go connection whose helpers fail the test on an error.
type natsClient struct {
	*nats.Conn
	t testing.TB
}

func dialNATS(n *floetest.Node, options ...nats.Option) (*nats.Conn, error) {
	return nats.Connect(natsOf(n), append([]nats.Option{
		nats.Timeout(floetest.Patience), nats.ReconnectWait(50 * time.Millisecond), nats.MaxReconnects(-1),
		nats.ErrorHandler(func(*nats.Conn, *nats.Subscription, error) {}), // tests read LastError
	}, options...)...)
}

func connectNATS(t testing.TB, n *floetest.Node, options ...nats.Option) natsClient {
	t.Helper()
	conn, err := dialNATS(n, options...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(conn.Close)
	return natsClient{conn, t}
}

func (c natsClient) must(err error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatal(err)
	}
}

func (c natsClient) flush() {
	c.t.Helper()
	c.must(c.FlushTimeout(floetest.Patience))
}

// pub publishes a text with headers, each written as NAME=VALUE.
func (c natsClient) pub(subject, text string, headers ...string) {
	c.t.Helper()
	m := nats.NewMsg(subject)
	m.Data = []byte(text)
	for _, h := range headers {
		name, value, _ := strings.Cut(h, "=")
		m.Header.Add(name, value)
	}
	c.must(c.PublishMsg(m))
}

func (c natsClient) sub(subject string) natsSub {
	c.t.Helper()
	s, err := c.SubscribeSync(subject)
	c.must(err)
	c.flush()
	return natsSub{s, c.t}
}

func (c natsClient) waitReconnected() {
	c.t.Helper()
	floetest.Eventually(c.t, floetest.Patience, func() error {
		if c.Stats().Reconnects == 0 || !c.IsConnected() {
			return fmt.Errorf("the client is %v and knows %q", c.Status(), c.Servers())
		}
		return c.FlushTimeout(floetest.Patience)
	})
}

type natsSub struct {
	*nats.Subscription
	t testing.TB
}

func (s natsSub) next() *nats.Msg {
	s.t.Helper()
	m, err := s.NextMsg(floetest.Patience)
	if err != nil {
		s.t.Fatalf("subscription to %s: %v", s.Subject, err)
	}
	return m
}

// expect checks the payloads of the next messages and returns the last message.
func (s natsSub) expect(texts ...string) (m *nats.Msg) {
	s.t.Helper()
	for _, want := range texts {
		m = s.next()
		if string(m.Data) != want {
			s.t.Fatalf("subscription to %s: got %.80q on %s, want %.80q", s.Subject, m.Data, m.Subject, want)
		}
	}
	return m
}

// waitNATSMesh waits until every node advertises all nodes and can forward requests to each. A flush waits for other
// nodes only for a limited time, so tests must not depend on how fast the nodes first connect.
func waitNATSMesh(t testing.TB, nodes []*floetest.Node) {
	t.Helper()
	var clients []natsClient
	for _, n := range nodes {
		c := connectNATS(t, n, nats.NoReconnect())
		_, err := c.Subscribe("mesh."+n.ID, func(m *nats.Msg) { _ = m.Respond(nil) })
		c.must(err)
		clients = append(clients, c)
	}
	for _, c := range clients {
		for _, n := range nodes {
			floetest.Eventually(t, floetest.Patience, func() error {
				if len(c.Servers()) != len(nodes) {
					return errors.New("the client knows only " + strings.Join(c.Servers(), ", "))
				}
				_, err := c.Request("mesh."+n.ID, nil, 5*time.Second)
				return err
			})
		}
	}
}
