package workload

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go"

	"floe/scripts/suite/check"
	"floe/transport/http/api"
)

const (
	groupName = "workers"
	// workTime is how long a worker has an event before it answers, so that faults find events in flight.
	workTime = 20 * time.Millisecond
	// Each event whose number is a multiple of nakEvery is refused once.
	nakEvery = 50
	// A worker that crashes works for workerLife, and then hangs for workerHang with the events that it has read.
	workerLife = 4 * time.Second
	workerHang = 2 * time.Second
)

// durableGroup is a durable queue group of one cluster. The group groupName has two nats.go workers for each node, of
// which one crashes.
type durableGroup struct {
	check.DurableSubscriber
	workload *Durable
	queue    string
	number   int
	nodes    []Node
	// declared is set once all nodes know the group.
	declared atomic.Bool
	refused  sync.Map // of durableEvent
	// badSince holds the time at which the second step first refused a result.
	badSince sync.Map // from durableEvent to time.Time
}

// addGroups declares a site's groups. If the cluster version is too low, run declares them once it has risen.
func (d *Durable) addGroups(ctx context.Context, site Site) error {
	queues := []string{groupName}
	if !d.MixedReleases {
		queues = append(queues, slowGroup, deferringGroup, absentGroup)
	}

	for _, queue := range queues {
		g := &durableGroup{workload: d, queue: queue, number: len(d.subscribers) + len(d.groups), nodes: site.Nodes}
		g.DurableSubscriber = check.DurableSubscriber{Name: site.Name + "-group-" + queue, Site: site.Name, Group: true,
			Pipeline: queue == groupName && !d.MixedReleases}
		d.groups = append(d.groups, g)
		if err := g.declare(ctx); err != nil && kindOf(err) != api.Version {
			return err
		}
	}
	return nil
}

// declare declares the groups of both steps through each node. The read brings that node's replica up to date.
func (g *durableGroup) declare(ctx context.Context) error {
	for _, n := range g.nodes {
		c := newClient(n)
		err := errors.Join(c.AddGroup(ctx, resultTopic, groupName), c.AddGroup(ctx, durableTopic, g.queue))
		if err == nil {
			_, err = c.Topic(ctx, durableTopic)
		}
		c.Close()
		if err != nil {
			return fmt.Errorf("declare the queue group through %s: %w", n.Name, err)
		}
	}
	g.declared.Store(true) // before the record, so that Finish waits for every event that is due
	now := g.workload.Records.Now()
	g.workload.Records.Write(check.DurableRecord{Subscriber: g.Name, Declared: true, Span: check.Span{Start: now, End: now}})
	return nil
}

// run waits for the declaration, and then runs the workers until ctx is done.
func (g *durableGroup) run(ctx context.Context) {
	for ctx.Err() == nil && !g.declared.Load() && g.declare(ctx) != nil {
		sleep(ctx, time.Second)
	}
	var all sync.WaitGroup
	defer all.Wait()
	for i := range g.nodes {
		nodes := slices.Concat(g.nodes[i:], g.nodes[:i])
		if g.queue != groupName {
			all.Go(func() { pace(ctx, durablePace, func() { g.workLagging(ctx, nodes) }) })
			continue
		}
		for _, h := range []habit{behaves, crashes} {
			all.Go(func() { pace(ctx, durablePace, func() { g.work(ctx, nodes, h, durableTopic, g.answer) }) })
		}
		if g.Pipeline {
			all.Go(func() { pace(ctx, durablePace, func() { g.work(ctx, nodes, behaves, resultTopic, g.answerResult) }) })
		}
	}
}

// work runs one worker until it crashes, its library gives up, or ctx is done. It prefers the first node.
func (g *durableGroup) work(ctx context.Context, nodes []Node, h habit, topic string, answer func(*nats.Conn, *nats.Msg)) {
	conn, err := dialAnyNATS(nodes)
	if err != nil {
		return
	}
	defer conn.Close()
	sub, err := conn.QueueSubscribeSync(topic, g.queue)
	if err != nil {
		return
	}
	for began := time.Now(); ctx.Err() == nil && !conn.IsClosed(); {
		if h == crashes && time.Since(began) > workerLife && !g.workload.released.Load() {
			sleep(ctx, workerHang)
			return
		}
		if m, err := sub.NextMsg(durablePace); err == nil {
			answer(conn, m)
		}
	}
}

// dialAnyNATS connects to the first node that responds, and lets the library reconnect to the others.
func dialAnyNATS(nodes []Node) (*nats.Conn, error) {
	var addresses []string
	for _, n := range nodes {
		addresses = append(addresses, n.NATS)
	}
	return nats.Connect(strings.Join(addresses, ","), append(nodes[0].natsOptions(), nats.DontRandomize(),
		nats.MaxReconnects(-1), nats.ReconnectWait(durablePace), nats.PingInterval(time.Second), nats.MaxPingsOutstanding(10),
		nats.ErrorHandler(func(*nats.Conn, *nats.Subscription, error) {}))...)
}

// refuseOnce marks an event as refused, and reports whether it was not before.
func (g *durableGroup) refuseOnce(e durableEvent) bool {
	_, again := g.refused.LoadOrStore(e, true)
	return !again
}

func (g *durableGroup) record(e durableEvent, m *nats.Msg, refused bool) {
	now := g.workload.Records.Now()
	g.workload.Records.Write(check.DurableRecord{Publisher: e.publisher, Seq: e.seq, Subscriber: g.Name,
		ID: m.Header.Get("floe.id"), Plain: m.Reply == "", Refused: refused, Span: check.Span{Start: now, End: now}})
}

// answer records an event, and acknowledges or refuses it. If the answer is lost, the event comes again.
func (g *durableGroup) answer(conn *nats.Conn, m *nats.Msg) {
	d, e := g.workload, parseDurableEvent(string(m.Data))
	if !d.released.Load() {
		time.Sleep(workTime)
	}
	refuses := e.seq%nakEvery == 0 && g.refuseOnce(e)
	g.record(e, m, refuses)
	if refuses {
		_ = m.Nak()
		return
	}
	if g.Pipeline {
		publishThenAcknowledge(conn, m)
		return
	}
	_ = m.Ack()
	d.note(e, durableState{receivers: 1 << g.number})
}
