// Package stopgate delays the shutdown of a voter for as long as the cluster needs it for its majority.
//
// Kubernetes stops a pod for an update or an eviction without knowing which members can vote. With a gate, the node
// that it chose keeps running until enough other voters are ready, which here means [cluster.Node.CanStore].
//
// Several nodes may want to stop at once, and each could count on the others. So a node first declares that it is
// leaving, then polls the others, and stops only if a majority of all voters is ready and not leaving. Otherwise it
// withdraws the declaration and retries after a random backoff. Of two nodes that decide at the same time, at least one
// therefore sees the other's declaration. The gate needs no leader and stores nothing.
package stopgate

import (
	"context"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"

	"floe/cluster"
	"floe/cluster/wake"
	"floe/cmd/node/internal/server/peercall"
)

// getReport returns a voter's report.
var getReport = peercall.Method[peercall.None, report]{Name: "node.stop"}

const (
	// pollTimeout is how long the other voters have to respond.
	pollTimeout = time.Second
	// maxBackoff limits the random interval between two polls.
	maxBackoff = time.Second
	// electionPatience is how long a node waits for a majority that responds but has no leader.
	electionPatience = time.Minute
)

// intent is how far a node has come in stopping. The numbers are sent to other nodes.
type intent int32

const (
	// staying means that the node has not been asked to stop.
	staying intent = iota
	// waiting means that the node has been asked to stop, but votes until it has declared leaving and polled again.
	waiting
	// leaving means that the node may stop at any moment.
	leaving
)

// report is what a voter tells a node that wants to stop.
type report struct {
	Intent intent `json:"intent"`
	// HasLeader is true if the voter knows a leader, and Ready if it can store a change.
	HasLeader bool `json:"has_leader"`
	Ready     bool `json:"ready"`
}

// Config configures a [Gate].
type Config struct {
	Node *cluster.Node
	// Timing is the node's timing.
	Timing cluster.Timing
	// Limit returns the longest time to wait, which may change during the wait. With 0, the node stops at once.
	Limit func() time.Duration
	// Leave, if set, makes the node leave its cluster before it stops.
	Leave *Leave
	Log   hclog.Logger
}

// Gate decides when one node may stop.
type Gate struct {
	config Config
	intent atomic.Int32
}

// New returns a gate that responds to the polls of other nodes. A node needs one even if it never waits itself.
func New(c Config) *Gate {
	g := &Gate{config: c}
	getReport.Serve(c.Node, func(ctx context.Context, _ peercall.None) report { return g.report(ctx) })
	return g
}

// Await waits until requested is closed, and then until the node has left, can stop without taking the majority, waiting
// is futile, or the limit has passed. It returns early if ctx is done. The caller must stop the node afterwards.
func (g *Gate) Await(ctx context.Context, requested <-chan struct{}) {
	defer g.declare(leaving)
	if !wake.On(ctx, requested) {
		return
	}
	if g.config.Leave == nil {
		g.awaitMajority(ctx)
		return
	}
	g.declare(leaving)
	err := g.leave(ctx)
	if err != nil && g.config.Limit() > 0 {
		g.awaitMajority(ctx)
		g.declare(leaving)
		err = g.leave(ctx)
	}
	if err != nil {
		g.config.Log.Error("stopping without leaving the cluster; start this node again on its data, or use floe remove",
			"error", err)
	}
}

func (g *Gate) awaitMajority(ctx context.Context) {
	// A late response must not be mistaken for a lost majority.
	settle := max(5*time.Second, 8*g.config.Timing.Election)
	log, start := g.config.Log, time.Now()
	lastNeeded, lastLeader, logged := start, start, ""
	for time.Since(start) < g.config.Limit() {
		g.declare(waiting)
		count := g.poll(ctx)
		if count.canSpare() {
			g.declare(leaving)
			if count = g.poll(ctx); count.canSpare() {
				return
			}
			g.declare(waiting)
		}
		if 2*count.ready == count.voters { // they are a majority once a dead voter is demoted
			g.config.Node.AnnounceStop(ctx)
		}
		if count.withLeader >= count.majority() {
			lastLeader = time.Now()
		}
		if !count.futile() && time.Since(lastLeader) < electionPatience {
			lastNeeded = time.Now()
			if absent := strings.Join(count.missing(), ","); absent != logged {
				log.Warn("waiting to stop, because the cluster would lose its majority; "+
					"`floe settings stop-wait off` ends the wait", "unavailable", absent, "limit", g.config.Limit())
				logged = absent
			}
		} else if time.Since(lastNeeded) >= settle {
			log.Info("not waiting to stop: the cluster has no majority, or its other voters are stopping too")
			return
		}
		if !wake.After(ctx, maxBackoff/10+rand.N(maxBackoff*9/10)) {
			return
		}
	}
	if logged != "" {
		log.Warn("--stop-wait has ended; the cluster may lose its majority", "unavailable", logged)
	}
}

