package delivery

import (
	"math"
	"time"
)

// Events in flight cannot move to the spool, and each durable receiver has a window of its own, so together they could
// exceed the budget many times. While such events crowd the memory, each of those receivers gets only a ration. Links
// need none, because they share one limit. The methods of this file need r.mu, except recheckRation.

const (
	// rationBytes is the size of the events in flight from which a rationed receiver takes no more.
	rationBytes = 1 << 20
	// rationRecheck is how soon a receiver that has used its ration notices that the memory is free again.
	rationRecheck = time.Second
)

// rationLeft returns how many more bytes the sender may take. A queue group's repeats count as in flight.
func (r *Receiver) rationLeft() int {
	q := r.queue
	if !q.durable || r.link || !q.store.Crowded() {
		return math.MaxInt
	}
	return max(0, rationBytes-q.bytesInFlight())
}

// awaitRation has the sender woken after the next outcome, or after rationRecheck. An outcome may be an hour away.
func (r *Receiver) awaitRation() {
	if r.rationTimer == nil {
		r.rationTimer = time.AfterFunc(rationRecheck, r.recheckRation)
	}
}

// endRationWait follows an outcome. It wakes the sender through the timer, because the sender may hold its lock now.
func (r *Receiver) endRationWait() {
	if r.rationTimer != nil && r.rationTimer.Stop() {
		r.rationTimer.Reset(0)
	}
}

func (r *Receiver) recheckRation() {
	r.mu.Lock()
	r.rationTimer = nil
	r.mu.Unlock()

	r.wakeIfQueued()
}

// repeatsFillRation reports whether a queue group's backlog waits, with no event at a worker, because the events that
// await another attempt have used its ration.
func (r *Receiver) repeatsFillRation(group GroupReport) bool {
	return group.Waiting >= r.queue.inFlight && r.isHeldByRation()
}

// isHeldByRation reports whether events wait because the ration is used up.
func (r *Receiver) isHeldByRation() bool { return r.rationLeft() == 0 && r.queue.Waiting() > 0 }
