// Package logstore is a node's durable storage: the Raft log and stable store, the snapshots, and the identity file.
// Start with [Open].
//
// [Store] wraps raft-boltdb. It adds a CRC32C to every entry and stable value, and writes the commit index atomically
// with each append. [Snapshots] is a checksummed snapshot store. Both may share one [Health], which fails all
// operations after the first error and reports how long the oldest operation has been running.
//
// hashicorp/raft panics if certain store calls fail, so it must be given [Store.ForRaft] rather than the Store.
// DESIGN.md explains this, and the order in which a node opens, checks and replays its files.
package logstore

import (
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
	"go.etcd.io/bbolt"

	"floe/cluster/datadir"
)

// Config configures [Open]. The zero value is valid.
type Config struct {
	// Logger reports when the storage goes out of service. It may be nil.
	Logger hclog.Logger
	// Health is the Health shared with Snapshots. If it is nil, the Store creates its own.
	Health *Health
	// Backend opens the database at path. The default is OpenBolt; tests replace it to inject faults.
	Backend func(path string) (Backend, error)
	// OnVote, if set, is called after a vote is durable and before Raft sends it. Use it to write Identity.VoteTerm. An
	// error takes the storage out of service.
	OnVote func(term uint64) error
}

// Store is a Raft log store and stable store with checksums and a persistent commit index. The first error takes it out
// of service. It is safe for concurrent use. Give Raft the result of ForRaft, not the Store itself.
type Store struct {
	path   string
	log    hclog.Logger
	health *Health
	db     Backend
	onVote func(term uint64) error
	commit atomic.Uint64         // staged commit index, written with the next append
	sizes  atomic.Pointer[Sizes] // as of the last write

	// writing is the lock behind lockEntries. It is a channel because waiting for a mutex stops virtual time in tests.
	writing chan struct{}
}

var (
	_ raft.CommitTrackingLogStore = (*Store)(nil)
	_ raft.StableStore            = (*Store)(nil)
)

// Open opens or creates raft.db in dir, which must exist. It verifies the structure, all entries and all values, and
// returns a *CorruptError if any is invalid.
func Open(dir string, cfg Config) (*Store, error) {
	s := &Store{path: filepath.Join(dir, datadir.Log), log: cfg.Logger, health: cfg.Health, onVote: cfg.OnVote,
		writing: make(chan struct{}, 1)}
	if s.log == nil {
		s.log = hclog.NewNullLogger()
	}
	if s.health == nil {
		s.health = NewHealth(nil)
	}
	open := cfg.Backend
	if open == nil {
		open = OpenBolt
	}
	db, err := open(s.path)
	if err != nil {
		return nil, err
	}
	s.db = db
	if err := s.Verify(); err != nil {
		return nil, errors.Join(cause(err), s.Close())
	}
	commit, err := s.GetCommitIndex() // stage the stored index, or the next append would reset it to 0
	if err != nil {
		return nil, errors.Join(cause(err), s.Close())
	}
	s.commit.Store(commit)
	s.measure()
	if err := SyncDir(dir); err != nil {
		return nil, errors.Join(err, s.Close()) // closing releases the file lock for a retry
	}
	return s, nil
}

// cause unwraps a *FailedError. Open uses it because "out of service" would mislead for storage that never opened.
func cause(err error) error {
	if f := (*FailedError)(nil); errors.As(err, &f) {
		return f.Err
	}
	return err
}

// Close closes the database. After a panic in the database it does nothing, because bbolt's locks may still be held;
// the process must then exit.
func (s *Store) Close() error {
	if p := (*panicError)(nil); errors.As(s.health.Err(), &p) {
		return nil
	}
	return s.db.Close()
}

// Path returns the path of the database.
func (s *Store) Path() string { return s.path }

// Health returns the state of the storage.
func (s *Store) Health() *Health { return s.health }

// do runs one database operation, and logs it if it takes the storage out of service.
func (s *Store) do(op string, fn func() error) error {
	was := s.health.Err()
	err := s.health.do(op, func() error {
		err := protect(fn)
		if p := (*panicError)(nil); errors.As(err, &p) {
			return &CorruptError{File: s.path, Err: err}
		}
		return err
	})
	if was == nil && err != nil && !isNotFound(err) {
		s.log.Error("storage out of service", "op", op, "file", s.path, "error", cause(err))
	}
	return err
}

