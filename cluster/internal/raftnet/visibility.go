package raftnet

import (
	"context"
	"maps"
	"math"
	"slices"
	"sync"
	"time"

	"floe/cluster/wake"
)

// downAfter is the number of consecutive failed requests after which a follower
// is not waited for. It exceeds the size of Raft's connection pool, so a reset
// of all connections does not exclude a healthy follower.
const downAfter = 5

// Visibility tracks, for one term of a leader, which entries each follower has
// applied. Every node routes events by its local replica, so a client's change
// is acknowledged only when all healthy followers have applied it.
type Visibility struct {
	Term     uint64
	patience time.Duration  // how long a follower may lag and still report ready
	advanced wake.Broadcast // visible has grown
	Wake     chan struct{}  // asks the owner to call advance
	ended    chan struct{}  // closed when the term's leadership ends

	mu        sync.Mutex
	followers map[string]*FollowerState
	untracked map[string]uint64 // stored by new nodes, which Raft sends entries before it commits their addition
	latest    uint64            // the last entry of this term that the leader has applied
	visible   uint64            // applied by every healthy follower
}

// FollowerState is what a leader knows of another node, voter or not. The mutex of
// its visibility guards it.
type FollowerState struct {
	id   string
	wake chan struct{} // a hint may be due; closed when the node is removed

	stored, applied uint64
	answered        time.Time // when it last accepted a replication request
	failures        int

	// target is the entry that it has to confirm next, and owed is the age of its
	// oldest unconfirmed entry. owedNext is the same for the entries after target.
	target         uint64
	owed, owedNext time.Time

	delays delays
}

// NewVisibility begins a term without followers.
func NewVisibility(term uint64, patience time.Duration) *Visibility {
	return &Visibility{
		Term: term, patience: patience,
		Wake: make(chan struct{}, 1), ended: make(chan struct{}), followers: map[string]*FollowerState{},
		untracked: map[string]uint64{},
	}
}

// Track sets the followers and returns the new ones, whose silence is counted
// from since.
func (v *Visibility) Track(ids []string, since time.Time) (added []*FollowerState) {
	v.mu.Lock()
	defer v.mu.Unlock()
	maps.DeleteFunc(v.followers, func(id string, f *FollowerState) bool {
		gone := !slices.Contains(ids, id)
		if gone {
			close(f.wake)
		}
		return gone
	})
	for _, id := range ids {
		if v.followers[id] == nil {
			f := &FollowerState{id: id, wake: make(chan struct{}, 1), answered: since, target: v.latest, owed: since}
			f.stored = v.untracked[id]
			delete(v.untracked, id)
			wake.Signal(f.wake).Notify()
			v.followers[id] = f
			added = append(added, f)
		}
	}
	return added
}

// Committed records that the leader has applied an entry of its term.
func (v *Visibility) Committed(index uint64, now time.Time) {
	v.mu.Lock()
	defer v.mu.Unlock()
	if index <= v.latest {
		return
	}
	v.latest = index
	for _, f := range v.followers {
		switch {
		case f.applied >= f.target:
			f.target, f.owed = index, now
			if f.stored > 0 && now.Sub(f.answered) < v.patience*3/4 { // it was idle, not silent: see CommitTimeout
				f.answered = now
			}
			wake.Signal(f.wake).Notify()
		case f.owedNext.IsZero():
			f.owedNext = now
		}
	}
}

// replicated records the outcome of a replication request that ends at index.
func (v *Visibility) replicated(id string, index uint64, accepted bool, err error) {
	v.mu.Lock()
	defer v.mu.Unlock()
	f := v.followers[id]
	switch {
	case f == nil:
		if accepted {
			v.untracked[id] = index
		}
	case err != nil:
		f.failures++
		wake.Signal(f.wake).Notify()
		wake.Signal(v.Wake).Notify()
	case accepted:
		f.stored, f.answered, f.failures = index, time.Now(), 0
		if f.applied < f.target {
			wake.Signal(f.wake).Notify()
		}
	}
}

// suspect tells whether a follower's last request failed, but it is not down yet.
func (v *Visibility) suspect(f *FollowerState) bool {
	v.mu.Lock()
	defer v.mu.Unlock()
	return f.failures > 0 && f.failures < downAfter
}

// lastCommitted returns the last entry of this term that the leader has applied.
func (v *Visibility) lastCommitted() uint64 {
	v.mu.Lock()
	defer v.mu.Unlock()
	return v.latest
}

// due returns the entry to ask a follower to confirm, or 0 if it has confirmed
// everything or has not stored its target yet.
func (v *Visibility) due(f *FollowerState) uint64 {
	v.mu.Lock()
	defer v.mu.Unlock()
	if f.stored >= v.latest {
		f.target, f.owedNext = v.latest, time.Time{}
	}
	if f.applied >= f.target || f.stored < f.target {
		return 0
	}
	return f.target
}

// confirmed records that a follower has applied the entry that due returned.
func (v *Visibility) confirmed(f *FollowerState) {
	v.mu.Lock()
	defer v.mu.Unlock()
	f.delays.record(time.Since(f.owed), v.patience, time.Now())
	f.applied = f.target
	f.target, f.owed, f.owedNext = v.latest, f.owedNext, time.Time{}
	wake.Signal(v.Wake).Notify()
}

// Advance releases the changes that all healthy followers have applied. It
// returns how long the result holds if nothing else happens, which may be for ever.
func (v *Visibility) Advance(now time.Time) time.Duration {
	v.mu.Lock()
	defer v.mu.Unlock()
	visible, holds := v.latest, time.Duration(math.MaxInt64)
	for _, f := range v.followers {
		if f.applied >= v.latest || f.failures >= downAfter {
			continue
		}
		if left := v.patience - max(now.Sub(f.answered), now.Sub(f.owed)); left > 0 {
			visible, holds = min(visible, f.applied), min(holds, left)
		}
	}
	if visible > v.visible {
		v.visible = visible
		v.advanced.Fire()
	}
	return holds
}

func (v *Visibility) reached(index uint64) bool {
	v.mu.Lock()
	defer v.mu.Unlock()
	return v.visible >= index
}

// Await waits until all healthy followers have applied an entry, for at most
// limit. It returns false if the leadership or ctx ends first.
func (v *Visibility) Await(ctx context.Context, index uint64, limit time.Duration) bool {
	timer := time.NewTimer(limit)
	defer timer.Stop()
	for {
		advanced := v.advanced.Next()
		if v.reached(index) {
			return true
		}
		select {
		case <-advanced:
		case <-timer.C:
			return true
		case <-v.ended:
			return v.reached(index)
		case <-ctx.Done():
			return false
		}
	}
}

// End ends the term's leadership and releases all who wait.
func (v *Visibility) End() {
	v.Track(nil, time.Time{})
	close(v.ended)
}
