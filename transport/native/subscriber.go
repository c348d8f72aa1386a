package native

import (
	"context"
	"slices"
	"strconv"
	"time"

	"floe/fsm"
	"floe/topics"
	"floe/transport/delivery"
)

// settleTime is how long Subscribe waits for other nodes to take note.
const settleTime = 2 * time.Second

// Subscriber is one native subscription of some topics. Next is for one
// goroutine; Close is safe to call from any.
type Subscriber struct {
	native *Native
	names  map[topics.ID]string
	gone   map[topics.ID]bool // destroyed; guarded by native.mu
	queue  *queue
}

// Line is what a subscriber is told at once: an event, or what it missed
// before the next one.
type Line struct {
	// Event is nil in lines that only count.
	Event *Received
	// Missed is how many events were dropped.
	Missed uint64
	// Gap says why events of an unknown number may be missing.
	Gap string
}

// Subscribe subscribes to topics. It returns once every other node that can
// be reached has taken note, so that what is published anywhere from then on
// arrives. Error: *fsm.Refusal where there is no such topic, those of
// Group.Read, ctx's. The caller has to Close the subscriber.
func (n *Native) Subscribe(ctx context.Context, names []string) (*Subscriber, error) {
	ids, err := n.resolve(ctx, names)
	if err != nil {
		return nil, err
	}
	s := &Subscriber{native: n, names: ids, gone: map[topics.ID]bool{}}
	n.mu.Lock()
	n.seq++
	seq := n.seq
	owner := delivery.Owner{Kind: "stream", Name: strconv.FormatUint(seq, 10)}
	if len(names) > 0 {
		owner.Topic = names[0]
	}
	s.queue = n.newQueue(owner, &n.counts.dropped)
	s.queue.byTopic = make(map[topics.ID]*tally, len(ids))
	n.local[s] = struct{}{}
	n.compile()
	n.mu.Unlock()
	n.settle(ctx, seq, "")
	if err := ctx.Err(); err != nil {
		s.Close()
		return nil, err
	}
	return s, nil
}

// resolve finds the topics' ids; a missing one is confirmed with the leader.
func (n *Native) resolve(ctx context.Context, names []string) (map[topics.ID]string, error) {
	ids, missing := find(n.config.Group.View(), names)
	if missing == nil {
		return ids, nil
	}
	v, err := n.config.Group.Read(ctx)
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

// settle waits until a node, or with "" every node, knows of interest seq or can't
// be reached. It reports whether that holds for all. A node that does not answer in
// time is not waited for again until it has answered.
func (n *Native) settle(ctx context.Context, seq uint64, node string) bool {
	var timeout <-chan time.Time
	for late := false; ctx.Err() == nil; {
		n.mu.Lock()
		behind, answered := n.behind(seq), n.answered
		for _, id := range behind {
			if in := n.inlets[id]; late && in != nil {
				in.failing = true
			}
		}
		n.mu.Unlock()
		if late || len(behind) == 0 {
			return true
		}
		if node != "" && !slices.Contains(behind, node) {
			break
		}
		if timeout == nil {
			timeout = time.After(settleTime)
		}
		select {
		case <-answered:
		case <-timeout:
			late = true
		case <-ctx.Done():
		}
	}
	return false
}

// behind returns the nodes that can be reached and do not know of interest seq;
// n.mu is held.
func (n *Native) behind(seq uint64) []string {
	return slices.DeleteFunc(n.sources(), func(id string) bool {
		in := n.inlets[id]
		return in != nil && (in.acked >= seq || in.failing)
	})
}

// Next returns the next line, or ctx's error. An event's bytes must not be
// changed: other subscribers share them.
func (s *Subscriber) Next(ctx context.Context) (Line, error) {
	b, err := s.queue.wait(ctx, 1)
	if err != nil {
		return Line{}, err
	}
	line := Line{Missed: b.missed, Gap: b.gap}
	if len(b.items) > 0 {
		r := received(s.names[b.items[0].topic], b.items[0].event)
		line.Event = &r
		s.native.counts.delivered.add(1)
	}
	return line, nil
}

// Close ends the subscription. What is still queued counts as dropped.
func (s *Subscriber) Close() {
	n := s.native
	n.mu.Lock()
	defer n.mu.Unlock()
	if _, open := n.local[s]; !open {
		return
	}
	delete(n.local, s)
	n.seq++
	n.compile()
	s.queue.close()
}

// gap tells all subscribers that events may be missing; n.mu is held.
func (n *Native) gap(text string) {
	for s := range n.local {
		s.queue.note(0, text)
	}
}
