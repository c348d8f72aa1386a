package cluster_test

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"time"
	_ "unsafe" // for go:linkname

	"floe/cluster"
	"floe/cluster/clustertest"
	"floe/cluster/logstore"
	"floe/fsm"
	"floe/scripts/floetest/needs"
)

var (
	simulationCount = flag.Int("simulations", soakSize(8, 200), "how many seeded simulations TestSimulations runs")
	simulationSeed  = flag.Uint64("seed", 1, "the seed of the first simulation; the others count up")
)

// rememberedRequests is the number of requests by which the state recognizes a repeat.
//
//go:linkname rememberedRequests floe/fsm.maxRequests
var rememberedRequests int

// rememberFewRequests lets a few seconds of changes overflow the table of requests. It affects all nodes in the
// process, so t must not be parallel, although its subtests may be.
func rememberFewRequests(t *testing.T) {
	usual := rememberedRequests
	rememberedRequests = 16
	t.Cleanup(func() { rememberedRequests = usual })
}

// TestSimulations runs clusters in virtual time through seeded sequences of network cuts, power cuts, restarts, changes
// of membership and timing, late calls, and returns of replaced nodes, while clients make changes. It checks that
//
//   - no term has two leaders,
//   - acknowledged changes are applied once and refused ones are not,
//   - all nodes have the same state at the same index, also across restarts,
//   - a removed node is never elected,
//   - a running majority elects a leader, even if one of its voters has missed joins and leaves,
//   - a node that was removed while it was down rejoins with Config.Rejoin,
//   - no node stops by itself, unless it was replaced,
//   - after all faults are healed, all nodes are ready and no election occurs.
//
// A seed fixes the plan and the disk delays, but not the scheduling of goroutines. To repeat a failed simulation, run
//
//	go test ./cluster -run 'TestSimulations$' -simulations 1 -seed N -count 20
func TestSimulations(t *testing.T) {
	needs.Time(t)
	rememberFewRequests(t)
	for i := range *simulationCount {
		seed := *simulationSeed + uint64(i)
		t.Run(fmt.Sprintf("seed=%d", seed), func(t *testing.T) {
			bubble(t, func(t *testing.T) { simulate(t, seed) })
		})
	}
}

func simulate(t *testing.T, seed uint64) {
	s := &simulation{
		T: t, plan: rand.New(rand.NewPCG(seed, 1)), begun: time.Now(),
		disks: map[string]*clustertest.Disk{}, out: map[string]bool{}, left: map[string]bool{},
		watch: newWatch(t, seed), started: map[*clustertest.Node]bool{}, slowest: cluster.LAN.Election,
	}
	s.bootstrap()
	stop := s.write(seed)
	for range 5 + s.plan.IntN(6) {
		s.step()
		// The next step usually falls within an election, and sometimes after it.
		time.Sleep(time.Duration(min(s.plan.ExpFloat64(), 5) * float64(500*time.Millisecond)))
	}
	s.heal()
	stop()
	s.end()
}

// maxNodes is the number of nodes from which only missChanges adds more.
const maxNodes = 5

// simulation is one run of a cluster through a seeded plan.
type simulation struct {
	*testing.T
	c     *clustertest.Cluster
	plan  *rand.Rand
	begun time.Time
	disks map[string]*clustertest.Disk
	out   map[string]bool // nodes that were certainly removed
	left  map[string]bool // nodes that may have left or been removed
	watch *watch

	// started holds the nodes that must be running, because the simulation has started and not stopped them.
	started map[*clustertest.Node]bool
	// former holds the replaced incarnations, which are no longer in c.Nodes. generations counts the replacements.
	former      []*clustertest.Node
	generations int
	// slowest is the longest election timeout that a node has had.
	slowest time.Duration
	// lastArrival is when all calls that delayCalls has held have arrived.
	lastArrival time.Time

	mu             sync.Mutex
	running        []*cluster.Node // the nodes that the writers may use
	acked, refused []string
	destroyed      []string // topics whose creation and destruction were both acknowledged
}

// note logs a step, which is shown if the simulation fails.
func (s *simulation) note(format string, args ...any) {
	s.Logf("%7.3f s: %s", time.Since(s.begun).Seconds(), fmt.Sprintf(format, args...))
}

// bootstrap starts three nodes that bootstrap a cluster together.
func (s *simulation) bootstrap() {
	s.c = clustertest.Empty(s)
	for range 3 {
		s.prepare()
	}
	for _, n := range s.c.Nodes {
		n.Config.BootstrapExpect = 3
		for _, other := range s.c.Nodes {
			n.Config.Join = append(n.Config.Join, other.Address)
		}
	}
	for i, n := range s.c.Nodes {
		s.start(n)
		if i == 0 && s.plan.IntN(4) == 0 {
			s.note("%s poses as the previous release until it restarts or joins again", n.Name)
			n.RewriteHello(func(h *cluster.Hello) { h.Supports = fsm.OldestPeer })
		}
	}
	s.Cleanup(s.stopFormer)
	s.c.WaitVoters(3)
	s.c.WaitReady()
}

