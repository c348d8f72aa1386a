package ice

import (
	"context"
	"errors"
	"io"
	"net"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/raft"
	"go.uber.org/goleak"

	"floe/fsm"
	"floe/scripts/floetest/fakecluster"
	"floe/scripts/floetest/leftover"
	"floe/scripts/floetest/memnet"
	"floe/topics"
	"floe/transport/delivery"
	"floe/transport/ice/proto"
	"floe/transport/ice/server"
)

// testTimeout is how long a test waits for an expected event.
const testTimeout = time.Minute

// testService is a Service with a fake cluster and hub, on the test's network.
type testService struct {
	*Service
	group *fakeGroup
	hub   *fakeHub
	addr  string
	udp   string
}

// startService serves a Service until the test ends. Its endpoints default to its listeners' addresses.
func startService(t testing.TB, g *fakeGroup, change func(*Config)) *testService {
	t.Helper()
	hub := &fakeHub{group: g, added: make(chan struct{}, 1)}
	l := memnet.Listen(t)
	config := Config{Node: "n1", Cluster: g, Hub: hub, Caller: dialer{memnet.For(t)}}
	// In virtual time, the Service advertises a UDP endpoint but has no socket for it.
	var packets net.PacketConn
	udp := l.Addr().String()
	if !memnet.Active(t) {
		var err error
		if packets, err = net.ListenPacket("udp", "127.0.0.1:0"); err != nil {
			t.Fatal(err)
		}
		udp = packets.LocalAddr().String()
		config.ConfirmTimeout = testTimeout
	}
	_, port, _ := net.SplitHostPort(l.Addr().String())
	_, udpPort, _ := net.SplitHostPort(udp)
	config.Endpoints = []string{"tcp -h 127.0.0.1 -p " + port, "udp -h 127.0.0.1 -p " + udpPort}
	if change != nil {
		change(&config)
	}
	f, err := New(config)
	if err != nil {
		t.Fatal(err)
	}
	served := make(chan error, 2)
	go func() { served <- f.Serve(l, server.Transport{Name: "tcp"}) }()
	if packets != nil {
		go func() { served <- f.ServePacket(packets) }()
	} else {
		served <- nil
	}
	t.Cleanup(func() {
		shutDown(t, f)
		for range 2 {
			if err := <-served; err != nil && !errors.Is(err, server.ErrClosed) {
				t.Errorf("serve: %v", err)
			}
		}
	})
	return &testService{Service: f, group: g, hub: hub, addr: l.Addr().String(), udp: udp}
}

func shutDown(t testing.TB, svc *Service) {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), testTimeout)
	defer cancel()
	if err := svc.Shutdown(ctx); err != nil {
		t.Errorf("Shutdown: %v", err)
	}
}

// peer is a minimal Ice client.
type peer struct {
	t    testing.TB
	conn net.Conn
	last int32
}

func (svc *testService) dial(t testing.TB) *peer {
	t.Helper()
	conn := memnet.Dial(t, svc.addr)
	c := &peer{t: t, conn: conn}
	if b, err := c.message(); err != nil || proto.MessageType(b[8]) != proto.MessageValidateConnection {
		t.Fatalf("first message: % x, %v", b, err)
	}
	return c
}

// message reads one message.
func (c *peer) message() ([]byte, error) {
	c.conn.SetReadDeadline(time.Now().Add(testTimeout))
	return readMessage(c.conn)
}

func readMessage(r io.Reader) ([]byte, error) {
	b := make([]byte, proto.HeaderSize)
	if _, err := io.ReadFull(r, b); err != nil {
		return nil, err
	}
	h, err := proto.ParseHeader(b, 64<<20)
	if err != nil {
		return nil, err
	}
	b = append(b, make([]byte, h.Size-len(b))...)
	_, err = io.ReadFull(r, b[proto.HeaderSize:])
	return b, err
}

func (c *peer) send(b []byte) {
	c.t.Helper()
	if _, err := c.conn.Write(b); err != nil {
		c.t.Fatal(err)
	}
}

// request returns a Request message. params, if not nil, appends the parameters in encoding 1.1.
func request(id int32, target proto.Identity, op string, mode byte, params func([]byte) []byte) []byte {
	r := proto.Request{ID: id, Identity: target, Operation: []byte(op), Mode: mode}
	if params != nil {
		r.Encaps = encapsulate(params)
	}
	return proto.AppendRequest(nil, &r)
}

// call calls an operation and waits for the reply.
func (c *peer) call(target proto.Identity, op string, mode byte, params func([]byte) []byte) proto.Reply {
	c.t.Helper()
	c.last++
	c.send(request(c.last, target, op, mode, params))
	for {
		b, err := c.message()
		if err != nil {
			c.t.Fatalf("%s: %v", op, err)
		}
		if proto.MessageType(b[8]) == proto.MessageValidateConnection {
			continue
		}
		var r proto.Reply
		if err := proto.ParseReply(b[proto.HeaderSize:], &r); err != nil {
			c.t.Fatal(err)
		}
		if r.ID != c.last {
			c.t.Fatalf("reply to %d, want %d", r.ID, c.last)
		}
		return r
	}
}

// result is like call, but requires success and returns a decoder for the results.
func (c *peer) result(target proto.Identity, op string, mode byte, params func([]byte) []byte) proto.Decoder {
	c.t.Helper()
	r := c.call(target, op, mode, params)
	if err := r.Err(); err != nil {
		c.t.Fatalf("%s: %v", op, err)
	}
	d, err := proto.OpenEncapsulation(r.Encaps)
	if err != nil {
		c.t.Fatal(err)
	}
	return d
}

func str(s string) func([]byte) []byte {
	return func(dst []byte) []byte { return proto.AppendString(dst, s) }
}

