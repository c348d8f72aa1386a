package workload

import (
	"context"
	"fmt"
	"math/rand/v2"
	"sync"
	"time"

	"floe/scripts/suite/check"
	"floe/scripts/suite/history"
	"floe/transport/http/api"
)

// Graph is the workload that changes the topic graph.
type Graph struct {
	Log   *history.Log
	Nodes []Node
	Seed  uint64
	// Admin is the path of icestormadmin, or empty to run without it.
	Admin string

	pool  *pool
	lists quota
}

const (
	// clientsPerNode is the number of HTTP clients for each node.
	clientsPerNode = 3
	// clientPace is the minimum interval between a client's operations.
	clientPace = 90 * time.Millisecond
)

// Setup creates the topics whose links the clients contend for. The cluster must be healthy.
func (g *Graph) Setup(ctx context.Context) error {
	g.pool = newPool()
	c := newClient(g.Nodes[0])
	defer c.Close()
	for i := range stableTopics {
		name := stableTopic(i)
		p := g.Log.Invoke("setup", g.Nodes[0].Name, "create", name, nil)
		t, err := c.Create(ctx, name)
		if !recordOutcome(p, "create", &history.Value{ID: t.ID}, err) {
			return fmt.Errorf("create %s: %w", name, err)
		}
	}
	return nil
}

// Run runs the clients until ctx is done, and waits for the operations in flight.
func (g *Graph) Run(ctx context.Context) {
	var all sync.WaitGroup
	defer all.Wait()
	for i := range clientsPerNode * len(g.Nodes) {
		w := newWorker(g, i)
		all.Go(func() {
			pace(ctx, slowed(clientPace, g.Nodes), w.step)
			w.close()
		})
	}
	for i, n := range g.Nodes {
		if n.IceHost == "" {
			continue
		}
		all.Go(func() { g.watchProxies(ctx, n, stream(g.Seed, 1000+i)) })
		if g.Admin != "" {
			a := &adminWorker{graph: g, node: n, process: check.AdminPrefix + n.Name, random: stream(g.Seed, 2000+i)}
			all.Go(func() { pace(ctx, slowed(adminPace, g.Nodes), a.step) })
		}
	}
}

// worker is a client that sends each operation to a random node.
type worker struct {
	graph   *Graph
	process string
	random  *rand.Rand
	clients []*topicClient
}

func newWorker(g *Graph, number int) *worker {
	w := &worker{graph: g, process: fmt.Sprintf("c%d", number+1), random: stream(g.Seed, number)}
	for _, n := range g.Nodes {
		w.clients = append(w.clients, newClient(n))
	}
	return w
}

func (w *worker) close() {
	for _, c := range w.clients {
		c.Close()
	}
}

// uncancelled is the context of all operations. They end by their client's timeout and not with the run, because a
// cancelled operation would have an unknown outcome.
var uncancelled = context.Background()

// step does one operation at a random node.
func (w *worker) step() {
	i := w.random.IntN(len(w.clients))
	c, node := w.clients[i], w.graph.Nodes[i].Name
	switch roll := w.random.IntN(100); {
	case roll < 25:
		w.create(c, node)
	case roll < 32:
		w.destroy(c, node)
	case roll < 50:
		w.link(c, node)
	case roll < 54:
		w.unlink(c, node)
	case roll < 72:
		w.contendTopic(c, node)
	case roll < 86:
		w.contendLink(c, node)
	case roll < 97:
		w.exists(c, node)
	default:
		w.topics(c, node)
	}
}

func (w *worker) create(c *topicClient, node string) {
	name := w.graph.pool.fresh("t")
	p := w.invoke(node, "create", name, nil)
	t, err := c.Create(uncancelled, name)
	if recordOutcome(p, "create", &history.Value{ID: t.ID}, err) {
		w.graph.pool.addTopic(name)
	}
}

func (w *worker) destroy(c *topicClient, node string) {
	if name, ok := w.graph.pool.takeTopic(w.random); ok {
		recordOutcome(w.invoke(node, "destroy", name, nil), "destroy", nil, c.Destroy(uncancelled, name, false))
	}
}

func (w *worker) link(c *topicClient, node string) {
	from, to, ok := w.graph.pool.newPair(w.random)
	if !ok {
		return
	}
	cost := int32(w.random.IntN(20) - 5)
	p := w.invoke(node, "link", from+">"+to, &history.Value{Cost: cost})
	_, err := c.Link(uncancelled, api.NewLink{From: from, To: to, Cost: cost})
	if recordOutcome(p, "link", nil, err) {
		w.graph.pool.addLink(from + ">" + to)
	}
}

func (w *worker) unlink(c *topicClient, node string) {
	if key, ok := w.graph.pool.takeLink(w.random); ok {
		w.removeLink(c, node, key)
	}
}

// contendTopic creates, destroys or reads a topic that other clients use too.
func (w *worker) contendTopic(c *topicClient, node string) {
	name := w.graph.pool.contended(w.random)
	switch w.random.IntN(3) {
	case 0:
		p := w.invoke(node, "create", name, nil)
		t, err := c.Create(uncancelled, name)
		recordOutcome(p, "create", &history.Value{ID: t.ID}, err)
	case 1:
		recordOutcome(w.invoke(node, "destroy", name, nil), "destroy", nil, c.Destroy(uncancelled, name, false))
	default:
		w.lookUp(c, node, name)
	}
}

// contendLink changes or reads a link between two topics that are never destroyed.
func (w *worker) contendLink(c *topicClient, node string) {
	from, to := stableTopic(w.random.IntN(stableTopics)), stableTopic(w.random.IntN(stableTopics))
	key, cost := from+">"+to, int32(w.random.IntN(1000))
	switch w.random.IntN(4) {
	case 0:
		p := w.invoke(node, "link", key, &history.Value{Cost: cost})
		_, err := c.Link(uncancelled, api.NewLink{From: from, To: to, Cost: cost})
		recordOutcome(p, "link", nil, err)
	case 1:
		p := w.invoke(node, "relink", key, &history.Value{Cost: cost})
		_, err := c.Link(uncancelled, api.NewLink{From: from, To: to, Cost: cost, Replace: true})
		recordOutcome(p, "relink", nil, err)
	case 2:
		w.removeLink(c, node, key)
	default:
		w.cost(c, node, from, to)
	}
}
