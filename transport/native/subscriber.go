package native

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"

	"floe/fsm"
	"floe/topics"
	"floe/transport/delivery"
)

// Subscriber is a connection-scoped subscription to a set of topics. Only one goroutine at a time may call Next; any
// goroutine may call Close.
type Subscriber struct {
	native *Native
	number uint64 // identifies it to operators
	names  map[topics.ID]string
	gone   map[topics.ID]bool // topics already reported as destroyed; guarded by native.mu
	queue  *queue
	places map[topics.ID]*place // in the latest values; guarded by queue.mu

	// Used only by Next.
	taken   []item // from the queue, and not yet returned
	decoder decoder
}

// Line is one item of a subscriber's stream: an event, the losses that preceded it, or both.
type Line struct {
	// Event is nil if the line only reports losses.
	Event *Received
	// Linked is set if the event came over a link. It is never set for a latest value, or by a [Follower].
	Linked bool
	// Missed is how many events were dropped.
	Missed uint64
	// Gap, if not empty, explains why an unknown number of events may be missing.
	Gap string
}

// Subscribe subscribes to topics. It returns once every reachable node has acknowledged the subscription, so that all
// events published afterwards arrive. It returns *fsm.Refusal if a topic does not exist; other errors come from
// Cluster.Read or ctx. The caller must close the subscriber.
func (n *Native) Subscribe(ctx context.Context, names []string) (*Subscriber, error) {
	ids, err := n.resolve(ctx, names)
	if err != nil {
		return nil, err
	}
	s := &Subscriber{native: n, names: ids, gone: map[topics.ID]bool{}, places: map[topics.ID]*place{}}
	n.addSubscriber(s, names)
	s.giveFirstTurns()
	n.settle(ctx, s.number, "")
	if err := ctx.Err(); err != nil {
		s.Close()
		return nil, err
	}
	return s, nil
}

// addSubscriber makes a new subscriber receive events. Its number is that of the interest that has it.
func (n *Native) addSubscriber(s *Subscriber, names []string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.seq++
	s.number = n.seq
	owner := delivery.Owner{Kind: "stream", Name: strconv.FormatUint(n.seq, 10)}
	if len(names) > 0 {
		owner.Topic = names[0]
	}
	s.queue = n.newQueue(owner, &n.counts.dropped)
	s.queue.byTopic = make(map[topics.ID]*tally, len(s.names))

	n.local[s] = struct{}{}
	n.wants.addSubscriber(s)
	s.notifyDestroyed(n.config.Cluster.View().Graph) // Run may have seen that graph already
	n.notifyChanged()
}

// resolve returns the topics' names by id. Before it reports a topic as missing, it confirms that with the leader.
func (n *Native) resolve(ctx context.Context, names []string) (map[topics.ID]string, error) {
	ids, missing := find(n.config.Cluster.View(), names)
	if missing == nil {
		return ids, nil
	}
	v, err := n.config.Cluster.Read(ctx)
	if err != nil {
		return nil, err
	}
	if ids, missing = find(v, names); missing != nil {
		return nil, missing
	}
	return ids, nil
}

func find(v *fsm.View, names []string) (map[topics.ID]string, error) {
	ids := make(map[topics.ID]string, len(names))
	for _, name := range names {
		t := v.Graph.Topic(name)
		if t == nil {
			return nil, &fsm.Refusal{Kind: topics.ErrNoTopic, Name: name}
		}
		ids[t.ID] = name
	}
	return ids, nil
}

// ids returns the subscriber's topics in order.
func (s *Subscriber) ids() []topics.ID { return slices.Sorted(maps.Keys(s.names)) }

// notifyDestroyed tells the subscriber, once, of each of its topics that g lacks. native.mu must be held.
func (s *Subscriber) notifyDestroyed(g *topics.Graph) {
	for id, name := range s.names {
		if g.ByID(id) == nil && !s.gone[id] {
			s.gone[id] = true
			s.queue.note(0, fmt.Sprintf("topic %q was destroyed", name))
		}
	}
}

// Next returns the next line, or ctx's error. It waits only if no line is queued. The event is valid until the next call.
// Do not modify it: other subscribers share its bytes, and later events its context.
func (s *Subscriber) Next(ctx context.Context) (Line, error) {
	var line Line
	if len(s.taken) == 0 {
		b, err := s.queue.wait(ctx, s.queue.takeLimit())
		if err != nil {
			return Line{}, err
		}
		s.taken = b.items
		line = Line{Missed: b.missed, Gap: b.gap}
		if !b.areValues {
			s.native.counts.delivered.Add(uint64(len(b.items)))
		}
	}

	if len(s.taken) > 0 {
		first := s.taken[0]
		line.Event = s.decoder.decode(s.names[first.topic&^linkedBit], first.event)
		line.Linked = first.topic&linkedBit != 0
		s.taken = s.taken[1:]
	}
	return line, nil
}

// Buffered reports whether the next line has left the queue together with the last one.
func (s *Subscriber) Buffered() bool { return len(s.taken) > 0 }

// Stop makes Next return io.EOF after the events that are queued now. It returns the number of events that Next will
// by then have returned or reported as missed, from the start. Any goroutine may call it.
func (s *Subscriber) Stop() (total uint64) { return s.queue.stop() }

// Close cancels the subscription. Events that are still queued count as dropped.
func (s *Subscriber) Close() {
	n := s.native
	n.mu.Lock()
	defer n.mu.Unlock()
	if _, open := n.local[s]; !open {
		return
	}
	delete(n.local, s)
	n.seq++
	n.wants.removeSubscriber(s)
	n.notifyChanged()
	s.queue.close()
	s.queue.addTo(n.closed)
}

// noteLoss tells all subscribers and followers of dropped events or of a gap. n.mu must be held.
func (n *Native) noteLoss(missed uint64, gap string) {
	for s := range n.local {
		s.queue.note(missed, gap)
	}
	for c := range n.clients {
		if c.toldOfLosses {
			c.queue.note(missed, gap)
		}
	}
}
