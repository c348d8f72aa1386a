package workload

import (
	"context"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"time"

	"floe/scripts/suite/check"
	"floe/scripts/suite/history"
	"floe/transport/http/api"
)

// MEIDs is the workload that moves MEIDs from owner to owner while messages are sent to them.
type MEIDs struct {
	Log   *history.Log
	Nodes []Node
	Seed  uint64
	Apps  *Apps

	pool *pool
}

const (
	// movedMEIDs is how many MEIDs have messages sent to them.
	movedMEIDs = 4
	moverPace  = 300 * time.Millisecond
	ownerPace  = 200 * time.Millisecond
)

// Setup loads a route that forwards by MEID, and assigns the first owners. The cluster must be healthy.
func (m *MEIDs) Setup(ctx context.Context) error {
	m.pool = newPool()
	c := newClient(m.Nodes[0])
	defer c.Close()
	text := fmt.Sprintf("updatert|start\nmse|%d|-1|%%meid\nupdatert|end|1\n", check.ByMEID)
	if _, err := c.LoadRoutes(ctx, text, nil); err != nil {
		return fmt.Errorf("load the route by MEID: %w", err)
	}
	for i := range movedMEIDs {
		if !m.own(c, m.Nodes[0], "setup", movedMEID(i), m.Apps.owners()[i%len(m.Nodes)]) {
			return fmt.Errorf("set the owner of %s: not acknowledged", movedMEID(i))
		}
	}
	for i, owner := range m.Apps.owners() {
		if !m.own(c, m.Nodes[0], "setup", fixedMEID(i), owner) {
			return fmt.Errorf("set the owner of %s: not acknowledged", fixedMEID(i))
		}
	}
	return nil
}

// OwnMEID reports whether the workload uses an MEID of this name.
func OwnMEID(name string) bool {
	return strings.HasPrefix(name, "moved-") || strings.HasPrefix(name, "fixed-") || strings.HasPrefix(name, "contended-")
}

func movedMEID(i int) string { return fmt.Sprintf("moved-%d", i) }

// Run runs the clients until ctx is done, and waits for the operations in flight.
func (m *MEIDs) Run(ctx context.Context) {
	var all sync.WaitGroup
	defer all.Wait()
	for i := range 4 {
		w := m.newWorker(i)
		every := ownerPace
		step := w.contend
		if i == 0 {
			every, step = moverPace, w.move
		}
		all.Go(func() {
			pace(ctx, every, step)
			for _, c := range w.clients {
				c.Close()
			}
		})
	}
}

// meidWorker is a client that changes and reads the MEID map through random nodes.
type meidWorker struct {
	meids   *MEIDs
	process string
	random  *rand.Rand
	clients []*topicClient
	count   int
}

func (m *MEIDs) newWorker(number int) *meidWorker {
	w := &meidWorker{meids: m, process: fmt.Sprintf("meid-%d", number+1), random: stream(m.Seed, 5000+number)}
	for _, n := range m.Nodes {
		w.clients = append(w.clients, newClient(n))
	}
	return w
}

// move assigns one of the MEIDs that receive traffic to a random sink.
func (w *meidWorker) move() {
	i := w.random.IntN(len(w.clients))
	owners := w.meids.Apps.owners()
	w.meids.own(w.clients[i], w.meids.Nodes[i], w.process, movedMEID(w.random.IntN(movedMEIDs)),
		owners[w.random.IntN(len(owners))])
}

// contend sets, deletes or reads the owner of an MEID that other clients use too. Every owner that it sets is unique.
func (w *meidWorker) contend() {
	i := w.random.IntN(len(w.clients))
	c, n, meid := w.clients[i], w.meids.Nodes[i], w.meids.pool.contended(w.random)
	switch roll := w.random.IntN(10); {
	case roll < 4:
		w.count++
		w.meids.own(c, n, w.process, meid, fmt.Sprintf("owner-%s-%d:1", w.process, w.count))
	case roll < 5:
		p := w.meids.Log.Invoke(w.process, n.Name, "disown", meid, nil)
		done, err := c.DeleteMEIDs(uncancelled, []string{meid})
		recordOutcome(p, "disown", &history.Value{Version: done.Version}, err)
	default:
		w.read(c, n, meid)
	}
}

func (m *MEIDs) own(c *topicClient, n Node, process, meid, owner string) bool {
	p := m.Log.Invoke(process, n.Name, "own", meid, &history.Value{Owner: owner})
	done, err := c.SetMEIDs(uncancelled, owner, []string{meid})
	return recordOutcome(p, "own", &history.Value{Version: done.Version}, err)
}

func (w *meidWorker) read(c *topicClient, n Node, meid string) {
	p := w.meids.Log.Invoke(w.process, n.Name, "owner", meid, nil)
	found, err := c.MEID(uncancelled, meid)
	switch {
	case err == nil:
		p.OK(&history.Value{Owner: found.Owner})
	case kindOf(err) == api.NoSuchMEID:
		p.OK(&history.Value{Absent: true})
	default:
		p.Fail(err.Error())
	}
}
