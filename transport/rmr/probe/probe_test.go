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

	"go.uber.org/goleak"

	"floe/fsm"
	"floe/routing"
	"floe/scripts/floetest/absence"
	"floe/scripts/floetest/fakecluster"
	"floe/scripts/floetest/memnet"
	"floe/scripts/floetest/poll"
	"floe/transport/rmr/internal/reach"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// testCluster is a set of nodes that share one state.
type testCluster struct {
	*fakecluster.Cluster
	probers map[string]*Prober
}

func newTestCluster(t *testing.T, table string) *testCluster {
	g := &testCluster{fakecluster.New(fsm.New(fsm.Config{})), map[string]*Prober{}}
	g.propose(t, fsm.Init{ClusterID: "c", Instance: "IceStorm", Version: fsm.ProgramVersion})
	g.load(t, table)
	return g
}

func (g *testCluster) load(t *testing.T, table string) {
	t.Helper()
	p := routing.Parse("newrt|start\n"+table+"newrt|end\n", routing.Options{})
	if p.Err() != nil {
		t.Fatal(p.Err())
	}
	g.propose(t, fsm.ChangeRoutes{Blocks: fsm.RouteBlocks(p.Update)})
}

func (g *testCluster) propose(t *testing.T, op fsm.Op) {
	t.Helper()
	if _, err := g.Commit(op); err != nil {
		t.Fatal(err)
	}
}

// node implements Cluster. n1 is the leader.
type node struct {
	*testCluster
	id string
}

func (n node) ID() string       { return n.id }
func (n node) IsLeader() bool   { return n.id == "n1" }
func (n node) LeaderID() string { return "n1" }
func (n node) Call(ctx context.Context, to, _ string, body []byte) ([]byte, error) {
	return n.probers[to].Handle(ctx, n.id, body)
}

// run runs a prober on each node until the test ends.
func (g *testCluster) run(t *testing.T, ids ...string) {
	g.addProbers(t, ids...)
	g.start(t)
}

func (g *testCluster) addProbers(t *testing.T, ids ...string) {
	for _, id := range ids {
		g.propose(t, fsm.SetMember{Member: fsm.Member{ID: id}})
		g.probers[id] = New(Config{Cluster: node{g, id}, Looks: true})
		g.probers[id].observer.Dial = memnet.For(t).DialContext
	}
}

// setDial lets a function decide the result of each probe.
func (p *Prober) setDial(dial func(ctx context.Context, endpoint string) error) {
	p.observer.Dial = func(ctx context.Context, _, endpoint string) (net.Conn, error) {
		if err := dial(ctx, endpoint); err != nil {
			return nil, err
		}
		conn, _ := net.Pipe()
		return conn, nil
	}
}

func (g *testCluster) start(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	for _, p := range g.probers {
		running.Go(func() { _ = p.Run(ctx) })
	}
	t.Cleanup(func() { cancel(); running.Wait() })
}

func (g *testCluster) dead() []string { return g.View().Distribution.Dead }

var eventually = poll.Until

// expectDead waits, and then checks which endpoints are withdrawn.
func (g *testCluster) expectDead(t *testing.T, after time.Duration, want ...string) {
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

func TestDeadMemberIsWithdrawnAndRestored(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		table, l := threeMembers(t)
		g := newTestCluster(t, table)
		g.run(t, "n1", "n2", "n3")
		g.expectDead(t, 2*reportTTL+time.Millisecond)
		_ = l.Close()
		g.expectDead(t, 1500*time.Millisecond, l.Addr().String())
		memnet.ListenAt(t, l.Addr().String())
		g.expectDead(t, time.Second, l.Addr().String())
		g.expectDead(t, 1500*time.Millisecond)
	})
}

// Once the backlog of a stopped process is full, the kernel ignores attempts to connect.
func TestStoppedMemberIsWithdrawn(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		table, l := threeMembers(t)
		g := newTestCluster(t, table)
		g.run(t, "n1", "n2")
		g.expectDead(t, 2*reportTTL+time.Millisecond)
		memnet.Of(t).Blackhole(l.Addr().String())
		g.expectDead(t, 2*time.Second, l.Addr().String())
	})
}

