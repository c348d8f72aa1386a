package latest

import (
	"context"
	"errors"
	"io"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"

	"floe/fsm"
	"floe/scripts/floetest/fakecluster"
	"floe/scripts/floetest/virtual"
)

// network runs exchanges in virtual time, and connects them by channels.
type network struct {
	t       *testing.T
	cluster *fakecluster.Cluster
	dirs    map[string]string
	leader  string
	// hasQuorum lets linearizable reads succeed.
	hasQuorum atomic.Bool

	mu      sync.Mutex
	running map[string]*runningNode
	members []fsm.Server
	view    *fsm.View
	opened  int
}

type runningNode struct {
	*Exchange
	*testStore
	ctx  context.Context
	kill func()
}

func testNetwork(t *testing.T, test func(*network)) {
	virtual.Test(t, func(t *testing.T) {
		n := &network{t: t, leader: "n1", cluster: newCluster(t, "c", "a"), running: map[string]*runningNode{},
			dirs: map[string]string{"n1": t.TempDir(), "n2": t.TempDir(), "n3": t.TempDir()}}
		n.setVoters("n1", "n2")
		test(n)
	})
}

func (n *network) setVoters(ids ...string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.members = nil
	n.view = nil
	for _, id := range ids {
		n.members = append(n.members, fsm.Server{ID: id, Voter: true})
	}
}

func (n *network) View() *fsm.View {
	n.mu.Lock()
	defer n.mu.Unlock()
	if v := n.cluster.View(); n.view == nil || n.view.Index != v.Index {
		n.view = new(*v)
		n.view.Servers = n.members
	}
	return n.view
}

// member is one node's access to the cluster.
type member struct {
	*network
	id string
}

func (m member) ID() string                         { return m.id }
func (m member) Changed() <-chan struct{}           { return m.cluster.Changed() }
func (m member) LeaderID() string                   { return m.leader }
func (m member) LeaderChanged() <-chan struct{}     { return nil }
func (m member) Term() uint64                       { return 1 }
func (m member) LastContact() (time.Duration, bool) { return 0, true }

func (m member) Read(context.Context) (*fsm.View, error) {
	if !m.hasQuorum.Load() {
		return nil, errors.New("no quorum")
	}
	return m.View(), nil
}

// start returns once the node would serve clients.
func (n *network) start(id string) *runningNode {
	store := NewStore(Config{View: n.View})
	ctx, cancel := context.WithCancel(context.Background())
	node := &runningNode{testStore: &testStore{Store: store, t: n.t, now: new(time.Duration)}, ctx: ctx}
	node.Exchange = NewExchange(ExchangeConfig{Store: store, Cluster: member{n, id}, Open: n.open, Dir: n.dirs[id], Log: hclog.NewNullLogger()})
	node.kill = func() {
		cancel()
		virtual.Wait()
	}
	n.t.Cleanup(node.kill)

	n.mu.Lock()
	n.running[id] = node
	n.mu.Unlock()
	go func() { _ = node.Run(ctx) }()
	node.AwaitValues(ctx)
	return node
}

func (n *runningNode) stop() {
	time.Sleep(time.Second) // the other nodes connect
	n.Stop(n.ctx)
	n.kill()
}

func (n *network) open(_ context.Context, id string) (Stream, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	to := n.running[id]
	if to == nil || to.ctx.Err() != nil {
		return nil, errors.New("connection refused")
	}

	n.opened++
	there, back := make(chan []byte, 4), make(chan []byte, 4)
	ctx, abort := context.WithCancel(context.Background())
	go func() { _ = to.Serve(to.ctx, pipe{ctx, abort, there, back}) }()
	return pipe{ctx, abort, back, there}, nil
}

func (n *network) streamsOpened() int {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.opened
}

type pipe struct {
	ctx     context.Context
	abort   func()
	in, out chan []byte
}

func (p pipe) Flush() error            { return nil }
func (p pipe) Abort()                  { p.abort() }
func (p pipe) OnStall(func(time.Time)) {}

func (p pipe) ReadFrame() ([]byte, error) {
	select {
	case frame := <-p.in:
		return frame, nil
	case <-p.ctx.Done():
		return nil, io.EOF
	}
}

func (p pipe) WriteFrame(parts ...[]byte) error {
	select {
	case p.out <- slices.Concat(parts...):
		return nil
	case <-p.ctx.Done():
		return io.ErrClosedPipe
	}
}

