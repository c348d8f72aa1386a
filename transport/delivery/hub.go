package delivery

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"

	"floe/cluster/presence"
	"floe/cluster/wake"
	"floe/fsm"
	"floe/topics"
	"floe/transport/ice/proto"
	"floe/transport/latest"
	"floe/transport/seldom"
)

// Cluster gives the hub access to the replicated state. *cluster.Node implements it.
type Cluster interface {
	// View returns the state of the local replica.
	View() *fsm.View
	// Changed returns a channel that is closed at the view's next change.
	Changed() <-chan struct{}
	// Propose replicates a change and applies it at most once.
	Propose(ctx context.Context, op fsm.Op, from string) (fsm.Result, error)
}

// Confirm asks the other voters whether they can reach the object of an Ice proxy. asked is false if too few of them
// responded.
type Confirm func(ctx context.Context, proxy []byte) (reachable, asked bool)

// Tap receives the events that native (connection-scoped) subscribers on any node may want. Publishers call its
// methods, which must be fast, must not block, and must be safe for concurrent use.
type Tap interface {
	bundlingSink
	// Wants reports whether the topic has any such subscriber.
	Wants(id topics.ID) bool
	// Push passes on an event that was published on the topic or, if linked is set, reached it over a link.
	Push(id topics.ID, ev *Event, linked bool)
	// ValuesChanged reports that this node's subscribers of a topic may lack values, which they read from [Hub.Values].
	ValuesChanged(t latest.Topic)
}

// Config configures a [Hub]. Cluster and Opener are required.
type Config struct {
	Cluster Cluster
	Opener  Opener
	// Confirm gets a second opinion before an unreachable receiver is removed. If it is nil, this node decides alone.
	Confirm Confirm
	// Outlasting joins the results of [Hub.Outlasting] on the nodes that respond. It may be nil.
	Outlasting func(ctx context.Context) map[uint64]topics.ID
	// Node is the id of this node. It needs no second opinion while it is the only voter.
	Node string
	// Presence discards what this node observed before a cut or a pause. It may be nil.
	Presence *presence.Watch
	// Ping returns nil if the object of an Ice proxy exists, within a limited time. If Ping is nil, only a delivery ends
	// the absence of a durable subscriber.
	Ping func(ctx context.Context, proxy []byte) *Failure
	// Workers takes the place of Ping for a durable queue group. It counts the group's members on all nodes, and may be nil.
	Workers func(topic, group string) int
	// Record returns the line that stands for an event in a file of failed events. The line names the recipient, for
	// [Topic.Redeliver]. If Record is nil, no event is set aside.
	Record func(topic string, to Recipient, at time.Time, e proto.Event) []byte
	// Messages sends an event as an RMR message, for a link to a message type. It must not block or keep the event's
	// bytes, and must be safe for concurrent use. After a *[NoRoom] or [ErrMessagesStopped], the event stays queued. After
	// any other error it counts as dropped, with the reason of an *[Unsent] or else as Refused. If Messages is nil, all
	// such events are refused.
	Messages func(to topics.Messages, ev *Event) error
	// Log may be nil.
	Log hclog.Logger
	// Budget limits all queues together. The default has DefaultMemory and no spool.
	Budget *Budget
	// Values holds the latest values. The hub becomes its watcher. The default is a store without other nodes or a limit.
	Values *latest.Store
	// Queue limits each subscriber's queue. By default only Budget applies.
	Queue Limits
	// LinkQueue limits the queue of each link that leaves the cluster. Its policy is always DropOldest.
	LinkQueue Limits
	// StrictCost counts an event's cost as 0 unless it is a 32-bit integer, as IceStorm 3.8 does.
	StrictCost bool
	// Interval is the discard interval; see [Rules]. The default is 60 s.
	Interval time.Duration
	// ReapEvery is the minimum time between two proposals to remove receivers. The default is 100 ms.
	ReapEvery time.Duration
	// FirstDelay and MaxDelay limit the backoff during an outage. The defaults are 50 ms and 5 s. MaxDelay is capped at
	// a quarter of Interval.
	FirstDelay, MaxDelay time.Duration
	// ResumeGrace is how long a receiver with a saved backlog may be unreachable after [Hub.Resume] before its failures
	// count. The default is 60 s.
	ResumeGrace time.Duration
	// Discarded is called for each backlog that is dropped with its receiver. It must not block or call the hub. It may
	// be nil.
	Discarded func(Discard)
}