func obj(category, name string) proto.Identity {
	return proto.Identity{Name: name, Category: category}
}

var manager = obj("IceStorm", "TopicManager")

// dialer is a Caller that opens a connection for each call.
type dialer struct{ memnet.Sockets }

func (d dialer) Call(ctx context.Context, target *proto.Proxy, op string, mode byte, _ proto.Context, params []byte) (reply proto.Reply, err error) {
	if len(target.Endpoints) == 0 {
		return reply, errors.New("no endpoints")
	}
	e := target.Endpoints[0]
	conn, err := d.DialContext(ctx, "tcp", net.JoinHostPort(e.Host, strconv.Itoa(int(e.Port))))
	if err != nil {
		return reply, err
	}
	defer conn.Close()
	conn.SetDeadline(time.Now().Add(testTimeout))
	if _, err := readMessage(conn); err != nil {
		return reply, err
	}
	r := proto.Request{ID: 1, Identity: target.Identity, Facet: target.Facet, Operation: []byte(op), Mode: mode, Encaps: params}
	if _, err := conn.Write(proto.AppendRequest(nil, &r)); err != nil {
		return reply, err
	}
	b, err := readMessage(conn)
	if err != nil {
		return reply, err
	}
	return reply, proto.ParseReply(b[proto.HeaderSize:], &reply)
}

func makeTopics(names ...string) []fsm.Op {
	var ops []fsm.Op
	for _, n := range names {
		ops = append(ops, fsm.CreateTopic{Name: n})
	}
	return ops
}

func TestMain(m *testing.M) { goleak.VerifyTestMain(m, leftover.Options()...) }

// fakeGroup is a fake cluster whose local replica can lag behind.
type fakeGroup struct {
	*fakecluster.Cluster

	mu    sync.Mutex
	ahead []fsm.Op // changes that are committed elsewhere, and that the next Read applies
	reads int

	impaired error // set it before the service starts
}

func (g *fakeGroup) Impaired() error { return g.impaired }

func newGroup(t testing.TB, instance string, ops ...fsm.Op) *fakeGroup {
	t.Helper()
	g := &fakeGroup{Cluster: fakecluster.New(fsm.New(fsm.Config{}))}
	g.must(t, append([]fsm.Op{fsm.Init{ClusterID: "c", Instance: instance, Version: fsm.ProgramVersion}}, ops...)...)
	return g
}

func (g *fakeGroup) must(t testing.TB, ops ...fsm.Op) {
	t.Helper()
	for _, op := range ops {
		if _, err := g.Commit(op); err != nil {
			t.Fatalf("%T: %v", op, err)
		}
	}
}

func (g *fakeGroup) servers(ids ...string) {
	var c raft.Configuration
	for _, id := range ids {
		c.Servers = append(c.Servers, raft.Server{ID: raft.ServerID(id), Address: raft.ServerAddress(id)})
	}
	g.StoreConfiguration(g.View().Index+1, c)
}

func (g *fakeGroup) Read(ctx context.Context) (*fsm.View, error) {
	g.mu.Lock()
	g.reads++
	ahead := g.ahead
	g.ahead = nil
	g.mu.Unlock()
	for _, op := range ahead {
		if _, err := g.Commit(op); err != nil {
			return nil, err
		}
	}
	return g.Cluster.Read(ctx)
}

// fakeHub records the events that it receives.
type fakeHub struct {
	group *fakeGroup

	mu     sync.Mutex
	events []hubEvent
	added  chan struct{} // signaled after each event
}

type hubEvent struct {
	topic, how, op string // how is "publish", "deliver" or the subscriber's identity
	cost           int32
	params         string
}

type fakeTopic struct {
	hub *fakeHub
	id  topics.ID
}

func (h *fakeHub) Topic(name string) Topic {
	t := h.group.View().Graph.Topic(name)
	if t == nil {
		return nil
	}
	return fakeTopic{h, t.ID}
}

func (t fakeTopic) ID() topics.ID                                 { return t.id }
func (t fakeTopic) Alive() bool                                   { return t.hub.group.View().Graph.ByID(t.id) != nil }
func (t fakeTopic) Publish(ev *delivery.Event, _ *delivery.Burst) { t.record("publish", ev) }
func (t fakeTopic) Deliver(ev *delivery.Event, _ *delivery.Burst) { t.record("deliver", ev) }
func (t fakeTopic) PublishTo(id topics.Identity, ev *delivery.Event, _ *delivery.Burst) bool {
	topic := t.hub.group.View().Graph.ByID(t.id)
	if topic == nil || topic.Subscription(id) == nil {
		return false
	}
	t.record(id.Category+"/"+id.Name, ev)
	return true
}

func (t fakeTopic) record(how string, ev *delivery.Event) {
	t.hub.mu.Lock()
	defer t.hub.mu.Unlock()
	name := t.hub.group.View().Graph.ByID(t.id).Name
	t.hub.events = append(t.hub.events, hubEvent{name, how, string(ev.Parts().Operation), ev.Cost, string(ev.Parts().Encaps)})
	select {
	case t.hub.added <- struct{}{}:
	default:
	}
}

// wait returns the events once there are n of them, or after a minute.
func (h *fakeHub) wait(n int) []hubEvent {
	timeout := time.After(testTimeout)
	for {
		if events := h.list(); len(events) >= n {
			return events
		}
		select {
		case <-h.added:
		case <-timeout:
			return h.list()
		}
	}
}

func (h *fakeHub) list() []hubEvent {
	h.mu.Lock()
	defer h.mu.Unlock()
	return append([]hubEvent(nil), h.events...)
}

var errNoQuorum = errors.New("no quorum: 1 of 3 voters reachable, n2 and n3 are not")
