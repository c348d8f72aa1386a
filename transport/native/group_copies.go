package native

import (
	"slices"
	"sync/atomic"

	"floe/transport/delivery"
)

// A sender copies each event into the queue of a stream or of a worker's connection. The backlog is a better place to wait:
// a copy delays the queue's other messages, takes memory from them, and uses up the time of its attempt.
const (
	// maxCopyBytes is the size of the copies from which a queue has no room. It only has to keep the queue's reader busy.
	maxCopyBytes = 1 << 20
	// minCopyBytes replaces it while memory is short, because each connection has a queue.
	minCopyBytes = 128 << 10
	// stepBytes is how much a sender takes before it checks for room again. One event may be larger.
	stepBytes = 64 << 10
	// maxSteps is how many senders may be between finding room in a queue and using it. A new worker wakes the senders of all its
	// groups at once, and each would otherwise add a step.
	maxSteps = 2
)

// copies tracks the events of durable queue groups in one queue, and the senders that wait for room there. Other messages do
// not count, or a flood of them would starve the groups. It is guarded by queue.mu, except for the atomic fields.
type copies struct {
	list  []queuedCopy // oldest first
	bytes atomic.Int64 // of those
	steps atomic.Int32 // see beginStep

	waiting   []*groupSender // in the order of their turns
	isWaiting map[*groupSender]bool
	hasUsher  bool // a goroutine is in giveTurns
}

type queuedCopy struct {
	mark uint64 // the position that follows it
	size int
}

func memoryIsShort(b *delivery.Budget) bool {
	used, limit := b.Memory()
	return used > limit/2
}

// hasRoomForCopies needs no lock.
func (q *queue) hasRoomForCopies() bool {
	bytes := q.copies.bytes.Load()
	return bytes < minCopyBytes || bytes < maxCopyBytes && !memoryIsShort(q.budget)
}

// beginStep reports whether a sender may add a step. If so, it must call endStep afterwards.
func (q *queue) beginStep() bool {
	for {
		steps := q.copies.steps.Load()
		if steps == maxSteps {
			return false
		}
		if q.copies.steps.CompareAndSwap(steps, steps+1) {
			break
		}
	}
	if q.hasRoomForCopies() {
		return true
	}
	q.endStep()
	return false
}

func (q *queue) endStep() {
	if q.copies.steps.Add(-1) == maxSteps-1 {
		q.mu.Lock()
		defer q.mu.Unlock()
		q.startTurns()
	}
}

// mayGiveTurn needs q.mu.
func (q *queue) mayGiveTurn() bool {
	return len(q.copies.waiting) > 0 && q.copies.steps.Load() < maxSteps && q.hasRoomForCopies()
}

// noteCopy counts the bundle that was just offered as a copy. q.mu must be held.
func (q *queue) noteCopy(bundle *delivery.Event) {
	if q.closed || q.stopped {
		return
	}
	q.copies.list = append(q.copies.list, queuedCopy{mark: q.mark(), size: len(bundle.Tail)})
	q.copies.bytes.Add(int64(len(bundle.Tail)))
}

// releaseCopies stops counting the copies that have left the queue, and gives their room to the senders. q.mu must be held.
func (q *queue) releaseCopies() {
	c := &q.copies
	if len(c.list) == 0 {
		return
	}

	gone, bytes := 0, 0
	for gone < len(c.list) && q.passed(c.list[gone].mark) {
		bytes += c.list[gone].size
		gone++
	}
	c.list = slices.Delete(c.list, 0, gone)
	c.bytes.Add(-int64(bytes))
	q.startTurns()
}

// awaitRoom gives a sender a turn once the queue has room or is closed. It does not block.
func (q *queue) awaitRoom(s *groupSender) {
	q.mu.Lock()
	defer q.mu.Unlock()
	c := &q.copies
	if c.isWaiting == nil {
		c.isWaiting = map[*groupSender]bool{}
	}
	if !c.isWaiting[s] {
		c.isWaiting[s] = true
		c.waiting = append(c.waiting, s)
	}
	q.startTurns() // the reader may have made room since the sender checked
}

// startTurns needs q.mu.
func (q *queue) startTurns() {
	if c := &q.copies; !c.hasUsher && q.mayGiveTurn() {
		c.hasUsher = true
		go q.giveTurns()
	}
}

// giveTurns runs one sender at a time. If all were woken together, each would find room and add a step.
func (q *queue) giveTurns() {
	for s := q.nextTurn(); s != nil; s = q.nextTurn() {
		s.takeTurn()
	}
}

// nextTurn returns the sender that has waited longest, or nil if there is none or no room.
func (q *queue) nextTurn() *groupSender {
	q.mu.Lock()
	defer q.mu.Unlock()
	c := &q.copies
	if !q.mayGiveTurn() {
		c.hasUsher = false
		return nil
	}

	s := takeAt(&c.waiting, 0)
	delete(c.isWaiting, s)
	return s
}

// mayDropCopies reports whether more copies for a client could cost this node's queues an event: the client is behind, memory
// is short, and the spool is nearly full.
func (c *Client) mayDropCopies() bool {
	budget := c.native.budget
	if c.queue.hasRoomForCopies() || !memoryIsShort(budget) {
		return false
	}
	used, limit := budget.Spool()
	return used >= limit/8*7
}
