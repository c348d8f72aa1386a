package workload

import (
	"sync/atomic"
	"time"
)

// quota spaces out reads of all topics as the topics grow in number. Without it the size of
// a history, and the time to check it, would grow with the square of a run's length.
type quota struct{ next atomic.Int64 }

// What one listed topic costs: a linearizable list is recorded whole, a stale one as a checksum.
const (
	listCost      = 2 * time.Millisecond
	staleListCost = 250 * time.Microsecond
)

func (q *quota) available() bool { return time.Now().UnixNano() >= q.next.Load() }

func (q *quota) spend(topics int, each time.Duration) {
	q.next.Store(time.Now().Add(time.Duration(topics) * each).UnixNano())
}
