package logstore

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strings"
	"syscall"
	"time"

	raftboltdb "github.com/hashicorp/raft-boltdb/v2"
	"go.etcd.io/bbolt"
	berrors "go.etcd.io/bbolt/errors"

	"floe/cluster/helddir"
)

const (
	// lockWait limits the wait for bbolt's file lock. That lock is normally free, because [Lock] is taken first.
	lockWait = time.Second
	// mapSize reserves address space, not memory. Below this size the file grows in steps of 16 MiB, so an append
	// rarely pays for the extra fsync that growing needs.
	mapSize = 128 << 20
)

// OpenBolt checks the structure of the database file at path, opens it, and compacts it if it is mostly free space. It
// is the default Backend.
func OpenBolt(path string) (Backend, error) {
	if err := removeIfExists(path + tmpSuffix); err != nil {
		return nil, err
	}
	if err := createBolt(path); err != nil {
		return nil, err
	}
	if err := inspect(path); err != nil {
		return nil, err
	}
	db, err := openBolt(path, boltOptions())
	if err != nil {
		return nil, err
	}
	b := &boltBackend{path: path, db: db}
	if size, free := b.size(); worthCompacting(size, free) {
		if err := b.compact(); err != nil {
			return nil, errors.Join(err, b.Close())
		}
	}
	return b, nil
}

// createBolt creates the database if its file is missing or empty. It uses a temporary name until the first pages are
// synced, because a partly written file would look corrupt on every later start.
func createBolt(path string) error {
	if info, err := os.Stat(path); !errors.Is(err, fs.ErrNotExist) && (err != nil || info.Size() > 0) {
		return err
	}
	tmp := path + tmpSuffix
	db, err := bbolt.Open(tmp, 0o600, boltOptions())
	if err == nil {
		err = db.Close()
	}
	if err != nil {
		return errors.Join(fmt.Errorf("create %s: %w", path, err), removeIfExists(tmp))
	}
	return helddir.Rename(tmp, path) // Open syncs the directory
}

func openBolt(path string, opts *bbolt.Options) (*raftboltdb.BoltStore, error) {
	var (
		file *os.File
		db   *raftboltdb.BoltStore
	)
	err := protect(func() (err error) {
		opts.OpenFile = keepFile(&file)
		db, err = raftboltdb.New(raftboltdb.Options{Path: path, BoltOptions: opts, MsgpackUseNewTimeFormat: true})
		return err
	})
	if err != nil {
		return nil, openError(path, file, err)
	}
	return db, nil
}

// boltOptions returns the options for writing. NoSync is never set. Nor is NoFreelistSync, because bbolt would then
// rebuild the free list at startup in its own goroutine, where a corrupt page causes an unrecoverable panic.
func boltOptions() *bbolt.Options {
	return &bbolt.Options{Timeout: lockWait, FreelistType: bbolt.FreelistMapType, InitialMmapSize: mapSize}
}

// keepFile returns a wrapper of os.OpenFile that stores the opened file in *file, so that the caller can close it after
// a panic in bbolt.
func keepFile(file **os.File) func(string, int, os.FileMode) (*os.File, error) {
	return func(name string, flag int, mode os.FileMode) (f *os.File, err error) {
		f, err = helddir.OpenFile(name, flag, mode)
		*file = f
		return f, err
	}
}

// openError classifies an error from opening path as corruption or a system error. It closes file after a panic,
// because bbolt then leaves it open.
func openError(path string, file *os.File, err error) error {
	if p := (*panicError)(nil); errors.As(err, &p) {
		if file != nil {
			file.Close()
		}
		return &CorruptError{File: path, Err: err}
	}
	var errno syscall.Errno
	// If the file cannot grow, bbolt includes the system error as text only, so errors.As cannot find it.
	growing := strings.HasPrefix(err.Error(), "file resize error") || strings.HasPrefix(err.Error(), "file sync error")
	if growing || errors.As(err, &errno) || errors.Is(err, berrors.ErrTimeout) {
		return fmt.Errorf("open %s: %w", path, err)
	}
	return &CorruptError{File: path, Err: err}
}

// OpenBoltReadOnly is like [OpenBolt], but never modifies the file, and writes fail. The file must exist.
func OpenBoltReadOnly(path string) (Backend, error) {
	if _, err := os.Stat(path); err != nil {
		return nil, err
	}
	if err := inspect(path); err != nil {
		return nil, err
	}
	opts := boltOptions()
	opts.ReadOnly, opts.PreLoadFreelist = true, true
	db, err := openBolt(path, opts)
	if err != nil {
		return nil, err
	}
	return db, nil
}
