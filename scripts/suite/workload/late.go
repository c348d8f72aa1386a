package workload

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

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
			if _, err := c.Topic(ctx, topic); isMissing(err) {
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

// Bury creates count topics through a node, each with its own change, as fast as it can. They are too many for the
// history, so the caller must call remove, which destroys them, even after an error.
func (p *Probe) Bury(ctx context.Context, n Node, count int) (remove func(context.Context) error, err error) {
	prefix, names := p.newTopic(), make([]string, count)
	for i := range names {
		names[i] = fmt.Sprintf("%s-%d", prefix, i)
	}
	c := newClient(n)
	defer c.Close()
	for left := names; len(left) > 0 && err == nil; {
		errs := c.CreateEach(ctx, left)
		left, err = left[len(errs):], cmp.Or(errs...)
	}
	return func(ctx context.Context) error { return destroyAll(ctx, n, names) }, err
}

// destroyAll destroys topics concurrently, and retries until they are gone or ctx is done.
func destroyAll(ctx context.Context, n Node, names []string) error {
	const perClient = 128
	var all sync.WaitGroup
	for part := range slices.Chunk(names, perClient) {
		all.Go(func() {
			c := newClient(n)
			defer c.Close()
			for len(part) > 0 && ctx.Err() == nil {
				if err := c.Destroy(ctx, part[0], false); err == nil || isMissing(err) {
					part = part[1:]
				} else {
					sleep(ctx, attemptPace)
				}
			}
		})
	}
	all.Wait()
	return ctx.Err()
}

func isMissing(err error) bool {
	e, ok := errors.AsType[*api.Error](err)
	return ok && e.Kind == api.NoSuchTopic
}