// Here a round of probes takes longer than reportTTL. Nodes must keep reporting during the round, so that withdrawn
// endpoints stay withdrawn.
func TestSlowProbeRoundKeepsEndpointsWithdrawn(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		var table strings.Builder
		for i := range 10 {
			fmt.Fprintf(&table, "mse|%d|-1|dead%d:1", 100+i, i)
			for j := range 20 {
				fmt.Fprintf(&table, ",alive%d-%d:1", i, j)
			}
			table.WriteString("\n")
		}
		g := newTestCluster(t, table.String())
		slow := make(chan struct{})
		release := sync.OnceFunc(func() { close(slow) })
		t.Cleanup(release)
		var probes atomic.Int32
		g.addProbers(t, "n1", "n2")
		for _, p := range g.probers {
			p.setDial(func(ctx context.Context, endpoint string) error {
				if strings.HasPrefix(endpoint, "dead") {
					return errors.New("refused")
				}
				if probes.Add(1) > 4*200 { // block in the third round
					select {
					case <-slow:
					case <-ctx.Done():
					}
				}
				return nil
			})
			p.config.Timeout = 2 * time.Minute
		}
		g.start(t)
		eventually(t, "the dead endpoints are withdrawn", func() bool { return len(g.dead()) == 10 })
		version := g.View().Distribution.Version
		eventually(t, "a round is blocked", func() bool { return probes.Load() > 4*200+reach.Workers })
		for began := time.Now(); time.Since(began) < reportTTL+time.Second; time.Sleep(50 * time.Millisecond) {
			if g.View().Distribution.Version != version {
				t.Fatalf("the withdrawn endpoints changed to %q", g.dead())
			}
		}
		release()
	})
}

