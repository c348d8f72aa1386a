// Package storage opens a data directory and loads the state from it. Start reading at [Dir].
package storage

import (
	"errors"
	"fmt"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"floe/cluster/logstore"
	"floe/fsm"
)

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

// Restore loads the newest snapshot, if there is one, and checks that the log
// continues it.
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

// Load applies the entries that were known to be committed when the node stopped, so that it can serve without a
// leader. It goes up to the log's commit index or, if that is higher, the index noted at a clean stop. It replaces
// Raft's own replay; see logstore's DESIGN.md.
func (d *Disk) Load(state *fsm.State, noted uint64) error {
	snapshot, err := d.Restore(state)
	if err != nil {
		return err
	}
	commit, err := d.Store.GetCommitIndex()
	if err != nil {
		return err
	}
	commit = max(commit, noted)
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

// LogSuperseded reports whether the newest snapshot came from a leader and replaces the whole log, which ends before it
// or conflicts with it. Such a log remains after a crash during the install, and from releases up to v0.3.0.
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
