// Package recovery repairs the data directory of a stopped node, after the loss of a majority or an entry that cannot
// be applied. The caller holds the directory's lock. Start reading at [Data.Recover], [Restore] and [Skip].
package recovery

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"floe/cluster/datadir"
	"floe/cluster/internal/storage"
	"floe/cluster/internal/survivor"
	"floe/cluster/logstore"
	"floe/fsm"
)

// pendingDir holds the node's next identity and its survivor.Record while a recovery is in progress.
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

// read applies the complete log. That includes entries not known to be committed, because the lost majority may have
// acknowledged them.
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

// interrupted reports whether the log belongs to an unfinished recovery.
func (r *Data) interrupted(h logstore.History) bool {
	pending, err := logstore.ReadIdentity(filepath.Join(r.dir, pendingDir))
	return err == nil && logstore.CheckHistory(r.dir, pending, nil, h) == nil
}

// Check is called when a node starts. If a recovery was interrupted in its final step, Check completes it. If it was
// interrupted earlier, Check returns an error.
func Check(dir string) error {
	if _, err := os.Stat(filepath.Join(dir, pendingDir)); err != nil {
		return nil // no recovery is pending; any other error will show later
	}
	if Recovered(dir) {
		return finishRecovery(dir)
	}
	return fmt.Errorf("data directory %s: a recovery was interrupted; run floe recover again", dir)
}

// Recovered reports whether an interrupted recovery got so far that finishRecovery can complete it.
func Recovered(dir string) bool {
	pending, err := logstore.ReadIdentity(filepath.Join(dir, pendingDir))
	if err != nil {
		return false
	}
	id, err := logstore.ReadIdentity(dir)
	return err == nil && (id == pending || pending.State == logstore.Joining)
}

// finishRecovery installs the pending identity, after deleting the Raft data of a node that is to join. It is
// idempotent.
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
	if exists(filepath.Join(pending, survivor.File)) {
		if _, err := datadir.Move(pending, dir, survivor.File); err != nil {
			return err
		}
	}
	// Remove the directory atomically, because an empty one would look like a recovery that has just begun.
	gone := pending + ".tmp"
	if err := os.RemoveAll(gone); err != nil {
		return err
	}
	if err := os.Rename(pending, gone); err != nil {
		return err
	}
	return errors.Join(logstore.SyncDir(dir), os.RemoveAll(gone))
}

// Plan is what a recovery makes of a node.
type Plan struct {
	// Dir is the node's data directory. To start over, the Data is read from the copy that an earlier recovery has left there.
	Dir     string
	Next    logstore.Identity
	Members []fsm.Member
	// Record is stored in Dir, with Saved filled in.
	Record survivor.Record
}

// Recover backs up the directory and installs the next identity. If that identity is a member, the node keeps this state
// and becomes the only voter. Otherwise its Raft data is deleted, and it joins at its next start.
func (r *Data) Recover(p Plan, now time.Time) (saved string, err error) {
	if saved, err = CopyState(p.Dir, datadir.BeforeRecover, now); err != nil {
		return "", fmt.Errorf("back up %s: %w; nothing was changed", p.Dir, err)
	}
	startsOver := r.dir != p.Dir
	p.Record.Saved = filepath.Base(saved)
	if startsOver {
		p.Record.Saved = filepath.Base(r.dir)
	}

	pending := filepath.Join(p.Dir, pendingDir)
	if err := os.MkdirAll(pending, 0o700); err != nil {
		return saved, err
	}
	if err := p.Record.Write(pending); err != nil {
		return saved, err
	}
	if err := logstore.WriteIdentity(pending, p.Next); err != nil {
		return saved, err
	}
	if err := logstore.SyncDir(p.Dir); err != nil {
		return saved, err
	}

	if p.Next.State != logstore.Member {
		return saved, finishRecovery(p.Dir)
	}
	if startsOver {
		if err := r.putBack(p.Dir); err != nil {
			return saved, err
		}
	}
	if err := r.rewrite(p); err != nil {
		return saved, err
	}
	return saved, finishRecovery(p.Dir)
}

// putBack replaces the Raft data in dir with a copy of the data that r was read from.
func (r *Data) putBack(dir string) error {
	if err := logstore.Wipe(dir); err != nil {
		return err
	}
	if err := copyFile(filepath.Join(r.dir, datadir.Log), filepath.Join(dir, datadir.Log)); err != nil {
		return err
	}
	all := func(string) bool { return true }
	if err := copyDir(filepath.Join(r.dir, datadir.Snapshots), filepath.Join(dir, datadir.Snapshots), all); err != nil {
		return err
	}
	return logstore.SyncDir(dir)
}

// rewrite replaces the log and all snapshots with one new snapshot, so that no old configuration can reappear.
func (r *Data) rewrite(p Plan) (err error) {
	d, err := storage.Open(p.Dir, r.log, logstore.Config{})
	if err != nil {
		return err
	}
	defer func() { err = cmp.Or(err, d.Store.Close()) }()
	if err := d.Store.SetOwner(p.Next); err != nil {
		return err
	}
	if err := r.snapshot(d.Snaps, p.Members); err != nil {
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
		server := raft.Server{Suffrage: raft.Nonvoter, ID: raft.ServerID(m.ID), Address: raft.ServerAddress(m.ID)}
		if m.ID == r.identity.NodeID {
			server.Suffrage = raft.Voter
		}
		servers.Servers = append(servers.Servers, server)
	}
	sink, err := snaps.Create(raft.SnapshotVersionMax, r.Last, r.Term, servers, 1, nil)
	if err != nil {
		return err
	}
	return formed.Persist(sink)
}

func exists(path string) bool {
	_, err := os.Lstat(path)
	return !errors.Is(err, fs.ErrNotExist)
}

// copyDir copies and syncs a directory tree, with only the top-level entries that takes selects.
func copyDir(from, to string, takes func(name string) bool) error {
	entries, err := os.ReadDir(from)
	if err != nil {
		return err
	}
	if err := os.Mkdir(to, 0o700); err != nil {
		return err
	}
	for _, e := range entries {
		if !takes(e.Name()) {
			continue
		}
		source, target := filepath.Join(from, e.Name()), filepath.Join(to, e.Name())
		switch {
		case e.IsDir(), e.Name() == datadir.Snapshots: // the state is copied even if it is linked from another disk
			err = copyDir(source, target, func(name string) bool { return name != "lost+found" })
		case e.Type().IsRegular(), e.Name() == datadir.Log:
			err = copyFile(source, target)
		}
		if err != nil {
			return err
		}
	}
	return logstore.SyncDir(to)
}

func copyFile(from, to string) error {
	in, err := os.Open(from)
	if err != nil {
		return err
	}
	defer in.Close()
	out, err := os.OpenFile(to, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	_, err = io.Copy(out, in)
	if err == nil {
		err = out.Sync()
	}
	return errors.Join(err, out.Close())
}
