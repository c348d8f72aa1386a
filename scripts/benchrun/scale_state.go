package main

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"

	"floe/transport/http/api"
	"floe/transport/http/client"
	iceclient "floe/transport/ice/client"
	"floe/transport/ice/proto"
)

// scaleState measures how fast a node recovers or receives a large state.
type scaleState struct {
	topics, meids int
	rest          time.Duration
}

func (l scaleState) run(ctx context.Context, b *bench, _ system) (sample, error) {
	return b.onScaleCluster(ctx, scaleVoters, l.measure)
}

func (l scaleState) measure(ctx context.Context, c *scaleCluster, s sample) error {
	if err := errors.Join(c.servers[0].addTopics(ctx, l.topics), c.servers[0].addMEIDs(ctx, l.meids)); err != nil {
		return err
	}
	leader, _, err := c.leader(ctx)
	follower := (leader + 1) % c.voters
	if err := errors.Join(err, c.servers[follower].kill()); err != nil {
		return err
	}
	if s[scaleRestart], err = l.timeStart(ctx, c, follower); err != nil {
		return err
	}
	if s[scaleJoin], err = l.timeStart(ctx, c, c.voters); err != nil {
		return err
	}
	if err := errors.Join(sleep(ctx, l.rest), c.recordFootprints(leader, s)); err != nil {
		return err
	}
	s[peak], err = memoryOf([]int{c.servers[c.voters].pid}, "VmHWM")
	return err
}

// timeStart starts node i and returns the seconds until it is ready and its local replica has the last topic and MEID.
func (l scaleState) timeStart(ctx context.Context, c *scaleCluster, i int) (float64, error) {
	begin := time.Now()
	node, err := c.start(i)
	if err != nil {
		return 0, err
	}
	local := client.New(client.Config{Addresses: []string{node.http}, Stale: true})
	defer local.Close()
	err = node.eventually(ctx, func(ctx context.Context) error {
		if err := readyz(ctx, node.http); err != nil {
			return err
		}
		_, errTopic := local.Topic(ctx, scaleTopic(l.topics-1))
		_, errMEID := local.MEID(ctx, meidOf(l.meids-1))
		return errors.Join(errTopic, errMEID)
	})
	return time.Since(begin).Seconds(), err
}

// scaleMemory measures a node's memory growth per topic, subscriber, route or MEID.
type scaleMemory struct {
	items string
	count int
	add   func(*server, context.Context, int) error
	rest  time.Duration
}

func (m scaleMemory) run(ctx context.Context, b *bench, _ system) (sample, error) {
	return b.onScaleCluster(ctx, 1, func(ctx context.Context, c *scaleCluster, s sample) error {
		tally := func(sign float64) error {
			for key, field := range map[metric]string{scaleBytes: "RssAnon", scalePeakBytes: "VmHWM"} {
				mb, err := memoryOf(c.pids(), field)
				if err != nil {
					return err
				}
				s[key] += sign * mb * 1e6 / float64(m.count)
			}
			return nil
		}
		return errors.Join(tally(-1), m.add(c.servers[0], ctx, m.count), sleep(ctx, m.rest), tally(+1))
	})
}

func scaleTopic(i int) string { return fmt.Sprintf("site.sensor.%06d", i) }

func (s *server) addTopics(ctx context.Context, count int) error {
	const perChange = 1000
	node := s.api()
	defer node.Close()
	for first := 0; first < count; first += perChange {
		var script strings.Builder
		for i := first; i < min(first+perChange, count); i++ {
			fmt.Fprintln(&script, "create", scaleTopic(i))
		}
		if _, err := node.Apply(ctx, api.Apply{Script: script.String()}); err != nil {
			return err
		}
	}
	return nil
}

func (s *server) addRoutes(ctx context.Context, count int) error {
	text, _ := routeText(count)
	return s.load(ctx, text)
}

func (s *server) addMEIDs(ctx context.Context, count int) error {
	text, _ := mapText(count, []string{"e2term1.ricplt:38000", "e2term2.ricplt:38000"})
	return s.load(ctx, text)
}

// addSubscribers spreads Ice subscriptions over 250 topics. Nothing is published, so floe never dials the subscribers.
func (s *server) addSubscribers(ctx context.Context, count int) error {
	const topics = 250
	manager, err := proto.ParseProxy(s.manager)
	if err := errors.Join(err, s.addTopics(ctx, topics)); err != nil {
		return err
	}
	ice := iceclient.New(iceclient.Config{})
	defer ice.Close(ctx)
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	endpoint := manager.Endpoints[0]
	endpoint.Port++
	var wg sync.WaitGroup
	for t := range topics {
		wg.Go(func() {
			for i := t; i < count && ctx.Err() == nil; i += topics {
				subscriber := proto.NewProxy(proto.Identity{Name: fmt.Sprintf("%036d", i)}, endpoint) // as long as a UUID
				if err := addSubscriber(ctx, ice, manager, scaleTopic(t), subscriber, nil); err != nil {
					fail(err)
				}
			}
		})
	}
	wg.Wait()
	return context.Cause(ctx)
}
