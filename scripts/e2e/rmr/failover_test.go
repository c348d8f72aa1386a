package rmr

import (
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"floe/scripts/e2e/internal/harness"
	"floe/scripts/floetest"
	"floe/scripts/rmrapp"
	"floe/transport/http/client"
)

// defaultRounds is the number of kills unless FLOE_ROUNDS is set. To run the full-length test:
//
//	FLOE_SOAK=long FLOE_ROUNDS=100 go test ./scripts/e2e/rmr -run KilledAtRandom -count 1 -timeout 20m -v
const defaultRounds = 8

// These limit the time from an acknowledged change until the last application has it, even if a node was killed.
// guaranteedLimit applies if FLOE_ROUNDS is set. defaultLimit allows for other tests running in parallel.
const (
	guaranteedLimit = 3 * time.Second
	defaultLimit    = 30 * time.Second
)

// envInt returns the integer in an environment variable, or fallback if there is none.
func envInt(name string, fallback int) int {
	if n, err := strconv.Atoi(os.Getenv(name)); err == nil {
		return n
	}
	return fallback
}

// routeChanger changes routes continuously, through any node.
type routeChanger struct {
	at   *client.Client
	rand *rand.Rand
	n    int       // changes so far
	last time.Time // when the last one was acknowledged
}

// change makes one change and retries until it is acknowledged. Most changes are deltas. Each includes a route that
// holds the change's number.
func (c *routeChanger) change(ctx context.Context) error {
	c.n++
	var b strings.Builder
	number := fmt.Sprintf("mse|9999|-1|change-%d:1\n", c.n)
	if c.rand.IntN(5) == 0 {
		fmt.Fprintf(&b, "newrt|start\n%s", number)
		for range 20 {
			fmt.Fprintf(&b, "mse|%d|-1|%s,%s\n", 1000+c.rand.IntN(100), c.host(), c.host())
		}
		b.WriteString("newrt|end\n")
	} else {
		fmt.Fprintf(&b, "updatert|start\n%smse|%d|%d|%s\ndel|%d|-1\nupdatert|end\n", number, 1000+c.rand.IntN(100), c.rand.IntN(3)-1, c.host(), 1000+c.rand.IntN(100))
	}
	fmt.Fprintf(&b, "meid_map|start\nmme_ar|%s|gnb_%d gnb_%d\nmme_del|gnb_%d\nmeid_map|end\n", c.host(), c.rand.IntN(50), c.rand.IntN(50), c.rand.IntN(50))
	for {
		_, err := c.at.LoadRoutes(ctx, b.String(), nil)
		if err == nil {
			c.last = time.Now()
			return nil
		}
		if ctx.Err() != nil {
			return err
		}
	}
}

func (c *routeChanger) host() string { return fmt.Sprintf("host-%d:4560", c.rand.IntN(40)) }

// until keeps changing routes until stop is closed, and then makes one last change.
func (c *routeChanger) until(ctx context.Context, stop <-chan struct{}) error {
	for {
		if err := c.change(ctx); err != nil {
			return err
		}
		select {
		case <-stop:
			return c.change(ctx)
		default:
		}
	}
}

// killRun is a cluster that serves many applications while its nodes are killed.
type killRun struct {
	c    *floetest.Cluster
	apps rmrapp.Fleet
	op   *routeChanger
	rand *rand.Rand
	// These hold, for each round, the time from the last change and from the kill until all applications were current.
	sinceChange, sinceKill []time.Duration
}

// victim picks the node that serves the most applications or, one time in three, a random node.
func (s *killRun) victim() *floetest.Node {
	if s.rand.IntN(3) == 0 {
		return s.c.Nodes[s.rand.IntN(len(s.c.Nodes))]
	}
	by := map[string]int{}
	nodes, _ := servedBy(s.c.Nodes[0])
	for _, n := range nodes {
		by[n]++
	}
	return slices.MaxFunc(s.c.Nodes, func(a, b *floetest.Node) int { return cmp.Compare(by[a.ID], by[b.ID]) })
}

