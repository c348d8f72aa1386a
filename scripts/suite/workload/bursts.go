package workload

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strconv"
	"sync"
	"time"

	"floe/scripts/suite/check"
	"floe/scripts/suite/history"
	"floe/scripts/suite/ice"
	"floe/transport/ice/proto"
)

// Bursts is the workload that publishes events as fast as a node reads them, while some subscribers are paused.
type Bursts struct {
	Log   *history.Log
	Nodes []Node
	Seed  uint64
	// Host is the subscribers' address. It is the clients' host, so that no network fault can explain a lost event.
	Host string

	servers []*ice.Server
	pause   sync.RWMutex // locked while subscribers are paused

	mu     sync.Mutex
	bursts []*check.Burst
	// lastArrival includes earlier bursts, whose backlog a restarted node delivers first.
	lastArrival int64
}

const (
	burstTopic     = "bursts"
	burstEvents    = 30_000
	burstEventSize = 256
	burstPace      = 30 * time.Second
	// burstPause is how long subscribers stay paused after the last event was published.
	burstPause = time.Second
	// maxBurstPause keeps the pause below floe's send timeout, however slowly the machine publishes.
	maxBurstPause = 30 * time.Second
)

var burstSubscribers = []struct {
	name        string
	mode        proto.ProxyMode
	reliability string
	pauses      bool
}{
	{"oneway", proto.Oneway, "", false},
	{"batch", proto.BatchOneway, "", false},
	{"paused-oneway", proto.Oneway, "", true},
	{"paused-ordered", proto.Twoway, "ordered", true},
}

// Setup creates the topic and subscribes. The cluster must be healthy.
func (b *Bursts) Setup() error {
	if !create(b.Log, "setup", b.Nodes[0], burstTopic) {
		return errors.New("create the topic for bursts: not acknowledged")
	}
	conn, err := b.Nodes[0].dialIce()
	if err != nil {
		return err
	}
	defer conn.Close()
	topic, err := conn.TopicProxy(b.Nodes[0].Prefix+burstTopic, Patience)
	if err != nil {
		return err
	}
	for i, s := range burstSubscribers {
		l, err := net.Listen("tcp", net.JoinHostPort(b.Host, "0"))
		if err != nil {
			return err
		}
		server := ice.Serve(l, func(r *proto.Request) {
			// Count before pausing, or an event from before a crash could be counted after the saved backlog.
			b.arrived(i, r)
			if s.pauses {
				b.pause.RLock()
				defer b.pause.RUnlock()
			}
		})
		b.servers = append(b.servers, server)
		proxy := proto.NewProxy(proto.Identity{Name: s.name, Category: burstTopic}, server.Endpoint())
		proxy.Mode = s.mode
		qos := map[string]string{"retryCount": "-1", "reliability": s.reliability}
		if err := conn.Subscribe(topic.Identity, qos, proxy, Patience); err != nil {
			return fmt.Errorf("subscribe %s: %w", s.name, err)
		}
	}
	return nil
}

// Run publishes bursts until ctx is done.
func (b *Bursts) Run(ctx context.Context) {
	random := stream(b.Seed, 9100)
	for sleep(ctx, burstPace/3); ctx.Err() == nil; sleep(ctx, burstPace) {
		b.burst(b.Nodes[random.IntN(len(b.Nodes))])
	}
}

// Finish publishes a last burst without faults, closes the subscribers and returns the results of all bursts. Call it
// after Run has returned.
func (b *Bursts) Finish() []*check.Burst {
	b.burst(b.Nodes[0])
	b.Close()
	return b.bursts
}

// Close stops the subscribers.
func (b *Bursts) Close() {
	for _, s := range b.servers {
		s.Close()
	}
}

// burst publishes through a node, and waits until all events have arrived or deliveries have stopped.
func (b *Bursts) burst(n Node) {
	burst := &check.Burst{Node: n.Name, Events: burstEvents, Span: check.Span{Start: b.Log.Now()}}
	for _, s := range burstSubscribers {
		burst.Counts = append(burst.Counts, check.BurstCounts{Subscriber: s.name, Ordered: s.reliability != ""})
	}
	b.mu.Lock()
	first := len(b.bursts) * burstEvents
	b.bursts = append(b.bursts, burst)
	b.mu.Unlock()

	b.pause.Lock()
	resume := sync.OnceFunc(b.pause.Unlock)
	defer time.AfterFunc(maxBurstPause, resume).Stop()
	err := publishBurst(n, first)
	time.Sleep(burstPause)
	resume()

	b.mu.Lock()
	burst.Accepted, burst.End = err == nil, b.Log.Now()
	b.mu.Unlock()
	for err == nil && b.arriving(burst) {
		time.Sleep(50 * time.Millisecond)
	}
}

func (b *Bursts) arriving(burst *check.Burst) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return burst.Missing() > 0 && b.Log.Now()-max(burst.End, b.lastArrival) < int64(2*Patience)
}

// publishBurst publishes numbered events, and returns nil once the node has read them all.
func publishBurst(n Node, first int) error {
	conn, err := n.dialIce()
	if err != nil {
		return err
	}
	defer conn.Close()
	topic, err := conn.TopicProxy(n.Prefix+burstTopic, Patience)
	if err != nil {
		return err
	}
	object, err := conn.Publisher(topic.Identity, Patience)
	if err != nil {
		return err
	}
	for i := range burstEvents {
		text := fmt.Sprintf("%0*d", burstEventSize, first+i)
		if err := conn.Send(ice.Request{Identity: object.Identity, Operation: "event", Encaps: ice.Text(text)}, Patience); err != nil {
			return err
		}
	}
	return conn.Ping(Patience)
}

// arrived counts a delivery. An event that was altered is not counted, so it shows as lost.
func (b *Bursts) arrived(subscriber int, r *proto.Request) {
	text, _ := ice.ReadText(r.Encaps)
	number, err := strconv.Atoi(text)
	b.mu.Lock()
	defer b.mu.Unlock()
	if err != nil || len(text) != burstEventSize || number < 0 || number/burstEvents >= len(b.bursts) {
		return
	}
	b.lastArrival = b.Log.Now()
	b.bursts[number/burstEvents].Count(subscriber, number%burstEvents, b.lastArrival)
}
