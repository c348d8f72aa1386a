package native

import (
	"math"

	"floe/transport/latest"
)

// Latest values take no room in a queue. A change gives the subscription a turn there, unless it has one that has not begun. When the
// events before the turn have left, the queue's reader takes from the store what the subscription lacks, in one sweep. A turn counts as
// one position, so the values that preceded a flush or a message also reach the client before its PONG or that message.

// place is how far a subscription has read the values of one topic.
type place struct {
	topic        latest.Topic
	subscription *subscription // nil for a [Subscriber]

	waits bool // it has a turn that has not begun; guarded by queue.mu

	// Guarded by queue.reading.
	reader    latest.Reader
	continues bool // its turn has begun, and has more values
}

// turn is the right of a place to be read once the queue has reached a position.
type turn struct {
	*place
	at uint64 // unlike a mark, it also counts dropped events, which would otherwise delay the turn
	// last has all values of the turn if the queue was stopped before its end.
	last []latest.Value
}

// addTurn reports whether the reader must be woken for a new turn. q.mu must be held.
func (q *queue) addTurn(p *place) bool {
	if p.waits || q.stopped || q.closed {
		return false
	}

	p.waits = true
	q.turns = append(q.turns, turn{place: p, at: q.mark() + q.dropped})
	return true
}

// dueTurn returns the place whose values are next, or nil. q.mu must be held.
func (q *queue) dueTurn() *place {
	if len(q.turns) == 0 || q.position+q.dropped < q.turns[0].at && q.sealed().Waiting() > 0 {
		return nil
	}
	return q.turns[0].place
}

// turnBefore is like dueTurn, but returns nil once the queue has reached a mark.
func (q *queue) turnBefore(mark uint64) *place {
	if q.position >= mark {
		return nil
	}
	return q.dueTurn()
}

// readTurn appends the next values of the turn that is due, and counts them as delivered. A limit of no values ends the turn.
// q.reading must be held, and q.mu must not.
func (q *queue) readTurn(dst []latest.Value, p *place, limit latest.Batch) []latest.Value {
	q.mu.Lock()
	if !p.continues { // any later change needs a further turn
		p.waits = false
	}
	isStopped := q.stopped
	q.mu.Unlock()

	done := true
	if limit.Values > 0 && !isStopped {
		dst, done = q.values.Read(dst, &p.reader, p.topic, limit)
	}

	q.mu.Lock()
	defer q.mu.Unlock()
	if q.closed {
		return dst[:0]
	}
	if first := &q.turns[0]; isStopped && limit.Values > 0 && len(first.last) > 0 {
		dst = append(dst, first.last[0])
		first.last = first.last[1:]
		done = len(first.last) == 0
	}

	q.countValues(p.topic, len(dst))
	p.continues = !done
	if done {
		q.turns[0] = turn{}
		q.turns = q.turns[1:]
		q.position++
		q.turnsTaken++
	}
	return dst
}

func (q *queue) countValues(of latest.Topic, count int) {
	if count == 0 {
		return
	}

	t := q.tally(uint64(of.ID()))
	t.topic = of.ID()
	t.put += uint64(count)
	t.taken += uint64(count)
	q.valuesTaken += uint64(count)
	q.totals.offered.Add(uint64(count))
	q.totals.delivered.Add(uint64(count))
}

// valueBytes returns the size of the next take of values. The first of a series is small, because it yields to no publisher.
func (q *queue) valueBytes() int {
	if q.hasMoreValues.Load() {
		return batchBytes
	}
	return batchBytes / 8
}

// yieldToPublishers admits one reader at a time to the further takes of many values, until it calls done. Hundreds of new
// subscribers would otherwise all be runnable, and a publisher would wait behind their time slices. The caller must hold no lock,
// because the wait lasts for a take of each of them.
func (q *queue) yieldToPublishers() (done func()) {
	if !q.hasMoreValues.Load() {
		return func() {}
	}

	q.longTurns.Lock()
	return q.longTurns.Unlock
}

// YieldToPublishers must precede each [Client.Take], and done must follow it. It waits for the other clients if
// [Client.HasMoreValues], so the caller must hold no lock.
func (c *Client) YieldToPublishers() (done func()) { return c.queue.yieldToPublishers() }

// HasMoreValues reports whether the last take has left latest values that were due.
func (c *Client) HasMoreValues() bool { return c.queue.hasMoreValues.Load() }

// fixTurns gives each turn the values that it has now, and returns their number. q.reading and q.mu must be held.
func (q *queue) fixTurns() (count uint64) {
	for i := range q.turns {
		t := &q.turns[i]
		for done := q.stopped; !done; {
			t.last, done = q.values.Read(t.last, &t.reader, t.topic, latest.Batch{Values: math.MaxInt, Bytes: math.MaxInt})
		}
		count += uint64(len(t.last))
	}
	return count
}
