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
)

const (
	// lockWait bounds the wait for bbolt's own file lock; Lock is taken before, so it is free.
	lockWait = time.Second
	// mapSize is address space, not memory: below this size the database grows in
	// steps of 16 MiB, so an append seldom pays the extra fsync of growing.
	mapSize = 128 << 20
)

// OpenBolt checks the database file at path, see inspect, compacts it where
// that is worth while, and opens it. It is the Backend of every real node.
func OpenBolt(path string) (Backend, error) {
	if err := removeIfThere(path + tmpSuffix); err != nil {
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

// createBolt makes the database where there is none, or an empty file. It gets its name
// once its first pages are synced: some of them alone would look like damage for ever.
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
		return errors.Join(fmt.Errorf("make %s: %w", path, err), removeIfThere(tmp))
	}
	return os.Rename(tmp, path) // Open syncs the directory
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

// boltOptions are the options for writing. The free list is kept on disk: with
// NoFreelistSync bbolt rebuilds it at start on a goroutine of its own, where a
// damaged page would end the process with a bare panic. NoSync is never set.
func boltOptions() *bbolt.Options {
	return &bbolt.Options{Timeout: lockWait, FreelistType: bbolt.FreelistMapType, InitialMmapSize: mapSize}
}

// keepFile is os.OpenFile that remembers the file, so that it can be closed after a panic inside bbolt.
func keepFile(file **os.File) func(string, int, os.FileMode) (*os.File, error) {
	return func(name string, flag int, mode os.FileMode) (f *os.File, err error) {
		f, err = os.OpenFile(name, flag, mode)
		*file = f
		return f, err
	}
}

// openError names the path and tells damage from what the system refused. A panic of bbolt leaves the file open.
func openError(path string, file *os.File, err error) error {
	if p := (*panicError)(nil); errors.As(err, &p) {
		if file != nil {
			file.Close()
		}
		return &CorruptError{File: path, Err: err}
	}
	var system syscall.Errno
	// Where the file can't grow, bbolt keeps only the text of what the system said.
	growing := strings.HasPrefix(err.Error(), "file resize error") || strings.HasPrefix(err.Error(), "file sync error")
	if growing || errors.As(err, &system) || errors.Is(err, berrors.ErrTimeout) {
		return fmt.Errorf("open %s: %w", path, err)
	}
	return &CorruptError{File: path, Err: err}
}

// OpenBoltReadOnly is [OpenBolt] for who only looks: nothing in the file is
// changed, and writing fails. The file has to be there.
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
