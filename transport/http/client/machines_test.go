package client_test

import (
	"context"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httputil"
	"net/url"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"

	"floe/cluster"
	"floe/cluster/clustertest"
	"floe/cluster/wake"
	"floe/fsm"
	"floe/scripts/floetest/fakenode"
	"floe/scripts/floetest/memnet"
	"floe/transport/delivery"
	floehttp "floe/transport/http"
	"floe/transport/http/api"
	"floe/transport/internal/diskfault"
	"floe/transport/native"
	"floe/transport/standing"
)

// latency is the time that data needs between a client and a node. It lets a fault fall between the steps of a call.
const latency = 5 * time.Millisecond

// site is three machines. Each runs Raft, the exchange of events and the HTTP API, as a node does.
type site struct {
	t        *testing.T
	raft     *clustertest.Cluster
	machines []*machine
	running  sync.WaitGroup

	mu        sync.Mutex
	published map[string]int // how often the nodes accepted each payload
}

func startSite(t *testing.T, timing cluster.Timing) *site {
	s := &site{t: t, published: map[string]int{}}
	t.Cleanup(func() {
		s.running.Wait()
		time.Sleep(time.Minute) // for Raft's attempts to reach a silent node
	})
	s.raft = clustertest.New(t, 3, func(c *cluster.Config) {
		disk := &clustertest.Disk{Delay: func() time.Duration { return time.Millisecond }}
		c.Timing, c.Backend = timing, disk.Open
	})
	for _, n := range s.raft.Nodes {
		s.machines = append(s.machines, &machine{site: s, node: n, address: refused(t)})
	}
	for _, m := range s.machines {
		m.boot()
		m.serve()
	}
	return s
}

func (s *site) timesPublished(payload string) int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.published[payload]
}

// machine is one node, and the line that leads to its HTTP port.
type machine struct {
	site     *site
	node     *clustertest.Node
	address  string
	process  atomic.Pointer[process]
	silence  atomic.Pointer[chan struct{}] // if set, the machine sends and receives nothing until it is closed
	former   atomic.Bool
	changed  wake.Broadcast // of former
	diskFull atomic.Bool    // it refuses events, as for a durable topic
}

// process is one run of a node.
type process struct {
	ctx      context.Context
	exit     context.CancelFunc
	port     net.Listener // at machine.address
	starting *floehttp.Starting
	server   *floehttp.Server
	events   atomic.Pointer[native.Native] // nil while the node is loading its data
}

// boot starts a process that only answers health checks, like a node that is loading its data.
func (m *machine) boot() {
	t := m.site.t
	p := &process{port: memnet.ListenAt(t, m.address), starting: floehttp.NewStarting(nil, hclog.NewNullLogger())}
	p.ctx, p.exit = context.WithCancel(t.Context())
	m.process.Store(p)
	inner := memnet.Listen(t)
	m.site.running.Go(func() { p.starting.Serve(inner) })
	context.AfterFunc(p.ctx, func() { p.port.Close() })
	t.Cleanup(p.starting.Close)
	m.site.running.Go(func() {
		for {
			outside, err := p.port.Accept()
			if err != nil {
				return
			}
			inside, err := memnet.For(t).DialContext(p.ctx, "tcp", inner.Addr().String())
			if err != nil {
				outside.Close()
				continue
			}
			context.AfterFunc(p.ctx, func() {
				outside.(*memnet.Conn).Reset()
				inside.Close()
			})
			m.site.running.Go(func() { m.carry(p.ctx, inside, outside) })
			m.site.running.Go(func() { m.carry(p.ctx, outside, inside) })
		}
	})
}

// carry copies one direction of a connection. Like TCP, it may split a line.
func (m *machine) carry(ctx context.Context, to, from net.Conn) {
	defer to.(*memnet.Conn).CloseWrite()
	for b := make([]byte, 4096); ; {
		n, err := from.Read(b)
		for _, part := range [][]byte{b[:n/2], b[n/2 : n]} {
			time.Sleep(latency / 2)
			if !m.awaitSound(ctx) {
				return
			}
			to.Write(part)
		}
		if err != nil {
			return
		}
	}
}

