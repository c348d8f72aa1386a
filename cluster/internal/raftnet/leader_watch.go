package raftnet

import (
	"context"
	"sync"
	"time"

	"floe/cluster/wake"
)

// LeaderWatch tracks the leader that this node knows. Changed fires whenever that changes.
type LeaderWatch struct {
	Changed wake.Broadcast
	mu      sync.Mutex
	now     string
	last    string
	lost    time.Time
	tenure  context.Context // cancelled when the leader changes
	end     context.CancelFunc
}

// NewLeaderWatch returns a watch without a leader.
func NewLeaderWatch() *LeaderWatch {
	w := &LeaderWatch{lost: time.Now()}
	w.tenure, w.end = context.WithCancel(context.Background())
	return w
}

// Set records the leader's id, or "" for none.
func (w *LeaderWatch) Set(id string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if id == w.now {
		return
	}
	if id == "" {
		w.lost = time.Now()
	} else {
		w.last = id
	}
	w.now = id
	w.end()
	w.tenure, w.end = context.WithCancel(context.Background())
	w.Changed.Fire()
}

// During returns a context that is done when ctx is, or when this node no longer considers id the leader. A call to a
// leader that hangs or is cut off would otherwise run until its deadline.
func (w *LeaderWatch) During(ctx context.Context, id string) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(ctx)
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.now != id {
		cancel()
		return ctx, cancel
	}
	stop := context.AfterFunc(w.tenure, cancel)
	return ctx, func() { stop(); cancel() }
}

// Get returns the current leader or "", the last known leader, and when a leader was last lost.
func (w *LeaderWatch) Get() (now, last string, lost time.Time) {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.now, w.last, w.lost
}

// ID returns the id of the leader, or "".
func (w *LeaderWatch) ID() string {
	id, _, _ := w.Get()
	return id
}
