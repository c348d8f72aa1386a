package logstore

import (
	"errors"
	"os"
	"sync"
	"syscall"

	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"
	"go.etcd.io/bbolt"
)

// boltBackend is a raft-boltdb database whose file can be replaced by a compacted copy while it is in use.
type boltBackend struct {
	path string
	mu   sync.RWMutex // held for writing while the file is replaced
	db   *raftboltdb.BoltStore
}

var _ statsBackend = (*boltBackend)(nil)

func (b *boltBackend) FirstIndex() (uint64, error) {
	b.mu.RLock()
	defer b.mu.RUnlock()
	return b.db.FirstIndex()
}

func (b *boltBackend) LastIndex() (uint64, error) {
	b.mu.RLock()
	defer b.mu.RUnlock()
	return b.db.LastIndex()
}

func (b *boltBackend) GetLog(index uint64, l *raft.Log) error {
	b.mu.RLock()
	defer b.mu.RUnlock()
	return b.db.GetLog(index, l)
}

func (b *boltBackend) StoreLog(l *raft.Log) error { return b.StoreLogs([]*raft.Log{l}) }

func (b *boltBackend) StoreLogs(logs []*raft.Log) error {
	b.mu.RLock()
	defer b.mu.RUnlock()
	return b.db.StoreLogs(logs)
}

// DeleteRange implements Backend. If the file is mostly free space afterwards, it is compacted, and appends wait for
// that.
func (b *boltBackend) DeleteRange(lo, hi uint64) error {
	b.mu.RLock()
	err := b.db.DeleteRange(lo, hi)
	b.mu.RUnlock()
	if err != nil {
		return err
	}
	if size, free := b.size(); worthCompacting(size, free) && size-free <= compactLive {
		return b.compact()
	}
	return nil
}

func (b *boltBackend) Set(key, value []byte) error {
	b.mu.RLock()
	defer b.mu.RUnlock()
	return b.db.Set(key, value)
}

func (b *boltBackend) Get(key []byte) ([]byte, error) {
	b.mu.RLock()
	defer b.mu.RUnlock()
	return b.db.Get(key)
}

func (b *boltBackend) Close() error {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.db.Close()
}

// Stats returns bbolt's statistics.
func (b *boltBackend) Stats() bbolt.Stats {
	b.mu.RLock()
	defer b.mu.RUnlock()
	return b.db.Stats()
}

// size returns the size of the file and of its free pages, in bytes.
func (b *boltBackend) size() (size, free int64) {
	info, err := os.Stat(b.path)
	if err != nil {
		return 0, 0 // no compaction is attempted
	}
	st := b.Stats()
	size = info.Size()
	if stat, ok := info.Sys().(*syscall.Stat_t); ok {
		// bbolt grows the file by up to 16 MiB that are not allocated yet, so exclude those. Do not subtract more: a
		// larger gap between size and allocated blocks comes from file system compression.
		size = min(size, max(stat.Blocks*512, size-16<<20))
	}
	return size, int64(st.FreePageN+st.PendingPageN) * int64(os.Getpagesize())
}

// compact replaces the file with a copy without free pages, if there is enough disk space. A failure that leaves the
// old file in place is not an error: the old file stays in use.
func (b *boltBackend) compact() error {
	size, unused := b.size()
	if free, _, err := FreeSpace(b.path); err != nil || int64(free) < 2*(size-unused) {
		return nil
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	if err := b.db.Close(); err != nil {
		return err
	}
	compactErr := compact(b.path)
	db, err := openBolt(b.path, boltOptions())
	if err != nil {
		return err
	}
	b.db = db
	if renamed := (*renameError)(nil); errors.As(compactErr, &renamed) {
		return compactErr
	}
	return nil
}
