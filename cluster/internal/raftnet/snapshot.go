package raftnet

import (
	"errors"
	"sync/atomic"

	"github.com/hashicorp/raft"
)

// Raft v1.8.0 installs any snapshot that it is sent, keeps the log beside it, and cannot match a request against an
// entry that is only in a snapshot. This file makes a follower act as section 7 of the Raft paper says. See "Installing
// a snapshot" in ../../DESIGN.md.

// Log is the log as Raft sees it. Raft empties it after it has installed a snapshot and before it acknowledges that.
type Log struct {
	*AsyncLog
	// Snapshot returns the index of the newest snapshot.
	Snapshot func() uint64

	// deleted is the end of the last deletion since the last append.
	deleted atomic.Uint64
}

// IsMonotonic implements raft.MonotonicLogStore.
func (*Log) IsMonotonic() bool { return true }

// DeleteRange implements raft.LogStore.
func (l *Log) DeleteRange(lo, hi uint64) error {
	l.deleted.Store(max(hi, l.deleted.Load()))
	return l.AsyncLog.DeleteRange(lo, hi)
}

// GetLog implements raft.LogStore. Raft remembers the last index of a log that it has emptied, and rejects all entries
// up to that index if it cannot compare them with its own. So until the next append, a deleted entry beyond the
// snapshot reads as one of term 0, which conflicts with every entry and is replaced.
func (l *Log) GetLog(index uint64, into *raft.Log) error {
	err := l.AsyncLog.GetLog(index, into)
	if errors.Is(err, raft.ErrLogNotFound) && index <= l.deleted.Load() && index > l.Snapshot() {
		*into = raft.Log{Index: index, Type: raft.LogNoop}
		return nil
	}
	return err
}

// StoreLog implements raft.LogStore.
func (l *Log) StoreLog(entry *raft.Log) error { return l.StoreLogs([]*raft.Log{entry}) }

// StoreLogs implements raft.LogStore.
func (l *Log) StoreLogs(entries []*raft.Log) error {
	err := l.AsyncLog.StoreLogs(entries)
	if err == nil {
		l.deleted.Store(0)
	}
	return err
}

// compacted returns the index up to which this node has the entries in a snapshot that Raft has applied.
func (g *Gate) compacted() uint64 {
	index := g.Log.Snapshot()
	if r := g.raft.Load(); r != nil { // a snapshot from the leader is stored before it is applied
		return min(index, r.AppliedIndex())
	}
	return index
}

// skipCompacted removes the entries up to the index compacted from a request, and with them the check of the previous
// entry. They are committed, so every current leader has the same ones, but Raft would reject the request.
func skipCompacted(r *raft.AppendEntriesRequest, compacted uint64) {
	if compacted == 0 || r.PrevLogEntry > compacted {
		return
	}
	r.Entries = r.Entries[min(compacted-r.PrevLogEntry, uint64(len(r.Entries))):]
	r.PrevLogEntry, r.PrevLogTerm = 0, 0
}

// answerKnownSnapshot acknowledges a snapshot whose entries this node already has, and reports whether it has
// responded. Installing it would roll the state back and delete later entries that the node has acknowledged.
func (g *Gate) answerKnownSnapshot(rpc raft.RPC, r *raft.InstallSnapshotRequest) bool {
	if r.LastLogIndex > g.compacted() && !g.HasEntry(r.LastLogIndex, r.LastLogTerm) {
		return false
	}
	if g.in(raft.Follower, r.Term) {
		go respondDirectly(rpc, &raft.InstallSnapshotResponse{Term: r.Term, Success: true}, nil)
	} else { // heartbeats will establish the leader, which then retries
		go respondDirectly(rpc, nil, errors.New("this node does not follow the sender of the snapshot"))
	}
	return true
}
