// Package recovery repairs the data directory of a stopped node, after the loss
// of a majority or an entry that cannot be applied. The caller holds its lock.
package recovery

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"floe/cluster/internal/storage"
	"floe/cluster/logstore"
	"floe/fsm"
)

// pendingDir holds, while a recovery is under way, the identity that it gives.
const pendingDir = "recovering"

// Data is the content of a member's data directory, with the whole log applied.
type Data struct {
	State *fsm.State
	// Last, Term and LastTime describe the last entry; see cluster.Recovery.
	Last, Term uint64
	LastTime   string
	// Committed is the last index known to be committed.
	Committed uint64

	dir      string
	log      hclog.Logger
	identity logstore.Identity
}

// Read reads a data directory without changing it.
func Read(dir string, identity logstore.Identity, log hclog.Logger) (*Data, error) {
	d, err := storage.Open(dir, log, logstore.Config{Backend: logstore.OpenBoltReadOnly})
	if err != nil {
		return nil, err
	}
	r := &Data{State: fsm.New(fsm.Config{Log: log}), dir: dir, log: log, identity: identity}
	return r, cmp.Or(r.read(d), d.Store.Close())
}

// read brings the state to the end of the log. Entries that are not known to
// be committed count: a majority that is gone may have acknowledged them.
func (r *Data) read(d *storage.Disk) error {
	history, err := d.Store.History(d.Snaps.Newest())
	if err != nil {
		return err
	}
	if err := logstore.CheckHistory(r.dir, r.identity, nil, history); err != nil && !r.interrupted(history) {
		return err
	}
	snapshot, err := d.Restore(r.State)
	if err != nil {
		return err
	}
	r.Last, r.Term, r.Committed = snapshot.Index, snapshot.Term, snapshot.Index
	superseded, err := d.LogSuperseded()
	if err != nil {
		return err
	}
	if last := history.Last; last > r.Last && !superseded {
		if err := d.Replay(r.State, r.Last+1, last); err != nil {
			return err
		}
		var entry raft.Log
		if err := d.Store.GetLog(last, &entry); err != nil {
			return err
		}
		r.Last, r.Term = entry.Index, entry.Term
		if !entry.AppendedAt.IsZero() {
			r.LastTime = entry.AppendedAt.UTC().Format(time.RFC3339)
		}
	}
	commit, err := d.Store.GetCommitIndex()
	r.Committed = max(r.Committed, commit, r.identity.CommitIndex)
	if h := r.State.Halted(); h != nil {
		return h
	}
	return err
}

// interrupted tells whether the data is that of a recovery which did not come
// to its end.
func (r *Data) interrupted(h logstore.History) bool {
	pending, err := logstore.ReadIdentity(filepath.Join(r.dir, pendingDir))
	return err == nil && logstore.CheckHistory(r.dir, pending, nil, h) == nil
}

// Check refuses to start on data whose recovery did not come to its
// end, unless only the last steps are left. The caller holds the lock.
func Check(dir string) error {
	if _, err := os.Stat(filepath.Join(dir, pendingDir)); err != nil {
		return nil // there is none, or what is wrong shows soon
	}
	if Recovered(dir) {
		return finishRecovery(dir)
	}
	return fmt.Errorf("data directory %s: a recovery was interrupted; run floe recover again", dir)
}

// Recovered tells whether a recovery came so far that finishRecovery is all
// that is left to do.
func Recovered(dir string) bool {
	pending, err := logstore.ReadIdentity(filepath.Join(dir, pendingDir))
	if err != nil {
		return false
	}
	id, err := logstore.ReadIdentity(dir)
	return err == nil && (id == pending || pending.State == logstore.Joining)
}

// finishRecovery gives the node the identity that is pending; one that is to
// join loses its Raft data before. It may be cut short and done again.
func finishRecovery(dir string) error {
	pending := filepath.Join(dir, pendingDir)
	next, err := logstore.ReadIdentity(pending)
	if err != nil {
		return err
	}
	if next.State == logstore.Joining {
		if err := logstore.Wipe(dir); err != nil {
			return err
		}
	}
	if err := logstore.WriteIdentity(dir, next); err != nil {
		return err
	}
	// In one step: an empty one would tell of a recovery that was just begun.
	gone := pending + ".tmp"
	if err := os.RemoveAll(gone); err != nil {
		return err
	}
	if err := os.Rename(pending, gone); err != nil {
		return err
	}
	return errors.Join(logstore.SyncDir(dir), os.RemoveAll(gone))
}

// Recover saves a copy of the directory and gives it the next identity. A member
// keeps its state and is the only voter among members; a joining node is emptied.
func (r *Data) Recover(next logstore.Identity, members []fsm.Member, now time.Time) (saved string, err error) {
	if saved, err = r.save(now); err != nil {
		return "", fmt.Errorf("keep a copy of %s: %w; nothing was changed", r.dir, err)
	}
	pending := filepath.Join(r.dir, pendingDir)
	if err := os.MkdirAll(pending, 0o700); err != nil {
		return saved, err
	}
	if err := logstore.WriteIdentity(pending, next); err != nil {
		return saved, err
	}
	if err := logstore.SyncDir(r.dir); err != nil {
		return saved, err
	}
	if next.State == logstore.Member {
		if err := r.rewrite(next, members); err != nil {
			return saved, err
		}
	}
	return saved, finishRecovery(r.dir)
}

// rewrite puts one snapshot in the place of the log and of all others: what
// configurations are in them must not come again.
func (r *Data) rewrite(next logstore.Identity, members []fsm.Member) (err error) {
	d, err := storage.Open(r.dir, r.log, logstore.Config{})
	if err != nil {
		return err
	}
	defer func() { err = cmp.Or(err, d.Store.Close()) }()
	if err := d.Store.SetOwner(next); err != nil {
		return err
	}
	if err := r.snapshot(d.Snaps, members); err != nil {
		return err
	}
	if err := d.Snaps.DropOlder(); err != nil {
		return err
	}
	first, err := d.Store.FirstIndex()
	if err != nil || first == 0 {
		return err
	}
	last, err := d.Store.LastIndex()
	if err != nil {
		return err
	}
	return d.Store.DeleteRange(first, last)
}

func (r *Data) snapshot(snaps *logstore.Snapshots, members []fsm.Member) error {
	formed, err := r.State.Reformed(members, r.identity.NodeID)
	if err != nil {
		return err
	}
	var servers raft.Configuration
	for _, m := range members {
		suffrage := raft.Nonvoter
		if m.ID == r.identity.NodeID {
			suffrage = raft.Voter
		}
		servers.Servers = append(servers.Servers, raft.Server{Suffrage: suffrage, ID: raft.ServerID(m.ID), Address: raft.ServerAddress(m.ID)})
	}
	sink, err := snaps.Create(raft.SnapshotVersionMax, r.Last, r.Term, servers, 1, nil)
	if err != nil {
		return err
	}
	return formed.Persist(sink)
}