// awaitSound waits while the machine is silent. It reports false if ctx is done.
func (m *machine) awaitSound(ctx context.Context) bool {
	if silence := m.silence.Load(); silence != nil {
		select {
		case <-*silence:
		case <-ctx.Done():
		}
	}
	return ctx.Err() == nil
}

// serve completes the start of the process.
func (m *machine) serve() {
	p, n := m.process.Load(), m.node.Node
	hub := delivery.New(delivery.Config{Cluster: n})
	events := native.New(native.Config{Node: n.ID(), Cluster: n, Hub: hub, Open: m.openStream})
	hub.Tap(events)
	m.site.running.Go(func() { events.Run(p.ctx) })
	p.events.Store(events)
	p.server = fakenode.NewServer(floehttp.Config{Cluster: unaudited{n}, Nodes: nodesAPI{node: n}, Events: eventsAPI{m, events},
		EventTraces: hub, Peers: n, Standing: m})
	p.starting.Attach(p.server)
	p.starting.Release()
}

func (m *machine) kill() {
	p := m.process.Load()
	p.port.Close()
	p.exit()
	m.node.Kill()
}

// freeze makes the machine silent. Its kernel still accepts connections. After thaw, it executes what has arrived.
func (m *machine) freeze() (thaw func()) {
	silence, network := make(chan struct{}), m.site.raft.Network
	m.silence.Store(&silence)
	network.Silence(m.node.Address)
	network.Isolate(m.node.Name, m.site.raft.Names()...)
	return func() {
		network.HealAll()
		close(silence)
	}
}

// cutOff separates the node from the Raft traffic of the others. Clients still reach it.
func (m *machine) cutOff() (heal func()) {
	network := m.site.raft.Network
	network.Isolate(m.node.Name, m.site.raft.Names()...)
	return network.HealAll
}

// depart lets the node leave, or has another one remove it. Its process keeps running.
func (m *machine) depart(leaves bool, other *machine) {
	t := m.site.t
	var err error
	if leaves {
		err = m.node.Leave(t.Context(), "operator")
	} else {
		_, err = other.node.Remove(t.Context(), m.node.Name, false, "operator")
	}
	if err != nil {
		t.Errorf("depart: %v", err)
	}
	m.former.Store(true)
	m.changed.Fire()
}

// Now, Changed and CatchUp implement standing.Source.
func (m *machine) Now() standing.Standing {
	if m.former.Load() {
		return standing.Standing{Phase: standing.Former, Node: m.node.Name}
	}
	return standing.Standing{}
}

func (m *machine) Changed() <-chan struct{}    { return m.changed.Next() }
func (*machine) CatchUp(context.Context) error { return nil }

// restart stops the node gracefully, and starts it again.
func (m *machine) restart(down, loading time.Duration) {
	p := m.process.Load()
	p.port.Close()
	ctx, cancel := context.WithTimeout(p.ctx, 10*time.Second)
	defer cancel()
	p.server.Shutdown(ctx)
	m.node.Stop()
	p.exit()
	time.Sleep(down)
	m.boot()
	time.Sleep(loading)
	if err := m.node.TryStart(); err != nil {
		m.site.t.Error(err)
		return
	}
	m.serve()
}

// openStream opens a stream for events to another node.
func (m *machine) openStream(ctx context.Context, id string) (native.Stream, error) {
	s := m.site
	other := s.machines[slices.IndexFunc(s.machines, func(m *machine) bool { return m.node.Name == id })]
	if !m.awaitSound(ctx) || !other.awaitSound(ctx) {
		return nil, ctx.Err()
	}
	p := other.process.Load()
	events := p.events.Load()
	if events == nil || p.ctx.Err() != nil {
		return nil, net.ErrClosed
	}
	life, abort := context.WithCancel(p.ctx)
	context.AfterFunc(m.process.Load().ctx, abort)
	up, down := make(chan []byte, 1024), make(chan []byte, 1024)
	s.running.Go(func() {
		defer abort()
		events.Serve(life, m.node.Name, &peerStream{life, abort, up, down, m, other})
	})
	return &peerStream{life, abort, down, up, m, other}, nil
}

