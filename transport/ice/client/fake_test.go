package client

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"slices"
	"strconv"
	"sync"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/google/go-cmp/cmp"

	"floe/fsm"
	"floe/scripts/floetest/fakecluster"
	"floe/scripts/floetest/memnet"
	"floe/scripts/floetest/poll"
	"floe/scripts/floetest/virtual"
	"floe/topics"
	"floe/transport/delivery"
	"floe/transport/ice/internal/linkkey"
	"floe/transport/ice/proto"
	"floe/transport/internal/tcpinfo"
)

func TestMain(m *testing.M) {
	if n, err := strconv.Atoi(os.Getenv(sinkEnv)); err == nil {
		runSinks(n)
		return
	}
	goleak.VerifyTestMain(virtual.TempInMemory{M: m})
}

// action is what the fake server does with one request.
type action int

const (
	replyOK action = iota
	holdReply
	replyUserException
	replyObjectNotExist
	replyOtherObjectNotExist
	replyUnknown
	closeGracefully // send CloseConnection instead of executing the request
	crash           // reset the connection after executing the request
)

// server is a fake Ice server, such as a subscriber, on the test's network.
type server struct {
	t        *testing.T
	listener net.Listener
	wg       sync.WaitGroup

	mu           sync.Mutex
	decide       func(*proto.Request) action
	result       func(*proto.Request) []byte // returns the encapsulation of a successful reply
	skipValidate bool                        // if set, no ValidateConnection is sent
	stalled      bool                        // if set, nothing is read
	got          []string                    // names of the executed operations
	raw          [][]byte                    // received messages, in order
	requests     []proto.Request             // executed requests
	batches      []int                       // sizes of the received BatchRequests
	waiting      int                         // number of requests that await a reply
	peak         int
	held         []func()
	conns        map[net.Conn]bool
	accepted     int
	closes       int // number of CloseConnection messages received
	beat         func()

	returnsHeartbeats bool
}

func newServer(t *testing.T, options ...func(*server)) *server {
	s := serverAt(t, "127.0.0.1:0")
	for _, option := range options {
		s.set(option)
	}
	return s
}

func serverAt(t *testing.T, address string) *server {
	t.Helper()
	l, err := memnet.For(t).Listen("tcp", address)
	if err != nil {
		t.Fatal(err)
	}
	return serve(t, l)
}

// serverOn starts a server on a listener that is wrapped by wrap.
func serverOn(t *testing.T, wrap func(net.Listener) net.Listener) *server {
	t.Helper()
	l := memnet.Listen(t)
	return serve(t, wrap(l))
}

func serve(t *testing.T, l net.Listener) *server {
	s := &server{t: t, listener: l, conns: make(map[net.Conn]bool), decide: func(*proto.Request) action { return replyOK }}
	s.wg.Go(s.accept)
	t.Cleanup(s.stop)
	return s
}

func (s *server) address() string { return s.listener.Addr().String() }

func (s *server) endpoint() proto.Endpoint {
	a := s.listener.Addr().(*net.TCPAddr)
	return proto.Endpoint{Type: proto.EndpointTCP, Host: "127.0.0.1", Port: int32(a.Port), Timeout: 60000}
}

func (s *server) stop() {
	s.listener.Close()
	s.cut()
	s.wg.Wait()
}

// closeIdle sends CloseConnection on all connections.
func (s *server) closeIdle() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for nc := range s.conns {
		nc.Write(proto.AppendClose(nil))
	}
}

// cut resets all connections. Their buffered requests are discarded, so that they do not interleave with requests on
// new connections.
func (s *server) cut() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for nc := range s.conns {
		abort(nc)
		nc.Close()
	}
	clear(s.conns)
}

// abort resets the connection, at the latest when it is closed.
func abort(nc net.Conn) {
	switch nc := nc.(type) {
	case *net.TCPConn:
		nc.SetLinger(0)
	case *memnet.Conn:
		nc.Reset()
	}
}