// prepare creates a stopped node with an in-memory disk.
func (s *simulation) prepare() *clustertest.Node {
	id := fmt.Sprint("n", len(s.c.Nodes)+1)
	return s.prepareAs(id, id)
}

// prepareAs is like prepare, for a node whose name on the network may differ from its id.
func (s *simulation) prepareAs(id, name string) *clustertest.Node {
	n := s.c.Plan(func(c *cluster.Config) {
		c.ID = id
		chance := rand.New(rand.NewPCG(s.plan.Uint64(), 2))
		var mu sync.Mutex // the disk is used concurrently
		disk := &clustertest.Disk{
			Delay: func() time.Duration {
				mu.Lock()
				defer mu.Unlock()
				return time.Duration(chance.IntN(8000)) * time.Microsecond
			},
			Lands: func() bool {
				mu.Lock()
				defer mu.Unlock()
				return chance.IntN(2) == 0
			},
		}
		s.disks[name] = disk
		c.Backend, c.Log = disk.Open, s.watch.log(name)
		c.SnapshotThreshold, c.SnapshotInterval = 20, 3*time.Second
	})
	n.Name = name
	return n
}

// start starts a node, and fails the simulation if that is refused.
func (s *simulation) start(n *clustertest.Node) {
	for _, old := range s.former {
		if old.Address == n.Address && runs(old) {
			s.kill(old)
		}
	}
	if err := n.TryStart(); err != nil {
		s.Fatalf("start %s: %v", n.Name, err)
	}
	s.started[n] = true
	s.watch.follow(n)
	s.updateRunning()
}

// kill cuts a node's power.
func (s *simulation) kill(n *clustertest.Node) {
	s.checkRunning()
	s.note("power off at %s", n.Name)
	delete(s.started, n)
	n.PowerOff(s.disks[n.Name])
}

// stopNode stops a node cleanly.
func (s *simulation) stopNode(n *clustertest.Node) {
	s.checkRunning()
	s.note("stop %s", n.Name)
	delete(s.started, n)
	n.Stop()
}

func (s *simulation) stopFormer() {
	for _, n := range s.former {
		n.Kill()
	}
}

// checkRunning fails the simulation if a node that was not replaced has stopped by itself.
func (s *simulation) checkRunning() {
	for _, n := range s.c.Nodes {
		if s.started[n] && stopped(n) {
			s.Fatalf("%s stopped by itself: %v", n.Name, n.Err())
		}
	}
}

// updateRunning lets the writers use the nodes that are running now.
func (s *simulation) updateRunning() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.running = s.running[:0:0]
	for _, n := range s.c.Nodes {
		if n.Running() {
			s.running = append(s.running, n.Node)
		}
	}
}

// write starts two writers, which create topics until stop is called. They destroy some again, and create some of those
// once more, so that a change that takes effect twice leaves a trace.
func (s *simulation) write(seed uint64) (stop func()) {
	ctx, cancel := context.WithCancel(s.Context())
	plan := rand.New(rand.NewPCG(seed, 3))
	var done sync.WaitGroup
	for writer := range 2 {
		done.Go(func() {
			for i := 0; ctx.Err() == nil; i++ {
				s.writeOne(plan, fmt.Sprintf("w%d-%d", writer, i))
			}
		})
	}
	stop = func() { cancel(); done.Wait() }
	s.Cleanup(stop)
	return stop
}

func (s *simulation) writeOne(plan *rand.Rand, name string) {
	s.mu.Lock()
	if len(s.running) == 0 {
		s.mu.Unlock()
		time.Sleep(100 * time.Millisecond)
		return
	}
	node := s.running[plan.IntN(len(s.running))]
	pause := time.Duration(plan.IntN(200)) * time.Millisecond
	ops := []fsm.Op{create(name), fsm.DestroyTopic{Name: name}, create(name)}[:max(1, plan.IntN(4))]
	s.mu.Unlock()
	ctx, cancel := context.WithTimeout(s.Context(), 2*time.Second)
	defer cancel()
	var err error
	done := 0
	for ; done < len(ops); done++ {
		if _, err = node.Propose(ctx, ops[done], "simulation"); err != nil {
			break
		}
	}
	s.mu.Lock()
	switch {
	case err != nil && !errors.As(err, new(*cluster.NoQuorum)): // the outcome is unknown
	case done == 0:
		s.refused = append(s.refused, name)
	case done == 2:
		s.destroyed = append(s.destroyed, name)
	default:
		s.acked = append(s.acked, name)
	}
	s.mu.Unlock()
	time.Sleep(pause * time.Duration(len(ops)))
}

