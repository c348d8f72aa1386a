package manager

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/hashicorp/raft"
	"go.uber.org/goleak"

	"floe/cluster/wake"
	"floe/fsm"
	"floe/routing"
	"floe/scripts/floetest/fakecluster"
	"floe/scripts/floetest/leftover"
	"floe/scripts/floetest/memnet"
	"floe/scripts/floetest/poll"
	"floe/scripts/rmrapp"
	"floe/transport/socket"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m, leftover.Options()...) }

const patience = 30 * time.Second

// fakeNode implements Cluster as a one-node cluster without Raft.
type fakeNode struct {
	*fakecluster.Cluster
	methods       sync.Map
	noQuorum      atomic.Bool
	leaderChanged wake.Broadcast
}

func newFakeNode(t testing.TB) *fakeNode { return newFakeCluster(t, 1) }

// newFakeCluster returns n1, the leader of a cluster whose other nodes do not run.
func newFakeCluster(t testing.TB, nodes int) *fakeNode {
	g := &fakeNode{Cluster: fakecluster.New(fsm.New(fsm.Config{}))}
	g.must(t, fsm.Init{ClusterID: "11111111-0000-0000-0000-000000000000", Instance: "IceStorm", Version: fsm.ProgramVersion})
	g.StoreConfiguration(g.View().Index+1, configurationOf(nodes))
	return g
}

func configurationOf(nodes int) (c raft.Configuration) {
	for i := range nodes {
		c.Servers = append(c.Servers, raft.Server{ID: raft.ServerID(fmt.Sprint("n", i+1))})
	}
	return c
}

var errNoQuorum = errors.New("no quorum")

func (g *fakeNode) ID() string                     { return "n1" }
func (g *fakeNode) IsLeader() bool                 { return !g.noQuorum.Load() }
func (g *fakeNode) LeaderChanged() <-chan struct{} { return g.leaderChanged.Next() }

func (g *fakeNode) LeaderID() string {
	if g.noQuorum.Load() {
		return ""
	}
	return "n1"
}

func (g *fakeNode) setQuorum(has bool) {
	if has {
		g.Fail(nil)
	} else {
		g.Fail(errNoQuorum)
	}
	g.noQuorum.Store(!has)
	g.leaderChanged.Fire()
}

func (g *fakeNode) must(t testing.TB, ops ...fsm.Op) {
	t.Helper()
	for _, op := range ops {
		if _, err := g.Commit(op); err != nil {
			t.Fatal(err)
		}
	}
}

// registrations counts the proposals of fsm.RegisterApp.
func (g *fakeNode) registrations() (n int) {
	for _, p := range g.Proposals() {
		if _, ok := p.Op.(fsm.RegisterApp); ok {
			n++
		}
	}
	return n
}

type handler = func(context.Context, string, []byte) ([]byte, error)

func (*fakeNode) Term() uint64 { return 0 }

func (g *fakeNode) ProposeInTerm(ctx context.Context, _ uint64, op fsm.Op, from string) (fsm.Result, error) {
	return g.Propose(ctx, op, from)
}

func (g *fakeNode) Handle(name string, h handler) { g.methods.Store(name, h) }

func (g *fakeNode) Call(ctx context.Context, node, name string, body []byte) ([]byte, error) {
	h, ok := g.methods.Load(name)
	if node != "n1" || !ok {
		return nil, errNoQuorum
	}
	return h.(handler)(ctx, "n1", body)
}

// load commits a route table or update; see change.
func (g *fakeNode) load(t testing.TB, lines ...string) {
	t.Helper()
	g.must(t, change(t, lines...))
}

// change returns an update if the first line starts one, and otherwise a full table of the given records.
func change(t testing.TB, lines ...string) fsm.ChangeRoutes {
	t.Helper()
	text := strings.Join(lines, "\n") + "\n"
	if len(lines) == 0 || !strings.HasPrefix(lines[0], "updatert") {
		text = "newrt|start\n" + strings.TrimPrefix(text, "\n") + "newrt|end\n"
	} else {
		text += "updatert|end\n"
	}
	p := routing.Parse(text, routing.Options{})
	if err := p.Err(); err != nil {
		t.Fatalf("%v\n%s", err, text)
	}
	return fsm.ChangeRoutes{Blocks: fsm.RouteBlocks(p.Update)}
}

// member returns the op that adds a node with the given listeners.
func member(id string, listeners map[string][]string) fsm.SetMember {
	return fsm.SetMember{Member: fsm.Member{ID: id, Incarnation: 1, Addresses: listeners, Supports: fsm.ProgramVersion}}
}

// testManager is a running Manager that listens on a free port.
type testManager struct {
	*Manager
	address string
	stopRun context.CancelFunc
	ran     chan struct{}
}

func serve(t testing.TB, cluster Cluster, change ...func(*Config)) *testManager {
	t.Helper()
	return serveOn(t, cluster, "127.0.0.1:0", change...)
}

