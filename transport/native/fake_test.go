package native

import (
	"context"
	"errors"
	"io"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"go.uber.org/goleak"

	"floe/fsm"
	"floe/scripts/floetest/fakecluster"
	"floe/topics"
	"floe/transport/delivery"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// group is a fake cluster that all nodes of a test share.
type group struct{ *fakecluster.Cluster }

func newGroup(t testing.TB, names ...string) *group {
	g := &group{fakecluster.New(fsm.New(fsm.Config{}))}
	g.do(t, fsm.Init{ClusterID: "c", Instance: "IceStorm", Version: fsm.ProgramVersion})
	for _, name := range names {
		g.do(t, fsm.CreateTopic{Name: name})
	}
	return g
}

func (g *group) do(t testing.TB, op fsm.Op) {
	t.Helper()
	if _, err := g.Commit(op); err != nil {
		t.Fatal(err)
	}
}

// newAlone returns a Native without topics or other nodes, for the tests of its parts.
func newAlone(c Config) *Native {
	g := fakecluster.New(fsm.New(fsm.Config{}))
	c.Cluster, c.Hub = g, delivery.New(delivery.Config{Cluster: g})
	return New(c)
}

// noIceOpener is a delivery.Opener for tests without Ice subscribers.
type noIceOpener struct{}

func (noIceOpener) Subscriber(*delivery.Receiver, *topics.Topic, *topics.Subscription) delivery.Sender {
	panic("no Ice subscribers here")
}

func (noIceOpener) HandoverNote(string) []byte { return nil }

func (noIceOpener) Link(*delivery.Receiver, *topics.Topic, *topics.Link) delivery.Sender {
	panic("no Ice links here")
}

// stream is one end of an in-memory stream.
type stream struct {
	in, out  chan []byte
	closed   chan struct{}
	once     *sync.Once
	wrote    func(frame []byte)
	timedOut atomic.Bool // selects the error after a close
}

func newStreams() (a, b *stream) {
	x, y := make(chan []byte, 1024), make(chan []byte, 1024)
	closed, once := make(chan struct{}), &sync.Once{}
	return &stream{in: x, out: y, closed: closed, once: once}, &stream{in: y, out: x, closed: closed, once: once}
}

func (*stream) TakesAtOnce(int) bool { return false }

func (s *stream) ReadFrame() ([]byte, error) {
	select {
	case b := <-s.in:
		return b, nil
	case <-s.closed:
		if s.timedOut.Load() {
			return nil, os.ErrDeadlineExceeded
		}
		return nil, io.ErrUnexpectedEOF
	}
}

func (s *stream) WriteFrame(parts ...[]byte) error {
	b := slices.Concat(parts...)
	if s.wrote != nil {
		s.wrote(b)
	}
	select {
	case s.out <- b:
		return nil
	case <-s.closed:
		return io.ErrClosedPipe
	}
}

func (s *stream) Flush() error { return nil }
func (s *stream) Abort()       { s.once.Do(func() { close(s.closed) }) }

// net connects the nodes of a test.
type net struct {
	t     *testing.T
	group *group
	mu    sync.Mutex
	nodes map[string]*Native
	cut   map[string]bool
	open  []*stream
	sent  map[byte]int // frames by type
	wg    sync.WaitGroup
	// rate limits each stream from a publisher's node, in bytes a second. 0 means no limit.
	rate      atomic.Int64
	sentBytes atomic.Int64 // on those streams
}

func newNet(t *testing.T, g *group) *net {
	n := &net{t: t, group: g, nodes: map[string]*Native{}, cut: map[string]bool{}, sent: map[byte]int{}}
	t.Cleanup(n.wg.Wait)
	return n
}

var errCut = errors.New("connection refused")

func (n *net) dial(ctx context.Context, from, to string) (Stream, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.cut[to] || n.nodes[to] == nil {
		return nil, errCut
	}
	a, b := newStreams()
	b.wrote = func(frame []byte) {
		n.sentBytes.Add(int64(len(frame)))
		if rate := n.rate.Load(); rate > 0 {
			time.Sleep(time.Duration(int64(len(frame)) * int64(time.Second) / rate))
		}
		n.mu.Lock()
		defer n.mu.Unlock()
		n.sent[frame[0]]++
	}
	n.open = append(n.open, a)
	server := n.nodes[to]
	n.wg.Go(func() {
		_ = server.Serve(context.WithoutCancel(ctx), from, b) // tests break streams on purpose
		b.Abort()
	})
	return a, nil
}

func (n *net) frames(kind byte) int {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.sent[kind]
}

// setCut makes a node unreachable, or reachable again.
func (n *net) setCut(id string, cut bool) {
	n.mu.Lock()
	n.cut[id] = cut
	open := n.open
	n.open = nil
	n.mu.Unlock()
	if cut {
		for _, s := range open {
			s.Abort()
		}
	}
}

func (n *net) start(id string, change ...func(*Config)) *Native {
	n.t.Helper()
	n.group.do(n.t, fsm.SetMember{Member: fsm.Member{ID: id}})
	hub := delivery.New(delivery.Config{Cluster: n.group, Opener: noIceOpener{}})
	config := Config{Node: id, Cluster: n.group, Hub: hub, Open: func(ctx context.Context, to string) (Stream, error) { return n.dial(ctx, id, to) }}
	for _, f := range change {
		f(&config)
	}
	node := New(config)
	hub.Tap(node)
	n.mu.Lock()
	n.nodes[id] = node
	n.mu.Unlock()
	ctx, cancel := context.WithCancel(context.Background())
	n.wg.Go(func() {
		if err := node.Run(ctx); err != nil {
			n.t.Error(err)
		}
	})
	n.t.Cleanup(cancel)
	return node
}
