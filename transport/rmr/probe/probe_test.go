package probe

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/hashicorp/raft"
	"go.uber.org/goleak"

	"floe/fsm"
	"floe/routing"
	"floe/scripts/floetest/memnet"
	"floe/scripts/floetest/poll"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// group is the cluster of a test: nodes that share one state.
type group struct {
	mu      sync.Mutex
	state   *fsm.State
	index   uint64
	probers map[string]*Prober
	cutOff  string // a node whose calls fail
}

func newGroup(t *testing.T, table string) *group {
	g := &group{state: fsm.New(fsm.Config{}), probers: map[string]*Prober{}}
	g.propose(t, fsm.Init{ClusterID: "c", Instance: "IceStorm", Version: fsm.ProgramVersion})
	g.load(t, table)
	return g
}

func (g *group) load(t *testing.T, table string) {
	t.Helper()
	p := routing.Parse("newrt|start\n"+table+"newrt|end\n", routing.Options{})
	if p.Err() != nil {
		t.Fatal(p.Err())
	}
	g.propose(t, fsm.ChangeRoutes{Blocks: fsm.RouteBlocks(p.Update)})
}

func (g *group) propose(t *testing.T, op fsm.Op) {
	t.Helper()
	if _, err := g.apply(op); err != nil {
		t.Fatal(err)
	}
}

func (g *group) apply(op fsm.Op) (fsm.Result, error) {
	g.mu.Lock()
	defer g.mu.Unlock()
	b, err := fsm.Command{Op: op}.Encode()
	if err != nil {
		return fsm.Result{}, err
	}
	g.index++
	r := g.state.Apply(&raft.Log{Index: g.index, Term: 1, Type: raft.LogCommand, Data: b}).(fsm.Result)
	return r, r.Err()
}

// node is one node of a group; n1 leads.
type node struct {
	*group
	id string
}

func (n node) ID() string       { return n.id }
func (n node) View() *fsm.View  { return n.state.View() }
func (n node) IsLeader() bool   { return n.id == "n1" }
func (n node) LeaderID() string { return "n1" }
func (n node) Propose(_ context.Context, op fsm.Op, _ string) (fsm.Result, error) {
	return n.apply(op)
}
func (n node) Call(ctx context.Context, to, _ string, body []byte) ([]byte, error) {
	if n.cutOff == n.id {
		return nil, errors.New("cut off")
	}
	return n.probers[to].Handle(ctx, n.id, body)
}

// run has nodes look after members until the test ends.
func (g *group) run(t *testing.T, ids ...string) {
	g.make(t, ids...)
	g.start(t)
}

func (g *group) make(t *testing.T, ids ...string) {
	for _, id := range ids {
		g.propose(t, fsm.SetMember{Member: fsm.Member{ID: id}})
		g.probers[id] = New(Config{Group: node{g, id}, Looks: true})
		g.probers[id].dial = func(ctx context.Context, endpoint string) error {
			c, err := memnet.For(t).DialContext(ctx, "tcp", endpoint)
			if err != nil {
				return err
			}
			return c.Close()
		}
	}
}

func (g *group) start(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	for _, p := range g.probers {
		running.Go(func() { _ = p.Run(ctx) })
	}
	t.Cleanup(func() { cancel(); running.Wait() })
}

func (g *group) dead() []string { return g.state.View().Distribution.Dead }

var eventually = poll.Until

// expectDead checks which endpoints are withdrawn after some time.
func (g *group) expectDead(t *testing.T, after time.Duration, want ...string) {
	t.Helper()
	time.Sleep(after)
	if got := g.dead(); !slices.Equal(got, want) {
		t.Fatalf("withdrawn = %q, want %q", got, want)
	}
}

// threeMembers starts the listeners of one group.
func threeMembers(t *testing.T) (table string, last net.Listener) {
	a, b, c := memnet.Listen(t), memnet.Listen(t), memnet.Listen(t)
	return fmt.Sprintf("mse|5|-1|%s,%s,%s\nmse|6|-1|%[1]s\n", a.Addr(), b.Addr(), c.Addr()), c
}

func TestDeadMemberIsWithdrawnAndComesBack(t *testing.T) {
	memnet.Test(t, testDeadMemberIsWithdrawnAndComesBack)
}

