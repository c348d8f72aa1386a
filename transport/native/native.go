// Package native serves connection-scoped ("native") subscribers and publishers. Unlike an Ice subscription, which is
// replicated, a native one exists only on one node and only while its client is connected. A [Subscriber] subscribes to
// topics by name, for the HTTP API. A [Client] subscribes by subject, with wildcards and queue groups, for the NATS
// listener. A [Follower] is a Client for the HTTP API.
//
// The package also serves durable queue groups, which are replicated and keep their backlogs in package delivery. Only their
// workers are connection-scoped. [Native.GroupSender] gives a backlog to them; see the files named group_*.go.
//
// A subscriber's queue shares the hub's memory budget and spool. When they are full, the oldest events are dropped and
// the subscriber is told how many it missed. A publisher never waits for a stalled subscriber.
//
// Nodes exchange events over streams on the peer port. A node with native subscribers opens one stream to each other
// node and sends its interest: the topic ids and subject patterns that it wants. The other node sends one copy of each
// matching event, however many subscribers and topics it is for. A broken stream is reopened with backoff for as long
// as there are subscribers.
//
// Published data is wrapped in the Ice encoding, so that Ice subscribers receive it too; see [Payload].
//
// Start reading at [Native]. inlet.go and outlet.go are the two ends of a stream, and router.go routes by subject.
// DESIGN.md has the frame formats and the invariants.
package native

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"

	"floe/fsm"
	"floe/topics"
	"floe/topics/subject"
	"floe/transport/delivery"
	"floe/transport/latest"
)

// Cluster is the part of the cluster that this package needs. *cluster.Node implements it.
type Cluster interface {
	View() *fsm.View
	Changed() <-chan struct{}
	Read(ctx context.Context) (*fsm.View, error)
	// Alive reports whether gossip finds a node alive. A first subscription does not wait for the other nodes.
	Alive(node string) bool
}

// Hub looks up topics and creates events. *delivery.Hub implements it.
type Hub interface {
	Topic(name string) *delivery.Topic
	NewEvent(tail []byte) (*delivery.Event, error)
	// Budget returns the budget that the hub shares with this package's queues.
	Budget() *delivery.Budget
	// Values returns the store of the latest values.
	Values() *latest.Store
}

// Stream is a stream of frames between two nodes. *wire.Stream implements it and documents the methods.
type Stream interface {
	ReadFrame() ([]byte, error)
	WriteFrame(parts ...[]byte) error
	Flush() error
	Abort()
	TakesAtOnce(bytes int) bool
}

// Config configures a [Native]. Node, Cluster, Hub and Open are required.
type Config struct {
	// Node is this node's id.
	Node string
	// Cluster is the replicated state.
	Cluster Cluster
	// Hub receives the published events.
	Hub Hub
	// Open opens a stream to another node, which passes its end to [Native.Serve].
	Open func(ctx context.Context, node string) (Stream, error)
	// OnStall, if set, is called for each stream before it is read. It works like wire.Stream.OnStall.
	OnStall func(s Stream, notify func(silentSince time.Time))
	// Uptime, if set, returns how long the process of another node has run. Without it, [Native.Losses] lists only timeouts.
	Uptime func(ctx context.Context, node string) (time.Duration, error)
	// AckTimeout is how long a worker of a durable queue group may take for an event. The default is 60 s.
	AckTimeout time.Duration
	// MessageSizeMax is the size limit of an event, in bytes. The default is 1 MiB.
	MessageSizeMax int
	// QueueEvents and QueueBytes limit each subscriber's queue; see [Native.SetQueue].
	QueueEvents, QueueBytes int
	// Log is the logger. If it is nil, nothing is logged.
	Log hclog.Logger
}