func TestStartHasTheValuesOfARunningNodeAndChangesComeAtOnce(t *testing.T) {
	testNetwork(t, func(n *network) {
		n1 := n.start("n1")
		n1.put("a", "k.go=1")
		time.Sleep(time.Minute)
		n2 := n.start("n2")
		n2.wantValues("a", "k.go=1")

		time.Sleep(100 * time.Millisecond)
		n2.put("a", "k.go=2")
		virtual.Wait()
		n1.wantValues("a", "k.go=2")
		if !n1.Sends() || n2.Sends() {
			n.t.Error("not only the leader sends")
		}
	})
}

func TestClusterWithoutThePolicyHasNoStreams(t *testing.T) {
	testNetwork(t, func(n *network) {
		commit(n.t, n.cluster, fsm.DropPolicy{Pattern: ">"})
		n1, n2 := n.start("n1"), n.start("n2")
		time.Sleep(time.Minute)
		if got := n.streamsOpened(); got != 0 {
			n.t.Errorf("%d streams were opened", got)
		}

		commit(n.t, n.cluster, setLatest("a"))
		n2.put("a", "k.go=1")
		time.Sleep(time.Second)
		n1.wantValues("a", "k.go=1")
	})
}

func TestFormerMemberIsReadUntilItsClientsHaveMoved(t *testing.T) {
	testNetwork(t, func(n *network) {
		n1, n2 := n.start("n1"), n.start("n2")
		time.Sleep(time.Second)
		n.setVoters("n1")
		commit(n.t, n.cluster, fsm.Barrier{})

		time.Sleep(departureTime - time.Second)
		n2.put("a", "k.go=1")
		time.Sleep(2 * time.Second)
		n2.put("a", "k.go=2")
		time.Sleep(time.Minute)
		n1.wantValues("a", "k.go=1")
	})
}

func TestNodeWithoutALeaderSends(t *testing.T) {
	testNetwork(t, func(n *network) {
		n.leader = ""
		n2 := n.start("n2")
		virtual.Wait()
		if !n2.Sends() {
			n.t.Error("it waits for a leader")
		}
	})
}

func TestClocksOfIdleNodesStayTogether(t *testing.T) {
	testNetwork(t, func(n *network) {
		n1, n2 := n.start("n1"), n.start("n2")
		time.Sleep(time.Minute)
		n1.lock()
		n1.clock.offset += int64(time.Hour) // as after years of drift
		n1.unlock()
		time.Sleep(2 * beatEvery)

		n2.lock()
		defer n2.unlock()
		if now := time.Duration(n2.clock.now()); now < time.Hour {
			n.t.Errorf("the other clock is at %v", now)
		}
	})
}

func TestRunningNodeNoticesAPauseAndNoIdleTime(t *testing.T) {
	testNetwork(t, func(n *network) {
		n1 := n.start("n1")
		datesBackAfter := func(pause time.Duration) bool {
			time.Sleep(time.Minute)
			n1.lock()
			defer n1.unlock()
			n1.clock.read -= pause
			n1.clock.now()
			return n1.clock.datesBack()
		}
		if idle, paused := datesBackAfter(0), datesBackAfter(2*minPause); idle || !paused {
			n.t.Errorf("it dates events back when idle: %t; after a pause: %t", idle, paused)
		}
	})
}

func TestEraAfterARestartFollowsThatOfTheFile(t *testing.T) {
	testNetwork(t, func(n *network) {
		n1 := n.start("n1")
		n1.lock()
		n1.clock.era += era(time.Hour) // its wall clock was ahead
		n1.unlock()
		time.Sleep(time.Minute)
		last, _ := n1.Put(n1.target("a"), event("k.go=1"), nil)
		n1.stop()

		if restarted := n.start("n1"); int64(restarted.clock.era) <= last.stamp.wallTime() {
			n.t.Errorf("the era is %d after a value of %d", restarted.clock.era, last.stamp.wallTime())
		}
	})
}

func TestChangeOfTheStateKeepsTheStreams(t *testing.T) {
	testNetwork(t, func(n *network) {
		n.start("n1")
		n.start("n2")
		time.Sleep(time.Minute)
		before := n.streamsOpened()

		commit(n.t, n.cluster, fsm.CreateTopic{Name: "b"})
		time.Sleep(time.Minute)
		if got := n.streamsOpened(); got != before {
			n.t.Errorf("%d more streams were opened", got-before)
		}
	})
}
