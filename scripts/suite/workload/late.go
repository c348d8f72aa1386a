package workload

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"floe/transport/http/api"
)

// Recreate creates a topic through a follower and calls cut. It then destroys the topic through the follower, and
// creates it again at the leader. stays fails if the topic disappears before its context is done.
func (p *Probe) Recreate(follower, leader Node, cut func()) (stays func(context.Context) error, err error) {
	topic := p.newTopic()
	if !create(p.Log, "probe", follower, topic) {
		return nil, fmt.Errorf("%s did not create a topic", follower.Name)
	}
	cut()
	if !p.destroy(follower, topic) || !create(p.Log, "probe", leader, topic) {
		return nil, errors.New("the topic was not destroyed and created again during the cut")
	}
	return func(ctx context.Context) error {
		c := newClient(leader)
		defer c.Close()
		for ; ctx.Err() == nil; sleep(ctx, attemptPace) {
			_, err := c.Topic(ctx, topic)
			if e, ok := errors.AsType[*api.Error](err); ok && e.Kind == api.NoSuchTopic {
				return err
			}
		}
		return nil
	}, nil
}

func (p *Probe) destroy(n Node, topic string) bool {
	c := newClient(n)
	defer c.Close()
	op := p.Log.Invoke("probe", n.Name, "destroy", topic, nil)
	return recordOutcome(op, "destroy", nil, c.Destroy(uncancelled, topic, false))
}

// Bury makes count changes through a node, as fast as it can. They change the cost of one link, whose topic is then
// destroyed, and are too many for the history.
func (p *Probe) Bury(ctx context.Context, n Node, count int) error {
	const clients = 128
	topic := p.newTopic()
	if !create(p.Log, "probe", n, topic) {
		return fmt.Errorf("%s did not create a topic", n.Name)
	}
	var cost, done atomic.Int32
	var all sync.WaitGroup
	for range clients {
		all.Go(func() {
			c := newClient(n)
			defer c.Close()
			for int(done.Load()) < count && ctx.Err() == nil {
				link := api.NewLink{From: topic, To: topic, Cost: cost.Add(1), Replace: true}
				if _, err := c.Link(uncancelled, link); err == nil {
					done.Add(1)
				}
			}
		})
	}
	all.Wait()
	for attempt := 0; attempt < 5 && !p.destroy(n, topic); attempt++ {
		time.Sleep(time.Second)
	}
	if int(done.Load()) < count {
		return fmt.Errorf("only %d of %d changes were made in time", done.Load(), count)
	}
	return nil
}
