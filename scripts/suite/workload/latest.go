package workload

import (
	"context"
	"fmt"
	"math/rand/v2"
	"sync"
	"time"

	"floe/scripts/suite/check"
	"floe/scripts/suite/history"
	"floe/scripts/suite/ice"
	"floe/transport/http/api"
)

// Latest is the workload that writes the keys of a topic with --latest through every node, by Ice, HTTP and NATS. It keeps moving on
// to new keys, so that each fault has keys whose last value it meets, and which no later value repairs. With two clusters, which
// [Federation] must have registered, each writes its own keys, and their topics are linked in both directions.
type Latest struct {
	// Log is the history, and Records takes the values of [check.LatestRecord].
	Log, Records *history.Log
	Sites        []Site
	Seed         uint64
	// Host is the address of the Ice subscribers, which no network fault affects.
	Host string
	// Length is the planned time of the run.
	Length time.Duration
	// Crowd adds large values, and many late subscribers that are slow to begin.
	Crowd bool

	subscribed  context.Context
	unsubscribe context.CancelFunc
	subscribers sync.WaitGroup
	servers     []*ice.Server
}

const (
	latestPace = 150 * time.Millisecond
	// A new key comes into use every keyPace, or more slowly if the run would have more than maxKeys. Each election and each new
	// connection adds all values to the history.
	keyPace = 250 * time.Millisecond
	maxKeys = 500
	// The publishers write the newest activeKeys. One publish in revisitEvery goes to any key, whose former value a node that was
	// away may still have.
	activeKeys   = 16
	revisitEvery = 10
)

var latestOperations = []string{"go", "stop"}

// Setup creates the policies, topics and links, and subscribes. The clusters must be healthy.
func (w *Latest) Setup(ctx context.Context) error {
	w.subscribed, w.unsubscribe = context.WithCancel(context.Background())
	for _, site := range w.Sites {
		if err := w.createTopics(ctx, site); err != nil {
			return fmt.Errorf("set up the latest values of %s: %w", site.Name, err)
		}
	}

	for i, site := range w.Sites {
		links := []api.NewLink{{From: check.StateTopic, To: check.StateCopy}}
		if len(w.Sites) == 2 {
			links = append(links, api.NewLink{From: check.StateTopic, To: check.StateTopic, Cluster: w.Sites[1-i].Name})
		}
		if err := linkAndCatchUp(ctx, site, links); err != nil {
			return fmt.Errorf("link the latest values of %s: %w", site.Name, err)
		}
	}
	if w.Crowd {
		if err := w.publishLarge(); err != nil {
			return fmt.Errorf("publish the large values: %w", err)
		}
	}
	return w.subscribeAll("early")
}

func (w *Latest) createTopics(ctx context.Context, site Site) error {
	c := newClient(site.Nodes[0])
	defer c.Close()
	for _, topic := range append([]string{check.StateTopic, check.StateCopy}, laterCopies...) {
		if _, err := c.SetPolicy(ctx, api.Policy{Pattern: topic, Latest: true}); err != nil {
			return err
		}
		if !create(w.Log, "setup", site.Nodes[0], topic) {
			return fmt.Errorf("create %s: not acknowledged", topic)
		}
	}
	return nil
}

// linkAndCatchUp creates links, and returns once every node has applied them.
func linkAndCatchUp(ctx context.Context, site Site, links []api.NewLink) error {
	first := newClient(site.Nodes[0])
	defer first.Close()
	for _, link := range links {
		if _, err := first.Link(ctx, link); err != nil {
			return err
		}
	}

	for _, n := range site.Nodes {
		c := newClient(n)
		_, err := c.Topic(ctx, links[0].From) // a linearizable read
		c.Close()
		if err != nil {
			return err
		}
	}
	return nil
}

// Run publishes until ctx is done.
func (w *Latest) Run(ctx context.Context) {
	var all sync.WaitGroup
	defer all.Wait()

	began, publishers := time.Now(), 0
	for _, site := range w.Sites {
		all.Go(func() { w.linkLater(ctx, site) })
		for _, n := range site.Nodes {
			for _, protocol := range latestProtocols {
				publishers++
				p := latestPublisher{workload: w, site: site, node: n, protocol: protocol, began: began,
					random: stream(w.Seed, 17000+publishers)}
				all.Go(func() { p.run(ctx) })
			}
		}
	}
}

