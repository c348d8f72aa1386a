package recovery

import (
	"errors"
	"os"
	"strings"
	"time"

	"floe/cluster/logstore"
)

// backupPrefix starts the name of every subdirectory that holds an earlier state.
const backupPrefix = "backup-before-"

// CopyState copies a data directory in which Raft does not run to its subdirectory backup-before-COMMAND-TIME, and
// returns that path. The copy is a data directory itself, and gets its name once it is durable. It omits the event
// spool, which stays in use, so that a copy could deliver events twice.
func CopyState(dir, command string, now time.Time) (string, error) {
	to := unusedPath(dir, backupPrefix+command+"-", now)
	tmp := to + ".tmp"
	err := copyDir(dir, tmp, func(entry string) bool {
		ofSpool := entry == "spool" || entry == "durable-spool"
		return ofSpool || entry == "lock" || entry == "lost+found" || strings.HasPrefix(entry, backupPrefix)
	})
	if err == nil {
		err = os.Rename(tmp, to)
	}
	if err != nil {
		return "", errors.Join(err, os.RemoveAll(tmp))
	}
	return to, logstore.SyncDir(dir)
}