// Native serves the connection-scoped subscribers and publishers of one node. It implements delivery.Tap: events reach
// subscribers and other nodes through Push. It is safe for concurrent use.
type Native struct {
	config         Config
	log            hclog.Logger
	wants          interest
	budget         *delivery.Budget
	values         *latest.Store
	longTurns      sync.Mutex    // see queue.yieldToPublishers
	publishers     atomic.Uint32 // numbers the clients; see latest.Value.Publisher
	counts         counts
	unclaimed      atomic.Uint64 // see UnclaimedReplies
	signer         *signer
	origin         string // see originOf
	attempts       attempts
	waitingSenders waitingSenders
	declared       declaredGroups
	// subjects indexes the subscriptions by subject, both local and remote.
	subjects subject.Index[*subscription]
	bundles  atomic.Pointer[bundleLimit]

	mu         sync.Mutex
	limits     delivery.Limits
	clusterID  string // the id of the cluster to which the inlets belong
	local      map[*Subscriber]struct{}
	outlets    map[*outlet]struct{}
	lastOutlet uint64 // see outlet.serial
	inlets     map[string]*inlet
	clients    map[*Client]struct{}      // open clients that have subscribed at least once
	patterns   map[pattern]int           // number of their subscriptions per pattern; see allPatterns
	load       int                       // total load of their subscriptions; see subscription.load
	seq        uint64                    // interest sequence number; raised when the local topics or patterns change
	changed    chan struct{}             // closed and replaced when the fields above change
	groups     map[pattern]*subscription // the index entries of the local queue group members
	// hadMembers is set once groups has had an entry.
	hadMembers bool
	waiters    waiters
	checked    *topics.Graph // the last that notifyDestroyed has seen
	resumed    chan struct{} // closed and replaced when an inlet is acknowledged, fails or stops
	// awaitsAnswers is set once a durable queue group has had a worker on another node. The inlets then stay open.
	awaitsAnswers bool
	// servesWorkers is set once a worker has had an event from another node. The inlets then stay open too, or their end
	// could overtake the answers of the last worker.
	servesWorkers atomic.Bool
	losses        map[string]loss // by node

	closed map[topics.ID]delivery.Counts // the counters of former subscribers
}

type counts struct{ offered, delivered, dropped, removed, between, withoutTopic atomic.Uint64 }

// Stats holds the counters since this node started. An event counts once for each native subscriber of this node.
type Stats struct {
	Offered, Delivered, Dropped uint64
	Queued                      int
	Subscribers                 int
	// Topics is the number of topics that have subscribers.
	Topics int
	// DroppedBetween counts the events that were dropped on their way from this node to another, once per target node.
	DroppedBetween uint64
	// Subscriptions counts the subscriptions by subject. Their events are included above.
	Subscriptions int
	// PublishedWithoutTopic counts the events published through this node on subjects that name no topic.
	PublishedWithoutTopic uint64
	// Removed is the part of Dropped that subscribers left behind, unless they were disconnected for being too slow.
	Removed uint64
}

// New returns a Native without subscribers. Register it as a tap of the hub, pass the streams that other nodes open to
// Serve, and call Run.
func New(config Config) *Native {
	n := &Native{
		config: config, log: config.Log, closed: map[topics.ID]delivery.Counts{},
		local: map[*Subscriber]struct{}{}, outlets: map[*outlet]struct{}{}, inlets: map[string]*inlet{},
		clients: map[*Client]struct{}{}, groups: map[pattern]*subscription{}, losses: map[string]loss{},
		changed: make(chan struct{}), resumed: make(chan struct{}), signer: newSigner(), origin: originOf(config.Node),
		attempts:       attempts{byToken: map[token]*attempt{}},
		waitingSenders: waitingSenders{byGroup: map[string]map[*groupSender]struct{}{}},
	}
	if n.log == nil {
		n.log = hclog.NewNullLogger()
	}
	if n.config.MessageSizeMax <= 0 {
		n.config.MessageSizeMax = 1 << 20
	}
	if n.config.AckTimeout <= 0 {
		n.config.AckTimeout = time.Minute
	}
	n.budget = config.Hub.Budget()
	n.values = config.Hub.Values()
	n.SetQueue(config.QueueEvents, config.QueueBytes)
	return n
}

// SetQueue changes the limits of all subscribers' queues, including existing ones, which drop their oldest events if they are over
// the new limits. 0 means no limit.
func (n *Native) SetQueue(events, bytes int) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.limits = delivery.Limits{Events: events, Bytes: bytes}
	n.bundles.Store(bundleLimitFor(n.limits))
	for c := range n.clients {
		c.queue.setLimits(n.limits)
	}
	for s := range n.local {
		s.queue.setLimits(n.limits)
	}
}

// Wants reports whether the topic has a [Subscriber] on any node.
func (n *Native) Wants(id topics.ID) bool { return !n.wants.of(id).isEmpty() }

// Interest returns the number of a topic's native subscribers on this node, and the sorted ids of the other nodes that
// have any.
func (n *Native) Interest(id topics.ID) (here int, nodes []string) {
	w := n.wants.of(id)
	for _, o := range w.remote {
		nodes = append(nodes, o.node)
	}
	if t := n.config.Cluster.View().Graph.ByID(id); t != nil {
		for _, s := range n.subjects.Match(nil, subject.Append(nil, t.Name)) {
			if s.outlet == nil {
				here += int(s.weight.Load())
			} else {
				nodes = append(nodes, s.outlet.node)
			}
		}
	}
	slices.Sort(nodes)
	return here + len(w.local), slices.Compact(nodes)
}

// Push queues an event for the local subscribers of a topic and for the nodes that want it. It never blocks.
func (n *Native) Push(id topics.ID, ev *delivery.Event, linked bool) {
	w := n.wants.of(id)
	if linked {
		id |= linkedBit
	}

	n.pushLocal(w, id, ev)
	for _, o := range w.remote {
		o.queue.put(item{id, ev}, n.budget.Now())
	}
}

