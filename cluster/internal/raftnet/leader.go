package raftnet

import (
	"context"
	"sync"
	"time"

	"floe/cluster/wake"
)

// LeaderWatch knows the leader and since when there is none.
type LeaderWatch struct {
	Changed wake.Broadcast
	mu      sync.Mutex
	now     string
	last    string
	lost    time.Time
	reign   context.Context // ends with the present leader's
	end     context.CancelFunc
}

// NewLeaderWatch begins without a leader.
func NewLeaderWatch() *LeaderWatch {
	w := &LeaderWatch{lost: time.Now()}
	w.reign, w.end = context.WithCancel(context.Background())
	return w
}

// Set notes the leader; "" says that there is none.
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
	w.reign, w.end = context.WithCancel(context.Background())
	w.Changed.Fire()
}

// During returns a context that ends with ctx, or when this node no longer
// takes id for the leader: a leader that hangs, or whose cable is cut, would
// not answer before the deadline.
func (w *LeaderWatch) During(ctx context.Context, id string) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(ctx)
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.now != id {
		cancel()
		return ctx, cancel
	}
	stop := context.AfterFunc(w.reign, cancel)
	return ctx, func() { stop(); cancel() }
}

// Get returns the leader, the last one known, and, where there is none,
// since when.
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
