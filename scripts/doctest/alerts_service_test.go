package doctest_test

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"floe/cluster/wake"
	"floe/scripts/floetest"
)

// monitoredService is a monitored site with the service of durable.md: receipts, the group billing, and a worker at the
// first node whose token may only subscribe. All but HTTP uses TLS.
type monitoredService struct {
	*monitoredSite
	certs                  string
	shopToken, workerToken string
	sent                   atomic.Int64
	done                   sync.Map // the payloads that the worker has received
}

func startMonitoredService(t *testing.T, nodes int) *monitoredService {
	c := floetest.NewCluster(t, nodes, "--nats", ":4222", "--insecure=http")
	var signed [][]string
	for _, n := range c.Nodes {
		signed = append(signed, []string{"node", "--id", n.ID, "--host", n.IP})
	}
	certs := floetest.Certs(t, "demo", signed...)
	for _, n := range c.Nodes {
		n.Flags = slices.Concat(n.Flags, floetest.WithCerts(certs, n.ID))
		var bootstrap []string
		if nodes > 1 {
			bootstrap = []string{"--bootstrap-expect", fmt.Sprint(nodes), "--join", c.Peers()}
		}
		n.Start(bootstrap...)
	}
	c.WaitVoters(nodes)

	s := &monitoredService{monitoredSite: monitor(t, c), certs: certs}
	s.makeDurable("--receipts", "--yes")
	s.first.Must("group", "add", "orders", "billing", "--yes")
	s.shopToken = strings.TrimSpace(s.first.Must("token", "add", "shop", "--publish", "orders"))
	s.workerToken = strings.TrimSpace(s.first.Must("token", "add", "worker", "--role", "publish", "--subscribe", "orders"))
	s.WaitSame()
	_, err := s.connect(s.first, s.workerToken).QueueSubscribe("orders", "billing", func(m *nats.Msg) {
		s.done.Store(string(m.Data), true)
		_ = m.Ack() // the event is repeated if this fails
	})
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func (s *monitoredService) connect(at *floetest.Node, token string) *nats.Conn {
	conn, err := nats.Connect(at.IP+":4222", nats.Token(token), nats.RootCAs(filepath.Join(s.certs, "ca.crt")),
		nats.Timeout(floetest.Patience), nats.ErrorHandler(func(*nats.Conn, *nats.Subscription, error) {}))
	if err != nil {
		s.t.Fatal(err)
	}
	s.t.Cleanup(conn.Close)
	return conn
}

// shop connects a publisher. Each call of order publishes an event, and waits until the worker has it.
func (s *monitoredService) shop(at *floetest.Node) (order func() error) {
	js, err := jetstream.New(s.connect(at, s.shopToken))
	if err != nil {
		s.t.Fatal(err)
	}
	return func() error {
		ctx, cancel := context.WithTimeout(context.Background(), 2*time.Minute)
		defer cancel()
		text := fmt.Sprint("order-", s.sent.Add(1))
		_, err := js.Publish(ctx, "orders", []byte(text))
		if err != nil {
			return err
		}
		for wake.After(ctx, 100*time.Millisecond) {
			if _, arrived := s.done.Load(text); arrived {
				return nil
			}
		}
		return fmt.Errorf("the worker did not get %s", text)
	}
}

// repeat calls publish now and once a second, until stop is called or the test ends. Each call must return want.
func (s *monitoredService) repeat(publish func() error, want error) (stop func()) {
	call := func() {
		err := publish()
		if !errors.Is(err, want) {
			s.t.Errorf("publish: got %v, want %v", err, want)
		}
	}
	call()
	ctx, cancel := context.WithCancel(s.t.Context())
	var running sync.WaitGroup
	running.Go(func() {
		for wake.After(ctx, time.Second) {
			call()
		}
	})
	stop = func() {
		cancel()
		running.Wait()
	}
	s.t.Cleanup(stop)
	return stop
}

func (s *monitoredService) keepOrderingAtEachNode() {
	for _, n := range s.Nodes {
		s.repeat(s.shop(n), nil)
	}
}

func onlyGroupIsRemoved(t *testing.T) {
	s := startMonitoredService(t, 1)
	order := s.shop(s.first)
	s.first.Must("group", "remove", "orders", "billing", "--yes")
	stop := s.repeat(order, jetstream.ErrNoStreamResponse)
	s.awaitAlert(`alertname="FloePublishesRefused"`)
	problems := strings.Join(s.first.MustStatus().Problems, "\n")
	if !strings.Contains(problems, `"orders"`) || !strings.Contains(problems, "no durable receiver") {
		t.Errorf("the status lacks the topic or the reason: %q", problems)
	}
	stop()

	s.first.Must("group", "add", "orders", "billing")
	s.repeat(order, nil)
	s.awaitRecovery()
}

func publisherHasReadersToken(t *testing.T) {
	s := startMonitoredService(t, 1)
	conn := s.connect(s.first, strings.TrimSpace(s.first.Must("token", "add", "viewer", "--subscribe", "orders")))
	stop := s.repeat(func() error { return conn.Publish("orders", nil) }, nil)
	s.first.WaitLog("token:viewer permission=publish on=orders")
	s.first.WaitLog("it has the role read")
	s.awaitAlert(`alertname="FloePublishesDenied"`)
	stop()

	s.keepOrderingAtEachNode()
	s.awaitRecovery()
}

func nodeCertificateIsRenewed(t *testing.T) {
	s := startMonitoredService(t, 3)
	s.keepOrderingAtEachNode()
	n := s.Nodes[1]
	renewed := floetest.Floe(t, "cert", "node", "--dir", s.certs, "--id", n.ID, "--host", n.IP, "--force")
	if renewed.Exit != 0 {
		t.Fatal(renewed)
	}
	floetest.Eventually(t, floetest.Patience, func() error { // refused until the node has loaded its new files
		revoked := s.first.Floe("cert", "revoke", filepath.Join(s.certs, n.ID+".crt.1"))
		if revoked.Exit != 0 {
			return fmt.Errorf("%v", revoked)
		}
		return nil
	})
	s.first.WaitLog("event stream from another node lost")
	s.checkStaysQuiet()
}

// The same silence raises an alert beside a plain subscriber; see streamBetweenNodesTimesOut.
func nodeOfServiceFallsSilent(t *testing.T) {
	s := startMonitoredService(t, 3)
	s.keepOrderingAtEachNode()
	s.Nodes[2].Signal(syscall.SIGSTOP)
	s.first.WaitLog("event stream from another node lost")
	s.Nodes[2].Signal(syscall.SIGCONT)
	s.checkStaysQuiet()
}
