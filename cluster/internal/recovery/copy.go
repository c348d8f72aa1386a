package recovery

import (
	"errors"
	"time"

	"floe/cluster/datadir"
	"floe/cluster/helddir"
	"floe/cluster/logstore"
)

// CopyState copies a data directory in which Raft does not run to a new subdirectory, and returns that path. The copy
// is a data directory itself, without a spool, and gets its name once it is durable.
func CopyState(dir string, kind datadir.Aside, now time.Time) (string, error) {
	to := kind.Path(dir, now)
	tmp := to + ".tmp"
	if err := helddir.RemoveAll(tmp); err != nil { // left by an attempt that was interrupted in the same second
		return "", err
	}

	err := copyDir(dir, tmp, datadir.Copy.Takes)
	if err == nil {
		err = helddir.Rename(tmp, to)
	}
	if err != nil {
		return "", errors.Join(err, helddir.RemoveAll(tmp))
	}
	return to, logstore.SyncDir(dir)
}
