package relay_test

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strings"
	"sync"
	"testing"
	"time"

	"go.uber.org/goleak"

	"floe/fsm"
	"floe/routing"
	"floe/scripts/floetest/fakecluster"
	"floe/scripts/floetest/memnet"
	"floe/scripts/floetest/poll"
	"floe/scripts/floetest/virtual"
	"floe/transport/rmr"
	"floe/transport/rmr/proto"
	"floe/transport/rmr/relay"
	"floe/transport/socket"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// patience is the timeout for events that must happen.
const patience = time.Minute

// group is a fake cluster whose changes must succeed.
type group struct {
	*fakecluster.Cluster
	t testing.TB
}

func newGroup(t testing.TB) *group {
	g := &group{Cluster: fakecluster.New(fsm.New(fsm.Config{})), t: t}
	g.apply(fsm.Init{ClusterID: "11111111-0000-0000-0000-000000000000", Instance: "IceStorm", Version: fsm.ProgramVersion})
	return g
}

func (g *group) apply(op fsm.Op) {
	g.t.Helper()
	if _, err := g.Commit(op); err != nil {
		g.t.Fatalf("%T: %v", op, err)
	}
}

// load replaces the route table. It adds the start and end records.
func (g *group) load(records ...string) {
	g.t.Helper()
	g.apply(fsm.ChangeRoutes{Blocks: blocks(g.t, records...)})
}

func blocks(t testing.TB, records ...string) []fsm.RouteBlock {
	t.Helper()
	return parsed(t, "newrt", records)
}

func parsed(t testing.TB, word string, records []string) []fsm.RouteBlock {
	t.Helper()
	p := routing.Parse(word+" | start\n"+strings.Join(records, "\n")+"\n"+word+" | end\n", routing.Options{})
	if err := p.Err(); err != nil {
		t.Fatal(err)
	}
	return fsm.RouteBlocks(p.Update)
}

// node is a relay with both listeners.
type node struct {
	*relay.Relay
	group          *group
	topics         *topics
	rmr, rmrTopics string
}

func start(t testing.TB, cfg relay.Config) *node {
	t.Helper()
	return startOn(t, cfg, listen(t), listen(t))
}

func startOn(t testing.TB, cfg relay.Config, messages, topics net.Listener) *node {
	t.Helper()
	n := &node{group: newGroup(t), topics: newTopics()}
	n.rmr, n.rmrTopics = messages.Addr().String(), topics.Addr().String()
	cfg.Cluster, cfg.Publish, cfg.Source = n.group, n.topics.publish, n.rmr
	n.Relay = newRelay(t, cfg)
	var wg sync.WaitGroup
	var counts socket.Peers // wrap the listeners as a real node does
	wg.Go(func() { report(t, n.Serve(counts.Listener(messages))) })
	wg.Go(func() { report(t, n.ServeTopics(counts.Listener(topics))) })
	t.Cleanup(func() {
		ctx, cancel := context.WithTimeout(context.Background(), 100*time.Millisecond)
		defer cancel()
		_ = n.Shutdown(ctx)
		wg.Wait()
	})
	return n
}

// newRelay returns a relay that connects through the test's network.
func newRelay(t testing.TB, cfg relay.Config) *relay.Relay {
	if !memnet.Active(t) {
		cfg.ConnectTimeout, cfg.FrameTimeout = patience, patience // a stalled machine must not trigger them
		return relay.New(cfg)
	}
	r := relay.New(cfg)
	r.SetDial(memnet.For(t).DialContext)
	return r
}

func report(t testing.TB, err error) {
	if err != nil && !errors.Is(err, relay.ErrStopped) { // a short test may finish before Serve starts
		t.Error(err)
	}
}

// load loads a route table and waits until the relay uses it.
func (n *node) load(t testing.TB, records ...string) {
	t.Helper()
	n.group.load(records...)
	n.current(t)
}

func (n *node) current(t testing.TB) {
	t.Helper()
	if memnet.Active(t) {
		virtual.Wait() // covers changes that keep the table's version, such as a registration
	}
	want := n.group.View().TableVersion()
	eventually(t, "the relay uses the latest table", func() bool { return n.Stats().Version == want })
}

// topics records published messages. Every topic exists except "gone".
type topics struct {
	mu  sync.Mutex
	got map[string][]proto.Message
}

func newTopics() *topics { return &topics{got: map[string][]proto.Message{}} }

func (p *topics) publish(topic string, m *proto.Message) (relay.Reason, bool) {
	if topic == "gone" {
		return relay.NoTopic, false
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.got[topic] = append(p.got[topic], m.Clone())
	return 0, true
}

func (p *topics) count(topic string) int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return len(p.got[topic])
}

func listen(t testing.TB) net.Listener {
	t.Helper()
	return listenAt(t, "tcp", "127.0.0.1:0")
}

func listenAt(t testing.TB, network, address string) net.Listener {
	t.Helper()
	l, err := memnet.For(t).Listen(network, address)
	if err != nil {
		t.Fatal(err)
	}
	return l
}

// app starts a listening RMR application, and returns it with its address.
func app(t testing.TB) (*rmr.App, string) {
	t.Helper()
	l := listen(t)
	return appOn(t, rmr.Config{Listener: l}), l.Addr().String()
}

// appOn starts an application. It always dials real sockets, so in virtual time it can only receive.
func appOn(t testing.TB, cfg rmr.Config) *rmr.App {
	cfg.Timeout = patience
	a := rmr.New(cfg)
	t.Cleanup(a.Close)
	return a
}