func (c Config) withDefaults() Config {
	if c.Log == nil {
		c.Log = hclog.NewNullLogger()
	}
	if c.Budget == nil {
		c.Budget = NewBudget(BudgetConfig{Log: c.Log})
	}
	if c.Values == nil {
		c.Values = latest.NewStore(latest.Config{View: c.Cluster.View})
	}
	c.LinkQueue.Policy = DropOldest
	c.Interval = cmp.Or(max(c.Interval, 0), time.Minute)
	c.ResumeGrace = cmp.Or(max(c.ResumeGrace, 0), time.Minute)
	c.ReapEvery = cmp.Or(max(c.ReapEvery, 0), 100*time.Millisecond)
	c.FirstDelay = cmp.Or(max(c.FirstDelay, 0), 50*time.Millisecond)
	c.MaxDelay = max(c.FirstDelay, min(cmp.Or(max(c.MaxDelay, 0), 5*time.Second), c.Interval/4))
	return c
}

// Hub delivers the events published on this node to their receivers. It is safe for concurrent use.
type Hub struct {
	config   Config
	log      hclog.Logger
	cluster  Cluster
	period   atomic.Uint32 // see countPeriods; each event reads it, so its neighbours must not change
	budget   *Budget
	reaper   *reaper
	discards discardQueue
	taps     []Tap
	sink     bundlingSink
	topics   sync.Map // topics.ID -> *Topic
	used     usedTopics
	names    nameCache

	idPrefix     string // random; see stamp
	lastID       atomic.Uint64
	policyWork   wake.Signal          // see checkPolicies
	orphanWork   wake.Signal          // see watchOrphans
	refusalLines seldom.Lines[uint64] // by serial
	oddCosts     oddCosts
	feeding      atomic.Bool // receivers may get values: from Resume until Suspend
	feedingBegun wake.Signal
	valueLinks   valueLinks

	mu      sync.Mutex
	open    map[*Topic]struct{} // topics that have receivers
	lineage string              // id of the cluster that the receivers belong to
	gone    Counts              // total counts of closed receivers

	removals removals
	listed   []*Receiver // see listReceivers; nil after one was opened or closed

	goneIncoming uint64 // the events that destroyed topics had received

	policies []fsm.Policy // those that the receivers follow

	resumed, suspended, stopped bool
	adoptions                   int // see awaitAdoptions
	adopted                     sync.Cond

	paused           atomic.Int32
	inCopy           atomic.Bool  // see followCopy
	failing          atomic.Int64 // receivers in an outage
	held             atomic.Pointer[map[uint64]bool]
	withheld         atomic.Pointer[map[uint64]bool] // see Withhold
	peeked, released atomic.Pointer[peeked]
	limits           atomic.Pointer[Limits] // limits of the subscribers' queues
}

var errQueueLimit = errors.New("queue limit reached")

// New returns a hub. It delivers events even before Run is called, but only Run handles removals.
func New(config Config) *Hub {
	config = config.withDefaults()
	h := &Hub{
		config: config, log: config.Log, cluster: config.Cluster, budget: config.Budget, sink: noSink{},
		open: make(map[*Topic]struct{}), idPrefix: rand.Text()[:16] + "-", policyWork: wake.NewSignal(),
		orphanWork: wake.NewSignal(), removals: newRemovals(), discards: discardQueue{added: wake.NewSignal()},
	}
	h.feedingBegun = wake.NewSignal()
	h.valueLinks.wake = wake.NewSignal()
	config.Values.Watch(h.valuesChanged)
	h.adopted.L = &h.mu
	h.period.Store(1)
	h.limits.Store(&config.Queue)
	h.reaper = newReaper(h)
	return h
}

// Budget returns the budget of the hub's queues. Taps use it for their queues too.
func (h *Hub) Budget() *Budget { return h.budget }

// Tap registers a tap, which also becomes the hub's sink. Call it before the first event is published.
func (h *Hub) Tap(t Tap) {
	h.taps = append(h.taps, t)
	h.sink = t
}

// NewEvent calls the function [NewEvent], and applies Config.StrictCost.
func (h *Hub) NewEvent(tail []byte) (*Event, error) {
	ev, err := NewEvent(tail)
	if err == nil {
		h.applyCostRule(ev)
	}
	return ev, err
}

// Topic returns the named topic, or nil if it does not exist. It takes no lock. The result stays valid for as long as
// the topic exists.
func (h *Hub) Topic(name string) *Topic { return h.handle(h.cluster.View().Graph.Topic(name)) }

func (h *Hub) handle(t *topics.Topic) *Topic {
	if t == nil {
		return nil
	}
	if known, found := h.topics.Load(t.ID); found && known.(*Topic).name == t.Name {
		return known.(*Topic)
	}
	return h.addTopic(t)
}

func (h *Hub) addTopic(t *topics.Topic) *Topic {
	fresh := &Topic{hub: h, id: t.ID, name: strings.Clone(t.Name)}
	known, found := h.topics.LoadOrStore(t.ID, fresh)
	if found && known.(*Topic).name == t.Name {
		return known.(*Topic)
	}
	if found { // the id now belongs to another name, which means that this node has joined another cluster
		h.topics.Store(t.ID, fresh)
		h.used.remove(map[*Topic]bool{known.(*Topic): true})
	}
	h.used.add(fresh)
	return fresh
}