// FirstIndex returns the first index of the log, 0 when it is empty.
func (s *Store) FirstIndex() (index uint64, err error) {
	err = s.do("first index", func() error { index, err = s.db.FirstIndex(); return err })
	return index, err
}

// LastIndex returns the last index of the log, 0 when it is empty.
func (s *Store) LastIndex() (index uint64, err error) {
	err = s.do("last index", func() error { index, err = s.db.LastIndex(); return err })
	return index, err
}

// GetLog reads and verifies the entry at index. It returns raft.ErrLogNotFound if there is none.
func (s *Store) GetLog(index uint64, l *raft.Log) error {
	_, err := s.read(index, l)
	return err
}

func (s *Store) read(index uint64, l *raft.Log) (commit uint64, err error) {
	err = s.do("read log entry", func() error {
		var entry raft.Log // decoding into l would overwrite its existing slices
		if err := s.db.GetLog(index, &entry); errors.Is(err, raft.ErrLogNotFound) {
			return err
		} else if err != nil {
			return &CorruptError{File: s.path, Index: index, Err: err}
		}
		if commit, err = stripTrailer(&entry, index); err != nil {
			return &CorruptError{File: s.path, Index: index, Err: err}
		}
		*l = entry
		return nil
	})
	return commit, err
}

// StoreLog appends one entry.
func (s *Store) StoreLog(l *raft.Log) error { return s.StoreLogs([]*raft.Log{l}) }

// StoreLogs appends the entries and the staged commit index in one synced transaction. It does not modify logs.
func (s *Store) StoreLogs(logs []*raft.Log) error {
	defer s.lockEntries()()
	return s.do("append", func() error {
		return s.finishWrite(s.db.StoreLogs(withTrailers(logs, s.commit.Load())))
	})
}

// Replace replaces the data of the entry at index. It is for manual recovery; Raft must not be running.
func (s *Store) Replace(index uint64, data []byte) error {
	var l raft.Log
	commit, err := s.read(index, &l)
	if err != nil {
		return err
	}
	l.Data = data
	return s.do("replace", func() error { return s.finishWrite(s.db.StoreLogs(withTrailers([]*raft.Log{&l}, commit))) })
}

// DeleteRange deletes the entries from lo to hi, both included.
func (s *Store) DeleteRange(lo, hi uint64) error {
	defer s.lockEntries()()
	return s.do("delete log entries", func() error { return s.finishWrite(s.db.DeleteRange(lo, hi)) })
}

// StageCommitIndex sets the commit index to write with the next append. It ignores an index below the staged one.
func (s *Store) StageCommitIndex(index uint64) error {
	for {
		old := s.commit.Load()
		if index <= old || s.commit.CompareAndSwap(old, index) {
			return s.health.Err()
		}
	}
}

// GetCommitIndex returns the commit index stored with the last entry, capped at that entry's index, or 0 if the log is
// empty.
func (s *Store) GetCommitIndex() (uint64, error) {
	last, err := s.LastIndex()
	if err != nil || last == 0 {
		return 0, err
	}
	var l raft.Log
	commit, err := s.read(last, &l)
	return min(commit, last), err
}

// Set durably stores value under key.
func (s *Store) Set(key, value []byte) error {
	return s.do("store value", func() error { return s.finishWrite(s.db.Set(key, encodeValue(key, value))) })
}

// Get reads and verifies the value under key. If there is none, it returns raftboltdb.ErrKeyNotFound unwrapped, because
// Raft compares the error's text.
func (s *Store) Get(key []byte) (value []byte, err error) {
	err = s.do("read value", func() error {
		stored, err := s.db.Get(key)
		if err != nil {
			return err
		}
		if value, err = decodeValue(key, stored); err != nil {
			return &CorruptError{File: s.path, Key: string(key), Err: err}
		}
		return nil
	})
	return value, err
}

