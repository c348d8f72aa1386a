package handover

import (
	"context"
	"errors"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"

	"floe/cluster"
	"floe/cluster/wake"
	"floe/fsm"
	"floe/scripts/floetest/virtual"
	"floe/transport/delivery"
	"floe/transport/ice/proto"
	"floe/transport/standing"
)

// world has the members a and b, of which a has more room, and the former member g with numbered events.
type world struct {
	mu      sync.Mutex // guards the world and its nodes
	view    fsm.View
	dir     string
	a, b, g *node
	// around, if set, runs in place of each call and of Release, so that it can add a fault before or after it.
	around func(step, node string, do func() error) error
}

// node implements peercall.Peers and Store. Its events survive a restart.
type node struct {
	*world
	id       string
	service  *Service
	handlers map[string]cluster.Handler
	log      strings.Builder

	events, released []*delivery.Event
	peeked, inFlight int
	pauses, passed   int
	failed           int    // events that are set aside
	olderFrom        string // the giver whose events go first
	older            int    // their number
	held, durable    bool
	room             int64
	paused, down     bool
	member, lacksSub bool
	refusal, diskErr error
	mayRejoin        bool
	standingChanged  wake.Broadcast
	readErr          error // of the replica and of the spool
}

const backlog = 500

var errBroken = errors.New("broken")

type notSent struct{ error }

func (notSent) NotSent() bool { return true }

func inWorld(t *testing.T, test func(*testing.T, *world)) {
	virtual.Test(t, func(t *testing.T) { test(t, newWorld(t)) })
}

func newWorld(t *testing.T) *world {
	w := &world{dir: t.TempDir(), view: fsm.View{Version: fsm.ProgramVersion, Servers: []fsm.Server{{ID: "a", Voter: true}, {ID: "b"}}}}
	w.a, w.b, w.g = &node{world: w, id: "a", room: 2 << 30}, &node{world: w, id: "b", room: 1 << 30}, &node{world: w, id: "g"}
	w.a.member, w.b.member = true, true
	for _, n := range []*node{w.a, w.b, w.g} {
		n.restart()
	}
	for i := range backlog {
		w.g.events = append(w.g.events, event(i, 0))
	}
	return w
}

func event(number, size int) *delivery.Event {
	body, start := proto.BeginEncapsulation(nil, proto.Encoding11)
	e, err := delivery.EventFrom(&proto.Event{
		Operation: []byte(strconv.Itoa(number)), Context: proto.NewContext(map[string]string{"cost": "7"}),
		Encaps: proto.EndEncapsulation(append(body, make([]byte, size)...), start),
	})
	if err != nil {
		panic(err)
	}
	return e
}

func (w *world) locked(f func()) {
	w.mu.Lock()
	defer w.mu.Unlock()
	f()
}

func (w *world) step(name, node string, do func() error) error {
	if w.around == nil {
		return do()
	}
	return w.around(name, node, do)
}

// at replaces the nth run of a step.
func (w *world) at(step string, nth int, fault func(do func() error) error) {
	w.around = func(name, _ string, do func() error) error {
		if name == step {
			if nth--; nth == 0 {
				return fault(do)
			}
		}
		return do()
	}
}

func (n *node) restart() {
	n.handlers, n.held, n.passed = map[string]cluster.Handler{}, false, 0
	n.service = New(Config{
		Cluster: n, Store: n, Log: hclog.New(&hclog.LoggerOptions{Output: &n.log, Mutex: &n.mu}),
		OrderFile:    filepath.Join(n.dir, n.id),
		StrandedFile: filepath.Join(n.dir, n.id+".stranded"),
		Standing:     standingOf{node: n},
		MayRejoin:    func() (yes bool) { n.locked(func() { yes = n.mayRejoin }); return yes },
		Room:         func(context.Context) (int64, error) { return n.room, n.readErr },
		IsReplica:    func(fsm.Member) bool { return false },
	})
}

// background runs a loop of a service until stop is called or the test ends.
func background(t *testing.T, run func(context.Context) error) (stop func()) {
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	running.Go(func() { _ = run(ctx) })
	stop = func() { cancel(); running.Wait() }
	t.Cleanup(stop)
	return stop
}

