package native

import (
	"sync"
	"sync/atomic"
	"time"

	"floe/cluster/wake"
)

// answersPerPlace is how many answers raise a throttle's limit by one. It bounds the refusals for each answer.
const answersPerPlace = 2

// throttle limits a group's attempts at a node that has returned an event as unsent, usually because its workers hold too much.
// Without it, the sender would refill the window at once, and send each event many times. The answers then set the pace:
// each frees room at the worker for the next event. It is safe for concurrent use; times are those of Budget.Now.
type throttle struct {
	limit atomic.Int32 // of the node's attempts; 0 if there is none. It is changed under mu

	mu       sync.Mutex
	answers  int   // since the limit last changed
	heardAt  int64 // of the node's last verdict
	resumeAt int64 // the end of a pause
	backoff  wake.Backoff
	outdated int64 // the refusals of attempts up to this number do not count
}

// noteRefusal precedes the end of an unsent attempt, after which the node has so many left. Halving those leaves room for the
// other groups of the same connection. If none is left, no answer will come, so a pause precedes the next.
func (t *throttle) noteRefusal(number int64, left int32, now int64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if number <= t.outdated {
		return
	}

	limit := max(1, left/2)
	if old := t.limit.Load(); old > 0 {
		limit = min(limit, old)
	} else {
		t.backoff = newBackoff
	}
	t.limit.Store(limit)
	t.answers = 0
	t.heardAt = now
	if left <= 0 {
		t.resumeAt = now + int64(t.backoff.Next())
	}
}

// noteVerdict records any other verdict, and so that the node's workers make progress.
func (t *throttle) noteVerdict(v verdict, now int64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.heardAt = now
	if v == verdictWorking || t.limit.Load() == 0 {
		return
	}

	t.backoff.Reset()
	t.answers++
	if t.answers < answersPerPlace {
		return
	}
	t.answers = 0
	if t.limit.Add(1) >= groupWindow {
		t.limit.Store(0)
	}
}

// lift ends the limit, also for the refusals of the attempts up to a number, which may still arrive.
func (t *throttle) lift(number int64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.limit.Store(0)
	t.resumeAt = 0
	t.outdated = number
}

func (t *throttle) isActive() bool { return t.limit.Load() > 0 }

// room returns how many more attempts a node may get that has so many. If that is none, it also returns when to ask again,
// unless an answer comes first. A silence ends the limit, because a worker may be waiting for a complete batch.
func (t *throttle) room(busy int32, now int64, silence time.Duration) (events int, until int64) {
	if !t.isActive() {
		return groupWindow, 0
	}

	t.mu.Lock()
	defer t.mu.Unlock()
	limit, liftAt := t.limit.Load(), t.heardAt+int64(silence)
	switch {
	case limit == 0 || busy > 0 && now >= liftAt:
		t.limit.Store(0)
		return groupWindow, 0
	case busy >= limit:
		return 0, liftAt
	case now < t.resumeAt:
		return 0, t.resumeAt
	}
	return int(limit - busy), 0
}
