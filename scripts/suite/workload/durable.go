package workload

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"floe/scripts/suite/check"
	"floe/scripts/suite/history"
	"floe/transport/http/api"
)

// Durable is the workload that publishes to a durable topic through every node, by Ice, HTTP and NATS. With two
// clusters, which [Federation] must have registered, their topics are linked in both directions.
type Durable struct {
	// Log is the history, and Records takes the values of [check.DurableRecord].
	Log, Records *history.Log
	Sites        []Site
	// Host is the address of the subscribers that no network fault affects.
	Host string
	// MixedReleases is set if some nodes run another release. The workload then omits what older releases do not promise.
	MixedReleases bool

	subscribers []*durableSubscriber
	groups      []*durableGroup
	released    atomic.Bool

	stopWorkers context.CancelFunc
	workers     sync.WaitGroup

	mu sync.Mutex
	// open holds the events that are not yet both acknowledged and received by all subscribers.
	open     map[durableEvent]durableState
	received int
}

type durableEvent struct {
	publisher string
	seq       int
}

type durableState struct {
	acknowledged bool
	receivers    uint // a bit for each subscriber, and for the last step of each group
}

const (
	durableTopic = check.DurableTopic
	durablePace  = 100 * time.Millisecond
	// durablePatience is how long Finish waits without a delivery. It exceeds the time that a link may stay down.
	durablePatience = check.LinkLimit + 5*time.Second
)

// Setup creates the policies, topics, subscriptions, groups and links. The clusters must be healthy.
func (d *Durable) Setup(ctx context.Context) error {
	d.open = map[durableEvent]durableState{}
	for _, site := range d.Sites {
		if err := d.setUpSite(ctx, site); err != nil {
			return fmt.Errorf("set up the durable topic of %s: %w", site.Name, err)
		}
	}
	for i, site := range d.Sites {
		for j, n := range site.Nodes {
			c := newClient(n)
			_, err := c.Topic(ctx, durableTopic) // a read brings the node's replica up to date
			if err == nil && j == 0 && len(d.Sites) == 2 {
				_, err = c.Link(ctx, api.NewLink{From: durableTopic, To: durableTopic, Cluster: d.Sites[1-i].Name})
			}
			if c.Close(); err != nil {
				return fmt.Errorf("set up the durable topic on %s: %w", n.Name, err)
			}
		}
		if err := d.addGroups(ctx, site); err != nil {
			return err
		}
	}
	working, cancel := context.WithCancel(context.Background())
	d.stopWorkers = cancel
	for _, g := range d.groups {
		d.workers.Go(func() { g.run(working) })
	}
	return nil
}

func (d *Durable) setUpSite(ctx context.Context, site Site) error {
	c := newClient(site.Nodes[0])
	defer c.Close()
	policy := api.Policy{Durable: true, RetrySeconds: 600, Receipts: !d.MixedReleases}
	for _, topic := range append([]string{durableTopic, resultTopic}, sideTopics...) {
		policy.Pattern = topic
		if _, err := c.SetPolicy(ctx, policy); err != nil {
			return err
		}
		if !create(d.Log, "setup", site.Nodes[0], topic) {
			return fmt.Errorf("create %s: not acknowledged", topic)
		}
	}
	return d.subscribe(site)
}

// Subscribers describes the subscriptions that Setup has made.
func (d *Durable) Subscribers() (all []check.DurableSubscriber) {
	for _, s := range d.subscribers {
		all = append(all, s.DurableSubscriber)
	}
	for _, g := range d.groups {
		all = append(all, g.DurableSubscriber)
	}
	return all
}

