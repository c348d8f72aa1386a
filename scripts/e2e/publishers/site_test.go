package publishers

import (
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"

	"github.com/nats-io/nats.go"

	"floe/scripts/floetest"
	"floe/scripts/floetest/linux"
	"floe/scripts/floetest/needs"
)

// enough is the number of events that show that a publisher works.
const enough = 5

// settings are what a test changes of the defaults.
type settings struct {
	nats       []nats.Option
	ice        []string
	smallDisks bool
	mayRepeat  bool // an event may arrive with two ids

	publishesOnlyFirst bool // Ice proxies have only the endpoint of n1
}

// site is three nodes. Each kind of publisher has a durable topic with a queue group.
type site struct {
	*floetest.Cluster
	settings
	t     *testing.T
	first *floetest.Node
}

func startSite(t *testing.T, with settings) *site {
	s := &site{Cluster: floetest.NewCluster(t, 3, "--nats=:4222"), settings: with, t: t}
	s.first = s.Nodes[0]
	for _, n := range s.Nodes {
		if s.smallDisks {
			needs.Root(t, "a small file system")
			s.must(os.MkdirAll(n.Dir, 0o700))
			s.must(linux.MountTmpfs(n.Dir, "size=32m"))
			t.Cleanup(func() { s.must(linux.Detach(n.Dir)) })
		}
		if s.publishesOnlyFirst {
			n.Flags = append(n.Flags, "--ice-published", s.first.Ice())
		}
		n.Start("--join", s.Peers(), "--bootstrap-expect=3")
	}
	s.WaitVoters(3)
	s.first.Must("policy", "set", "*", "--durable", "--receipts", "--yes")
	for _, kind := range kinds {
		s.first.Must("create", kind.topic)
		s.first.Must("group", "add", kind.topic, "workers")
	}
	s.WaitSame()
	return s
}

func (s *site) must(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

func (s *site) fillDisk(n *floetest.Node) {
	if err := os.WriteFile(filepath.Join(n.Dir, "filler"), make([]byte, 32<<20), 0o600); !errors.Is(err, syscall.ENOSPC) {
		s.t.Fatal("the disk is not full: ", err)
	}
}

func (s *site) connect(n *floetest.Node, options ...nats.Option) *nats.Conn {
	quiet := nats.ErrorHandler(func(*nats.Conn, *nats.Subscription, error) {})
	conn, err := nats.Connect(net.JoinHostPort(n.IP, "4222"), append(options, quiet, nats.Timeout(floetest.Patience/4))...)
	s.must(err)
	s.t.Cleanup(conn.Close)
	return conn
}

// worker takes the events of all topics.
type worker struct {
	t   *testing.T
	mu  sync.Mutex
	ids map[string]map[int]string // by topic and number
}

func (s *site) startWorker(n *floetest.Node) *worker {
	w := &worker{t: s.t, ids: map[string]map[int]string{}}
	for _, kind := range kinds {
		w.ids[kind.topic] = map[int]string{}
	}
	_, err := s.connect(n).QueueSubscribe("*", "workers", func(m *nats.Msg) {
		number, _ := strconv.Atoi(string(m.Data))
		if m.Subject == "ice" {
			number = int(binary.LittleEndian.Uint32(m.Data[8:]))
		}
		id := m.Header.Get("floe.id")
		w.mu.Lock()
		defer w.mu.Unlock()
		if earlier, ok := w.ids[m.Subject][number]; ok && earlier != id && !s.mayRepeat {
			w.t.Errorf("event %d of %s was published twice", number, m.Subject)
		}
		w.ids[m.Subject][number] = id
		_ = m.Ack() // otherwise the event is repeated
	})
	s.must(err)
	return w
}

// await waits until a publisher's events pass a check.
func (w *worker) await(p *publisher, check func(ids map[int]string) error) {
	w.t.Helper()
	floetest.Eventually(w.t, 2*floetest.Patience, func() error {
		w.mu.Lock()
		defer w.mu.Unlock()
		if err := check(w.ids[p.topic]); err != nil {
			_, failures := p.results()
			return fmt.Errorf("%s: %w; its last failures are %q", p.topic, err, failures[max(0, len(failures)-3):])
		}
		return nil
	})
}

// originOf returns the part of an event's id that names the process that accepted it.
func originOf(id string) string { return id[:strings.LastIndexByte(id, '-')] }

// awaitOneOrigin waits until all publishers have begun at the same node, and returns that origin.
func (w *worker) awaitOneOrigin(all []*publisher) (origin string) {
	for _, p := range all {
		w.await(p, func(ids map[int]string) error {
			for _, id := range ids {
				if len(ids) >= enough && (origin == "" || origin == originOf(id)) {
					origin = originOf(id)
					return nil
				}
			}
			return fmt.Errorf("want events from %q, got %v", origin, ids)
		})
	}
	return origin
}

func (w *worker) awaitOtherOrigin(p *publisher, first string) {
	w.await(p, func(ids map[int]string) error {
		moved := 0
		for _, id := range ids {
			if originOf(id) != first {
				moved++
			}
		}
		if moved < enough {
			return fmt.Errorf("%d of %d events came from another node", moved, len(ids))
		}
		return nil
	})
}

func (w *worker) awaitConfirmed(p *publisher) {
	confirmed, _ := p.results()
	w.await(p, func(ids map[int]string) error {
		for _, number := range confirmed {
			if ids[number] == "" {
				return fmt.Errorf("event %d was confirmed, and has not arrived", number)
			}
		}
		return nil
	})
}