func (n *Native) pushLocal(w *audience, id topics.ID, ev *delivery.Event) {
	if len(w.local) == 0 {
		return
	}

	n.counts.offered.Add(uint64(len(w.local)))
	now := n.budget.Now()
	for _, s := range w.local {
		s.queue.put(item{id, ev}, now)
	}
}

// Publish publishes one event on a topic. It returns *fsm.Refusal if the topic does not exist, after confirming that
// with the leader. Other errors are *TooLarge, *Invalid and those of Cluster.Read.
func (n *Native) Publish(ctx context.Context, topic string, m Message) error {
	ev, err := n.newEvent(m)
	if err != nil {
		return err
	}
	t := n.config.Hub.Topic(topic)
	if t == nil {
		if _, err := n.config.Cluster.Read(ctx); err != nil {
			return err
		}
		t = n.config.Hub.Topic(topic)
	}
	if t == nil {
		return &fsm.Refusal{Kind: topics.ErrNoTopic, Name: topic}
	}
	if size := len(ev.Tail); size > n.config.MessageSizeMax/2 { // smaller events fit every receiver's limit
		if limit := t.MaxTail(ev.Cost); size > limit {
			return &TooLarge{Size: size, Limit: limit}
		}
	}
	return t.PublishAndConfirm(ctx, ev)
}

// Redeliver is like Publish for an event that was set aside; see [delivery.Topic.Redeliver]. It confirms with the leader
// that a recipient is gone.
func (n *Native) Redeliver(ctx context.Context, topic string, to delivery.Recipient, m Message) error {
	ev, err := n.newEventWithin(n.config.MessageSizeMax+storedOverhead(m), m)
	if err != nil {
		return err
	}
	if t := n.config.Hub.Topic(topic); t != nil {
		if err := t.Redeliver(ctx, to, ev); !errors.Is(err, delivery.ErrReceiverGone) {
			return err
		}
	}
	if _, err := n.config.Cluster.Read(ctx); err != nil {
		return err
	}
	t := n.config.Hub.Topic(topic)
	if t == nil {
		return &fsm.Refusal{Kind: topics.ErrNoTopic, Name: topic}
	}
	return t.Redeliver(ctx, to, ev)
}

// storedOverhead returns by how much a stored event may exceed the size limit. NATS limits only the headers and the payload,
// and the event also has an operation, an id, and the lengths of each header's name and value.
func storedOverhead(m Message) int {
	const perEvent, perHeader = 1 << 10, 8
	return perEvent + perHeader*len(m.Context)
}

// newEvent encodes a message. Its errors are *TooLarge and *Invalid.
func (n *Native) newEvent(m Message) (*delivery.Event, error) {
	return n.newEventWithin(n.config.MessageSizeMax, m)
}

func (n *Native) newEventWithin(limit int, m Message) (*delivery.Event, error) {
	tail, err := m.tail()
	if err != nil {
		return nil, &Invalid{err.Error()}
	}
	if len(tail) > limit {
		return nil, &TooLarge{Size: len(tail), Limit: limit}
	}
	ev, err := n.config.Hub.NewEvent(tail)
	if err != nil {
		return nil, &Invalid{err.Error()}
	}
	return ev.MarkForeign(), nil
}

// TooLarge is the error for an event that exceeds the size limit.
type TooLarge struct{ Size, Limit int }

// Error states both sizes, in bytes.
func (e *TooLarge) Error() string {
	return fmt.Sprintf("the event has %d bytes; the limit is %d (--message-size-max)", e.Size, e.Limit)
}

// Invalid is the error for a message that cannot be encoded as an event.
type Invalid struct{ Text string }

// Error returns e.Text.
func (e *Invalid) Error() string { return e.Text }

// Stats returns the current counters.
func (n *Native) Stats() Stats {
	n.mu.Lock()
	defer n.mu.Unlock()
	s := Stats{
		Offered: n.counts.offered.Load(), Delivered: n.counts.delivered.Load(), Dropped: n.counts.dropped.Load(),
		Subscribers: len(n.local), Topics: len(n.wants.local), DroppedBetween: n.counts.between.Load(),
		PublishedWithoutTopic: n.counts.withoutTopic.Load(), Removed: n.counts.removed.Load(),
	}
	s.Dropped += s.Removed
	for sub := range n.local {
		s.Queued += sub.queue.len()
	}
	for c := range n.clients {
		s.Queued += c.queue.len()
		s.Subscriptions += len(c.subs)
	}
	return s
}

// notifyChanged wakes the goroutines that wait on n.changed. n.mu must be held.
func (n *Native) notifyChanged() {
	close(n.changed)
	n.changed = make(chan struct{})
}
