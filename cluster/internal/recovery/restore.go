package recovery

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"floe/cluster/atomicfile"
	"floe/cluster/datadir"
	"floe/cluster/helddir"
	"floe/cluster/internal/owner"
	"floe/cluster/logstore"
	"floe/fsm"
)

const (
	// restoringFile holds a restored state while the old files are being moved. The node does not start while it exists.
	restoringFile = "restoring"
	// restoredFile holds that state afterwards, until the node is in a cluster.
	restoredFile = "restored"
	// stagingDir holds the new identity until the old files have moved.
	stagingDir = "restoring.tmp"
)

// StateFiles returns the entries of dir that [Restore] can set aside.
func StateFiles(dir string) (found []string) {
	for _, name := range datadir.Restore.Names() {
		if exists(filepath.Join(dir, name)) {
			found = append(found, name)
		}
	}
	return found
}

// Restore makes dir the directory of a new node that holds a restored state. It returns the directory to which it has
// moved old, a part of the [StateFiles], or "" if that is empty.
//
// Everything that needs space is written before the first file of the state moves, and a move that fails is undone.
func Restore(dir string, old []string, state *fsm.View, now time.Time) (saved string, err error) {
	if err := CheckMovable(dir); err != nil {
		return "", fmt.Errorf("%w; nothing was changed", err)
	}
	r := restoration{dir: dir, old: old, repeated: exists(filepath.Join(dir, restoringFile))}
	if len(r.old) > 0 {
		r.aside = datadir.BeforeRestore.Path(dir, now)
	}
	defer os.RemoveAll(filepath.Join(dir, stagingDir))
	err = r.prepare(state)
	if err == nil {
		err = r.swap()
	}
	if err == nil {
		return r.aside, logstore.SyncDir(dir)
	}
	if undoErr := r.undo(); undoErr != nil {
		return r.aside, fmt.Errorf("%w; undo the restore: %w; run floe restore again", err, undoErr)
	}
	return "", fmt.Errorf("%w; nothing was changed", owner.Explain(dir, err))
}

// restoration is one call of Restore.
type restoration struct {
	dir      string
	old      []string // the state files
	aside    string   // the directory for the state files, or "" if there are none
	repeated bool     // an earlier restore was interrupted, so the node must not start even if this one is undone
	moved    renames
}

// prepare writes the new files beside the old ones.
func (r *restoration) prepare(state *fsm.View) error {
	staging := filepath.Join(r.dir, stagingDir)
	if err := os.MkdirAll(staging, 0o700); err != nil {
		return err
	}
	if old, err := logstore.ReadIdentity(r.dir); err == nil { // without one, the node gets its id at its start
		next := logstore.Identity{NodeID: old.NodeID, Incarnation: "0", State: logstore.New}
		if err := logstore.WriteIdentity(staging, next); err != nil {
			return err
		}
	}
	if r.aside != "" {
		if err := os.Mkdir(r.aside, 0o700); err != nil {
			return err
		}
	}
	// A repeat of the restore starts from the new state, and keeps the keyring that it finds beside it.
	if i := slices.Index(r.old, datadir.GossipKeys); i >= 0 {
		r.old = slices.Concat(r.old[:i], r.old[i+1:])
		if err := r.moved.move(r.dir, r.aside, datadir.GossipKeys); err != nil {
			return err
		}
	}
	return atomicfile.Replace(filepath.Join(r.dir, restoringFile), func(f *os.File) error { return state.WriteBackup(f) })
}

// swap puts the new files in place of the old ones.
func (r *restoration) swap() error {
	if r.aside != "" {
		if err := r.moved.move(r.dir, r.aside, r.old...); err != nil {
			return err
		}
	}
	staging := filepath.Join(r.dir, stagingDir)
	if err := r.moved.move(staging, r.dir, StateFiles(staging)...); err != nil {
		return err
	}
	return os.Rename(filepath.Join(r.dir, restoringFile), filepath.Join(r.dir, restoredFile))
}

// undo reverts prepare and swap, however far they got.
func (r *restoration) undo() error {
	if err := r.moved.undo(); err != nil {
		return err
	}
	_ = os.Remove(r.aside) // it is empty or missing
	if err := logstore.SyncDir(r.dir); err != nil || r.repeated {
		return err
	}
	return os.RemoveAll(filepath.Join(r.dir, restoringFile))
}

// HasRestored reports whether dir holds a restored state.
func HasRestored(dir string) bool { return exists(filepath.Join(dir, restoredFile)) }

// ReadRestored returns the state that [Restore] wrote, or nil if there is none.
func ReadRestored(dir string) (*fsm.View, error) {
	if exists(filepath.Join(dir, restoringFile)) {
		return nil, fmt.Errorf("data directory %s: a restore was interrupted; run floe restore again", dir)
	}
	return readStateFile(filepath.Join(dir, restoredFile))
}

// ReadInterrupted returns the state that an interrupted [Restore] was installing, or nil if there is none. That has what the
// restore has kept of the old state, whose files may be half moved.
func ReadInterrupted(dir string) (*fsm.View, error) {
	return readStateFile(filepath.Join(dir, restoringFile))
}

func readStateFile(path string) (*fsm.View, error) {
	f, err := os.Open(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	defer f.Close()
	state, err := fsm.ReadBackup(f)
	if err != nil {
		return nil, fmt.Errorf("%s: %w; run floe restore again", f.Name(), err)
	}
	return state, nil
}

// DropRestored deletes the restored state, once the node is in a cluster.
func DropRestored(dir string) error { return helddir.Remove(filepath.Join(dir, restoredFile)) }
