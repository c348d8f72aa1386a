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

// downAfter is the number of consecutive failed requests after which changes no longer wait for a follower. It exceeds
// the size of Raft's connection pool, so a healthy follower does not count as down when all connections are reset.
const downAfter = 5

// Visibility tracks, for one term of a leader, which entries each follower has applied. Every node routes events by its
// local replica, so a client's change is acknowledged only when all healthy followers have applied it.
type Visibility struct {
	Term     uint64
	patience time.Duration  // how long a follower may lag and still report ready
	advanced wake.Broadcast // fires when visible grows
	Wake     wake.Signal    // tells the owner to call Advance
	ended    chan struct{}  // closed when the term's leadership ends

	mu        sync.Mutex
	followers map[string]*FollowerState
	// untracked holds the last stored index of nodes that are not in followers yet. Raft sends entries to a new node
	// before the entry that adds it is committed.
	untracked map[string]uint64
	latest    uint64 // the last entry of this term that the leader has applied
	visible   uint64 // the last entry that every healthy follower has applied
}

// FollowerState is a leader's record of another node, voter or not. Visibility.mu guards it.
type FollowerState struct {
	id   string
	wake wake.Signal // a hint may be due; closed when the node is removed

	stored, applied uint64
	answered        time.Time // when it last accepted a replication request
	failures        int

	// target is the entry that the follower has to confirm next. pendingSince is the commit time of its oldest
	// unconfirmed entry, and nextPendingSince that of the oldest entry after target.
	target                         uint64
	pendingSince, nextPendingSince time.Time

	delays delays
}

// NewVisibility begins a term without followers.
func NewVisibility(term uint64, patience time.Duration) *Visibility {
	return &Visibility{
		Term: term, patience: patience,
		Wake: wake.NewSignal(), ended: make(chan struct{}), followers: map[string]*FollowerState{},
		untracked: map[string]uint64{},
	}
}

// Track sets the ids of the followers, and returns those that are new. A new follower's last response time is
// initialized to the since parameter.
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
			f := &FollowerState{id: id, wake: wake.NewSignal(), answered: since, target: v.latest, pendingSince: since}
			f.stored = v.untracked[id]
			delete(v.untracked, id)
			f.wake.Notify()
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
			f.target, f.pendingSince = index, now
			// An idle follower gets few requests (see CommitTimeout), so a short silence does not count against it.
			if f.stored > 0 && now.Sub(f.answered) < v.patience*3/4 {
				f.answered = now
			}
			f.wake.Notify()
		case f.nextPendingSince.IsZero():
			f.nextPendingSince = now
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
		f.wake.Notify()
		v.Wake.Notify()
	case accepted:
		f.stored, f.answered, f.failures = index, time.Now(), 0
		if f.applied < f.target {
			f.wake.Notify()
		}
	}
}

// suspect reports whether a follower's last request failed, but it does not count as down yet.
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

// due returns the index to send to a follower in the next hint. It returns 0 if the follower has confirmed everything,
// or has not stored its target entry yet.
func (v *Visibility) due(f *FollowerState) uint64 {
	v.mu.Lock()
	defer v.mu.Unlock()
	if f.stored >= v.latest {
		f.target, f.nextPendingSince = v.latest, time.Time{}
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
	f.delays.record(time.Since(f.pendingSince), v.patience, time.Now())
	f.applied = f.target
	f.target, f.pendingSince, f.nextPendingSince = v.latest, f.nextPendingSince, time.Time{}
	v.Wake.Notify()
}

// Advance wakes the callers of Await whose entries all healthy followers have applied. It returns the time until a
// lagging follower stops counting as healthy, when Advance must be called again.
func (v *Visibility) Advance(now time.Time) time.Duration {
	v.mu.Lock()
	defer v.mu.Unlock()
	visible, holds := v.latest, time.Duration(math.MaxInt64)
	for _, f := range v.followers {
		if f.applied >= v.latest || f.failures >= downAfter {
			continue
		}
		if left := v.patience - max(now.Sub(f.answered), now.Sub(f.pendingSince)); left > 0 {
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

// Await waits until all healthy followers have applied an entry, or until limit has passed. It returns false if this
// node loses leadership, or ctx is done, before either happens.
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

// End marks the end of the leadership and releases all waiters.
func (v *Visibility) End() {
	v.Track(nil, time.Time{})
	close(v.ended)
}

// A follower is slow if it has confirmed slowChanges consecutive changes late, over a period of at least slowFor. Late
// means more than a fifth of the [Patience] after the commit.
const (
	slowChanges = 5
	slowFor     = 3 * time.Second
)

// delays describes how long a follower's latest confirmations came after the commit.
type delays struct {
	// last is the delay of the latest confirmation, and at is its time.
	last time.Duration
	at   time.Time
	// count is the number of late confirmations in a row, and since is the time of the first.
	count int
	since time.Time
}

// record adds a confirmation. A delay of several times the patience means that the follower was down, not slow.
func (d *delays) record(delay, patience time.Duration, now time.Time) {
	d.last, d.at = delay, now
	if delay <= patience/5 || delay > 5*patience {
		d.count = 0
		return
	}
	d.count++
	if d.count == 1 {
		d.since = now
	}
}

// Slow returns the followers that delay every change, and by how much. It returns nil if fewer than half of the
// followers are fast, because the cause is then more likely the leader or the load.
func (v *Visibility) Slow(now time.Time) (slow map[string]time.Duration) {
	v.mu.Lock()
	defer v.mu.Unlock()
	prompt := 0
	for id, f := range v.followers {
		switch d := f.delays; {
		case now.Sub(d.at) > 2*v.patience:
		case d.count == 0:
			prompt++
		case d.count >= slowChanges && d.at.Sub(d.since) >= slowFor:
			if slow == nil {
				slow = map[string]time.Duration{}
			}
			slow[id] = d.last
		}
	}
	if 2*prompt < len(v.followers) {
		return nil
	}
	return slow
}
