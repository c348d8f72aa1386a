package handover

import (
	"context"
	"crypto/rand"
	"fmt"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"floe/cluster/wake"
	"floe/cmd/node/internal/server/peercall"
	"floe/transport/http/api"
)

const (
	orderInterval = 250 * time.Millisecond
	// orderPatience is how long events wait for older ones on a member that does not respond. It outlasts a reboot.
	orderPatience = 5 * time.Minute
	// formerPatience is that time for a former member, which is not expected back.
	formerPatience = 20 * time.Second
)

// progressMethod reports how far a node has delivered the backlogs with the given serials.
var progressMethod = peercall.Method[[]uint64, progress]{
	Name: "backlog.progress", Timeout: 2 * time.Second, DownTimeout: callTime,
}

type progress struct {
	// Epoch changes whenever the counts stop being comparable with earlier ones. It is empty during a hand-over
	// or a stop.
	Epoch string `json:"epoch"`
	// Backlogs lacks the receivers without queued events.
	Backlogs map[uint64]position `json:"backlogs,omitempty"`
	// After is what those receivers wait for in turn.
	After ahead `json:"after,omitempty"`
}

// position counts the events that have left a backlog, and all that have entered it.
type position struct {
	Passed uint64 `json:"passed"`
	End    uint64 `json:"end"`
}

// ahead lists, for each node, the serials of the receivers for which it has older events.
type ahead map[string][]uint64

// mark is the end of another node's backlog at the first poll. Later events do not prolong the wait.
type mark struct {
	epoch string
	end   uint64
	// reversed is set once the other node has handed older events to this one. It then waits in turn, and must not learn of
	// this wait, or it would end its own to break the cycle.
	reversed bool
}

// predecessor is a node that has older events than this one.
type predecessor struct {
	marks       map[uint64]*mark // by serial
	silentSince time.Time
}

// order holds a receiver's events on this node until other nodes have delivered the older parts of its backlog.
type order struct {
	config Config

	// stopped is set before the store closes, after which its backlogs look empty.
	stopped atomic.Bool

	changing sync.Mutex // held until a change is stored and in effect
	stored   orderFile

	mu      sync.Mutex
	cluster string
	epoch   string
	nodes   map[string]*predecessor
	custody custody
}

func newOrder(c Config) *order {
	o := &order{config: c, epoch: rand.Text(), nodes: map[string]*predecessor{}, custody: custody{}}
	o.load()
	custodyMethod.Handle(c.Cluster, o.serveCustody)
	progressMethod.Serve(c.Cluster, o.progress)
	return o
}

// follow makes receivers wait for all events that the nodes have for them at the next poll. undo ends the waits that
// are new.
func (o *order) follow(a ahead) (undo func()) {
	var added ahead
	o.change(func() { added = o.add(a, true) })
	return func() {
		o.change(func() {
			for node, serials := range added {
				for _, serial := range serials {
					o.remove(node, serial)
				}
			}
		})
	}
}

// add returns the waits that are new. With renew, the others get a new mark. The caller holds mu.
func (o *order) add(a ahead, renew bool) ahead {
	added := ahead{}
	for node, serials := range a {
		if node == o.config.Cluster.ID() || len(serials) == 0 {
			continue
		}
		if o.nodes[node] == nil {
			o.nodes[node] = &predecessor{marks: map[uint64]*mark{}}
		}
		marks := o.nodes[node].marks
		for _, serial := range serials {
			if marks[serial] == nil {
				added[node] = append(added[node], serial)
			} else if !renew {
				continue
			}
			marks[serial] = &mark{}
		}
	}
	return added
}

// remove ends a wait. The caller holds mu.
func (o *order) remove(node string, serial uint64) {
	if p := o.nodes[node]; p != nil {
		if delete(p.marks, serial); len(p.marks) == 0 {
			delete(o.nodes, node)
		}
	}
}

// markOf returns the mark of a wait, or nil. The caller holds mu.
func (o *order) markOf(node string, serial uint64) *mark {
	if p := o.nodes[node]; p != nil {
		return p.marks[serial]
	}
	return nil
}

// waits returns a copy of all marks, by node and serial.
func (o *order) waits() map[string]map[uint64]*mark {
	o.mu.Lock()
	defer o.mu.Unlock()
	all := map[string]map[uint64]*mark{}
	for node, p := range o.nodes {
		all[node] = maps.Clone(p.marks)
	}
	return all
}

// after returns what some receivers wait for.
func (o *order) after(serials []uint64) ahead {
	a := ahead{}
	for node, marks := range o.waits() {
		for _, serial := range serials {
			if marks[serial] != nil {
				a[node] = append(a[node], serial)
			}
		}
	}
	return a
}

// distance rates a member, which follows the given nodes, as a taker. It is 0 if this node's events can go after the
// member's, 1 if they must go just before them, and greater if other nodes have parts between the two.
func (o *order) distance(member string, follows []string) (d int) {
	own := o.waits()
	if own[member] == nil && !slices.Contains(follows, o.config.Cluster.ID()) {
		return 0
	}
	for node := range own {
		if node != member && !slices.Contains(follows, node) {
			d += 2
		}
	}
	for _, node := range follows {
		if own[node] == nil {
			d++
		}
	}
	return d
}

