package native

import (
	"iter"
	"maps"

	"floe/topics"
	"floe/transport/delivery"
)

// addTo adds the queue's per-topic counters to all.
func (q *queue) addTo(all map[topics.ID]delivery.Counts) {
	for id, c := range q.counts(nil) {
		all[id] = withTally(all[id], c)
	}
}

// withTally returns sum with the counters that [queue.counts] sets added.
func withTally(sum, c delivery.Counts) delivery.Counts {
	sum.Offered += c.Offered
	sum.Delivered += c.Delivered
	sum.Dropped[delivery.QueueFull] += c.Dropped[delivery.QueueFull]
	sum.Queued += c.Queued
	return sum
}

// counts yields the queue's counters of the given topics, or of all if only is nil. It holds q.mu meanwhile. The topics
// of events dropped from the spool are unknown, so until the queue is empty those drops are estimated in proportion to
// each topic's backlog.
func (q *queue) counts(only map[topics.ID]bool) iter.Seq2[topics.ID, delivery.Counts] {
	return func(yield func(topics.ID, delivery.Counts) bool) {
		q.mu.Lock()
		defer q.mu.Unlock()
		if !q.closed { // close has counted what it dropped
			q.countDrops()
		}

		waiting := uint64(q.sealed().Waiting())
		for t := range q.tallies(only) {
			if t.put == 0 || only != nil && !only[t.topic] {
				continue
			}
			c := delivery.Counts{Offered: t.put, Delivered: t.taken}
			c.Queued = (t.put - t.taken - t.dropped) * waiting / max(1, waiting+q.untallied)
			c.Dropped[delivery.QueueFull] = t.put - t.taken - c.Queued
			if !yield(t.topic, c) {
				return
			}
		}
	}
}

// tallies yields at least the tallies of the given topics, or all if only is nil. q.mu must be held.
func (q *queue) tallies(only map[topics.ID]bool) iter.Seq[*tally] {
	if only == nil || len(q.byTopic) <= len(only) {
		return maps.Values(q.byTopic)
	}
	return func(yield func(*tally) bool) {
		for id := range only {
			if t := q.byTopic[id&topicMask]; t != nil && t.topic == id && !yield(t) {
				return
			}
		}
	}
}

// forgetDestroyed deletes the tallies of destroyed topics once they are the majority. A subscription with wildcards
// would otherwise accumulate them without limit.
func (q *queue) forgetDestroyed(g *topics.Graph) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if len(q.byTopic) > 2*g.Len()+1 {
		maps.DeleteFunc(q.byTopic, func(_ topics.ID, t *tally) bool {
			id := t.topic
			return t.put == t.taken+t.dropped && id != 0 && g.ByID(id) == nil
		})
	}
}
