package native

import (
	"sync/atomic"
	"time"
)

const (
	// brokenAfter is the number of failures in a row from which a worker or a node looks broken. Fewer may be bad events.
	brokenAfter = 4
	// probeAfter is how long after its last failure an idle one gets another new event, so that it can recover.
	probeAfter = time.Second
)

// workload is the state by which a worker is chosen among those of its node, and a node among those of a queue group. It is
// safe for concurrent use.
type workload struct {
	busy     atomic.Int32 // unanswered events
	failures atomic.Int32 // since its last acknowledgement; see noteTimeout
	failedAt atomic.Int64 // see Budget.Now
}

// maxFailures keeps the count of a long outage from overflowing.
const maxFailures = 1 << 24

func (w *workload) noteFailure(now int64) { w.addFailures(1, now) }

// noteTimeout makes it look broken at once. Repeats would otherwise prefer a hung worker to one that has called Nak twice.
func (w *workload) noteTimeout(now int64) { w.addFailures(brokenAfter, now) }

func (w *workload) addFailures(n int32, now int64) {
	if w.failures.Load() < maxFailures {
		w.failures.Add(n)
	}
	w.failedAt.Store(now)
}

func (w *workload) noteAck() { w.failures.Store(0) }

// rank is lowest for the worker or node that should get an event. A broken one answers at once, so without its failures it
// would always be the least busy.
func (w *workload) rank(isRepeat bool, members, now int64) int64 {
	const loadBits, fractionBits = 48, 16
	busy, failures := int64(w.busy.Load()), int64(w.failures.Load())
	switch {
	case isRepeat && failures <= 1: // one may be the repeat's own, so it decides only between equal loads
		return busy<<fractionBits/members + failures
	case isRepeat:
		return min(failures, brokenAfter)<<loadBits + busy<<fractionBits/members
	}
	load := busy
	dueForProbe := busy == 0 && now-w.failedAt.Load() >= int64(probeAfter)
	if failures >= brokenAfter && !dueForProbe {
		load += failures
	}
	return load << fractionBits / members
}