// pick returns a random node for which the kind function returns true, or nil.
func (s *simulation) pick(kind func(*clustertest.Node) bool) *clustertest.Node {
	var all []*clustertest.Node
	for _, n := range s.c.Nodes {
		if kind(n) {
			all = append(all, n)
		}
	}
	if len(all) == 0 {
		return nil
	}
	return all[s.plan.IntN(len(all))]
}

func runs(n *clustertest.Node) bool    { return n.Running() }
func stopped(n *clustertest.Node) bool { return !n.Running() }

// idles reports whether a node is running but has left or was removed.
func idles(n *clustertest.Node) bool {
	if !n.Running() {
		return false
	}
	state := n.Identity().State
	return state == logstore.Left || state == logstore.Removed
}

// working counts the nodes that run and are members.
func (s *simulation) working() int {
	return len(slices.DeleteFunc(slices.Clone(s.c.Nodes), func(n *clustertest.Node) bool { return stopped(n) || idles(n) }))
}

// heal removes all cuts and starts all nodes. A node that reports ready soon afterwards must have every acknowledged
// change. A new node gets all current addresses, because the nodes that it knew may have moved or left.
func (s *simulation) heal() {
	time.Sleep(time.Until(s.lastArrival))
	s.note("heal all faults")
	s.mu.Lock()
	before := s.acked[:len(s.acked):len(s.acked)]
	s.mu.Unlock()
	s.c.Network.HealAll()
	s.checkRunning()
	for _, n := range s.c.Nodes {
		if n.Identity().State == logstore.New {
			s.stopNode(n)
			n.Config.Join = s.addresses()
		}
		if stopped(n) {
			s.start(n)
		}
	}
	time.Sleep(s.scaled(catchUpLimit))
	for _, n := range s.c.Nodes {
		if n.Ready() == nil && len(before) > 0 && n.View().Graph.Topic(before[len(before)-1]) == nil {
			s.Errorf("%s is ready, but lacks %s", n.Name, before[len(before)-1])
		}
	}
}

// addresses returns the addresses of all nodes.
func (s *simulation) addresses() []string {
	var out []string
	for _, n := range s.c.Nodes {
		out = append(out, n.Address)
	}
	return out
}

// end checks the final state.
func (s *simulation) end() {
	s.c.Wait("removed nodes to notice their removal", func() error {
		for _, n := range s.c.Nodes {
			if s.out[n.Name] && !idles(n) {
				return fmt.Errorf("%s is %s", n.Name, n.Identity().State)
			}
		}
		return nil
	})
	for _, n := range s.c.Nodes {
		s.c.Wait(n.Name+" to work", func() error {
			s.checkRunning()
			if idles(n) && (s.left[n.Name] || s.out[n.Name]) {
				return nil
			}
			return n.Ready()
		})
	}
	s.writeThroughAll()
	s.agree()
	s.checkRunning()
	s.stopFormer() // a replaced node that knows no current address would keep campaigning
	elections := s.watch.elections()
	time.Sleep(3 * time.Second)
	if got := s.watch.elections(); got != elections {
		s.Errorf("%d elections without a fault", got-elections)
	}
	s.watch.quit()
}

// writeThroughAll makes a change through each member.
func (s *simulation) writeThroughAll() {
	for _, n := range s.c.Nodes {
		if idles(n) {
			continue
		}
		tries := 0
		s.c.Wait("a change through "+n.Name, func() error {
			tries++
			name := fmt.Sprintf("last-%s-%d", n.Name, tries)
			_, err := n.Propose(s.Context(), create(name), "simulation")
			if err == nil {
				s.acked = append(s.acked, name)
			}
			return err
		})
	}
}

// agree waits until all members have the same state, and checks it against the outcomes that the writers saw.
func (s *simulation) agree() {
	s.c.Wait("equal states", func() error {
		var first *fsm.View
		for _, n := range s.c.Nodes {
			view := n.View()
			switch {
			case idles(n):
			case first == nil:
				first = view
			case view.Index != first.Index || view.Digest() != first.Digest():
				return fmt.Errorf("%s is at index %d with digest %v, another node at %d with %v", n.Name, view.Index, view.Digest(), first.Index, first.Digest())
			}
		}
		return nil
	})
	view := s.pick(func(n *clustertest.Node) bool { return !idles(n) }).View()
	for _, name := range s.acked {
		if view.Graph.Topic(name) == nil {
			s.Errorf("%s was acknowledged and is lost", name)
		}
	}
	for _, name := range s.destroyed {
		if view.Graph.Topic(name) != nil {
			s.Errorf("%s was destroyed and is back", name)
		}
	}
	for _, name := range s.refused {
		if view.Graph.Topic(name) != nil {
			s.Errorf("%s was refused for lack of a leader, but was applied", name)
		}
	}
}
