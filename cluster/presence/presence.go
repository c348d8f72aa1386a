// Package presence tracks since when a node has been running and in contact with a leader. What a node observes while
// it is cut off or paused says more about itself than about others. So a decision to remove something counts time only
// from [Watch.Since], and is proposed within [Watch.During].
package presence

import (
	"context"
	"sync"
	"time"

	"floe/cluster/wake"
)

const (
	checkEvery = time.Second
	// maxGap is the longest time between two successful checks of one period. It allows for an ordinary election.
	maxGap = 3 * time.Second
	// settleTime delays the start of a period, because the timeouts that passed during a pause fire just after it.
	settleTime = time.Second
)

// Watch divides a node's life into periods of presence. A nil *Watch stands for a node that is never absent. It is safe
// for concurrent use.
type Watch struct {
	hasLeader func() bool

	mu     sync.Mutex
	seen   time.Time       // the last check that found a leader
	since  time.Time       // the start of the period; zero for the first
	period context.Context // done once the period has ended
	end    context.CancelFunc
}

// New returns a watch, which needs [Watch.Run]. hasLeader must not block.
func New(hasLeader func() bool) *Watch {
	w := &Watch{hasLeader: hasLeader, seen: time.Now()}
	w.period, w.end = context.WithCancel(context.Background())
	return w
}

// Run records the node's presence until ctx is done, and returns nil.
func (w *Watch) Run(ctx context.Context) error {
	for wake.After(ctx, checkEvery) {
		w.check()
	}
	return nil
}

// check returns the current period. Every method calls it, because any goroutine may be the first to run after a pause.
func (w *Watch) check() (since time.Time, period context.Context) {
	w.mu.Lock()
	defer w.mu.Unlock()
	now := time.Now()
	if now.Sub(w.seen) > maxGap {
		w.end()
		w.since = now.Add(settleTime)
	}
	if w.hasLeader() {
		w.seen = now
		if w.period.Err() != nil {
			w.period, w.end = context.WithCancel(context.Background())
		}
	}
	return w.since, w.period
}

// Since returns the time from which this node's observations count. It is zero if the node has never been absent, and
// lies in the future during and just after an absence.
func (w *Watch) Since() time.Time {
	if w == nil {
		return time.Time{}
	}
	since, _ := w.check()
	return since
}

// During returns a context that ends with the period that began at since, which is a result of [Watch.Since]. If that
// period is over, the context is already done.
func (w *Watch) During(ctx context.Context, since time.Time) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(ctx)
	if w == nil {
		return ctx, cancel
	}
	current, period := w.check()
	if !current.Equal(since) || period.Err() != nil {
		cancel()
	}
	stop := context.AfterFunc(period, cancel)
	return ctx, func() {
		stop()
		cancel()
	}
}
