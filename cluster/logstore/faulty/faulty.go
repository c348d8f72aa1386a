// Package faulty provides fault-injecting databases for logstore.Config.Backend in tests. [Wrap] injects errors, delays
// and hangs into another backend. [Mem] is an in-memory backend that can lose unsynced writes.
package faulty

import (
	"maps"
	"slices"
	"sync"

	"floe/cluster/logstore"

	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"
)

// The operation names that are passed to a Hook.
const (
	FirstIndex  = "FirstIndex"
	LastIndex   = "LastIndex"
	GetLog      = "GetLog"
	StoreLogs   = "StoreLogs"
	DeleteRange = "DeleteRange"
	Set         = "Set"
	Get         = "Get"
)

// Hook is called before each operation, possibly concurrently. If it returns an error, the operation fails with that
// error. If it blocks, the operation hangs.
type Hook func(op string) error

// Backend wraps another backend and runs a hook before each operation.
type Backend struct {
	inner logstore.Backend
	hook  Hook
}

var _ logstore.Backend = (*Backend)(nil)

// Wrap returns a value for logstore.Config.Backend that calls open and adds hook to the result.
func Wrap(open func(path string) (logstore.Backend, error), hook Hook) func(string) (logstore.Backend, error) {
	return func(path string) (logstore.Backend, error) {
		b, err := open(path)
		if err != nil {
			return nil, err
		}
		return &Backend{inner: b, hook: hook}, nil
	}
}

// FirstIndex implements logstore.Backend.
func (b *Backend) FirstIndex() (uint64, error) {
	if err := b.hook(FirstIndex); err != nil {
		return 0, err
	}
	return b.inner.FirstIndex()
}

// LastIndex implements logstore.Backend.
func (b *Backend) LastIndex() (uint64, error) {
	if err := b.hook(LastIndex); err != nil {
		return 0, err
	}
	return b.inner.LastIndex()
}

// GetLog implements logstore.Backend.
func (b *Backend) GetLog(index uint64, l *raft.Log) error {
	if err := b.hook(GetLog); err != nil {
		return err
	}
	return b.inner.GetLog(index, l)
}

// StoreLog implements logstore.Backend.
func (b *Backend) StoreLog(l *raft.Log) error { return b.StoreLogs([]*raft.Log{l}) }

// StoreLogs implements logstore.Backend.
func (b *Backend) StoreLogs(logs []*raft.Log) error {
	if err := b.hook(StoreLogs); err != nil {
		return err
	}
	return b.inner.StoreLogs(logs)
}

// DeleteRange implements logstore.Backend.
func (b *Backend) DeleteRange(lo, hi uint64) error {
	if err := b.hook(DeleteRange); err != nil {
		return err
	}
	return b.inner.DeleteRange(lo, hi)
}

// Set implements logstore.Backend.
func (b *Backend) Set(key, value []byte) error {
	if err := b.hook(Set); err != nil {
		return err
	}
	return b.inner.Set(key, value)
}

// Get implements logstore.Backend.
func (b *Backend) Get(key []byte) ([]byte, error) {
	if err := b.hook(Get); err != nil {
		return nil, err
	}
	return b.inner.Get(key)
}

// Close implements logstore.Backend. It skips the hook, so that tests can always clean up.
func (b *Backend) Close() error { return b.inner.Close() }

// Mem is an in-memory database. Its contents survive Close, so a restarted node can reuse it. It is safe for concurrent
// use; create it with NewMem.
type Mem struct {
	mu     sync.Mutex
	now    contents  // contents visible to reads
	synced *contents // contents that survive a crash, or nil if all writes are durable
}

type contents struct {
	logs   map[uint64]raft.Log
	values map[string][]byte
}

var _ logstore.Backend = (*Mem)(nil)

// NewMem returns an empty database.
func NewMem() *Mem {
	return &Mem{now: contents{logs: map[uint64]raft.Log{}, values: map[string][]byte{}}}
}

// Open returns m. It can be used as logstore.Config.Backend.
func (m *Mem) Open(string) (logstore.Backend, error) { return m, nil }

// DropSyncs simulates a disk that ignores fsync: until Sync or Crash, writes succeed but are not durable.
func (m *Mem) DropSyncs() {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.synced == nil {
		m.synced = &contents{logs: maps.Clone(m.now.logs), values: maps.Clone(m.now.values)}
	}
}

// Sync makes all past and future writes durable.
func (m *Mem) Sync() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.synced = nil
}

// Crash discards the writes that are not durable. Later writes are durable again.
func (m *Mem) Crash() {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.synced != nil {
		m.now, m.synced = *m.synced, nil
	}
}

// FirstIndex implements logstore.Backend.
func (m *Mem) FirstIndex() (uint64, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if len(m.now.logs) == 0 {
		return 0, nil
	}
	return slices.Min(slices.Collect(maps.Keys(m.now.logs))), nil
}

// LastIndex implements logstore.Backend.
func (m *Mem) LastIndex() (uint64, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if len(m.now.logs) == 0 {
		return 0, nil
	}
	return slices.Max(slices.Collect(maps.Keys(m.now.logs))), nil
}

// GetLog implements logstore.Backend.
func (m *Mem) GetLog(index uint64, l *raft.Log) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	found, ok := m.now.logs[index]
	if !ok {
		return raft.ErrLogNotFound
	}
	*l = found
	return nil
}

// StoreLog implements logstore.Backend.
func (m *Mem) StoreLog(l *raft.Log) error { return m.StoreLogs([]*raft.Log{l}) }

// StoreLogs implements logstore.Backend.
func (m *Mem) StoreLogs(logs []*raft.Log) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, l := range logs {
		m.now.logs[l.Index] = *l
	}
	return nil
}

// DeleteRange implements logstore.Backend.
func (m *Mem) DeleteRange(lo, hi uint64) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	maps.DeleteFunc(m.now.logs, func(i uint64, _ raft.Log) bool { return lo <= i && i <= hi })
	return nil
}

// Set implements logstore.Backend.
func (m *Mem) Set(key, value []byte) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.now.values[string(key)] = slices.Clone(value)
	return nil
}

// Get implements logstore.Backend.
func (m *Mem) Get(key []byte) ([]byte, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	v, ok := m.now.values[string(key)]
	if !ok {
		return nil, raftboltdb.ErrKeyNotFound
	}
	return slices.Clone(v), nil
}

// Close implements logstore.Backend and keeps the contents.
func (m *Mem) Close() error { return nil }