// adopted records that a batch was added. It may have gone before events that other nodes wait for, so they need new marks.
func (o *order) adopted(from string, older map[uint64]bool, givers ahead) {
	o.change(func() {
		for serial, isOlder := range older {
			if m := o.markOf(from, serial); m != nil && isOlder {
				m.reversed = true
			}
		}
		o.custody.add(o.custody.list())
		o.custody.add(givers)
		if o.epoch != "" {
			o.epoch = rand.Text()
		}
	})
}

// suspend reports no progress until resume is called, because events that are handed over count as delivered.
func (o *order) suspend() (resume func()) {
	set := func(epoch string) {
		o.mu.Lock()
		defer o.mu.Unlock()
		o.epoch = epoch
	}
	set("")
	return func() { set(rand.Text()) }
}

func (o *order) progress(_ context.Context, serials []uint64) progress {
	counts := o.config.Store.Progress()
	p := progress{Backlogs: map[uint64]position{}, After: o.after(serials)}
	for _, serial := range serials {
		if c := counts[serial]; c.Queued > 0 {
			p.Backlogs[serial] = position{c.Offered - c.Queued, c.Offered}
		}
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	for node, waiting := range p.After {
		p.After[node] = slices.DeleteFunc(waiting, func(serial uint64) bool {
			m := o.markOf(node, serial)
			return m == nil || m.reversed
		})
	}
	if !o.stopped.Load() { // read last, in case a hand-over or a stop has just begun
		p.Epoch = o.epoch
	}
	return p
}

// KeepOrder polls the nodes that have older events, until ctx is done. It must return before the store closes.
func (s *Service) KeepOrder(ctx context.Context) error {
	s.order.stopped.Store(false)
	defer s.order.stopped.Store(true)
	for wake.After(ctx, orderInterval) {
		if !s.giving.TryLock() { // a taker may be empty only because the next batch is still on its way
			continue
		}
		s.order.endCustody()
		waits := s.order.waits()
		s.giving.Unlock()
		var polls sync.WaitGroup
		for node, marks := range waits {
			polls.Go(func() { s.poll(ctx, node, marks) })
		}
		polls.Wait()
	}
	return nil
}

func (s *Service) poll(ctx context.Context, node string, marks map[uint64]*mark) {
	o := s.order
	reply, err := progressMethod.Call(ctx, s.config.Cluster, node, slices.Collect(maps.Keys(marks)))
	var last api.Handover
	if err != nil {
		last = s.Lookup(ctx, node)
	}
	o.change(func() {
		p := o.nodes[node]
		if p == nil {
			return
		}
		maps.DeleteFunc(marks, func(serial uint64, m *mark) bool { return p.marks[serial] != m }) // renewed meanwhile
		if err == nil {
			p.silentSince = time.Time{}
			o.advance(node, marks, reply)
		} else if p.isOver(last, s.isFormer(node)) {
			o.passOver(last, slices.Collect(maps.Keys(marks)))
		}
	})
}

// advance ends the waits that a node has satisfied. The caller holds mu.
func (o *order) advance(node string, marks map[uint64]*mark, reply progress) {
	if reply.Epoch == "" {
		return
	}
	// The node may have passed the events on. Inheriting its waits also reduces any cycle to one of two nodes.
	o.add(reply.After, false)
	for _, serial := range reply.After[o.config.Cluster.ID()] {
		o.remove(node, serial)
	}
	for serial, m := range marks {
		at, queued := reply.Backlogs[serial]
		if m.epoch != reply.Epoch {
			m.epoch, m.end = reply.Epoch, at.End
		}
		if !queued || at.Passed >= m.end {
			o.remove(node, serial)
		}
	}
}

// isOver reports whether to stop waiting for a node that did not respond, given its last report to the voters.
func (p *predecessor) isOver(last api.Handover, former bool) bool {
	if p.silentSince.IsZero() || last.State == api.HandoverRunning {
		p.silentSince = time.Now()
	}
	if departed := former || last.State == api.HandoverFinished; departed && last.Remaining == 0 {
		return time.Since(p.silentSince) > 2*reportInterval // by then the report is current
	}
	if former {
		return time.Since(p.silentSince) > formerPatience
	}
	return time.Since(p.silentSince) > orderPatience
}

// passOver replaces a node with those that took its backlogs, if any. The caller holds mu.
func (o *order) passOver(last api.Handover, serials []uint64) {
	for _, taker := range last.To {
		o.add(ahead{taker: serials}, true)
	}
	for _, serial := range serials {
		o.remove(last.Node, serial)
	}
	if last.Remaining > 0 {
		o.config.Log.Warn("events no longer wait for older ones on a node that does not respond", "node", last.Node)
	}
}

// warnings describes the events that are held.
func (o *order) warnings() (warnings []string) {
	for node, marks := range o.waits() {
		events, counts := 0, o.config.Store.Progress()
		for serial := range marks {
			events += int(counts[serial].Queued)
		}
		if events > 0 {
			warnings = append(warnings, fmt.Sprintf("node %s holds %s until node %s has delivered the older ones that it took over",
				o.config.Cluster.ID(), api.Plural(events, "event"), node))
		}
	}
	return warnings
}
