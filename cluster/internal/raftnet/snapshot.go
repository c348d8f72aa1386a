package raftnet

import (
	"errors"
	"sync/atomic"

	"github.com/hashicorp/raft"
)

// Raft v1.8.0 has three faults around snapshots: it installs any snapshot that it receives, keeps its old log
// afterwards, and rejects a request whose previous entry is only in a snapshot. This file makes a follower act as
// section 7 of the Raft paper specifies. See "Installing a snapshot" in ../../DESIGN.md.

// Log is the log store that Raft is given. Because it reports itself as monotonic, Raft empties it after installing a
// snapshot, before it acknowledges the snapshot.
type Log struct {
	*AsyncLog
	// Snapshot returns the index of the newest snapshot.
	Snapshot func() uint64

	// deleted is the highest index deleted since the last append, or 0.
	deleted atomic.Uint64
}

// IsMonotonic implements raft.MonotonicLogStore.
func (*Log) IsMonotonic() bool { return true }

// DeleteRange implements raft.LogStore.
func (l *Log) DeleteRange(lo, hi uint64) error {
	l.deleted.Store(max(hi, l.deleted.Load()))
	return l.AsyncLog.DeleteRange(lo, hi)
}

// GetLog implements raft.LogStore. After Raft has emptied the log, it still remembers the old last index. It compares
// incoming entries up to that index with its own, and rejects them if it cannot read its own. So until the next append,
// GetLog returns a placeholder of term 0 for a deleted entry beyond the snapshot. The placeholder conflicts with every
// real entry, so Raft accepts the incoming one.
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

// compacted returns the last index that is covered by a snapshot that Raft has applied.
func (g *Gate) compacted() uint64 {
	index := g.Log.Snapshot()
	if r := g.raft.Load(); r != nil { // a snapshot from the leader is stored before it is applied
		return min(index, r.AppliedIndex())
	}
	return index
}

// skipCompacted drops the entries that the local snapshot covers from a request, and disables Raft's check of the
// previous entry. Raft would reject the request, because it cannot find that entry in the log. Skipping the check is
// safe, because the snapshot holds only committed entries, which every current leader has too.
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
