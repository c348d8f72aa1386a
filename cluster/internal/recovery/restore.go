package recovery

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"floe/cluster/atomicfile"
	"floe/cluster/logstore"
	"floe/fsm"
)

const (
	// restoringFile holds a restored state while the old files are being moved. The node does not start while it exists.
	restoringFile = "restoring"
	// restoredFile holds that state afterwards, until the node is in a cluster.
	restoredFile = "restored"
	// asidePrefix starts the name of the directory that receives the old files.
	asidePrefix = "backup-before-restore-"
)

// stateFiles lists the entries of a data directory that belong to one cluster.
var stateFiles = []string{
	"raft.db", "snapshots", "spool", "witness.json", "gossip-keys.json", "handover.json", "links.json", "pending-apps",
	"durable-spool", "losses.json", "token-request.json", pendingDir, restoredFile, "identity.json",
}

// StateFiles returns the entries of dir that [Restore] sets aside.
func StateFiles(dir string) (found []string) {
	for _, name := range stateFiles {
		if exists(filepath.Join(dir, name)) {
			found = append(found, name)
		}
	}
	return found
}

// Restore makes dir the directory of a new node that holds a restored state. It returns the directory to which it has
// moved the old files, or "" if there were none.
func Restore(dir string, state *fsm.View, now time.Time) (saved string, err error) {
	old, _ := logstore.ReadIdentity(dir) // without one, the node gets its id at its start
	restoring := filepath.Join(dir, restoringFile)
	if err := atomicfile.Replace(restoring, func(f *os.File) error { return state.WriteBackup(f) }); err != nil {
		return "", fmt.Errorf("%w; nothing was changed", err)
	}
	saved, err = setAside(dir, now)
	if err != nil {
		return saved, err
	}
	if old.NodeID != "" {
		next := logstore.Identity{NodeID: old.NodeID, Incarnation: "0", State: logstore.New}
		if err := logstore.WriteIdentity(dir, next); err != nil {
			return saved, err
		}
	}
	if err := os.Rename(restoring, filepath.Join(dir, restoredFile)); err != nil {
		return saved, err
	}
	return saved, logstore.SyncDir(dir)
}

func setAside(dir string, now time.Time) (string, error) {
	names := StateFiles(dir)
	if len(names) == 0 {
		return "", nil
	}
	to := unusedPath(dir, asidePrefix, now)
	if err := os.Mkdir(to, 0o700); err != nil {
		return "", err
	}
	for _, name := range names {
		if err := os.Rename(filepath.Join(dir, name), filepath.Join(to, name)); err != nil {
			return to, err
		}
	}
	return to, errors.Join(logstore.SyncDir(to), logstore.SyncDir(dir))
}

// HasRestored reports whether dir holds a restored state.
func HasRestored(dir string) bool { return exists(filepath.Join(dir, restoredFile)) }

// ReadRestored returns the state that [Restore] wrote, or nil if there is none.
func ReadRestored(dir string) (*fsm.View, error) {
	if exists(filepath.Join(dir, restoringFile)) {
		return nil, fmt.Errorf("data directory %s: a restore was interrupted; run floe restore again", dir)
	}
	f, err := os.Open(filepath.Join(dir, restoredFile))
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
func DropRestored(dir string) error { return os.Remove(filepath.Join(dir, restoredFile)) }
