package workload

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"floe/scripts/suite/check"
	"floe/scripts/suite/ice"
	"floe/transport/http/api"
	"floe/transport/ice/proto"
)

// FederationLinks maps the links of the federation workload, as FROM>TO, to their costs. A topic's name begins with
// that of its cluster. The links form loops across the clusters, so that a second hop is detected.
var FederationLinks = map[string]int32{
	"east-A>west-A": 0, "east-B>west-B": 3, "west-A>east-B": 5, "west-B>east-A": -1, "west-A>west-B": 1,
}

// Site is one of the two clusters of the federation workload.
type Site struct {
	Name  string
	Nodes []Node
	// Peers holds the addresses under which the other cluster registers this one.
	Peers []string
}

func (s Site) topics() []string { return []string{s.Name + "-A", s.Name + "-B"} }

// Federation is the workload that publishes numbered events through every node of two linked clusters. After Setup it
// gives no command, so a link that comes back does so by itself.
type Federation struct {
	// Events provides the logs and the seed, and records the deliveries.
	Events Events
	Sites  [2]Site
	// Host is the subscribers' address. It is the clients' host, so that no network fault can explain a lost event.
	Host string

	released atomic.Bool

	mu sync.Mutex
	// carried holds the send time of the newest event that each link has carried from each node.
	carried map[linkFrom]int64
}

type linkFrom struct{ link, node string }

const (
	federationPace = 25 * time.Millisecond
	// The halting subscribers of the two clusters take turns, of haltTime each. Events thus wait on the receiving node
	// while the sender restarts, and newer ones would overtake them if the link chose another.
	haltTime = 8 * time.Second
)

// Setup creates the topics, subscriptions and links. Both clusters must be healthy.
func (f *Federation) Setup(ctx context.Context) error {
	f.carried = map[linkFrom]int64{}
	for _, site := range f.Sites {
		for _, topic := range site.topics() {
			if !create(f.Events.Log, "setup", site.Nodes[0], topic) {
				return fmt.Errorf("create %s: not acknowledged", topic)
			}
			if err := errors.Join(f.subscribe(site, topic, false), f.subscribe(site, topic, true)); err != nil {
				return fmt.Errorf("subscribe to %s: %w", topic, err)
			}
		}
	}
	return errors.Join(f.link(ctx, f.Sites[0], f.Sites[1]), f.link(ctx, f.Sites[1], f.Sites[0]))
}

func (f *Federation) link(ctx context.Context, here, there Site) error {
	c := newClient(here.Nodes[0])
	defer c.Close()
	if _, err := c.AddCluster(ctx, api.Cluster{Name: there.Name, Addresses: there.Peers}); err != nil {
		return fmt.Errorf("register %s: %w", there.Name, err)
	}
	for _, key := range slices.Sorted(maps.Keys(FederationLinks)) {
		link := api.NewLink{Cost: FederationLinks[key]}
		if link.From, link.To = check.SplitLink(key); check.SiteOf(link.From) != here.Name {
			continue
		}
		if check.SiteOf(link.To) == there.Name {
			link.Cluster = there.Name
		}
		if _, err := c.Link(ctx, link); err != nil {
			return fmt.Errorf("link %s: %w", key, err)
		}
	}
	return nil
}

func (f *Federation) subscribe(site Site, topic string, halts bool) error {
	s := &subscriber{Subscriber: check.Subscriber{Name: topic + "-prompt", Topic: topic, Ordered: true}}
	if halts {
		s.Name, s.Halt = topic+"-halting", haltTime
	}
	l, err := Node{Local: f.Host}.listen()
	if err != nil {
		return err
	}
	turn := time.Duration(0)
	if site.Name == f.Sites[1].Name {
		turn = haltTime
	}
	s.server = ice.Serve(l, func(r *proto.Request) {
		f.noteCarried(f.Events.arrived(s, r), topic)
		for halts && !f.released.Load() && (time.Duration(f.Events.Got.Now())+turn)%(2*haltTime) < haltTime {
			time.Sleep(federationPace)
		}
	})
	f.Events.subscribers = append(f.Events.subscribers, s)
	conn, err := site.Nodes[0].dialIce()
	if err != nil {
		return err
	}
	defer conn.Close()
	t, err := conn.TopicProxy(topic, Patience)
	if err != nil {
		return err
	}
	proxy := proto.NewProxy(proto.Identity{Name: s.Name, Category: "suite"}, s.server.Endpoint())
	return conn.Subscribe(t.Identity, map[string]string{"retryCount": "-1", "reliability": "ordered"}, proxy, Patience)
}

func (f *Federation) noteCarried(sent check.Publication, to string) {
	node, _, _ := strings.Cut(sent.Publisher, "-")
	key := linkFrom{sent.Topic + ">" + to, node}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.carried[key] = max(f.carried[key], sent.Start)
}

// Run publishes until ctx is done.
func (f *Federation) Run(ctx context.Context) {
	var all sync.WaitGroup
	defer all.Wait()
	for i, site := range f.Sites {
		for j, n := range site.Nodes {
			p := &publisher{events: &f.Events, node: n, mode: "twoway", topics: site.topics(), steady: true,
				random: stream(f.Events.Seed, 11000+100*i+j)}
			all.Go(func() {
				pace(ctx, federationPace, p.step)
				p.disconnect()
			})
		}
	}
}

// CarriedSince returns an error unless each link of the nodes has carried an event that was published through each of
// them after the given time.
func (f *Federation) CarriedSince(since int64, nodes ...Node) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, n := range nodes {
		site := f.Sites[0]
		if !slices.ContainsFunc(site.Nodes, func(m Node) bool { return m.Name == n.Name }) {
			site = f.Sites[1]
		}
		for _, link := range slices.Sorted(maps.Keys(FederationLinks)) {
			if check.SiteOf(link) == site.Name && f.carried[linkFrom{link, n.Name}] <= since {
				return fmt.Errorf("the link %s has carried no new event from %s", link, n.Name)
			}
		}
	}
	return nil
}

// Release makes all subscribers take events promptly from now on.
func (f *Federation) Release() { f.released.Store(true) }