func (s *server) accept() {
	for {
		nc, err := s.listener.Accept()
		if err != nil {
			return
		}
		s.mu.Lock()
		s.conns[nc] = true
		s.accepted++
		mute, deaf := s.skipValidate, s.stalled
		s.mu.Unlock()
		s.wg.Go(func() { s.serve(nc, mute, deaf) })
	}
}

func (s *server) serve(nc net.Conn, mute, deaf bool) {
	defer func() { nc.Close(); s.mu.Lock(); delete(s.conns, nc); s.mu.Unlock() }()
	if !mute {
		nc.Write(proto.AppendValidate(nil))
	}
	if deaf {
		if tcp, ok := nc.(*net.TCPConn); ok {
			tcp.SetReadBuffer(64 << 10)
		}
		for s.isStalled() {
			time.Sleep(time.Millisecond)
			if _, err := nc.Write(nil); err != nil {
				return
			}
		}
	}
	r := bufio.NewReader(nc)
	for {
		message, h, err := readFullMessage(r)
		if err != nil || !s.handle(nc, message, h) {
			return
		}
	}
}

func (s *server) isStalled() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.stalled && len(s.conns) > 0
}

func readFullMessage(r io.Reader) ([]byte, proto.Header, error) {
	head := make([]byte, proto.HeaderSize)
	if _, err := io.ReadFull(r, head); err != nil {
		return nil, proto.Header{}, err
	}
	h, err := proto.ParseHeader(head, proto.DefaultMaxSize)
	if err != nil {
		return nil, h, err
	}
	message := append(head, make([]byte, h.Size-proto.HeaderSize)...)
	_, err = io.ReadFull(r, message[proto.HeaderSize:])
	return message, h, err
}

func (s *server) handle(nc net.Conn, message []byte, h proto.Header) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.conns[nc] {
		return false
	}
	if h.Type == proto.MessageValidateConnection && s.beat != nil {
		s.beat()
	}
	if h.Type == proto.MessageValidateConnection && s.returnsHeartbeats {
		nc.Write(message)
	}
	if h.Type != proto.MessageValidateConnection {
		s.raw = append(s.raw, message)
	}
	body := message[proto.HeaderSize:]
	switch h.Type {
	case proto.MessageCloseConnection:
		s.closes++
		return false
	case proto.MessageRequest:
		var r proto.Request
		if err := proto.ParseRequest(body, &r); err != nil {
			s.t.Error(err)
			return false
		}
		return s.request(nc, r)
	case proto.MessageBatchRequest:
		return s.batch(body)
	}
	return true
}

func (s *server) batch(body []byte) bool {
	b, err := proto.ParseBatch(body)
	var r proto.Request
	n := 0
	for b.Next(&r) {
		n++
		s.got = append(s.got, string(r.Operation))
	}
	if err != nil || b.Err() != nil {
		s.t.Error(err, b.Err())
	}
	s.batches = append(s.batches, n)
	return true
}

func (s *server) request(nc net.Conn, r proto.Request) bool {
	v := s.decide(&r)
	if v == closeGracefully {
		nc.Write(proto.AppendClose(nil))
		io.Copy(io.Discard, nc)
		return false
	}
	s.got = append(s.got, string(r.Operation))
	s.requests = append(s.requests, r)
	if v == crash {
		abort(nc)
		return false
	}
	if r.ID == 0 {
		return true
	}
	s.waiting++
	s.peak = max(s.peak, s.waiting)
	answer := func() {
		s.waiting--
		nc.Write(s.answer(&r, v))
	}
	if v == holdReply {
		s.held = append(s.held, answer)
		return true
	}
	answer()
	return true
}

