// Package raftnet wraps hashicorp/raft and holds every workaround for it, each in a file of its own. [Raft] is a
// running instance. [Gate] is its transport, which filters requests and tracks the other nodes' progress. Start reading
// at those two; ../../DESIGN.md gives the reasons.
package raftnet

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"floe/cluster/wake"
)

// Raft is a running hashicorp/raft instance, with its gate and the goroutines that must stop with it.
type Raft struct {
	*raft.Raft
	Gate *Gate
	// RoleChanged fires when the role, the leader or Gate.Isolated may have changed.
	RoleChanged wake.Broadcast

	log hclog.Logger
	// barrierTerm and barrierIndex identify the last barrier that this node applied as a new leader.
	barrierTerm, barrierIndex atomic.Uint64
	reloading                 sync.Mutex    // serializes changes of Raft's settings
	shutDown                  chan struct{} // closed once Raft has stopped

	mu       sync.Mutex
	stopping bool
	wg       sync.WaitGroup
}

// Wrap returns a Raft for a running instance whose transport is gate.
func Wrap(r *raft.Raft, gate *Gate, log hclog.Logger) *Raft {
	gate.Attach(r)
	return &Raft{Raft: r, Gate: gate, log: log, shutDown: make(chan struct{})}
}

// Go runs f in a goroutine that Stop waits for. Once Stop was called it returns false instead.
func (r *Raft) Go(f func()) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if !r.stopping {
		r.wg.Go(f)
	}
	return !r.stopping
}

// Stop shuts Raft down, closes its stream layer and waits for all goroutines. Raft's shutdown waits for the disk, so
// Stop gives up and returns false once a disk operation has been running for longer than limit.
func (r *Raft) Stop(layer raft.StreamLayer, stalled func() time.Duration, limit time.Duration) bool {
	r.mu.Lock()
	r.stopping = true
	r.mu.Unlock()
	shutdown := r.Shutdown()
	r.Gate.Release()
	layer.Close() // wakes goroutines that wait for the network
	done := make(chan error, 1)
	go func() {
		err := shutdown.Error()
		_ = r.Gate.Log.Flush() // the store reports a failure through its health
		done <- err
	}()
	for {
		select {
		case err := <-done:
			if err != nil {
				r.log.Warn("raft did not stop cleanly", "error", err)
			}
			r.Gate.Close()
			close(r.shutDown)
			r.wg.Wait()
			return true
		case <-time.After(limit / 8):
			if stalled() >= limit {
				close(r.shutDown)
				return false
			}
		}
	}
}

// WatchLeader updates leaders and fires RoleChanged after each election, and whenever recheck fires, until ctx is done.
func (r *Raft) WatchLeader(ctx context.Context, leaders *LeaderWatch, recheck *wake.Broadcast) {
	events := make(chan raft.Observation, 64)
	o := raft.NewObserver(events, false, func(o *raft.Observation) bool {
		switch o.Data.(type) {
		case raft.LeaderObservation, raft.RaftState:
			return true
		}
		return false
	})
	r.RegisterObserver(o)
	defer r.DeregisterObserver(o)
	for {
		rechecked := recheck.Next()
		leaders.Set(r.Gate.Leader())
		r.RoleChanged.Fire()
		select {
		case <-events: // Raft drops an event only if others are queued, so no change is missed
		case <-rechecked:
		case <-ctx.Done():
			return
		}
	}
}

// Reload changes some of Raft's reloadable settings. ReloadConfig alone would replace all of them.
func (r *Raft) Reload(change func(*raft.ReloadableConfig)) error {
	r.reloading.Lock()
	defer r.reloading.Unlock()
	c := r.ReloadableConfig()
	change(&c)
	return r.ReloadConfig(c)
}

// SetElectionTimeout changes Raft's heartbeat and election timeouts.
func (r *Raft) SetElectionTimeout(d time.Duration) {
	if err := r.Reload(func(c *raft.ReloadableConfig) { c.HeartbeatTimeout, c.ElectionTimeout = d, d }); err != nil {
		r.log.Warn("election timeout not changed", "error", err)
	}
}
