package cluster

import (
	"context"
	"fmt"
	"time"

	"github.com/hashicorp/raft"

	"floe/cluster/wake"
)

// giveUpAgain is how long a leader that gave up because its disk hung does not
// do so again: where all disks are slow, going round helps nobody.
const giveUpAgain = 10 * time.Minute

// watchDisk keeps the node silent in Raft while an operation on its disk
// hangs. Raft alone would stay leader for ever: its heartbeats need no disk.
// Once silent, the others elect; a follower that is
// silent votes for nobody and confirms nobody. What hung may still succeed:
// then the node finds a newer term, and follows.
func (h *half) watchDisk(ctx context.Context) {
	limit := h.n.cfg.DiskStall
	for wake.After(ctx, min(limit/8, hangsAfter/2)) {
		stalled := h.disk.Health.Stalled()
		if stalled > 0 {
			h.n.troubled.Fire()
		}
		if stalled < limit {
			if h.trans.Silent.Swap(false) {
				h.n.log.Info("the disk responds again", "dir", h.n.cfg.DataDir)
				h.n.poke.Fire()
			}
			h.n.problems.set("stall", "")
			if stalled == 0 {
				wake.On(ctx, h.disk.Health.Active())
			}
			continue
		}
		h.n.problems.set("stall", fmt.Sprintf("a disk operation in %s hangs for more than %v", h.n.cfg.DataDir, limit))
		if !h.trans.Silent.Load() && h.mayFallSilent() {
			h.trans.Silent.Store(true)
			h.n.poke.Fire()
		}
	}
}

// awaitShutdown waits until Raft has stopped, and tells whether it has: not
// while an operation hangs for longer than --disk-stall.
func (h *half) awaitShutdown(shutdown raft.Future) bool {
	done := make(chan error, 1)
	go func() {
		err := shutdown.Error()
		_ = h.trans.Log.Flush() // the store reports a failure through its health
		done <- err
	}()
	for {
		select {
		case err := <-done:
			if err != nil {
				h.n.log.Warn("raft did not stop cleanly", "error", err)
			}
			return true
		case <-time.After(h.n.cfg.DiskStall / 8):
			if h.disk.Health.Stalled() >= h.n.cfg.DiskStall {
				return false
			}
		}
	}
}

// mayFallSilent tells whether it would help, and is not too soon.
func (h *half) mayFallSilent() bool {
	if len(h.n.voters()) < 2 {
		return false
	}
	if h.raft.State() != raft.Leader {
		return true
	}
	now := time.Now()
	if last := h.n.gaveUp.Load(); last != nil && now.Sub(*last) < giveUpAgain {
		return false
	}
	h.n.gaveUp.Store(&now)
	h.n.log.Warn("stepping down because a disk operation hangs", "dir", h.n.cfg.DataDir)
	return true
}