// SetQueue changes the queue limits of all current and future subscribers.
func (h *Hub) SetQueue(l Limits) {
	h.limits.Store(&l)
	for _, r := range h.receivers() {
		if !r.link {
			r.setLimits(l)
		}
	}
}

// Run closes receivers that were removed from the state, and proposes the removal of dead ones, until ctx is done. It
// then closes all receivers and drops their queued events; see [Hub.Drain] and [Hub.Save] to avoid that.
func (h *Hub) Run(ctx context.Context) error {
	var wg sync.WaitGroup
	wg.Go(func() { h.reaper.run(ctx) })
	wg.Go(func() { h.budget.logSlow(ctx) })
	wg.Go(func() { h.watchDiscards(ctx) })
	wg.Go(func() { h.watchOrphans(ctx) })
	wg.Go(func() { h.checkPolicies(ctx) })
	wg.Go(func() { h.pruneAfterChanges(ctx) })
	wg.Go(func() { h.countPeriods(ctx) })
	wg.Go(func() { h.followValues(ctx) })
	wg.Go(func() { h.copyValues(ctx) })
	for ctx.Err() == nil {
		changed := h.cluster.Changed()
		h.sweep()
		if wake.On(ctx, changed) {
			wake.After(ctx, sweepEvery)
		}
	}
	wg.Wait()
	h.closeAll()
	h.awaitAdoptions()
	h.reportDiscards()
	h.budget.stopKeepingLosses()
	return nil
}

// sweepEvery is the minimum time between two sweeps. The state may change thousands of times per second.
const sweepEvery = 20 * time.Millisecond

// sweep closes the receivers that are no longer in the state.
func (h *Hub) sweep() {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.resumeSaved(h.view())
}

// view returns the current view, after closing the receivers that were removed or belong to another cluster. They
// would get the next event through their topic's log. h.mu must be held.
func (h *Hub) view() *fsm.View {
	v := h.cluster.View()
	if lineageOf(v) != h.lineage && v.ClusterID != "" {
		h.eachOpen(func(t *Topic, r *Receiver) { t.remove(r, ErrOtherCluster, nil) })
		h.lineage = lineageOf(v)
	}
	h.followCopy(v)
	h.followPolicies(v)
	h.removals.follow(v)
	return v
}

const pruneEvery = 5 * time.Second

// pruneAfterChanges calls pruneTopics after each change, but at most once in pruneEvery, until ctx is done.
func (h *Hub) pruneAfterChanges(ctx context.Context) {
	for ctx.Err() == nil {
		changed := h.cluster.Changed()
		h.mu.Lock()
		h.pruneTopics(h.view())
		h.mu.Unlock()

		wake.After(ctx, pruneEvery)
		wake.On(ctx, changed)
	}
}

// pruneTopics deletes the handles of destroyed topics, and the fan-outs for earlier graphs. Otherwise each quiet topic
// would keep the graph of its last event in memory.
func (h *Hub) pruneTopics(v *fsm.View) {
	destroyed := map[*Topic]bool{}
	for _, t := range h.used.all() {
		if f := t.fanout.Load(); f != nil && f.graph != v.Graph {
			t.fanout.CompareAndSwap(f, nil)
		}

		_, exists := v.Graph.Name(t.id)
		if _, open := h.open[t]; !open && !exists {
			h.topics.CompareAndDelete(t.id, t)
			h.goneIncoming += t.published.total.Load() + t.arrived.total.Load()
			destroyed[t] = true
		}
	}
	h.used.remove(destroyed)
}

func (h *Hub) closeAll() {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.stopped = true
	h.eachOpen(func(t *Topic, r *Receiver) { t.drop(r, nil) })
	h.dropFanouts()
}

func (h *Hub) eachOpen(visit func(*Topic, *Receiver)) {
	for t := range h.open {
		for _, r := range t.receivers {
			visit(t, r)
		}
	}
}

// receivers returns all open receivers.
func (h *Hub) receivers() []*Receiver {
	h.mu.Lock()
	defer h.mu.Unlock()
	return slices.Clone(h.listReceivers())
}

// listReceivers returns all open receivers by serial. That is roughly their order in memory, which makes visiting
// thousands of them faster than in the order of a map. h.mu must be held, and the caller must not modify the result.
func (h *Hub) listReceivers() []*Receiver {
	if h.listed == nil {
		for t := range h.open {
			h.listed = slices.AppendSeq(h.listed, maps.Values(t.receivers))
		}
		slices.SortFunc(h.listed, func(a, b *Receiver) int { return cmp.Compare(a.serial, b.serial) })
	}
	return h.listed
}