func testDeadMemberIsWithdrawnAndComesBack(t *testing.T) {
	table, l := threeMembers(t)
	g := newGroup(t, table)
	g.run(t, "n1", "n2", "n3")
	g.expectDead(t, 2*fresh+time.Millisecond)
	_ = l.Close()
	g.expectDead(t, 1500*time.Millisecond, l.Addr().String())
	memnet.ListenAt(t, l.Addr().String())
	g.expectDead(t, firstWay, l.Addr().String())
	g.expectDead(t, 1500*time.Millisecond)
}

// Once the backlog of a stopped process is full, the kernel ignores attempts to connect.
func TestStoppedMemberIsWithdrawn(t *testing.T) { memnet.Test(t, testStoppedMemberIsWithdrawn) }

func testStoppedMemberIsWithdrawn(t *testing.T) {
	table, l := threeMembers(t)
	g := newGroup(t, table)
	g.run(t, "n1", "n2")
	g.expectDead(t, 2*fresh+time.Millisecond)
	memnet.Of(t).Blackhole(l.Addr().String())
	g.expectDead(t, 2*time.Second, l.Addr().String())
}

// The library listens with a backlog of one, so a few probes fill the backlog of a stopped process.
func TestConnectFailsOnceTheBacklogIsFull(t *testing.T) {
	l := memnet.Listen(t)
	raw, err := l.(*net.TCPListener).SyscallConn()
	if err != nil {
		t.Fatal(err)
	}
	if err := raw.Control(func(fd uintptr) { _ = syscall.Listen(int(fd), 1) }); err != nil {
		t.Fatal(err)
	}
	if err := connect(t.Context(), l.Addr().String()); err != nil {
		t.Fatal(err)
	}
	for range 20 {
		ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
		err := connect(ctx, l.Addr().String())
		if cancel(); err != nil {
			return
		}
	}
	t.Error("20 probes succeeded, although the listener accepts no connection")
}

// Where many don't answer it takes long to ask all of them: longer than a report counts. It is
// reported and agreed upon all the same, once, and what is withdrawn stays so.
func TestManyThatDoNotAnswer(t *testing.T) { memnet.Test(t, testManyThatDoNotAnswer) }

func testManyThatDoNotAnswer(t *testing.T) {
	var table strings.Builder
	for i := range 10 {
		fmt.Fprintf(&table, "mse|%d|-1|dead%d:1", 100+i, i)
		for j := range 20 {
			fmt.Fprintf(&table, ",alive%d-%d:1", i, j)
		}
		table.WriteString("\n")
	}
	g := newGroup(t, table.String())
	slow := make(chan struct{})
	release := sync.OnceFunc(func() { close(slow) })
	t.Cleanup(release)
	var asked atomic.Int32
	g.make(t, "n1", "n2")
	for _, p := range g.probers {
		p.dial = func(ctx context.Context, endpoint string) error {
			if strings.HasPrefix(endpoint, "dead") {
				return errors.New("refused")
			}
			if asked.Add(1) > 4*200 { // in the third turn
				select {
				case <-slow:
				case <-ctx.Done():
				}
			}
			return nil
		}
		p.config.Timeout = 2 * time.Minute
	}
	g.start(t)
	eventually(t, "the dead withdrawn", func() bool { return len(g.dead()) == 10 })
	version := g.state.View().Distribution.Version
	eventually(t, "a turn that lasts", func() bool { return asked.Load() > 4*200+workers })
	for began := time.Now(); time.Since(began) < fresh+time.Second; time.Sleep(50 * time.Millisecond) {
		if g.state.View().Distribution.Version != version {
			t.Fatalf("withdrawn now: %q", g.dead())
		}
	}
	release()
}