// peerStream implements native.Stream.
type peerStream struct {
	ctx     context.Context
	abort   context.CancelFunc
	in, out chan []byte
	a, b    *machine
}

func (*peerStream) TakesAtOnce(int) bool { return false }

func (s *peerStream) ReadFrame() ([]byte, error) {
	select {
	case frame := <-s.in:
		if s.a.awaitSound(s.ctx) && s.b.awaitSound(s.ctx) {
			return frame, nil
		}
	case <-s.ctx.Done():
	}
	return nil, io.ErrUnexpectedEOF
}

func (s *peerStream) WriteFrame(parts ...[]byte) error {
	select {
	case s.out <- slices.Concat(parts...):
		return nil
	case <-s.ctx.Done():
		return io.ErrClosedPipe
	}
}

func (s *peerStream) Flush() error { return nil }
func (s *peerStream) Abort()       { s.abort() }

// unaudited implements http.Cluster without an audit log.
type unaudited struct{ *cluster.Node }

func (unaudited) RecordFailure(fsm.Op, string, time.Time, error) {}

// nodesAPI implements the part of http.Nodes that the drawn calls need.
type nodesAPI struct {
	floehttp.Nodes
	node *cluster.Node
}

func (n nodesAPI) ID() string   { return n.node.ID() }
func (n nodesAPI) Ready() error { return n.node.Ready() }

// eventsAPI implements http.Events.
type eventsAPI struct {
	*machine
	events *native.Native
}

func (e eventsAPI) Publish(ctx context.Context, p api.Publish) error {
	if err := e.Now().Check(standing.Event); err != nil {
		return err
	}
	if e.diskFull.Load() {
		return diskfault.Mark(delivery.ErrNotAccepted)
	}
	if err := e.events.Publish(ctx, p.Topic, native.Message{Data: p.Data}); err != nil {
		return err
	}
	e.site.mu.Lock()
	defer e.site.mu.Unlock()
	e.site.published[string(p.Data)]++
	return nil
}

func (e eventsAPI) Subscribe(ctx context.Context, topics []string) (floehttp.Stream, error) {
	s, err := e.events.Subscribe(ctx, topics)
	return subscriberAPI{s}, err
}

// subscriberAPI implements http.Stream.
type subscriberAPI struct{ *native.Subscriber }

func (subscriberAPI) Poll() (api.Event, bool) { return api.Event{}, false }

func (s subscriberAPI) Next(ctx context.Context) (api.Event, error) {
	line, err := s.Subscriber.Next(ctx)
	ev := api.Event{Missed: line.Missed, Gap: line.Gap}
	if line.Event != nil {
		ev.Received = &api.Received{Topic: line.Event.Topic, Operation: line.Event.Operation}
	}
	return ev, err
}

// proxyTimeout is how long a proxy waits for a connection, and for a response.
const proxyTimeout = 3 * time.Second

// startProxy starts a reverse proxy that reports each failure of a node with the given status, and returns its address.
func startProxy(t *testing.T, node string, status int) string {
	transport := &http.Transport{DisableKeepAlives: true, ResponseHeaderTimeout: proxyTimeout,
		DialContext: func(ctx context.Context, network, address string) (net.Conn, error) {
			ctx, cancel := context.WithTimeout(ctx, proxyTimeout)
			defer cancel()
			return memnet.For(t).DialContext(ctx, network, address)
		}}
	proxy := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: node})
	proxy.Transport = transport
	proxy.ErrorLog = log.New(io.Discard, "", 0)
	proxy.ErrorHandler = func(w http.ResponseWriter, _ *http.Request, _ error) {
		http.Error(w, "<html>"+http.StatusText(status)+"</html>", status)
	}
	return memnet.ServeHTTP(t, proxy).Listener.Addr().String()
}
