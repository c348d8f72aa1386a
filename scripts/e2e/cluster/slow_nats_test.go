package cluster

import (
	"context"
	"fmt"
	"net"
	"os"
	"regexp"
	"strconv"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"floe/scripts/floetest"
	"floe/scripts/floetest/needs"
	"floe/scripts/suite/lab"
)

// natsLink is two nodes in network namespaces, with a NATS publisher in the first namespace and a subscriber in the
// second.
type natsLink struct {
	*slowLab
	publisher *nats.Conn
	received  atomic.Int64
}

type hostDialer struct{ *lab.Node }

func (d hostDialer) Dial(network, address string) (net.Conn, error) {
	return d.Node.Dial(context.Background(), network, address)
}

func newNATSLink(t *testing.T) *natsLink {
	l := newLab(t, lab.Config{Nodes: 2, Binary: floetest.Binary(), Flags: []string{"--nats", ":4222"}})
	s := &natsLink{slowLab: &slowLab{Lab: l, t: t, near: l.Nodes[0], far: l.Nodes[1]}}
	s.must(s.near.Start(), s.far.Start())
	waitOutput(t, l, s.near, "members --json", `"voter": true`, 2)
	s.publisher = s.connect(s.near)
	var probed atomic.Bool
	sub, err := s.connect(s.far).Subscribe("T", func(m *nats.Msg) {
		probed.Store(true)
		if len(m.Data) > 0 {
			s.received.Add(1)
		}
	})
	s.must(err)
	s.must(sub.SetPendingLimits(-1, -1))
	waitUntil(t, "probe", func() bool { return s.publisher.Publish("T", nil) == nil && probed.Load() })
	return s
}

func (s *natsLink) connect(n *lab.Node) (conn *nats.Conn) {
	floetest.Eventually(s.t, floetest.Patience, func() (err error) {
		conn, err = nats.Connect(n.Host+":4222", nats.SetCustomDialer(hostDialer{n}), nats.NoReconnect())
		return err
	})
	s.t.Cleanup(conn.Close)
	return conn
}

func (s *natsLink) publish(count int) {
	for range count {
		s.must(s.publisher.Publish("T", make([]byte, 256)))
	}
	s.must(s.publisher.FlushTimeout(floetest.Patience))
}

// If the send window stayed at its minimum, these messages would not arrive before the test times out.
func TestNATSThroughputAdaptsToHigherLatency(t *testing.T) {
	needs.Heavy(t)
	t.Parallel()
	const count = 24_000
	s := newNATSLink(t)
	near, far, delay := []string{s.near.Name}, []string{s.far.Name}, lab.Quality{Delay: 100 * time.Millisecond}
	s.must(s.Spoil("to", near, far, delay), s.Spoil("from", far, near, delay))
	s.publish(count)
	floetest.Eventually(t, floetest.Patience, func() error {
		if got := s.received.Load(); got != count {
			return fmt.Errorf("%d of %d messages", got, count)
		}
		return nil
	})
}

func TestStopCountsEventsUndeliveredOverSlowLink(t *testing.T) {
	needs.Heavy(t)
	t.Parallel()
	const count, lastWrite = 20_000, 1500 // the node cannot know how much of its last write arrived
	s := newNATSLink(t)
	s.must(s.near.Shape("2mbit"))
	s.publish(count)
	s.publisher.Close()
	if exited, err := s.near.Stop(floetest.Patience); !exited || err != nil {
		t.Fatalf("Stop = %v, %v, want true, nil", exited, err)
	}
	log, err := os.ReadFile(s.near.Log())
	s.must(err)
	match := regexp.MustCompile(`stopped; (\d+) events were left`).FindSubmatch(log)
	if match == nil {
		t.Fatalf("no count in the log:\n%s", log)
	}
	left, _ := strconv.ParseInt(string(match[1]), 10, 64)
	if got := s.received.Load(); got == 0 || got+left > count+lastWrite || got+left < count-lastWrite {
		t.Errorf("%d of %d messages arrived, and the node counts %d as undelivered", got, count, left)
	}
}