func TestLeaderDecides(t *testing.T) {
	now := time.Now()
	at := func(dead ...string) heard { return heard{report{Dead: dead, Settled: true, Known: 5}, now} }
	unsettled := func(known int, dead ...string) heard { return heard{report{Dead: dead, Known: known}, now} }
	old := heard{report{Dead: []string{"a:1"}, Settled: true, Known: 5}, now.Add(-time.Minute)}
	five := membersOf(tableOf(t, "mse|5|-1|a:1,b:1,c:1,d:1,e:1\n"))
	type reports = map[string]heard
	for name, test := range map[string]struct {
		nodes     int
		reports   reports
		withdrawn []string
		dead      string
		alive     string
		problem   string
	}{
		"two agree":                         {3, reports{"n1": at("a:1"), "n2": at("a:1"), "n3": at()}, nil, "a:1", "", ""},
		"two of two agree":                  {2, reports{"n1": at("a:1"), "n2": at("a:1")}, nil, "a:1", "", ""},
		"one of three":                      {3, reports{"n1": at("a:1"), "n2": at(), "n3": at()}, nil, "", "", ""},
		"one of three, who alone knows":     {3, reports{"n1": at("a:1"), "n2": unsettled(0), "n3": unsettled(4)}, nil, "", "", ""},
		"two, one of whom knows little":     {3, reports{"n1": at("a:1"), "n2": unsettled(3, "a:1"), "n3": unsettled(0)}, nil, "a:1", "", ""},
		"two who know little":               {3, reports{"n1": unsettled(2, "a:1"), "n2": unsettled(3, "a:1"), "n3": at()}, nil, "a:1", "", ""},
		"two, one of whom sees nothing":     {3, reports{"n1": at("a:1"), "n2": unsettled(3, "a:1", "b:1"), "n3": at()}, nil, "", "", ""},
		"of a cluster of one":               {1, reports{"n1": at("a:1")}, nil, "a:1", "", ""},
		"of one, who knows little":          {1, reports{"n1": unsettled(2, "a:1")}, []string{"b:1"}, "a:1", "", ""},
		"of one, who sees nothing":          {1, reports{"n1": unsettled(1, "a:1")}, []string{"b:1"}, "", "", ""},
		"the only one that looks":           {3, reports{"n1": at("a:1")}, nil, "", "", oneLooks},
		"... keeps what was withdrawn":      {3, reports{"n1": at("a:1")}, []string{"a:1"}, "", "", oneLooks},
		"... takes back what answers":       {3, reports{"n1": at("a:1")}, []string{"a:1", "b:1"}, "", "b:1", oneLooks},
		"over half":                         {3, reports{"n1": at("a:1", "b:1", "c:1"), "n2": at("a:1", "b:1", "c:1")}, nil, "", "", mostDead},
		"over half, one back":               {3, reports{"n1": at("a:1", "b:1", "c:1"), "n2": at("a:1", "b:1", "c:1")}, []string{"d:1"}, "", "d:1", mostDead},
		"two of five":                       {3, reports{"n1": at("a:1", "b:1", "c:1"), "n2": at("a:1", "b:1", "d:1")}, nil, "a:1 b:1", "", ""},
		"back, as all find":                 {3, reports{"n1": at(), "n2": at(), "n3": at()}, []string{"a:1"}, "", "a:1", ""},
		"back, though one never gets there": {3, reports{"n1": at("a:1"), "n2": at(), "n3": at()}, []string{"a:1"}, "", "a:1", ""},
		"not back, one of two":              {3, reports{"n1": at("a:1"), "n2": at()}, []string{"a:1"}, "", "", ""},
		"not back, two of five":             {5, reports{"n1": at("a:1"), "n2": at("a:1"), "n3": at(), "n4": at(), "n5": at()}, []string{"a:1"}, "", "", ""},
		"not back, one does not know yet":   {3, reports{"n1": at("a:1"), "n2": at(), "n3": unsettled(4)}, []string{"a:1"}, "", "", ""},
		"not back, nobody knows yet":        {3, reports{"n1": unsettled(4), "n2": unsettled(0)}, []string{"a:1"}, "", "", ""},
		"still dead":                        {3, reports{"n1": at("a:1"), "n2": at("a:1")}, []string{"a:1"}, "", "", ""},
		"old report":                        {3, reports{"n1": at("a:1"), "n2": old, "n3": at()}, nil, "", "", ""},
		"old report of another":             {3, reports{"n1": at("a:1"), "n2": old}, nil, "", "", oneLooks},
		"nobody looks":                      {3, nil, []string{"a:1"}, "", "a:1", ""},
		"in no group any more":              {3, reports{"n1": at("x:1"), "n2": unsettled(0)}, []string{"x:1"}, "", "x:1", ""},
	} {
		j := judge{reports: test.reports}
		op, problem := j.decide(five, test.withdrawn, test.nodes, now)
		if got := strings.Join(op.Dead, " "); got != test.dead || strings.Join(op.Alive, " ") != test.alive || problem != test.problem {
			t.Errorf("%s: dead %q, alive %q, problem %q", name, op.Dead, op.Alive, problem)
		}
	}
}