func (g *Gate) declare(i intent) { g.intent.Store(int32(i)) }

func (g *Gate) report(ctx context.Context) report {
	node := g.config.Node
	return report{
		Intent: intent(g.intent.Load()), HasLeader: node.LeaderID() != "", Ready: node.CanStore(ctx, node.ID()) == nil,
	}
}

// tally is the result of one poll of the voters.
type tally struct {
	// voters is the number of all voters, and votes reports whether this node is one of them.
	voters int
	votes  bool
	// ready counts the other voters that are ready and not leaving. absent lists the rest of them, and gone those of the
	// rest that did not respond or are leaving.
	ready        int
	absent, gone []string
	// active counts the voters that responded and are not leaving, and withLeader those of them that know a leader.
	// Both include this node.
	active, withLeader int
	// staying counts the other voters that responded and have not been asked to stop.
	staying int
	// useless is true if this node cannot store changes, and the others keep their leader without it.
	useless bool
}

func (t tally) majority() int { return t.voters/2 + 1 }

// canSpare reports whether the node may stop now. One or two voters never keep their majority through a restart.
func (t tally) canSpare() bool { return !t.votes || t.voters < 3 || t.ready >= t.majority() }

// missing returns the voters to wait for. If too many are gone, it names only those: their loss can have begun an
// election, during which no voter is ready.
func (t tally) missing() []string {
	if t.active-1 < t.majority() {
		return t.gone
	}
	return t.absent
}

// futile reports whether waiting preserves nothing: this node is in no majority or adds nothing to one, or the cluster
// is being shut down.
func (t tally) futile() bool { return t.active < t.majority() || t.useless || t.staying == 0 }

func (g *Gate) poll(ctx context.Context) (t tally) {
	node := g.config.Node
	var others []string
	for _, s := range node.View().Servers {
		switch {
		case !s.Voter:
			continue
		case s.ID == node.ID():
			t.votes = true
		default:
			others = append(others, s.ID)
		}
		t.voters++
	}
	if t.canSpare() {
		return t
	}
	reports := g.gather(ctx, others)
	for _, id := range slices.Sorted(maps.Keys(reports)) {
		r := reports[id]
		active := r != nil && r.Intent != leaving
		if active && r.Ready {
			t.ready++
		} else {
			t.absent = append(t.absent, id)
		}
		if !active {
			t.gone = append(t.gone, id)
			continue
		}
		t.active++
		if r.HasLeader {
			t.withLeader++
		}
		if r.Intent == staying {
			t.staying++
		}
	}
	own := g.report(ctx)
	t.useless = !own.Ready && t.withLeader >= t.majority()
	t.active++
	if own.HasLeader {
		t.withLeader++
	}
	return t
}

// gather polls the voters concurrently. The report of a voter that does not respond is nil.
func (g *Gate) gather(ctx context.Context, ids []string) map[string]*report {
	ctx, cancel := context.WithTimeout(ctx, pollTimeout)
	defer cancel()
	reports := map[string]*report{}
	var mu sync.Mutex
	var all sync.WaitGroup
	for _, id := range ids {
		all.Go(func() {
			r := g.ask(ctx, id)
			mu.Lock()
			defer mu.Unlock()
			reports[id] = r
		})
	}
	all.Wait()
	return reports
}

// ask returns a voter's report, or nil. It checks readiness itself too, by the test that every removal uses.
func (g *Gate) ask(ctx context.Context, id string) *report {
	node := g.config.Node
	r, err := getReport.Call(ctx, node, id, peercall.None{})
	if err != nil {
		return nil
	}
	r.Ready = r.Ready && node.CanStore(ctx, id) == nil
	return &r
}