// round kills a node while routes change and some applications restart, and waits until all have the last change.
func (s *killRun) round(t *testing.T) {
	t.Helper()
	victim := s.victim()
	stop, done := make(chan struct{}), make(chan error, 1)
	ctx, cancel := context.WithTimeout(context.Background(), 2*floetest.Patience)
	var changes sync.WaitGroup
	changes.Go(func() { done <- s.op.until(ctx, stop) })
	defer func() { cancel(); changes.Wait() }()
	s.pause(400 * time.Millisecond)
	victim.Kill()
	killed := time.Now()
	for range 3 {
		// Pick an application that requests its table from a surviving node.
		i := slices.Index(s.c.Nodes, victim) + 1 + 3*s.rand.IntN(len(s.apps)/3)
		if err := s.apps[i].Restart(); err != nil {
			t.Fatal(err)
		}
	}
	s.pause(800 * time.Millisecond)
	close(stop)
	if err := <-done; err != nil {
		t.Fatalf("after %s was killed: %v", victim.ID, err)
	}
	text := routeTable(s.c.Running()[0])
	if mark := fmt.Sprintf("change-%d:1", s.op.n); !strings.Contains(text, mark) {
		t.Fatalf("the change %s was acknowledged and is not in\n%s", mark, text)
	}
	waitTables(t, s.apps, text)
	s.sinceChange = append(s.sinceChange, time.Since(s.op.last))
	s.sinceKill = append(s.sinceKill, time.Since(killed))
	harness.CheckTableHistory(t, s.apps)
	if t.Failed() {
		t.Fatalf("after %s was killed", victim.ID)
	}
	victim.Start("--join", s.c.PeersWithout(victim))
	victim.WaitReady()
}

// pause sleeps for a random time, to vary the timing of the kill.
func (s *killRun) pause(limit time.Duration) { time.Sleep(time.Duration(s.rand.Int64N(int64(limit)))) }

// Random nodes are killed at random moments while routes change. All applications soon have the last acknowledged
// routes, and none gets a partial table, interleaved tables or an outdated one. FLOE_SEED repeats the random choices.
func TestNodesKilledAtRandomWhileRoutesChange(t *testing.T) {
	t.Parallel()
	seed := envInt("FLOE_SEED", envInt("RAPID_SEED", int(time.Now().UnixNano())))
	t.Logf("FLOE_SEED=%d", seed)
	r := rand.New(rand.NewPCG(uint64(seed), 1))
	c := harness.StartThreeNodes(t)
	s := &killRun{c: c, rand: r, op: &routeChanger{at: clusterClient(t, c.Nodes...), rand: rand.New(rand.NewPCG(uint64(seed), 2))}}
	rounds, limit := envInt("FLOE_ROUNDS", 0), guaranteedLimit
	if rounds <= 0 {
		rounds, limit = defaultRounds, defaultLimit
	}
	if err := s.op.change(harness.Context(t)); err != nil {
		t.Fatal(err)
	}
	s.apps = harness.StartApps(t, 50, func(i int) rmrapp.Config { return harness.WithRouteManager(c.Nodes[i%3], rmrapp.Config{}) })
	waitTables(t, s.apps, routeTable(c.Nodes[0]))
	for range rounds {
		s.round(t)
	}
	c.WaitSame()
	floetest.CheckTime(t, "the slowest delivery of an acknowledged change", slices.Max(s.sinceChange), limit)
	t.Logf("%d rounds, %d changes; all 50 had the last change after it was acknowledged: %s; after the kill: %s",
		len(s.sinceKill), s.op.n, medianAndMax(s.sinceChange), medianAndMax(s.sinceKill))
	var quiet []time.Duration
	// Make only a few changes. Each one takes a second if an application stopped acknowledging when its node was
	// killed.
	for range rounds / 4 {
		if err := s.op.change(harness.Context(t)); err != nil {
			t.Fatal(err)
		}
		waitTables(t, s.apps, routeTable(c.Nodes[0]))
		quiet = append(quiet, time.Since(s.op.last))
	}
	t.Logf("a change with all nodes up: %s", medianAndMax(quiet))
}

func medianAndMax(times []time.Duration) string {
	if len(times) == 0 {
		return "never"
	}
	sorted := slices.Sorted(slices.Values(times))
	return fmt.Sprintf("median %v, max %v", sorted[len(sorted)/2].Round(time.Millisecond), sorted[len(sorted)-1].Round(time.Millisecond))
}