// A group never loses its last member; half of all members may go.
func TestLastOfAGroupStays(t *testing.T) {
	now := time.Now()
	j := judge{reports: map[string]heard{"n1": {report{Dead: []string{"a:1", "b:1"}, Settled: true}, now}}}
	op, problem := j.decide(membersOf(tableOf(t, "mse|5|-1|a:1,b:1\nmse|6|-1|c:1,d:1\nmse|7|-1|alone:1\n")), nil, 1, now)
	if !slices.Equal(op.Dead, []string{"b:1"}) || len(op.Alive) > 0 || problem != "" {
		t.Errorf("%+v, %q", op, problem)
	}
}

// Who begins to lead can't know yet who looks. Two that agree are enough even so.
func TestNewLeaderDecides(t *testing.T) {
	now := time.Now()
	at := func(dead ...string) heard { return heard{report{Dead: dead, Settled: true, Known: 5}, now} }
	five := membersOf(tableOf(t, "mse|5|-1|a:1,b:1,c:1,d:1,e:1\n"))
	for name, test := range map[string]struct {
		nodes     int
		reports   map[string]heard
		withdrawn []string
		dead      string
		problem   string
	}{
		"nobody has reported": {3, nil, []string{"a:1"}, "", ""},
		"one has":             {3, map[string]heard{"n1": at("a:1")}, []string{"b:1"}, "", ""},
		"the one there is":    {1, map[string]heard{"n1": at("a:1")}, []string{"b:1"}, "a:1", ""},
		"two agree":           {3, map[string]heard{"n1": at("a:1", "c:1"), "n2": at("a:1")}, []string{"b:1"}, "a:1", ""},
		"two do not":          {3, map[string]heard{"n1": at("a:1"), "n2": at()}, []string{"b:1"}, "", ""},
		"in no group":         {3, map[string]heard{"n1": at(), "n2": at()}, []string{"x:1"}, "", ""},
		"over half":           {3, map[string]heard{"n1": at("a:1", "b:1", "c:1"), "n2": at("a:1", "b:1", "c:1")}, nil, "", mostDead},
	} {
		j := judge{since: now.Add(-fresh / 2), reports: test.reports}
		op, problem := j.decide(five, test.withdrawn, test.nodes, now)
		if got := strings.Join(op.Dead, " "); got != test.dead || len(op.Alive) > 0 || problem != test.problem {
			t.Errorf("%s: dead %q, alive %q, problem %q", name, op.Dead, op.Alive, problem)
		}
	}
}

func tableOf(t *testing.T, text string) *routing.Table {
	return newGroup(t, text).state.View().Routes.State().Table
}

// Who comes and goes must answer for longer each time.
func TestFlappingIsDamped(t *testing.T) {
	now := time.Now()
	var o opinion
	for _, wait := range []time.Duration{time.Second, 2 * time.Second, 4 * time.Second} {
		for range failures {
			o.note(errors.New("refused"), now)
		}
		o.note(nil, now)
		o.note(nil, now.Add(wait-time.Millisecond))
		if !o.dead {
			t.Fatalf("alive before %v", wait)
		}
		now = now.Add(wait)
		if o.note(nil, now); o.dead {
			t.Fatalf("dead after %v", wait)
		}
	}
}

// TestTheLeaderNeedNotLook: a leader without --probe judges by what others
// report, and until one does it does not go through the table.
func TestTheLeaderNeedNotLook(t *testing.T) {
	g := newGroup(t, "mse|1|-1|a:1,b:1\n")
	leader := New(Config{Group: node{g, "n1"}})
	g.probers["n1"] = leader
	leader.verdict()
	if m := leader.follow(); len(m.endpoints) != 0 {
		t.Errorf("nobody looks, and the members are %v", m.endpoints)
	}
	leader.hear("n2", report{Settled: true, Dead: []string{"a:1"}})
	if m := leader.follow(); len(m.endpoints) != 2 {
		t.Errorf("n2 looks, and the members are %v", m.endpoints)
	}
}
