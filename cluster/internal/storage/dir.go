package storage

import (
	"errors"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"

	"floe/cluster/logstore"
)

// Dir is a locked data directory, whose Disk is replaced when the node deletes its Raft data or recovers from a full
// file system. Set the exported fields, then call Open. It is safe for concurrent use.
type Dir struct {
	Path   string
	Log    hclog.Logger
	Config logstore.Config
	Lock   *logstore.DirLock
	// CheckSpace is called while a snapshot is written; an error aborts it.
	CheckSpace func() error

	mu   sync.Mutex
	disk *Disk
}

// Open opens the log and the snapshots. Any previous Disk must be closed.
func (d *Dir) Open() error {
	disk, err := Open(d.Path, d.Log, d.Config)
	if err != nil {
		return err
	}
	disk.Snaps.CheckRoom(d.CheckSpace)
	d.mu.Lock()
	defer d.mu.Unlock()
	d.disk = disk
	return nil
}

// Disk returns the Disk that was opened last, or nil after Close.
func (d *Dir) Disk() *Disk {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.disk
}

// Err returns the error that took the storage out of service, or nil.
func (d *Dir) Err() error {
	if disk := d.Disk(); disk != nil {
		return disk.Health.Err()
	}
	return nil
}

// Stalled returns how long the oldest disk operation has been running.
func (d *Dir) Stalled() time.Duration {
	if disk := d.Disk(); disk != nil {
		return disk.Health.Stalled()
	}
	return 0
}

// LastIndex returns the last index in the log or the snapshots. Unlike Raft's, it is also valid while Raft is not running.
func (d *Dir) LastIndex() (uint64, error) {
	disk := d.Disk()
	if disk == nil {
		return 0, errors.New("closed")
	}
	last, err := disk.Store.LastIndex()
	return max(last, disk.Snaps.Newest()), err
}

// Wipe deletes the log and the snapshots. Raft must not be running.
func (d *Dir) Wipe() error {
	if err := d.Disk().Store.Close(); err != nil {
		return err
	}
	if err := logstore.Wipe(d.Path); err != nil {
		return err
	}
	return d.Open()
}

// Close closes the log and releases the lock. It may be called repeatedly.
func (d *Dir) Close() (err error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.disk != nil {
		err = d.disk.Store.Close()
	}
	if d.Lock != nil {
		err = errors.Join(err, d.Lock.Release())
	}
	d.disk, d.Lock = nil, nil
	return err
}