// SetUint64 durably stores a number under key, and calls Config.OnVote if it is the term of a vote.
func (s *Store) SetUint64(key []byte, value uint64) error {
	if err := s.Set(key, binary.BigEndian.AppendUint64(nil, value)); err != nil {
		return err
	}
	if s.onVote == nil || string(key) != string(keyVoteTerm) {
		return nil
	}
	return s.do("record vote", func() error { return s.onVote(value) })
}

// GetUint64 reads and verifies the number under key.
func (s *Store) GetUint64(key []byte) (uint64, error) {
	b, err := s.Get(key)
	if err != nil {
		return 0, err
	}
	if len(b) != 8 {
		err := &CorruptError{File: s.path, Key: string(key), Err: fmt.Errorf("%d bytes, but 8 expected", len(b))}
		return 0, s.health.Fail("read value", err)
	}
	return binary.BigEndian.Uint64(b), nil
}

// finishWrite takes the result of a write. It updates the statistics, or adds the file's path to the error.
func (s *Store) finishWrite(err error) error {
	if err == nil {
		s.measure()
		return nil
	}
	return fmt.Errorf("%s: %w", s.path, err)
}

// Sizes holds database statistics for metrics.
type Sizes struct {
	// FileBytes is the length of the file, including sparse regions.
	FileBytes int64
	// FreePages can be reused now, and PendingPages once the open read transactions finish.
	FreePages, PendingPages int
	// FreeBytes is the size of the free pages.
	FreeBytes int64
	// Writes counts writes to the file, and WriteTime is their total duration, including syncs. Both restart at 0 when
	// the file is opened or compacted.
	Writes    uint64
	WriteTime time.Duration
	// OpenReads is the number of open read transactions.
	OpenReads int
}

// Sizes returns the statistics as of the last write, so it does not wait for the disk.
func (s *Store) Sizes() (Sizes, error) {
	z := s.sizes.Load()
	if z == nil {
		return Sizes{}, fmt.Errorf("the size of %s is unknown", s.path)
	}
	return *z, nil
}

// measure updates the result of Sizes, unless the file cannot be examined.
func (s *Store) measure() {
	var z Sizes
	info, err := os.Stat(s.path)
	if err != nil {
		return
	}
	z.FileBytes = info.Size()
	if b, ok := s.db.(statsBackend); ok {
		st := b.Stats()
		z.FreePages, z.PendingPages, z.FreeBytes = st.FreePageN, st.PendingPageN, int64(st.FreeAlloc)
		z.Writes, z.WriteTime, z.OpenReads = uint64(st.TxStats.GetWrite()), st.TxStats.GetWriteTime(), st.OpenTxN
	}
	s.sizes.Store(&z)
}

// Backend is the database underneath a Store. Tests replace it with one from package faulty, to inject errors, delays
// and hangs or to lose unsynced writes.
//
// A write that returns nil is durable and atomic. For missing data, GetLog returns raft.ErrLogNotFound and Get returns
// raftboltdb.ErrKeyNotFound. The caller owns the returned slices.
type Backend interface {
	raft.LogStore
	// Set stores a value under key.
	Set(key, value []byte) error
	// Get returns the value under key.
	Get(key []byte) ([]byte, error)
	// Close releases the database.
	Close() error
}

// statsBackend is a Backend that provides bbolt's statistics.
type statsBackend interface{ Stats() bbolt.Stats }

// SaveCommitIndex durably records that the entry at index is committed, unless that is already on disk. It rewrites the
// last entry with the new commit index, which keeps the file readable by older releases.
func (s *Store) SaveCommitIndex(index uint64) error {
	if err := s.StageCommitIndex(index); err != nil {
		return err
	}
	defer s.lockEntries()()
	last, err := s.LastIndex()
	if err != nil || last == 0 {
		return err
	}
	var l raft.Log
	stored, err := s.read(last, &l)
	if err != nil || stored >= index {
		return err
	}
	return s.do("store commit index", func() error {
		return s.finishWrite(s.db.StoreLogs(withTrailers([]*raft.Log{&l}, s.commit.Load())))
	})
}

// lockEntries excludes other writes and deletions of entries, so that SaveCommitIndex cannot restore an entry that Raft
// has removed.
func (s *Store) lockEntries() (unlock func()) {
	s.writing <- struct{}{}
	return func() { <-s.writing }
}