func TestWithdrawingAnEndpointNeedsTwoVotes(t *testing.T) {
	now := time.Now()
	at := func(dead ...string) timedReport { return timedReport{report{Dead: dead, Settled: true, Known: 5}, now} }
	unsettled := func(known int, dead ...string) timedReport { return timedReport{report{Dead: dead, Known: known}, now} }
	old := timedReport{report{Dead: []string{"a:1"}, Settled: true, Known: 5}, now.Add(-time.Minute)}
	five := membersOf(tableOf(t, "mse|5|-1|a:1,b:1,c:1,d:1,e:1\n"))
	type reports = map[string]timedReport
	for name, test := range map[string]struct {
		nodes     int
		reports   reports
		withdrawn []string
		dead      string
		alive     string
		problem   string
	}{
		"two agree":                      {3, reports{"n1": at("a:1"), "n2": at("a:1"), "n3": at()}, nil, "a:1", "", ""},
		"two of two agree":               {2, reports{"n1": at("a:1"), "n2": at("a:1")}, nil, "a:1", "", ""},
		"one of three":                   {3, reports{"n1": at("a:1"), "n2": at(), "n3": at()}, nil, "", "", ""},
		"one of three, others unsettled": {3, reports{"n1": at("a:1"), "n2": unsettled(0), "n3": unsettled(4)}, nil, "", "", ""},
		"two, one unsettled":             {3, reports{"n1": at("a:1"), "n2": unsettled(3, "a:1"), "n3": unsettled(0)}, nil, "a:1", "", ""},
		"two, both unsettled":            {3, reports{"n1": unsettled(2, "a:1"), "n2": unsettled(3, "a:1"), "n3": at()}, nil, "a:1", "", ""},
		"two, one unreliable":            {3, reports{"n1": at("a:1"), "n2": unsettled(3, "a:1", "b:1"), "n3": at()}, nil, "", "", ""},
		"single node":                    {1, reports{"n1": at("a:1")}, nil, "a:1", "", ""},
		"single node, unsettled":         {1, reports{"n1": unsettled(2, "a:1")}, []string{"b:1"}, "a:1", "", ""},
		"single node, unreliable":        {1, reports{"n1": unsettled(1, "a:1")}, []string{"b:1"}, "", "", ""},
		"single prober":                  {3, reports{"n1": at("a:1")}, nil, "", "", singleProber},
		"single prober, still dead":      {3, reports{"n1": at("a:1")}, []string{"a:1"}, "", "", singleProber},
		"single prober, one back":        {3, reports{"n1": at("a:1")}, []string{"a:1", "b:1"}, "", "b:1", singleProber},
		"over half":                      {3, reports{"n1": at("a:1", "b:1", "c:1"), "n2": at("a:1", "b:1", "c:1")}, nil, "", "", mostDead},
		"over half, one back":            {3, reports{"n1": at("a:1", "b:1", "c:1"), "n2": at("a:1", "b:1", "c:1")}, []string{"d:1"}, "", "d:1", mostDead},
		"two of five":                    {3, reports{"n1": at("a:1", "b:1", "c:1"), "n2": at("a:1", "b:1", "d:1")}, nil, "a:1 b:1", "", ""},
		"back, all agree":                {3, reports{"n1": at(), "n2": at(), "n3": at()}, []string{"a:1"}, "", "a:1", ""},
		"back, one disagrees":            {3, reports{"n1": at("a:1"), "n2": at(), "n3": at()}, []string{"a:1"}, "", "a:1", ""},
		"not back, one of two":           {3, reports{"n1": at("a:1"), "n2": at()}, []string{"a:1"}, "", "", ""},
		"not back, two of five":          {5, reports{"n1": at("a:1"), "n2": at("a:1"), "n3": at(), "n4": at(), "n5": at()}, []string{"a:1"}, "", "", ""},
		"not back, one unsettled":        {3, reports{"n1": at("a:1"), "n2": at(), "n3": unsettled(4)}, []string{"a:1"}, "", "", ""},
		"not back, all unsettled":        {3, reports{"n1": unsettled(4), "n2": unsettled(0)}, []string{"a:1"}, "", "", ""},
		"still dead":                     {3, reports{"n1": at("a:1"), "n2": at("a:1")}, []string{"a:1"}, "", "", ""},
		"old report":                     {3, reports{"n1": at("a:1"), "n2": old, "n3": at()}, nil, "", "", ""},
		"only other report is old":       {3, reports{"n1": at("a:1"), "n2": old}, nil, "", "", singleProber},
		"no prober":                      {3, nil, []string{"a:1"}, "", "a:1", ""},
		"no longer in a group":           {3, reports{"n1": at("x:1"), "n2": unsettled(0)}, []string{"x:1"}, "", "x:1", ""},
	} {
		j := tally{reports: test.reports}
		op, problem := j.decide(five, test.withdrawn, test.nodes, now)
		if got := strings.Join(op.Dead, " "); got != test.dead || strings.Join(op.Alive, " ") != test.alive || problem != test.problem {
			t.Errorf("%s: dead %q, alive %q, problem %q", name, op.Dead, op.Alive, problem)
		}
	}
}

func TestLastMemberOfAGroupIsNotWithdrawn(t *testing.T) {
	now := time.Now()
	j := tally{reports: map[string]timedReport{"n1": {report{Dead: []string{"a:1", "b:1"}, Settled: true}, now}}}
	op, problem := j.decide(membersOf(tableOf(t, "mse|5|-1|a:1,b:1\nmse|6|-1|c:1,d:1\nmse|7|-1|alone:1\n")), nil, 1, now)
	if !slices.Equal(op.Dead, []string{"b:1"}) || len(op.Alive) > 0 || problem != "" {
		t.Errorf("decide = %+v, %q, want only b:1 dead", op, problem)
	}
}

