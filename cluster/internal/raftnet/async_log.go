package raftnet

import (
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"floe/cluster/wake"
)

// An append blocks once this many entries or bytes are waiting for the disk. That limits the memory used while a disk
// hangs, and the amount of data that a free-space check does not see yet.
const (
	maxPendingEntries = 512
	maxPendingBytes   = 1 << 20
)

// Store is a durable log and stable store.
type Store interface {
	raft.CommitTrackingLogStore
	raft.StableStore
}

// AsyncLog lets a leader write entries to its disk while it replicates them, which section 10.2.1 of Ongaro's
// dissertation shows to be safe. Without it, each commit waits for the leader's disk and then for a follower's.
//
// An append may return before it is durable. Every other write waits for pending appends, so the disk sees all writes
// in Raft's order. Raft counts the leader's copy as soon as the append returns, so the gate must withhold a follower's
// acknowledgement until [AsyncLog.Stored] reports the entry.
type AsyncLog struct {
	Store
	needsFollower func() bool
	written       wake.Broadcast

	mu      sync.Mutex
	pending []*raft.Log // consecutive, and not durable yet
	err     error       // the first error of a background write; never cleared
}

// NewAsyncLog wraps a store. needsFollower is called by Raft's main goroutine. It reports whether this node leads and
// cannot commit without a follower.
func NewAsyncLog(store Store, needsFollower func() bool) *AsyncLog {
	return &AsyncLog{Store: store, needsFollower: needsFollower}
}

// StoreLog implements raft.LogStore.
func (l *AsyncLog) StoreLog(entry *raft.Log) error { return l.StoreLogs([]*raft.Log{entry}) }

// StoreLogs appends entries. A leader's commands are written in the background. A configuration entry is written
// synchronously, because it may make the leader the only voter, which commits without waiting for a follower.
func (l *AsyncLog) StoreLogs(entries []*raft.Log) error {
	if !l.needsFollower() || slices.ContainsFunc(entries, func(e *raft.Log) bool { return e.Type != raft.LogCommand }) {
		return l.inOrder(func() error { return l.Store.StoreLogs(entries) })
	}
	if l.full() {
		_ = l.Flush() // a failure is also in l.err, which is checked below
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

// Failed reports whether a background write lost entries that Raft considers stored.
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
		l.err = err
		if err == nil {
			l.pending = slices.Clone(l.pending[len(batch):])
		}
		l.written.Fire()
	}
}

// Stored reports whether the entries up to index are durable. If they are not, it also returns the error of a failed
// write, and a channel that is closed after the next write.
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

func (l *AsyncLog) DeleteRange(lo, hi uint64) error {
	return l.inOrder(func() error { return l.Store.DeleteRange(lo, hi) })
}

func (l *AsyncLog) Set(key, value []byte) error {
	return l.inOrder(func() error { return l.Store.Set(key, value) })
}

func (l *AsyncLog) SetUint64(key []byte, value uint64) error {
	_ = l.Flush() // after a failed write, the call below fails too, in a way that Raft survives
	return l.Store.SetUint64(key, value)
}

// awaitOwnDisk withholds a follower's acknowledgement of r from Raft until the entries are durable on the leader too.
// Raft sends that follower no other request meanwhile, so the gate periodically sends it the commit index.
func (g *Gate) awaitOwnDisk(id raft.ServerID, target raft.ServerAddress, r *raft.AppendEntriesRequest) error {
	n := len(r.Entries)
	if n == 0 {
		return nil
	}
	var repeat <-chan time.Time
	for {
		stored, retry, err := g.Log.Stored(r.Entries[n-1].Index)
		if stored || err != nil {
			return err
		}
		if repeat == nil {
			repeat = time.Tick(CommitTimeout(g.election))
		}
		select {
		case <-retry:
		case <-repeat:
			if !g.leadsTo(string(id), r.Term) {
				return raft.ErrLeadershipLost
			}
			_ = g.tryEntries(id, target, slice(r, n, n), new(raft.AppendEntriesResponse)) // heartbeats notice a failure
		case <-g.closed:
			return raft.ErrTransportShutdown
		}
	}
}

// NeedsFollower reports whether this node leads and cannot commit alone.
func (g *Gate) NeedsFollower() bool {
	r := g.raft.Load()
	if r == nil || r.State() != raft.Leader {
		return false
	}
	return slices.ContainsFunc(r.GetConfiguration().Configuration().Servers, func(s raft.Server) bool {
		return s.Suffrage == raft.Voter && string(s.ID) != g.ID
	})
}
