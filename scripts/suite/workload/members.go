package workload

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os/exec"
	"sync"
	"time"

	"floe/scripts/suite/history"
)

// Spare is an additional node that repeatedly joins and leaves the cluster.
type Spare struct {
	Name string
	// Join makes the node a voter. Leave runs floe leave, and Remove runs floe remove. Renew removes the node, kills it
	// and deletes its data.
	Join, Leave, Remove, Renew func(context.Context) error
}

// Members is the workload in which a spare node repeatedly joins, leaves, is removed and is replaced.
type Members struct {
	Log   *history.Log
	Nodes []Node
	Spare Spare
	Seed  uint64
	// Holds passes the requests of Hold to Run. It must be unbuffered.
	Holds chan chan struct{}
}

// Hold waits until the spare node has left the cluster, and keeps it out until release is called.
func (m *Members) Hold(ctx context.Context) (release func(), err error) {
	released := make(chan struct{})
	select {
	case m.Holds <- released:
	case <-ctx.Done():
		err = fmt.Errorf("wait for %s to leave: %w", m.Spare.Name, ctx.Err())
	}
	return func() { close(released) }, err
}

const (
	joinTimeout  = 10 * time.Second
	leaveTimeout = 8 * time.Second
	// dwellTime is the minimum time that the node stays a member, and the minimum interval between joins.
	dwellTime = 1500 * time.Millisecond
)

// Run changes the membership until ctx is done, and waits for the change in flight.
func (m *Members) Run(ctx context.Context) {
	var all sync.WaitGroup
	defer all.Wait()
	for _, n := range m.Nodes {
		c, count := newClient(n), 0
		all.Go(func() {
			pace(ctx, witnessPace, func() {
				count++
				m.witness(c, n, fmt.Sprintf("witness-%s-%d", n.Name, count))
			})
			c.Close()
		})
	}
	random := stream(m.Seed, 7000)
	pace(ctx, dwellTime, func() {
		if !m.join(ctx) {
			return
		}
		sleep(ctx, dwellTime)
		if !m.leave(ctx, random) {
			return
		}
		select {
		case released := <-m.Holds:
			<-released
		default:
		}
	})
}

// witnessPace is how often a change is made through each node, so that an outage shows in the history.
const witnessPace = 400 * time.Millisecond

func (m *Members) witness(c *topicClient, n Node, name string) {
	p := m.Log.Invoke("witness-"+n.Name, n.Name, "create", name, nil)
	t, err := c.Create(uncancelled, name)
	recordOutcome(p, "create", &history.Value{ID: t.ID}, err)
}

func (m *Members) join(ctx context.Context) bool {
	return m.do(ctx, "join", joinTimeout, m.Spare.Join)
}

func (m *Members) leave(ctx context.Context, r *rand.Rand) bool {
	if ctx.Err() != nil {
		return false
	}
	ways := []struct {
		name string
		f    func(context.Context) error
	}{{"leave", m.Spare.Leave}, {"remove", m.Spare.Remove}, {"renew", m.Spare.Renew}}
	way := ways[r.IntN(len(ways))]
	return m.do(ctx, way.name, leaveTimeout, way.f)
}

// do makes one membership change and records its outcome. A failed change is known to have had no effect only if floe
// exits with exitRefused.
func (m *Members) do(ctx context.Context, function string, limit time.Duration, f func(context.Context) error) bool {
	if ctx.Err() != nil {
		return false
	}
	within, cancel := context.WithTimeout(uncancelled, limit)
	defer cancel()
	p := m.Log.Invoke("members", m.Spare.Name, function, m.Spare.Name, nil)
	err := f(within)
	var exit *exec.ExitError
	switch {
	case err == nil:
		p.OK(nil)
		return true
	case function != "join" && errors.As(err, &exit) && exit.ExitCode() == exitRefused:
		p.Fail(err.Error())
	default:
		p.Info(err.Error())
	}
	return false
}

// exitRefused is floe's exit code for a request that the cluster rejected.
const exitRefused = 1

func sleep(ctx context.Context, d time.Duration) {
	select {
	case <-ctx.Done():
	case <-time.After(d):
	}
}