func pass(d time.Duration) {
	time.Sleep(d)
	virtual.Wait()
}

// numbers returns the numbers of the nodes' events, in order.
func numbers(nodes ...*node) (all []int) {
	for _, n := range nodes {
		n.locked(func() {
			for _, e := range n.events {
				i, _ := strconv.Atoi(string(e.Parts().Operation))
				all = append(all, i)
			}
		})
	}
	return all
}

func (n *node) ID() string                              { return n.id }
func (n *node) Alive(string) bool                       { return true }
func (n *node) Handle(method string, h cluster.Handler) { n.handlers[method] = h }
func (n *node) Drain(context.Context) int               { return 0 }

func (n *node) View() (v *fsm.View) {
	n.locked(func() { v = new(n.view) })
	return v
}

func (n *node) Call(ctx context.Context, id, method string, body []byte) (reply []byte, err error) {
	to := map[string]*node{"a": n.a, "b": n.b, "g": n.g}[id]
	err = n.step(method, id, func() (err error) {
		var down bool
		if n.locked(func() { down = to.down || n.down }); down || ctx.Err() != nil {
			return notSent{errBroken}
		}
		reply, err = to.handlers[method](ctx, n.id, body)
		return err
	})
	return reply, err
}

func (n *node) Backlog() (waiting, inFlight int) {
	n.locked(func() { waiting, inFlight = len(n.events), n.inFlight })
	return waiting, inFlight
}

func (n *node) DurableBacklog() (events, bytes int) {
	if n.durable {
		waiting, inFlight := n.Backlog()
		events = waiting + inFlight
	}
	return events, 100 * events
}

func (n *node) Pause() func() {
	n.locked(func() { n.paused, n.pauses = true, n.pauses+1 })
	return func() { n.locked(func() { n.paused = false }) }
}

func (n *node) Hold(serials map[uint64]bool) { n.locked(func() { n.held = serials[0] }) }

func (n *node) Progress() map[uint64]delivery.Counts {
	n.mu.Lock()
	defer n.mu.Unlock()
	return map[uint64]delivery.Counts{0: {Offered: uint64(n.passed + len(n.events)), Queued: uint64(len(n.events))}}
}

func (n *node) Peek(_ context.Context, maxEvents, _ int) ([]delivery.Parcel, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if !n.paused {
		panic("Peek without a pause")
	}
	if n.peeked = min(maxEvents, len(n.events)); n.peeked == 0 || n.readErr != nil {
		return nil, n.readErr
	}
	return []delivery.Parcel{{
		Events: slices.Clone(n.events[:n.peeked]), Times: make([]int64, n.peeked), Shares: []delivery.Share{{To: n.peeked}},
		Durable: n.durable,
	}}, nil
}

func (n *node) Release(context.Context) error {
	return n.step("release", n.id, func() error {
		if n.diskErr == nil {
			n.locked(func() { n.released, n.events, n.passed = n.events[:n.peeked], n.events[n.peeked:], n.passed+n.peeked })
		}
		return n.diskErr
	})
}

func (n *node) PutBack() { n.locked(func() { n.events = slices.Concat(n.released, n.events) }) }

func (n *node) Adopt(_ context.Context, parcels []delivery.Parcel) (int, error) {
	if n.diskErr != nil {
		return 0, n.diskErr
	}
	if n.lacksSub {
		return count(parcels), nil
	}
	n.locked(func() {
		p, at := parcels[0], len(n.events)
		if p.Older[0] {
			n.olderFrom, n.older = p.Giver, 0
		}
		if p.Giver == n.olderFrom {
			at, n.older = n.older, n.older+len(p.Events)
		}
		n.events = slices.Insert(n.events, at, p.Events...)
	})
	return 0, nil
}

// standingOf is the standing of a node. A test that changes it under Watch fires standingChanged.
type standingOf struct {
	standing.Fixed
	node *node
}

func (s standingOf) Changed() <-chan struct{} { return s.node.standingChanged.Next() }

func (s standingOf) Now() (now standing.Standing) {
	s.node.locked(func() {
		if !s.node.member {
			now.Phase = standing.Former
		} else if s.node.refusal != nil {
			now = standing.Standing{Phase: standing.Impaired, Cause: s.node.refusal}
		}
	})
	return now
}
