package workload

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"sync"
	"time"

	"floe/scripts/suite/check"
	"floe/scripts/suite/history"
	"floe/scripts/suite/ice"
	"floe/transport/ice/proto"
)

// Backlogs is the workload that keeps backlogs on every node, so that each crash hits some. Each node has a topic with
// a slow, a stalled and an unreachable subscriber.
type Backlogs struct {
	// Log is the history, and Records takes the values of [check.BacklogRecord].
	Log, Records *history.Log
	Nodes        []Node
	// Spares holds the other nodes to which a backlog may be handed.
	Spares []Node
	// Host is the subscribers' address. It is the clients' host, so that no network fault can explain a lost event.
	Host string
	// Dir is a directory on the disk that holds the nodes' data.
	Dir string

	feeds     []*backlogFeed
	syncProbe *os.File

	mu       sync.Mutex
	released bool
}

const (
	// A publisher starts when the slow subscriber is lowBacklog behind, and pauses when it is highBacklog behind. So
	// some crashes hit a spool that is being written, and others one that is only being read.
	lowBacklog, highBacklog = 3000, 5000
	// backlogBatch events are published every backlogPace, which is twice the rate of the slow subscriber.
	backlogBatch = 50
	backlogPace  = 100 * time.Millisecond
	slowReply    = 4 * time.Millisecond
	// The other subscribers stop for stopTime, which is less than --send-timeout, and then catch up for catchUpTime.
	stopTime, catchUpTime = 45 * time.Second, 15 * time.Second
	// drainPatience is how long Finish waits without a delivery. It exceeds floe's longest backoff.
	drainPatience = 15 * time.Second
	// A sync that takes longer than slowSync is recorded. floe needs several in half a second.
	slowSync = 100 * time.Millisecond
)

// Setup creates the topics, subscribes and publishes the first backlogs. The cluster must be healthy.
func (b *Backlogs) Setup() (err error) {
	if b.syncProbe, err = os.CreateTemp(b.Dir, "sync-probe"); err != nil {
		return err
	}
	for i, n := range b.Nodes {
		f := &backlogFeed{records: b.Records, node: n, topic: check.BacklogTopic + n.Name, publishing: i%2 == 0}
		b.feeds = append(b.feeds, f)
		if !create(b.Log, "setup", n, f.topic) {
			return fmt.Errorf("create %s: not acknowledged", f.topic)
		}
		if err := f.subscribe(b.Host, slowed(slowReply, b.Nodes)); err != nil {
			return fmt.Errorf("subscribe to %s: %w", f.topic, err)
		}
		first := highBacklog
		if f.publishing {
			first = lowBacklog
		}
		if err := f.publish(first); err != nil {
			return fmt.Errorf("publish to %s: %w", f.topic, err)
		}
	}
	time.Sleep(time.Second) // the default --spool-sync, so that the first fault may not lose these events
	return nil
}

// Run publishes until ctx is done.
func (b *Backlogs) Run(ctx context.Context) {
	var all sync.WaitGroup
	defer all.Wait()
	for _, f := range b.feeds {
		all.Go(func() { pace(ctx, slowed(backlogPace, b.Nodes), f.step) })
	}
	all.Go(func() { pace(ctx, check.PollInterval, b.probeDisk) })
	for sleep(ctx, stopTime); ctx.Err() == nil; sleep(ctx, stopTime) {
		b.each((*backlogSubscriber).resume)
		sleep(ctx, catchUpTime)
		b.each((*backlogSubscriber).stop)
	}
}

// A node drops a backlog from memory once its subscribers have rested for restTime. In hurryTime, a subscriber takes
// more events than the node has read ahead.
const restTime, hurryTime = 600 * time.Millisecond, time.Second

// Draw makes a node read its spool: the slow subscriber rests, and then takes events at full speed for a moment.
func (b *Backlogs) Draw(node string) {
	b.each(func(s *backlogSubscriber) {
		if s.node == node && s.name == slowSubscriber {
			s.restAndHurry()
		}
	})
}

// each calls f for every subscriber, unless they have been released.
func (b *Backlogs) each(f func(*backlogSubscriber)) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, feed := range b.feeds {
		for _, s := range feed.subscribers {
			if !b.released {
				f(s)
			}
		}
	}
}

// probeDisk records a slow sync, because the bound on losses holds only on a disk that keeps up.
func (b *Backlogs) probeDisk() {
	start := b.Records.Now()
	_, err := b.syncProbe.WriteAt([]byte{1}, 0)
	err = errors.Join(err, b.syncProbe.Sync())
	if end := b.Records.Now(); err == nil && end-start > int64(slowSync) {
		b.Records.Write(check.BacklogRecord{Kind: check.SlowSync, Span: check.Span{Start: start, End: end}})
	}
}

