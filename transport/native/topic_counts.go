package native

import (
	"iter"
	"maps"

	"floe/topics"
	"floe/transport/delivery"
)

// ByTopic returns the counters of this node's current and former subscribers, summed by topic. Subjects that name
// no topic have the id 0. If ids are given, it reads only their counters.
func (n *Native) ByTopic(ids ...topics.ID) map[topics.ID]delivery.Counts {
	all := make(map[topics.ID]delivery.Counts, len(ids))
	var only map[topics.ID]bool
	if len(ids) > 0 {
		only = make(map[topics.ID]bool, len(ids))
	}

	n.mu.Lock()
	defer n.mu.Unlock()
	if only == nil {
		maps.Copy(all, n.closed)
	}
	for _, id := range ids {
		only[id] = true
		if c, found := n.closed[id]; found {
			all[id] = c
		}
	}
	for q := range n.subscriberQueues {
		for id, c := range q.counts(only) {
			all[id] = withTally(all[id], c)
		}
	}
	return all
}

// Counts yields the counters that [Native.ByTopic] sums, so it may yield several for a topic. The caller must not call n
// meanwhile.
func (n *Native) Counts() iter.Seq2[topics.ID, delivery.Counts] {
	return func(yield func(topics.ID, delivery.Counts) bool) {
		n.mu.Lock()
		defer n.mu.Unlock()
		for id, c := range n.closed {
			if !yield(id, c) {
				return
			}
		}
		for q := range n.subscriberQueues {
			for id, c := range q.counts(nil) {
				if !yield(id, c) {
					return
				}
			}
		}
	}
}

// Backlogs counts the events that wait for this node's subscribers, by topic. The caller owns the map.
func (n *Native) Backlogs() map[topics.ID]uint64 {
	n.mu.Lock()
	defer n.mu.Unlock()
	all := map[topics.ID]uint64{}
	for q := range n.subscriberQueues {
		if q.len() == 0 {
			continue
		}
		for id, c := range q.counts(nil) {
			if c.Queued > 0 {
				all[id] += c.Queued
			}
		}
	}
	return all
}

// subscriberQueues yields the queues of this node's subscribers. n.mu must be held.
func (n *Native) subscriberQueues(yield func(*queue) bool) {
	for s := range n.local {
		if !yield(s.queue) {
			return
		}
	}
	for c := range n.clients {
		if !yield(c.queue) {
			return
		}
	}
}
