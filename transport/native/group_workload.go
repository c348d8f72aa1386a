package native

import (
	"cmp"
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
	failures atomic.Int64 // since its last acknowledgement
	failedAt atomic.Int64 // see Budget.Now

	begun  atomic.Int64 // numbers its events
	newest atomic.Int64 // the highest number of those that have ended
	hung   atomic.Bool  // that one has timed out

	newEvents, repeats atomic.Int32 // the places that a node's attempts use
	throttle           *throttle    // of a node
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

func (w *workload) noteFailure(now int64) {
	w.failures.Add(1)
	w.failedAt.Store(now)
}

func (w *workload) noteAck() { w.failures.Store(0) }

// rank orders the workers or nodes that could get an event. The lowest gets it, and earlier fields weigh more.
type rank struct {
	class    int64   // below broken, the number of failures in a row
	load     float64 // events for each member
	failures int64   // if they are too few for a class
}

// The classes of a rank. For a new event, all are healthy.
const (
	healthy = 0
	broken  = brokenAfter
	hung    = broken + 1
)

func (a rank) compare(b rank) int {
	return cmp.Or(cmp.Compare(a.class, b.class), cmp.Compare(a.load, b.load), cmp.Compare(a.failures, b.failures))
}

func (w *workload) rank(isRepeat bool, members, now int64) rank {
	busy, failures := int64(w.busy.Load()), w.failures.Load()
	dueForProbe := busy == 0 && now-w.failedAt.Load() >= int64(probeAfter)
	load := float64(busy) / float64(members)
	switch {
	case isRepeat && w.hung.Load() && dueForProbe: // it may have recovered, and the others may refuse everything
		return rank{class: broken}
	case isRepeat && w.hung.Load():
		return rank{class: hung, load: load}
	case isRepeat && failures <= 1: // one may be the repeat's own
		return rank{class: healthy, load: load, failures: failures}
	case isRepeat:
		return rank{class: min(failures, broken), load: load}
	case failures >= brokenAfter && !dueForProbe: // it answers at once, and would always be the least busy
		load = float64(busy+failures) / float64(members)
	}
	return rank{class: healthy, load: load}
}
