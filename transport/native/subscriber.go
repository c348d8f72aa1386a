package native

import (
	"context"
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
}

// Line is one item of a subscriber's stream: an event, the losses that preceded it, or both.
type Line struct {
	// Event is nil if the line only reports losses.
	Event *Received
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
	s := &Subscriber{native: n, names: ids, gone: map[topics.ID]bool{}}
	n.mu.Lock()
	n.seq++
	seq := n.seq
	s.number = seq
	owner := delivery.Owner{Kind: "stream", Name: strconv.FormatUint(seq, 10)}
	if len(names) > 0 {
		owner.Topic = names[0]
	}
	s.queue = n.newQueue(owner, &n.counts.dropped)
	s.queue.byTopic = make(map[topics.ID]*tally, len(ids))
	n.local[s] = struct{}{}
	n.rebuildInterest()
	n.mu.Unlock()
	n.settle(ctx, seq, "")
	if err := ctx.Err(); err != nil {
		s.Close()
		return nil, err
	}
	return s, nil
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

// Next returns the next line, or ctx's error. Do not modify an event's bytes: other subscribers share them.
func (s *Subscriber) Next(ctx context.Context) (Line, error) {
	b, err := s.queue.wait(ctx, 1)
	if err != nil {
		return Line{}, err
	}
	line := Line{Missed: b.missed, Gap: b.gap}
	if len(b.items) > 0 {
		r := received(s.names[b.items[0].topic], b.items[0].event)
		line.Event = &r
		s.native.counts.delivered.Add(1)
	}
	return line, nil
}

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
	n.rebuildInterest()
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
