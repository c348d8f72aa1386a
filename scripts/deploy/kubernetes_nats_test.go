package deploy

import (
	"context"
	"fmt"
	"net"
	"os"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"floe/scripts/floetest"
)

// natsStream is a nats.go publisher and subscriber beside the test, which reconnect by themselves.
type natsStream struct {
	publisher, subscriber *nats.Conn
	// checked is the last message that a check has covered, and reconnects the clients' count at that time.
	checked    int
	reconnects uint64

	mu sync.Mutex
	// sent counts the messages, including refused ones.
	sent int
	// copies counts the arrivals of each payload.
	copies map[string]int
}

// podDialer resolves names as a pod does. Its value is the address of the cluster's name server.
type podDialer string

func (d podDialer) Dial(network, address string) (net.Conn, error) {
	host, port, err := net.SplitHostPort(address)
	if err != nil {
		return nil, err
	}
	if net.ParseIP(host) == nil {
		name, _, _ := strings.Cut(host, ".svc")
		host = name + ".svc.cluster.local."
	}
	dialNameServer := func(ctx context.Context, network, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, network, net.JoinHostPort(string(d), "53"))
	}
	dialer := net.Dialer{Timeout: nats.DefaultTimeout, Resolver: &net.Resolver{PreferGo: true, Dial: dialNameServer}}
	return dialer.Dial(network, net.JoinHostPort(host, port))
}

// connectNATS uses TLS if the namespace has certificates.
func (n *namespace) connectNATS() (conn *nats.Conn) {
	n.t.Helper()
	options := []nats.Option{nats.SkipHostLookup(), nats.SetCustomDialer(podDialer(n.network.dns)), nats.MaxReconnects(-1)}
	certs := n.dir + "/certs/"
	if _, err := os.Stat(certs); err == nil {
		options = append(options, nats.RootCAs(certs+"ca.crt"), nats.ClientCert(certs+"floe-4.crt", certs+"floe-4.key"))
	}

	eventually(n.t, func() (err error) {
		conn, err = nats.Connect("nats://floe."+n.name+":4222", options...)
		return err
	})
	n.t.Cleanup(conn.Close)
	return conn
}

// startNATS publishes until the test ends. It returns nil unless the cluster is local, as no other's pods can be reached.
func (n *namespace) startNATS() *natsStream {
	t := n.t
	t.Helper()
	if !n.local {
		return nil
	}
	const subject = "numbers"
	s := &natsStream{publisher: n.connectNATS(), subscriber: n.connectNATS(), copies: map[string]int{}}
	_, err := s.subscriber.Subscribe(subject, func(m *nats.Msg) {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.copies[string(m.Data)]++
	})
	must(t, err)
	must(t, s.subscriber.FlushTimeout(floetest.Patience))
	var sending sync.WaitGroup
	t.Cleanup(sending.Wait)
	sending.Go(func() {
		for tick := time.Tick(time.Second / eventsPerSecond); t.Context().Err() == nil; <-tick {
			s.mu.Lock()
			s.sent++
			payload := strconv.Itoa(s.sent)
			s.mu.Unlock()
			_ = s.publisher.Publish(subject, []byte(payload)) // the next check finds a refused message missing
		}
	})
	s.checked = s.awaitSteady(t, "start")
	return s
}

// awaitSteady waits until a second's worth of new messages has arrived without a gap, and returns the last of them.
func (s *natsStream) awaitSteady(t *testing.T, step string) (last int) {
	t.Helper()
	s.mu.Lock()
	before := s.sent
	s.mu.Unlock()
	eventually(t, func() error {
		s.mu.Lock()
		defer s.mu.Unlock()
		gap := before
		for last = before + 1; last <= s.sent; last++ {
			if s.copies[strconv.Itoa(last)] == 0 {
				gap = last
			}
			if last-gap == eventsPerSecond {
				return nil
			}
		}
		return fmt.Errorf("%s: NATS messages after number %d do not arrive steadily", step, before)
	})
	return last
}

// check waits for steady traffic. No message may arrive twice, and none may be lost unless a client had to reconnect.
func (s *natsStream) check(t *testing.T, step string) {
	t.Helper()
	if s == nil {
		return
	}
	last := s.awaitSteady(t, step)
	reconnects := s.publisher.Stats().Reconnects + s.subscriber.Stats().Reconnects
	s.mu.Lock()
	defer s.mu.Unlock()
	lost := 0
	for number := 1; number <= last; number++ {
		copies := s.copies[strconv.Itoa(number)]
		if copies > 1 {
			t.Fatalf("%s: NATS message %d arrived %d times", step, number, copies)
		}
		if copies == 0 && number > s.checked {
			lost++
		}
	}
	t.Logf("%s: %d NATS messages, %d lost, %d reconnects", step, last-s.checked, lost, reconnects-s.reconnects)
	if lost > 0 && reconnects == s.reconnects {
		t.Fatalf("%s: NATS messages were lost although both clients stayed connected", step)
	}
	s.checked = last
	s.reconnects = reconnects
}