func within(t testing.TB) context.Context {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	t.Cleanup(cancel)
	return ctx
}

func receive(t testing.TB, a *rmr.App) *rmr.Received {
	t.Helper()
	r, err := a.Receive(within(t))
	if err != nil {
		t.Fatal(err)
	}
	return r
}

// client is an application that only sends, with one connection to each address.
type client struct {
	source string
	conns  map[string]net.Conn
}

func newClient(source string) *client { return &client{source, map[string]net.Conn{}} }

func send(t testing.TB, c *client, to string, m proto.Message) {
	t.Helper()
	if c.conns[to] == nil {
		c.conns[to] = dial(t, to)
	}
	m.Src = []byte(c.source)
	write(t, c.conns[to], frame(t, m))
}

func text(mtype int32, payload string) proto.Message {
	return proto.Message{Type: mtype, SubID: proto.NoSubID, Payload: []byte(payload)}
}

func frame(t testing.TB, m proto.Message) []byte {
	t.Helper()
	b, err := proto.Append(nil, &m)
	if err != nil {
		t.Fatal(err)
	}
	return b
}

var dial, dialFrom = memnet.Dial, memnet.DialFrom

func write(t testing.TB, nc net.Conn, b []byte) {
	t.Helper()
	if _, err := nc.Write(b); err != nil {
		t.Fatal(err)
	}
}

var eventually = poll.Until

// balanced fails the test unless offered = delivered + dropped + queued.
func balanced(t testing.TB, s relay.Stats) {
	t.Helper()
	check := func(what string, c relay.Counts) {
		if c.Offered != c.Delivered+c.Lost()+c.Queued {
			t.Errorf("%s: %+v does not add up", what, c)
		}
	}
	check("total", s.Total)
	for _, e := range s.Endpoints {
		check(e.Name, e.Counts)
	}
}

// loadMEIDs distributes MEIDs among the owners, and routes type 1000 by MEID.
func (n *node) loadMEIDs(t testing.TB, owners []string, meids int) {
	t.Helper()
	n.group.load("mse | 1000 | -1 | %meid")
	var records []string
	for from := 0; from < meids; from += routing.MaxRecordMEIDs {
		var r strings.Builder
		fmt.Fprintf(&r, "mme_ar | %s |", owners[from/routing.MaxRecordMEIDs%len(owners)])
		for i := from; i < min(from+routing.MaxRecordMEIDs, meids); i++ {
			fmt.Fprintf(&r, " gnb_001_001_%08d", i)
		}
		if records = append(records, r.String()); len(records) == 1000 {
			n.group.apply(fsm.ChangeRoutes{Blocks: parsed(t, "meid_map", records)})
			records = nil
		}
	}
	n.current(t)
}

// listener returns the stats of the main RMR listener.
func listener(n *node) relay.ListenerStats {
	for _, l := range n.Stats().Listeners {
		if !l.Topics {
			return l
		}
	}
	return relay.ListenerStats{}
}

// rawPeer is a fake application that exposes the raw frames it receives and the connections they arrive on.
type rawPeer struct {
	name   string
	l      net.Listener
	frames chan []byte

	mu    sync.Mutex
	conns []net.Conn
}

func rawApp(t testing.TB) *rawPeer { return rawAppAt(t, "127.0.0.1:0") }

func rawAppAt(t testing.TB, address string) *rawPeer {
	t.Helper()
	l := memnet.ListenAt(t, address)
	p := &rawPeer{name: l.Addr().String(), l: l, frames: make(chan []byte, 10000)}
	var wg sync.WaitGroup
	wg.Go(func() {
		for {
			nc, err := l.Accept()
			if err != nil {
				return
			}
			p.mu.Lock()
			p.conns = append(p.conns, nc)
			p.mu.Unlock()
			wg.Go(func() { p.read(nc) })
		}
	})
	t.Cleanup(func() { p.stop(); wg.Wait() })
	return p
}

// stop closes the listener and all connections.
func (p *rawPeer) stop() {
	_ = p.l.Close()
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, nc := range p.conns {
		_ = nc.Close()
	}
}

func (p *rawPeer) read(nc net.Conn) {
	r := proto.NewReader(nc, 0)
	for {
		f, err := r.Next()
		if err != nil {
			return
		}
		p.frames <- append([]byte(nil), f...)
	}
}

func (p *rawPeer) next(t testing.TB) []byte {
	t.Helper()
	select {
	case f := <-p.frames:
		return f
	case <-time.After(patience):
		t.Fatal("nothing arrived")
		return nil
	}
}

// last returns the most recently accepted connection.
func (p *rawPeer) last() net.Conn {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.conns[len(p.conns)-1]
}

func (p *rawPeer) connections() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return len(p.conns)
}

// nextFrame reads a frame from a bare connection.
func nextFrame(t testing.TB, nc net.Conn) []byte {
	t.Helper()
	_ = nc.SetReadDeadline(time.Now().Add(patience))
	f, err := proto.NewReader(nc, 0).Next()
	if err != nil {
		t.Fatal(err)
	}
	return f
}

// parse returns the message of a frame.
func parse(t testing.TB, f []byte) (m proto.Message) {
	t.Helper()
	if err := proto.Parse(f, &m); err != nil {
		t.Fatal(err)
	}
	return m
}
