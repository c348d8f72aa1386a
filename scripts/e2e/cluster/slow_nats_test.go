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
	"floe/scripts/suite/lab"
)

// natsLine is two nodes in network namespaces, with a NATS publisher on the host of
// the first and a subscriber on that of the second.
type natsLine struct {
	*slowLab
	publisher *nats.Conn
	received  atomic.Int64
}

type hostDialer struct{ *lab.Node }

func (d hostDialer) Dial(network, address string) (net.Conn, error) {
	return d.Node.Dial(context.Background(), network, address)
}

func newNATSLine(t *testing.T) *natsLine {
	l := newLab(t, lab.Config{Nodes: 2, Binary: floetest.Binary(), Flags: []string{"--nats", ":4222"}})
	s := &natsLine{slowLab: &slowLab{Lab: l, t: t, near: l.Nodes[0], far: l.Nodes[1]}}
	s.must(s.near.Start(), s.far.Start())
	lists(t, l, s.near, "members --json", `"voter": true`, 2)
	s.publisher = s.connect(s.near)
	var probed atomic.Bool
	sub, err := s.connect(s.far).Subscribe("T", func(m *nats.Msg) {
		if probed.Store(true); len(m.Data) > 0 {
			s.received.Add(1)
		}
	})
	s.must(err)
	s.must(sub.SetPendingLimits(-1, -1))
	within(t, "probe", func() bool { return s.publisher.Publish("T", nil) == nil && probed.Load() })
	return s
}

func (s *natsLine) connect(n *lab.Node) (conn *nats.Conn) {
	floetest.Eventually(s.t, floetest.Patience, func() (err error) {
		conn, err = nats.Connect(n.Host+":4222", nats.SetCustomDialer(hostDialer{n}), nats.NoReconnect())
		return err
	})
	s.t.Cleanup(conn.Close)
	return conn
}

func (s *natsLine) publish(count int) {
	for range count {
		s.must(s.publisher.Publish("T", make([]byte, 256)))
	}
	s.must(s.publisher.FlushTimeout(floetest.Patience))
}

// At the smallest window, these messages would take longer than a test waits.
func TestNATSAfterThePathGotLonger(t *testing.T) {
	t.Parallel()
	const count = 24_000
	s := newNATSLine(t)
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

func TestStopCountsWhatASlowLineDidNotCarry(t *testing.T) {
	t.Parallel()
	const count, lastWrite = 20_000, 1500 // the node cannot know how much of its last write arrived
	s := newNATSLine(t)
	s.must(s.near.Shape("2mbit"))
	s.publish(count)
	s.publisher.Close()
	if exited, err := s.near.Stop(floetest.Patience); !exited || err != nil {
		t.Fatalf("exited: %v, %v", exited, err)
	}
	log, err := os.ReadFile(s.near.Log())
	s.must(err)
	said := regexp.MustCompile(`stopped; (\d+) events were left`).FindSubmatch(log)
	if said == nil {
		t.Fatalf("no count in the log:\n%s", log)
	}
	left, _ := strconv.ParseInt(string(said[1]), 10, 64)
	if got := s.received.Load(); got == 0 || got+left > count+lastWrite || got+left < count-lastWrite {
		t.Errorf("%d of %d messages arrived, and the node counts %d as undelivered", got, count, left)
	}
}