func (s *server) answer(r *proto.Request, v action) []byte {
	switch v {
	case replyUserException:
		return proto.AppendUserException(nil, r.ID, proto.Encoding11, proto.NoSuchTopic("x"))
	case replyObjectNotExist:
		return proto.AppendNotExist(nil, proto.StatusObjectNotExist, r)
	case replyOtherObjectNotExist:
		other := *r
		other.Identity = proto.Identity{Name: "deleted"}
		return proto.AppendNotExist(nil, proto.StatusObjectNotExist, &other)
	case replyUnknown:
		return proto.AppendUnknown(nil, r.ID, proto.StatusUnknownException, "servant threw")
	}
	if _, fromFloe := r.Context.Lookup(linkkey.Origin); fromFloe {
		reply, result := proto.BeginResult(nil, r.ID, proto.Encoding11)
		return proto.EndResult(linkkey.AppendOffer(reply, proto.DefaultMaxSize), result)
	}
	if s.result != nil {
		reply := proto.Reply{ID: r.ID, Encaps: s.result(r)}
		return proto.AppendReply(nil, &reply)
	}
	return proto.AppendEmptyReply(nil, r.ID, proto.Encoding11)
}

// release sends all held replies.
func (s *server) release() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, answer := range s.held {
		answer()
	}
	s.held = nil
}

func (s *server) set(f func(s *server)) { s.mu.Lock(); defer s.mu.Unlock(); f(s) }

func (s *server) executed() []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return append([]string(nil), s.got...)
}

// executedEvents is executed without the client's pings.
func (s *server) executedEvents() []string {
	return slices.DeleteFunc(s.executed(), func(operation string) bool { return operation == "ice_ping" })
}

func always(v action) func(s *server) {
	return func(s *server) { s.decide = func(*proto.Request) action { return v } }
}

// freezes makes a server freeze at its first request: it sends no reply, and greets no further connection.
func freezes(s *server) {
	s.decide = func(*proto.Request) action {
		s.skipValidate = true
		return holdReply
	}
}

// once applies v to the first request for operation, and replies with success to all others.
func once(operation string, v action) func(s *server) {
	return func(s *server) {
		s.decide = func(r *proto.Request) action {
			if string(r.Operation) == operation {
				operation = "\x00"
				return v
			}
			return replyOK
		}
	}
}

// group is a fake cluster with one topic, "a".
type group struct {
	*fakecluster.Cluster
	t testing.TB
}

func newGroup(t testing.TB) *group {
	g := &group{fakecluster.New(fsm.New(fsm.Config{})), t}
	g.must(fsm.Init{ClusterID: "c", Instance: "IceStorm", Version: fsm.ProgramVersion})
	g.must(fsm.CreateTopic{Name: "a"})
	return g
}

func (g *group) must(op fsm.Op) {
	if _, err := g.Commit(op); err != nil {
		g.t.Fatalf("%T: %v", op, err)
	}
}

func (g *group) subscribe(id string, p proto.Proxy, qos ...topics.Setting) {
	p.Identity = proto.Identity{Name: id}
	g.subscribeAs(topics.Identity{Name: id}, p, qos...)
}

func (g *group) subscribeAs(id topics.Identity, p proto.Proxy, qos ...topics.Setting) {
	s := topics.Subscription{Identity: id, QoS: qos, Proxy: proto.AppendProxy(nil, &p, proto.Encoding11)}
	g.must(fsm.Subscribe{Topic: "a", Subscription: s})
}

func (g *group) subscribed(id string) bool {
	return g.View().Graph.Topic("a").Subscription(topics.Identity{Name: id}) != nil
}

func (g *group) linkTo(r topics.Remote) {
	g.must(fsm.Link{From: "a", Remote: &r})
}

// clientFor returns a client on the test's network.
func clientFor(t testing.TB, config Config) *Client {
	if !memnet.Active(t) {
		setDefault(&config.ConnectTimeout, time.Minute) // generous, for a busy machine
	}
	c := New(config)
	if memnet.Active(t) {
		c.dialContext = func(ctx context.Context, network, address string) (net.Conn, error) {
			nc, err := memnet.For(t).DialContext(ctx, network, address)
			return noTCPInfo{nc, errors.ErrUnsupported}, err
		}
	}
	return c
}

// noTCPInfo is a connection whose kernel state cannot be read. With errors.ErrUnsupported, written means delivered.
type noTCPInfo struct {
	net.Conn
	err error
}

