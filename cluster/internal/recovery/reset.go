package recovery

import (
	"time"

	"floe/cluster/datadir"
	"floe/cluster/logstore"
)

// Reset copies the state of a locked directory aside, and leaves a new node with the same id. It returns the path of
// the copy.
func Reset(dir string, now time.Time) (saved string, err error) {
	id, err := logstore.ReadIdentity(dir)
	if err != nil {
		return "", err
	}
	saved, err = CopyState(dir, datadir.BeforeJoin, now)
	if err != nil {
		return "", err
	}
	// A joining node may start with or without Raft data. After a crash in the next steps it has its old incarnation, so
	// the other nodes prove it outdated again.
	joining := logstore.Identity{ClusterID: id.ClusterID, NodeID: id.NodeID, Incarnation: id.Incarnation, State: logstore.Joining}
	if err := logstore.WriteIdentity(dir, joining); err != nil {
		return saved, err
	}
	if err := logstore.Wipe(dir); err != nil {
		return saved, err
	}
	if err := logstore.SyncDir(dir); err != nil {
		return saved, err
	}
	return saved, logstore.WriteIdentity(dir, logstore.Identity{NodeID: id.NodeID, Incarnation: "0", State: logstore.New})
}