// Run publishes until ctx is done.
func (d *Durable) Run(ctx context.Context) {
	var all sync.WaitGroup
	defer all.Wait()
	for _, s := range d.subscribers {
		if s.habit == moves {
			all.Go(func() { s.keepMoving(ctx) })
		}
	}
	for _, site := range d.Sites {
		all.Go(func() { publishSideBursts(ctx, site.Nodes) })
		for _, n := range site.Nodes {
			for protocol, dial := range durableProtocols {
				all.Go(func() { d.publish(ctx, n, n.Name+"-"+protocol, dial) })
			}
			if !d.MixedReleases {
				all.Go(func() { d.publish(ctx, n, n.Name+"-receipts", dialForReceipts) })
			}
		}
	}
}

// publish sends numbered events, each after the outcome of the last.
func (d *Durable) publish(ctx context.Context, n Node, name string, dial func(Node) (*durableConn, error)) {
	var conn *durableConn
	event := durableEvent{publisher: name}
	pace(ctx, durablePace, func() {
		if conn == nil {
			conn, _ = dial(n) // the next step tries again
			return
		}
		event.seq++
		r := check.DurableRecord{Publisher: name, Seq: event.seq, Node: n.Name, Receipt: conn.receipts}
		r.Start = d.Records.Now()
		exempt := d.undeclaredGroups()
		err := conn.publish(event.payload())
		r.End = d.Records.Now()
		r.Acknowledged = err == nil
		r.NoResponders = errors.Is(err, jetstream.ErrNoStreamResponse)
		d.Records.Write(r)
		switch {
		case r.Acknowledged:
			d.note(event, durableState{acknowledged: true, receivers: exempt})
		case !r.NoResponders:
			conn.close()
			conn = nil
		}
	})
	if conn != nil {
		conn.close()
	}
}

// payload repeats the number, so that an altered event cannot pass for another.
func (e durableEvent) payload() string { return fmt.Sprintf("%s %d %x", e.publisher, e.seq, e.seq) }

// parseDurableEvent returns the zero event for an altered payload, which the check reports as never sent.
func parseDurableEvent(text string) (e durableEvent) {
	if _, err := fmt.Sscan(text, &e.publisher, &e.seq); err != nil || text != e.payload() {
		return durableEvent{}
	}
	return e
}

// undeclaredGroups returns the bits of the groups that are not yet due any event.
func (d *Durable) undeclaredGroups() (receivers uint) {
	for _, g := range d.groups {
		if !g.declared.Load() {
			receivers |= 1 << g.number
		}
	}
	return receivers
}

func (d *Durable) note(e durableEvent, news durableState) {
	d.mu.Lock()
	defer d.mu.Unlock()
	old := d.open[e]
	d.open[e] = durableState{old.acknowledged || news.acknowledged, old.receivers | news.receivers}
	if d.open[e] != old {
		d.received++
	}
	if d.open[e] == (durableState{true, 1<<(len(d.subscribers)+len(d.groups)) - 1}) {
		delete(d.open, e)
	}
}

// Release makes all subscribers take events promptly from now on.
func (d *Durable) Release() { d.released.Store(true) }

// Finish waits until all acknowledged events have arrived or deliveries have stopped. Call it after Run has returned.
func (d *Durable) Finish(ctx context.Context) {
	d.Release()
	for _, s := range d.subscribers {
		if s.habit == moves { // a fault may have prevented or undone its last take-over
			s.subscribeAgain(ctx, durablePatience)
		}
	}
	for last, since := 0, time.Now(); ctx.Err() == nil && time.Since(since) < durablePatience; sleep(ctx, durablePace) {
		d.mu.Lock()
		received, open := d.received, slices.Collect(maps.Values(d.open))
		d.mu.Unlock()
		if !slices.ContainsFunc(open, func(s durableState) bool { return s.acknowledged }) {
			return
		}
		if received != last {
			last, since = received, time.Now()
		}
	}
}

// Close stops the subscribers and workers.
func (d *Durable) Close() {
	d.Release()
	for _, s := range d.subscribers {
		s.server.Close()
	}
	if d.stopWorkers != nil {
		d.stopWorkers()
	}
	d.workers.Wait()
}