func serveOn(t testing.TB, cluster Cluster, address string, change ...func(*Config)) *testManager {
	t.Helper()
	// The lease is long, so that it does not expire on a slow machine, and so that nodes which a test lists but does
	// not run are not marked as dead.
	cfg := Config{Cluster: cluster, Lease: time.Minute, DeltaTimeout: time.Minute, Dial: dialLoopback, Resolve: resolveOnlyIPs}
	if n := memnet.Of(t); n != nil {
		cfg.Dial, cfg.sendQueue = n.DialContext, memoryQueue{}
	}
	for _, f := range change {
		f(&cfg)
	}
	l := memnet.ListenAt(t, address)
	ctx, cancel := context.WithCancel(context.Background())
	s := &testManager{Manager: New(cfg), address: l.Addr().String(), stopRun: cancel, ran: make(chan struct{})}
	go func() { defer close(s.ran); s.Run(ctx) }()
	ended := make(chan error, 1)
	var counts socket.Peers // count the peers, as a real node does
	go func() { ended <- s.Serve(counts.Listener(l)) }()
	t.Cleanup(func() {
		s.halt()
		if err := <-ended; err != nil {
			t.Error(err)
		}
	})
	return s
}

// memoryQueue implements sendQueue for connections of memnet, whose hosts always respond.
type memoryQueue struct{}

func (memoryQueue) unacked(nc net.Conn) (int, time.Duration) {
	return nc.(*memnet.Conn).Unacknowledged(), 0
}
func (memoryQueue) abort(nc net.Conn) { nc.(*memnet.Conn).Abort() }

// filler returns routes whose text has at least the given size.
func filler(size int) (lines []string) {
	for i := range size/500 + 1 {
		lines = append(lines, fmt.Sprintf("mse|%d|-1|%s:4560", 1000+i, strings.Repeat("n", 500)))
	}
	return lines
}

// dialLoopback keeps the made-up names and addresses of tests off the network.
func dialLoopback(ctx context.Context, network, address string) (net.Conn, error) {
	if host, _, _ := net.SplitHostPort(address); host != "localhost" && !net.ParseIP(host).IsLoopback() {
		return nil, fmt.Errorf("%s is not a loopback address", address)
	}
	if address == fsm.ControlAddress("127.0.0.1") {
		return nil, syscall.ECONNREFUSED // the address may belong to a node that the developer is running
	}
	return new(net.Dialer).DialContext(ctx, network, address)
}

// resolveOnlyIPs keeps the made-up names of tests from the resolver.
func resolveOnlyIPs(_ context.Context, host string) ([]netip.Addr, error) {
	ip, err := netip.ParseAddr(host)
	return []netip.Addr{ip}, err
}

// caughtUp waits until the snapshot reflects the current state.
func (s *testManager) caughtUp(t testing.TB) {
	t.Helper()
	index := s.cfg.Cluster.View().Index
	eventually(t, "the manager has caught up", func() bool { return s.snapshotIndex.Load() >= index })
}

// sendQueuesEmpty reports whether TCP has acknowledged everything that was sent.
func (s *testManager) sendQueuesEmpty() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	for c := range s.conns {
		if queued, _ := c.queued(); queued {
			return false
		}
	}
	return true
}

// halt stops the manager without notifying the leader.
func (s *testManager) halt() {
	s.stopRun()
	<-s.ran
	s.stop()
}

func testContext(t testing.TB) context.Context {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	t.Cleanup(cancel)
	return ctx
}

// start starts a simulated app that requests its table from manager.
func start(t testing.TB, manager string, change ...func(*rmrapp.Config)) *rmrapp.App {
	t.Helper()
	// The app is Forgiving (it keeps acknowledging after a failed write), because a node may be killed before it has
	// read an acknowledgement.
	cfg := rmrapp.Config{RouteManager: manager, Every: 200 * time.Millisecond, Forgiving: true}
	if n := memnet.Of(t); n != nil {
		cfg.Network = n
	}
	for _, f := range change {
		f(&cfg)
	}
	a, err := rmrapp.Start(cfg)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(a.Close)
	return a
}

func wait(t testing.TB, a *rmrapp.App, what string, ok func(*rmrapp.App) bool) {
	t.Helper()
	if err := a.Wait(testContext(t), what, ok); err != nil {
		t.Fatal(err)
	}
}

// routed waits until the app routes mtype to endpoint, which is "" for no route.
func routed(t testing.TB, a *rmrapp.App, mtype int32, endpoint string) {
	t.Helper()
	wait(t, a, fmt.Sprintf("sends %d to %q", mtype, endpoint), func(a *rmrapp.App) bool { return routeOf(a, mtype) == endpoint })
}

func routeOf(a *rmrapp.App, mtype int32) string {
	var groups []string
	for _, g := range a.Lookup(mtype, -1, "") {
		groups = append(groups, strings.Join(g, ","))
	}
	return strings.Join(groups, ";")
}

func noFaults(t testing.TB, apps ...*rmrapp.App) {
	t.Helper()
	if err := rmrapp.Fleet(apps).Faults(); err != nil {
		t.Error(err)
	}
}

var eventually = poll.Until

// kindOf returns the kind of the last table that the app received.
func kindOf(a *rmrapp.App) routing.Kind {
	e, _ := a.Last()
	return e.Kind
}

func (l *lease) valid() bool { return l.left() > 0 }
