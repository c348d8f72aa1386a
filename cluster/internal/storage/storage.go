// Package storage opens a data directory and loads the state from it. Start reading at [Dir].
package storage

import (
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"floe/cluster/logstore"
	"floe/fsm"
)

// Dir is a locked data directory. It opens a new Disk after the node has deleted its Raft data, and after a full file
// system has space again. Set the exported fields, then call Open. It is safe for concurrent use.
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

// LastIndex returns the last index in the log or the snapshots. Unlike Raft's, it is also valid while Raft is not
// running.
func (d *Dir) LastIndex() (uint64, error) {
	disk := d.Disk()
	if disk == nil {
		return 0, errors.New("the data directory is closed")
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

// Disk is the open Raft data of a directory: the log, the stable store and the snapshots.
type Disk struct {
	Health *logstore.Health
	Store  *logstore.Store
	Snaps  *logstore.Snapshots

	ReplayTime time.Duration // how long Load took to replay the log
}

// Open opens the log and the snapshots, with one Health. The caller closes Store.
func Open(dir string, log hclog.Logger, cfg logstore.Config) (d *Disk, err error) {
	d = &Disk{Health: logstore.NewHealth(nil)}
	if d.Snaps, err = logstore.OpenSnapshots(dir, log.Named("snapshots"), d.Health); err != nil {
		return nil, err
	}
	cfg.Logger, cfg.Health = log.Named("logstore"), d.Health
	if d.Store, err = logstore.Open(dir, cfg); err != nil {
		return nil, err
	}
	return d, nil
}

// Restore loads the newest snapshot, if there is one, and checks that the log continues it.
func (d *Disk) Restore(state *fsm.State) (newest raft.SnapshotMeta, err error) {
	list, err := d.Snaps.List()
	if err != nil {
		return newest, err
	}
	if len(list) > 0 {
		newest = *list[0]
		_, from, err := d.Snaps.Open(newest.ID)
		if err != nil {
			return newest, err
		}
		if err := state.Restore(from); err != nil {
			return newest, fmt.Errorf("snapshot %s: %w", newest.ID, err)
		}
	}
	return newest, d.Store.CheckContinuity(newest.Index)
}

// Load applies the entries that were known to be committed when the node stopped, so that the node can serve without a
// leader. It applies up to the log's commit index or identityCommit, whichever is higher. The latter is the index that
// a clean stop writes to identity.json. Load replaces Raft's own replay; see logstore's DESIGN.md.
func (d *Disk) Load(state *fsm.State, identityCommit uint64) error {
	snapshot, err := d.Restore(state)
	if err != nil {
		return err
	}
	commit, err := d.Store.GetCommitIndex()
	if err != nil {
		return err
	}
	commit = max(commit, identityCommit)
	if err := d.Store.StageCommitIndex(commit); err != nil {
		return err
	}
	began := time.Now()
	err = d.Replay(state, snapshot.Index+1, commit)
	d.ReplayTime = time.Since(began)
	return err
}

// HasEntry reports whether the log holds an entry with that index and term.
func (d *Disk) HasEntry(index, term uint64) bool {
	var entry raft.Log
	return d.Store.GetLog(index, &entry) == nil && entry.Term == term
}

// LogSuperseded reports whether the newest snapshot replaces the entire log, because the log ends before the snapshot
// or conflicts with it. Such a log remains after a crash while a leader's snapshot was being installed. Releases up to
// v0.3.0 left one even without a crash.
func (d *Disk) LogSuperseded() (bool, error) {
	list, err := d.Snaps.List()
	if err != nil || len(list) == 0 {
		return false, err
	}
	first, err := d.Store.FirstIndex()
	if err != nil || first == 0 || first > list[0].Index {
		return false, err
	}
	var entry raft.Log
	if err := d.Store.GetLog(list[0].Index, &entry); err != nil && !errors.Is(err, raft.ErrLogNotFound) {
		return false, err
	}
	return entry.Term != list[0].Term, nil
}

// DropSupersededLog empties the log if [Disk.LogSuperseded].
func (d *Disk) DropSupersededLog() error {
	superseded, err := d.LogSuperseded()
	if err != nil || !superseded {
		return err
	}
	last, err := d.Store.LastIndex()
	if err != nil {
		return err
	}
	return d.Store.DeleteRange(0, last)
}

// replayBatch is how many entries are applied in one batch.
const replayBatch = 512

// Replay applies the entries from one index to another, both included.
func (d *Disk) Replay(state *fsm.State, from, to uint64) error {
	var batch []*raft.Log
	for i := from; i <= to; i++ {
		l := new(raft.Log)
		if err := d.Store.GetLog(i, l); err != nil {
			return fmt.Errorf("replay entry %d: %w", i, err)
		}
		if l.Index > state.View().Index && (l.Type == raft.LogCommand || l.Type == raft.LogConfiguration) {
			batch = append(batch, l)
		}
		if len(batch) == replayBatch || i == to && len(batch) > 0 {
			state.ApplyBatch(batch)
			batch = batch[:0:0]
		}
	}
	return nil
}