func (c noTCPInfo) Unacked() (int, error)       { return 0, c.err }
func (c noTCPInfo) Info() (tcpinfo.Info, error) { return tcpinfo.Info{}, c.err }

// fixture is a delivery hub and a client, both with short intervals.
type fixture struct {
	*delivery.Hub
	group  *group
	client *Client
	stop   func()
}

func newFixture(t testing.TB, config Config, hub delivery.Config) *fixture {
	t.Helper()
	setDefault(&config.FlushInterval, 50*time.Millisecond)
	c := clientFor(t, config)
	g := newGroup(t)
	hub.Cluster, hub.Opener = g, c
	setDefault(&hub.ReapEvery, time.Millisecond)
	setDefault(&hub.Interval, 400*time.Millisecond)
	setDefault(&hub.FirstDelay, 2*time.Millisecond)
	h := delivery.New(hub)
	ctx, cancel := context.WithCancel(context.Background())
	var wg sync.WaitGroup
	wg.Go(func() { h.Run(ctx) })
	stop := sync.OnceFunc(func() {
		cancel()
		wg.Wait()
		limit, release := context.WithTimeout(context.Background(), 100*time.Millisecond)
		defer release()
		c.Close(limit)
	})
	t.Cleanup(stop)
	return &fixture{Hub: h, group: g, client: c, stop: stop}
}

func (s *fixture) publish(names ...string) {
	for _, name := range names {
		s.Topic("a").Publish(event(name), nil)
	}
}

func (s *fixture) receiver() delivery.ReceiverStats {
	for _, topic := range s.Stats().Topics {
		for _, r := range topic.Receivers {
			return r
		}
	}
	return delivery.ReceiverStats{}
}

// checkAcks counts acknowledged events as delivered, which the client otherwise does once a second.
func (s *fixture) checkAcks() {
	for _, conn := range s.client.connections() {
		conn.unacked.refresh()
	}
}

func (s *fixture) delivered() uint64 {
	s.checkAcks()
	return s.receiver().Delivered
}

func event(name string) *delivery.Event {
	ev, err := delivery.NewEvent(proto.AppendTail(nil, name, 0, nil, proto.AppendEmptyEncapsulation(nil, proto.Encoding11)))
	if err != nil {
		panic(err)
	}
	return ev
}

func names(n int) []string {
	list := make([]string, n)
	for i := range list {
		list[i] = fmt.Sprintf("e%d", i)
	}
	return list
}

func proxyTo(mode proto.ProxyMode, endpoints ...proto.Endpoint) proto.Proxy {
	p := proto.NewProxy(proto.Identity{Name: "s"}, endpoints...)
	p.Mode = mode
	return p
}

func retry(n string) topics.Setting { return topics.Setting{Key: "retryCount", Value: n} }

var ordered = topics.Setting{Key: "reliability", Value: "ordered"}

// proxyEncaps returns an encapsulation that holds p.
func proxyEncaps(p proto.Proxy) []byte {
	b, start := proto.BeginEncapsulation(nil, proto.Encoding11)
	return proto.EndEncapsulation(proto.AppendProxy(b, &p, proto.Encoding11), start)
}

func wantEqual(t *testing.T, got, want any, options ...cmp.Option) {
	t.Helper()
	if diff := cmp.Diff(want, got, options...); diff != "" {
		t.Errorf("mismatch (-want +got):\n%s", diff)
	}
}

var eventually = poll.Until

// becomesTrue checks that ok is false just before from and true at to. Both are relative to now, in virtual time.
func becomesTrue(t *testing.T, what string, from, to time.Duration, ok func() bool) {
	t.Helper()
	time.Sleep(from - 1)
	if virtual.Wait(); ok() {
		t.Errorf("%s: true before %v", what, from)
	}
	time.Sleep(to - from + 1)
	if virtual.Wait(); !ok() {
		t.Fatalf("%s: still false after %v", what, to)
	}
}
