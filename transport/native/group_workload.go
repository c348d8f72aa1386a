package native

import (
	"sync/atomic"
	"time"
)

const (
	// brokenAfter is the number of failures in a row from which a worker or a node looks broken. Fewer may be bad events.
	brokenAfter = 4
	// probeAfter is how long after its last failure an idle one gets another event, so that it can recover.
	probeAfter = time.Second
)

// workload is the state by which a worker is chosen among those of its node, and a node among those of a queue group. It is
// safe for concurrent use.
type workload struct {
	busy     atomic.Int32 // unanswered events
	failures atomic.Int32 // since its last acknowledgement
	failedAt atomic.Int64 // see Budget.Now

	begun  atomic.Int64 // numbers its events
	newest atomic.Int64 // the highest number of those that have ended
	hung   atomic.Bool  // that one has timed out

	newEvents, repeats atomic.Int32 // the places that a node's attempts use
}

// begin counts an event, and returns its number.
func (w *workload) begin() int64 {
	w.busy.Add(1)
	return w.begun.Add(1)
}

// noteEnd records whether an event has timed out. Calls must not overlap.
func (w *workload) noteEnd(number int64, timedOut bool) {
	if number > w.newest.Load() {
		w.newest.Store(number)
		w.hung.Store(timedOut)
	}
}

// maxFailures keeps the count of a long outage from overflowing.
const maxFailures = 1 << 24

func (w *workload) noteFailure(now int64) {
	if w.failures.Load() < maxFailures {
		w.failures.Add(1)
	}
	w.failedAt.Store(now)
}

func (w *workload) noteAck() { w.failures.Store(0) }

// rank is lowest for the worker or node that should get an event. A broken one answers at once, so without its failures it
// would always be the least busy.
func (w *workload) rank(isRepeat bool, members, now int64) int64 {
	const loadBits, fractionBits = 48, 16
	busy, failures := int64(w.busy.Load()), int64(w.failures.Load())
	dueForProbe := busy == 0 && now-w.failedAt.Load() >= int64(probeAfter)
	switch {
	case isRepeat && w.hung.Load() && dueForProbe: // it may have recovered, and the others may refuse everything
		return brokenAfter << loadBits
	case isRepeat && w.hung.Load():
		return (brokenAfter+1)<<loadBits + busy<<fractionBits/members
	case isRepeat && failures <= 1: // one may be the repeat's own, so it decides only between equal loads
		return busy<<fractionBits/members + failures
	case isRepeat:
		return min(failures, brokenAfter)<<loadBits + busy<<fractionBits/members
	}
	load := busy
	if failures >= brokenAfter && !dueForProbe {
		load += failures
	}
	return load << fractionBits / members
}
