package raftnet

import (
	"slices"
	"sync"

	"github.com/hashicorp/raft"

	"floe/cluster/wake"
)

// An append waits for the disk while this much is pending. That limits what a
// hung disk costs in memory, and what a free-space check can overlook.
const (
	maxPendingEntries = 512
	maxPendingBytes   = 1 << 20
)

// Store is a durable log and stable store.
type Store interface {
	raft.CommitTrackingLogStore
	raft.StableStore
}

// AsyncLog is a Store whose appends may return before they are durable. Every other
// write waits for them first, so the disk sees all writes in Raft's order.
//
// Raft counts the leader's copy of an entry as soon as the append returns. The
// owner must therefore keep a follower's acknowledgement from Raft until
// [AsyncLog.Stored] reports the entry.
type AsyncLog struct {
	Store
	needsFollower func() bool
	written       wake.Broadcast

	mu      sync.Mutex
	pending []*raft.Log // consecutive, and not durable yet
	err     error       // of a background write; it is final
}

// NewAsyncLog wraps a store. needsFollower is called by Raft's main goroutine. It
// reports whether this node leads and cannot commit without a follower.
func NewAsyncLog(store Store, needsFollower func() bool) *AsyncLog {
	return &AsyncLog{Store: store, needsFollower: needsFollower}
}

// StoreLog appends one entry.
func (l *AsyncLog) StoreLog(entry *raft.Log) error { return l.StoreLogs([]*raft.Log{entry}) }

// StoreLogs appends entries, in the background if they are a leader's commands.
// A configuration is written at once, because it may make the leader the only voter.
func (l *AsyncLog) StoreLogs(entries []*raft.Log) error {
	if !l.needsFollower() || slices.ContainsFunc(entries, func(e *raft.Log) bool { return e.Type != raft.LogCommand }) {
		return l.inOrder(func() error { return l.Store.StoreLogs(entries) })
	}
	if l.full() {
		_ = l.Flush() // its error is l.err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.err != nil {
		return l.err
	}
	if len(l.pending) == 0 {
		go l.write()
	}
	l.pending = append(l.pending, entries...)
	return nil
}

func (l *AsyncLog) full() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	bytes := 0
	for _, e := range l.pending {
		bytes += len(e.Data)
	}
	return len(l.pending) >= maxPendingEntries || bytes >= maxPendingBytes
}

// Failed reports whether entries were lost that Raft takes for stored.
func (l *AsyncLog) Failed() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.err != nil
}

// write stores what is pending. Entries that arrive during one transaction share the next.
func (l *AsyncLog) write() {
	l.mu.Lock()
	defer l.mu.Unlock()
	for len(l.pending) > 0 && l.err == nil {
		batch := l.pending
		l.mu.Unlock()
		err := l.Store.StoreLogs(batch)
		l.mu.Lock()
		if l.err = err; err == nil {
			l.pending = slices.Clone(l.pending[len(batch):])
		}
		l.written.Fire()
	}
}

// Stored reports whether the entries up to index are durable. If they are not,
// it returns the error that keeps them from it, or a channel to wait on.
func (l *AsyncLog) Stored(index uint64) (stored bool, retry <-chan struct{}, err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.pending) == 0 || index < l.pending[0].Index {
		return true, nil, nil
	}
	return false, l.written.Next(), l.err
}

// Flush waits until the entries appended so far are durable.
func (l *AsyncLog) Flush() error {
	for last := l.lastPending(); ; {
		stored, retry, err := l.Stored(last)
		if stored || err != nil {
			return err
		}
		<-retry
	}
}

// lastPending returns 0 if every entry is durable.
func (l *AsyncLog) lastPending() uint64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.pending) == 0 {
		return 0
	}
	return l.pending[len(l.pending)-1].Index
}

func (l *AsyncLog) inOrder(write func() error) error {
	if err := l.Flush(); err != nil {
		return err
	}
	return write()
}

// GetLog reads an entry, durable or not.
func (l *AsyncLog) GetLog(index uint64, into *raft.Log) error {
	l.mu.Lock()
	if len(l.pending) > 0 && index-l.pending[0].Index < uint64(len(l.pending)) {
		defer l.mu.Unlock()
		*into = *l.pending[index-l.pending[0].Index]
		return nil
	}
	l.mu.Unlock()
	return l.Store.GetLog(index, into)
}

// LastIndex returns the index of the last entry, durable or not.
func (l *AsyncLog) LastIndex() (uint64, error) {
	if last := l.lastPending(); last != 0 {
		return last, nil
	}
	return l.Store.LastIndex()
}

// DeleteRange deletes entries.
func (l *AsyncLog) DeleteRange(lo, hi uint64) error {
	return l.inOrder(func() error { return l.Store.DeleteRange(lo, hi) })
}

// Set stores a value.
func (l *AsyncLog) Set(key, value []byte) error {
	return l.inOrder(func() error { return l.Store.Set(key, value) })
}

// SetUint64 stores a number.
func (l *AsyncLog) SetUint64(key []byte, value uint64) error {
	_ = l.Flush() // a store that has failed refuses this write too, in a way that keeps Raft from panicking
	return l.Store.SetUint64(key, value)
}