// A new leader does not know yet which nodes probe. It withdraws an endpoint that two nodes report as dead, but
// restores no endpoint.
func TestNewLeaderWithdrawsButDoesNotRestore(t *testing.T) {
	now := time.Now()
	at := func(dead ...string) timedReport { return timedReport{report{Dead: dead, Settled: true, Known: 5}, now} }
	five := membersOf(tableOf(t, "mse|5|-1|a:1,b:1,c:1,d:1,e:1\n"))
	for name, test := range map[string]struct {
		nodes     int
		reports   map[string]timedReport
		withdrawn []string
		dead      string
		problem   string
	}{
		"no report":    {3, nil, []string{"a:1"}, "", ""},
		"one report":   {3, map[string]timedReport{"n1": at("a:1")}, []string{"b:1"}, "", ""},
		"single node":  {1, map[string]timedReport{"n1": at("a:1")}, []string{"b:1"}, "a:1", ""},
		"two agree":    {3, map[string]timedReport{"n1": at("a:1", "c:1"), "n2": at("a:1")}, []string{"b:1"}, "a:1", ""},
		"two disagree": {3, map[string]timedReport{"n1": at("a:1"), "n2": at()}, []string{"b:1"}, "", ""},
		"in no group":  {3, map[string]timedReport{"n1": at(), "n2": at()}, []string{"x:1"}, "", ""},
		"over half":    {3, map[string]timedReport{"n1": at("a:1", "b:1", "c:1"), "n2": at("a:1", "b:1", "c:1")}, nil, "", mostDead},
	} {
		j := tally{since: now.Add(-reportTTL / 2), reports: test.reports}
		op, problem := j.decide(five, test.withdrawn, test.nodes, now)
		if got := strings.Join(op.Dead, " "); got != test.dead || len(op.Alive) > 0 || problem != test.problem {
			t.Errorf("%s: dead %q, alive %q, problem %q", name, op.Dead, op.Alive, problem)
		}
	}
}

func tableOf(t *testing.T, text string) *routing.Table {
	return newTestCluster(t, text).View().Routes.State().Table
}

// A leader without --probe uses the reports of other nodes, and does not scan the table before the first one.
func TestLeaderWithoutProbingUsesOtherReports(t *testing.T) {
	g := newTestCluster(t, "mse|1|-1|a:1,b:1\n")
	leader := New(Config{Cluster: node{g, "n1"}})
	g.probers["n1"] = leader
	leader.verdict()
	if m := leader.updateMembers(); len(m.endpoints) != 0 {
		t.Errorf("members before any report = %v, want none", m.endpoints)
	}
	leader.receive("n2", report{Settled: true, Dead: []string{"a:1"}})
	if m := leader.updateMembers(); len(m.endpoints) != 2 {
		t.Errorf("members after a report = %v, want 2", m.endpoints)
	}
}

func TestProbesOfNodesThatWereAwayWithdrawNothing(t *testing.T) {
	absence.Each(t, func(t *testing.T, n *absence.Node) {
		g := newTestCluster(t, "mse|5|-1|near:1,near:2,far:1\n")
		g.Intercept(func(fsm.Op) error { return n.IO() })
		g.addProbers(t, "n1", "n2")
		var dead atomic.Bool
		for _, p := range g.probers {
			p.config.Presence = n.Watch
			p.observer.Presence = n.Watch
			p.setDial(func(_ context.Context, endpoint string) error {
				switch {
				case endpoint != "far:1":
					return nil
				case dead.Load():
					return syscall.ECONNREFUSED
				}
				return n.IO()
			})
		}
		g.start(t)
		g.expectDead(t, 2*reportTTL)
		n.Leave(10 * time.Second)
		for range 200 {
			g.expectDead(t, 100*time.Millisecond)
		}
		dead.Store(true)
		g.expectDead(t, 2*time.Second, "far:1")
	})
}

func TestRestoredCopyProbesOnlyAfterItsStandby(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		table, l := threeMembers(t)
		g := newTestCluster(t, table)
		g.BecomeCopy(t)
		g.run(t, "n1")
		_ = l.Close()
		g.expectDead(t, time.Minute)
		g.propose(t, fsm.SetStandby{})
		g.expectDead(t, time.Minute, l.Addr().String())
	})
}
