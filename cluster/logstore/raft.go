package logstore

import (
	"runtime"
	"sync"

	"github.com/hashicorp/raft"
)

const (
	// The cache holds up to cacheEntries recent entries of at most cacheBytes each, or 8 MiB in total.
	cacheEntries = 512
	cacheBytes   = 16 << 10
)

// ForRaft adapts a Store for use as hashicorp/raft's log store and stable store. It differs from Store in four ways;
// DESIGN.md gives the reasons in raft v1.8.0.
//
// Raft panics if GetLog or SetUint64 fails. ForRaft does not return such a failure, but ends the calling goroutine with
// runtime.Goexit, so the process survives. Only Raft's own goroutines may therefore call these two methods, and
// raft.NewRaft must run inside Start.
//
// GetCommitIndex returns 0, so that Raft stages commit indexes but leaves the replay to Store.Replay.
//
// Recent entries are cached here, because raft.LogCache does not support commit tracking.
//
// Log compaction keeps all entries after the oldest retained snapshot. Raft would keep only a fixed number of entries,
// which may be too few to fall back to that snapshot if the newer one is corrupt.
type ForRaft struct {
	*Store
	oldest func() uint64 // index of the oldest retained snapshot, or 0
	mu     sync.RWMutex
	cache  [cacheEntries]*raft.Log
}

var (
	_ raft.CommitTrackingLogStore = (*ForRaft)(nil)
	_ raft.StableStore            = (*ForRaft)(nil)
)

// ForRaft returns the log store to pass to Raft. snaps must be the snapshot store that Raft gets. Call it once per Raft
// instance.
func (s *Store) ForRaft(snaps *Snapshots) *ForRaft { return &ForRaft{Store: s, oldest: snaps.Oldest} }

// Start runs newRaft, which calls raft.NewRaft, in a new goroutine and waits for it. A panic, or a storage failure that
// ends the goroutine, is returned as an error. Afterwards the caller must shut Raft down as soon as the channel
// Health.Done is closed.
func (r *ForRaft) Start(newRaft func() error) error {
	var err error
	returned := false
	var wg sync.WaitGroup
	wg.Go(func() {
		err = protect(newRaft)
		returned = true
	})
	wg.Wait()
	if !returned {
		return r.health.Err()
	}
	return err
}

// GetCommitIndex returns 0, so that Raft does not replay the log itself.
func (r *ForRaft) GetCommitIndex() (uint64, error) { return 0, r.health.Err() }

// GetLog reads the entry at index, from the cache if possible.
func (r *ForRaft) GetLog(index uint64, l *raft.Log) error {
	if err := r.health.Err(); err != nil {
		return r.goexitOnFailure(err)
	}
	r.mu.RLock()
	cached := r.cache[index%cacheEntries]
	r.mu.RUnlock()
	if cached != nil && cached.Index == index {
		*l = *cached
		return nil
	}
	return r.goexitOnFailure(r.Store.GetLog(index, l))
}

// StoreLog appends one entry.
func (r *ForRaft) StoreLog(l *raft.Log) error { return r.StoreLogs([]*raft.Log{l}) }

// StoreLogs appends entries. It returns errors normally, because Raft handles them by stepping down.
func (r *ForRaft) StoreLogs(logs []*raft.Log) error {
	if err := r.Store.StoreLogs(logs); err != nil {
		return err
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, l := range logs {
		slot := &r.cache[l.Index%cacheEntries]
		*slot = l
		if len(l.Data)+len(l.Extensions) > cacheBytes {
			*slot = nil
		}
	}
	return nil
}

// DeleteRange clears the cache and deletes entries. When it compacts the start of the log, it keeps the entries after
// the oldest snapshot.
func (r *ForRaft) DeleteRange(lo, hi uint64) error {
	first, last, err := r.bounds()
	if err != nil {
		return err
	}
	if lo <= first && hi < last { // otherwise Raft is truncating a conflicting suffix
		hi = min(hi, r.oldest())
	}
	if hi < lo {
		return nil
	}
	r.mu.Lock()
	clear(r.cache[:])
	r.mu.Unlock()
	return r.Store.DeleteRange(lo, hi)
}

// SetUint64 stores a number. On a failure it ends the calling goroutine instead of returning the error, because Raft
// panics if it cannot store the current term.
func (r *ForRaft) SetUint64(key []byte, value uint64) error {
	return r.goexitOnFailure(r.Store.SetUint64(key, value))
}

// goexitOnFailure returns err if it is nil or "not found". On any other error, it ends the calling goroutine.
func (r *ForRaft) goexitOnFailure(err error) error {
	if err != nil && !isNotFound(err) {
		runtime.Goexit() // runs Raft's deferred calls, which stop replication and respond to callers
	}
	return err
}