// Release makes all subscribers take events at full speed from now on.
func (b *Backlogs) Release() {
	b.each((*backlogSubscriber).release)
	b.mu.Lock()
	defer b.mu.Unlock()
	b.released = true
}

// Finish publishes a last event through each node, and waits until it has arrived or deliveries have stopped. Call it
// after Run has returned.
func (b *Backlogs) Finish(ctx context.Context) {
	b.Release()
	for _, f := range b.feeds {
		if f.publish(1) != nil {
			_ = f.publish(1) // on a new connection; the outcome is recorded
		}
	}
	for behind, since := 0, time.Now(); ctx.Err() == nil && time.Since(since) < drainPatience; sleep(ctx, backlogPace) {
		now := b.queued(ctx)
		for _, f := range b.feeds {
			for _, s := range f.subscribers {
				now += f.published - s.position()
			}
		}
		if now == 0 {
			return
		}
		if now != behind {
			behind, since = now, time.Now()
		}
	}
}

// queued counts the events that wait on any node. Those that were handed over may arrive after the newest one.
func (b *Backlogs) queued(ctx context.Context) (events int) {
	for _, n := range slices.Concat(b.Nodes, b.Spares) {
		c := newClient(n)
		for _, f := range b.feeds {
			subscribers, _ := c.Subscribers(ctx, f.topic) // the checks report a node that does not respond
			for _, s := range subscribers {
				if s.Figures != nil {
					events += int(s.Queued)
				}
			}
		}
		c.Close()
	}
	return events
}

// Close stops the subscribers and writes their last records.
func (b *Backlogs) Close() {
	b.Release()
	for _, f := range b.feeds {
		f.disconnect()
		for _, s := range f.subscribers {
			s.close()
		}
	}
	_ = b.syncProbe.Close() // its content does not matter
}

// backlogFeed publishes numbered events to the topic of one node.
type backlogFeed struct {
	records     *history.Log
	node        Node
	topic       string
	subscribers []*backlogSubscriber // in the order of BacklogSubscribers

	conn       *ice.Conn
	object     proto.Identity
	published  int
	publishing bool
}

func (f *backlogFeed) subscribe(host string, delay time.Duration) error {
	conn, err := f.node.dialIce()
	if err != nil {
		return err
	}
	defer conn.Close()
	topic, err := conn.TopicProxy(f.topic, Patience)
	if err != nil {
		return err
	}
	for _, name := range BacklogSubscribers {
		s, err := newBacklogSubscriber(f.records, f.node.Name, name, host, delay)
		if err != nil {
			return err
		}
		f.subscribers = append(f.subscribers, s)
		proxy := proto.NewProxy(proto.Identity{Name: name, Category: f.topic}, s.server.Endpoint())
		qos := map[string]string{"retryCount": "-1"}
		if name != string(check.Unreachable) {
			qos["reliability"] = "ordered"
		}
		if err := conn.Subscribe(topic.Identity, qos, proxy, Patience); err != nil {
			return err
		}
	}
	return nil
}

// step publishes one batch, unless the slow subscriber is far enough behind.
func (f *backlogFeed) step() {
	backlog := f.published - f.subscribers[0].position()
	f.publishing = backlog < lowBacklog || f.publishing && backlog < highBacklog
	if f.publishing {
		_ = f.publish(backlogBatch) // the outcome is recorded, and the next step reconnects
	}
}

// publish publishes the next events and records whether the node has read them.
func (f *backlogFeed) publish(events int) error {
	if err := f.connect(); err != nil {
		f.disconnect()
		return err
	}
	r := check.BacklogRecord{Kind: check.Accepted, Node: f.node.Name, First: f.published + 1}
	r.Start = f.records.Now()
	var err error
	for ; events > 0 && err == nil; events-- {
		f.published++
		err = f.conn.Send(ice.Request{Identity: f.object, Operation: "event",
			Encaps: ice.Text(backlogPayload(f.node.Name, f.published))}, Patience)
	}
	if err == nil {
		err = f.conn.Ping(Patience)
	}
	if err != nil {
		r.Kind = check.Unconfirmed
		f.disconnect()
	}
	r.Last, r.End = f.published, f.records.Now()
	f.records.Write(r)
	return err
}

func (f *backlogFeed) connect() (err error) {
	if f.conn != nil {
		return nil
	}
	if f.conn, err = f.node.dialIce(); err != nil {
		return err
	}
	topic, err := f.conn.TopicProxy(f.topic, Patience)
	if err != nil {
		return err
	}
	object, err := f.conn.Publisher(topic.Identity, Patience)
	f.object = object.Identity
	return err
}

func (f *backlogFeed) disconnect() {
	if f.conn != nil {
		f.conn.Close()
		f.conn = nil
	}
}

// backlogPayload repeats the number, so that an altered event cannot pass for another.
func backlogPayload(node string, number int) string {
	return fmt.Sprintf("%d %s %x", number, node, number)
}