// laterCopies are the topics that get a link from [check.StateTopic] during the run, at even intervals.
var laterCopies = []string{"state-copy-1", "state-copy-2", "state-copy-3"}

// linkLater makes those links through any node that accepts them.
func (w *Latest) linkLater(ctx context.Context, site Site) {
	began := time.Now()
	for i, topic := range laterCopies {
		sleep(ctx, time.Until(began.Add(w.Length*time.Duration(i+1)/time.Duration(len(laterCopies)+1))))
		for attempt := 0; ctx.Err() == nil && linkCopy(ctx, site.Nodes[attempt%len(site.Nodes)], topic) != nil; attempt++ {
			sleep(ctx, latestPace)
		}
	}
}

// linkCopy also succeeds if the link exists.
func linkCopy(ctx context.Context, n Node, topic string) error {
	c := newClient(n)
	defer c.Close()
	_, err := c.Link(ctx, api.NewLink{From: check.StateTopic, To: topic, Replace: true})
	return err
}

// SubscribeLate adds as many subscribers as Setup has, those of the later copies, and the crowd. Call it after Run has returned.
func (w *Latest) SubscribeLate(ctx context.Context) error {
	for _, site := range w.Sites {
		for i, topic := range laterCopies {
			n := site.Nodes[i%len(site.Nodes)]
			if err := linkCopy(ctx, n, topic); err != nil { // faults may have kept it from being made
				return fmt.Errorf("link %s: %w", topic, err)
			}
			w.followOn(n, check.LatestRecord{Site: site.Name, Node: n.Name, Topic: topic}, "late")
		}
	}

	if w.Crowd {
		if err := w.subscribeCrowd(); err != nil {
			return fmt.Errorf("subscribe the crowd: %w", err)
		}
	}
	return w.subscribeAll("late")
}

// Close stops the subscribers.
func (w *Latest) Close() {
	if w.unsubscribe != nil {
		w.unsubscribe()
	}
	w.subscribers.Wait()
	for _, s := range w.servers {
		s.Close()
	}
}

// latestPublisher publishes through one node, each value after the outcome of the last.
type latestPublisher struct {
	workload *Latest
	site     Site
	node     Node
	protocol latestProtocol
	random   *rand.Rand
	began    time.Time

	conn *latestConn
	seq  int
}

func (p *latestPublisher) run(ctx context.Context) {
	interval := slowed(latestPace, p.site.Nodes)
	sleep(ctx, time.Duration(p.random.Int64N(int64(interval)))) // or all would publish at the same moments
	pace(ctx, interval, p.step)
	if p.conn != nil {
		p.conn.close()
	}
}

func (p *latestPublisher) step() {
	if p.conn == nil {
		conn, err := p.protocol.dial(p.node)
		if err != nil {
			return // the next step tries again
		}
		p.conn = conn
	}

	p.seq++
	records := p.workload.Records
	r := check.LatestRecord{Value: fmt.Sprintf("%s-%s %d", p.node.Name, p.protocol.name, p.seq), Key: p.drawKey(),
		Operation: latestOperations[p.random.IntN(len(latestOperations))], Site: p.site.Name, Node: p.node.Name}
	r.Start = records.Now()
	err := p.conn.publish(r.Operation, r.Key, padded(r.Value, uint64(p.seq)))
	r.End = records.Now()
	r.Acknowledged = err == nil
	r.Abandoned = err != nil && r.End-r.Start >= int64(Patience)
	records.Write(r)

	if err != nil {
		p.conn.close()
		p.conn = nil
	}
}

func (p *latestPublisher) drawKey() string {
	keys := activeKeys + int(time.Since(p.began)/max(keyPace, p.workload.Length/maxKeys))
	among := activeKeys
	if p.random.IntN(revisitEvery) == 0 {
		among = keys
	}
	return fmt.Sprintf("%s-%d", p.site.Name, keys-p.random.IntN(among))
}
