package workload

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"floe/scripts/suite/check"
	"floe/scripts/suite/history"
	"floe/scripts/suite/ice"
	"floe/transport/ice/proto"
)

// Steering is the part of the workload events that changes pairs of topics, and publishes on them through every node.
type Steering struct {
	// Log is the history, and Records takes the values of [check.SteeredEvent].
	Log, Records *history.Log
	Nodes        []Node
	Seed         uint64
	// Host is the address of the subscribers, which no network fault affects.
	Host string

	server              *ice.Server
	pairs               []steeredPair
	lastPair, lastEvent atomic.Uint64
}

const (
	// The pairs change in turn, so each rests for 7 s.
	pairChangePace = 500 * time.Millisecond
	pairEventPace  = time.Second
)

// pairEventCosts holds the costs of the events on each end of a pair. They tell all costs of pairCycle apart.
var pairEventCosts = [2][]int32{{3, 6, 7}, {0}}

// Setup creates one pair in each shape. Call it after [Events.Setup].
func (s *Steering) Setup() error {
	l, err := Node{Local: s.Host}.listen()
	if err != nil {
		return err
	}
	s.server = ice.Serve(l, s.arrived)

	s.pairs = make([]steeredPair, len(pairCycle))
	errs := make([]error, len(s.pairs))
	var all sync.WaitGroup
	for i := range s.pairs {
		s.pairs[i].step = i + int(s.Seed%uint64(len(pairCycle)))
		all.Go(func() { errs[i] = s.advance(&s.pairs[i], s.Nodes[0]) })
	}
	all.Wait()
	return errors.Join(errs...)
}

// Run publishes until ctx is done.
func (s *Steering) Run(ctx context.Context) {
	var all sync.WaitGroup
	defer all.Wait()
	for _, n := range s.Nodes {
		all.Go(func() { pace(ctx, eventPace, func() { s.publishThrough(ctx, n) }) })
	}
}

// Change changes the pairs until ctx is done.
func (s *Steering) Change(ctx context.Context) {
	random := stream(s.Seed, 3900)
	turn := 0
	sleep(ctx, pairChangePace) // a node can only keep a stale fan-out if it has had an event
	pace(ctx, pairChangePace, func() {
		for _, i := range random.Perm(len(s.Nodes)) {
			if ctx.Err() == nil && s.advance(&s.pairs[turn%len(s.pairs)], s.Nodes[i]) == nil {
				turn++
				return
			}
		}
	})
}

// catchUp makes a linearizable read, after which the client's node has applied all acknowledged changes.
func catchUp(c *topicClient) error {
	_, err := c.Topic(uncancelled, eventTopics[0])
	return err
}

// publishThrough publishes until a request fails. It connects before it reads, so that no event goes to a process
// that has started since the read. A node that is cut off gets events too, so that it has caches to outdate.
func (s *Steering) publishThrough(ctx context.Context, n Node) {
	conn, err := n.dialIce()
	if err != nil {
		return
	}
	defer conn.Close()
	c := newClient(n)
	defer c.Close()

	for ; ctx.Err() == nil; sleep(ctx, slowed(pairEventPace, s.Nodes)) {
		states := map[*steeredPair]*check.PairState{}
		for i := range s.pairs {
			states[&s.pairs[i]] = s.pairs[i].state.Load()
		}
		caughtUp := catchUp(c) == nil
		for p, state := range states {
			if state != nil && s.publishOnPair(conn, n, p, state, caughtUp) != nil {
				return
			}
		}
		if !caughtUp {
			return
		}
	}
}

// publishOnPair records an event only if the node has caught up, and the event overlaps no change of the pair. It fails
// if the connection is unusable.
func (s *Steering) publishOnPair(conn *ice.Conn, n Node, p *steeredPair, state *check.PairState, caughtUp bool) error {
	for end, costs := range pairEventCosts {
		for _, cost := range costs {
			if state.IDs[end] == 0 || p.state.Load() != state {
				break
			}
			e := check.SteeredEvent{ID: fmt.Sprint(s.lastEvent.Add(1)), Node: n.Name, Pair: state, On: end, Cost: cost}
			e.Start = s.Records.Now()
			err := publishSteered(conn, n.Prefix+state.Topics[end], e)
			e.End = s.Records.Now()

			e.NoTopic = errors.As(err, new(*proto.UserException)) || errors.As(err, new(*proto.NotExistError))
			if err != nil && !e.NoTopic {
				return err
			}
			if caughtUp && p.state.Load() == state {
				s.Records.Write(e)
			}
		}
	}
	return nil
}

func publishSteered(conn *ice.Conn, name string, e check.SteeredEvent) error {
	topic, err := conn.TopicProxy(name, Patience)
	if err != nil {
		return err
	}
	object, err := conn.Publisher(topic.Identity, Patience)
	if err != nil {
		return err
	}
	_, err = conn.Call(ice.Request{Identity: object.Identity, Operation: "event",
		Context: map[string]string{"cost": fmt.Sprint(e.Cost)}, Encaps: ice.Text(e.ID)}, Patience)
	return err
}

func (s *Steering) arrived(r *proto.Request) {
	id, err := ice.ReadText(r.Encaps)
	if err != nil {
		return // a liveness ping from floe, or an altered event, which counts as missing
	}
	now := s.Records.Now()
	s.Records.Write(check.SteeredEvent{ID: id, Subscriber: r.Identity.Name, Span: check.Span{Start: now, End: now}})
}

// Close stops the subscribers.
func (s *Steering) Close() {
	if s.server != nil {
		s.server.Close()
	}
}
