package cluster

import (
	"errors"
	"io/fs"
	"slices"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"floe/cluster/datadir"
	"floe/cluster/internal/advice"
	"floe/cluster/internal/recovery"
	"floe/cluster/internal/rpc"
	"floe/cluster/logstore"
	"floe/fsm"
)

// ReadState returns the state in the data directory of a stopped node, with its complete log applied. After a [Restore]
// it returns the restored state, which has no cluster id yet.
//
// Errors: *logstore.LockedError while the node runs, *[Refused] if there is no state, and others of logstore.
func ReadState(dir string) (*fsm.View, error) {
	noState := refused(rpc.CodeInvalid, "%s holds no node data", dir)
	if len(recovery.StateFiles(dir)) == 0 {
		return nil, noState
	}
	lock, err := logstore.Lock(dir)
	if err != nil {
		return nil, err
	}
	state, err := readState(dir)
	if state == nil && err == nil {
		err = noState
	}
	return state, errors.Join(err, lock.Release())
}

// readState reads a locked directory. It returns nil if that has no state.
func readState(dir string) (*fsm.View, error) {
	if restored, err := recovery.ReadRestored(dir); restored != nil || err != nil {
		return restored, err
	}
	id, err := logstore.ReadIdentity(dir)
	if errors.Is(err, fs.ErrNotExist) || id.State == logstore.New {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	data, err := recovery.Read(dir, id, hclog.NewNullLogger())
	if err != nil || data.State.View().ClusterID == "" {
		return nil, err
	}
	return data.State.View(), nil
}

// Restore puts a backup into the data directory of a stopped node. It holds the directory's lock until Close.
type Restore struct {
	// Files lists the entries of the directory that Install sets aside.
	Files []string
	// Replaced is the state in those files, or nil. Unreadable is set if they could not be read.
	Replaced   *fsm.View
	Unreadable error

	dir  string
	lock *logstore.DirLock
}

// OpenRestore locks and reads a data directory, creating it if necessary. The caller must call Close.
//
// Errors: *logstore.LockedError while the node runs, and others of logstore.
func OpenRestore(dir string) (*Restore, error) {
	if err := logstore.CheckDir(dir); err != nil {
		return nil, err
	}
	lock, err := logstore.Lock(dir)
	if err != nil {
		return nil, err
	}
	if err := recovery.CheckMovable(dir); err != nil {
		return nil, errors.Join(err, lock.Release())
	}
	r := &Restore{Files: recovery.StateFiles(dir), dir: dir, lock: lock}
	r.Replaced, r.Unreadable = recovery.ReadInterrupted(dir)
	if r.Replaced == nil {
		r.Replaced, r.Unreadable = readState(dir)
	}
	return r, nil
}

// KeepGossipKeys leaves the node its keyring. Without it, the node returns to the key of its settings, which may have been removed.
func (r *Restore) KeepGossipKeys() {
	r.Files = slices.DeleteFunc(r.Files, func(name string) bool { return name == datadir.GossipKeys })
}

// Install stores a result of [fsm.View.Restored], and returns the directory to which it has moved Files. The node then
// starts as a new one, with any id. It bootstraps a cluster with that state, or joins one that was bootstrapped from the
// same backup. If Install is interrupted, the node refuses to start until it has been run again.
func (r *Restore) Install(state *fsm.View, now time.Time) (saved string, err error) {
	return recovery.Restore(r.dir, r.Files, state, now)
}

// Close releases the data directory.
func (r *Restore) Close() error { return r.lock.Release() }

// HoldsRestored reports whether a data directory has a restored state with which its node has not entered a cluster yet.
func HoldsRestored(dir string) bool { return recovery.HasRestored(dir) }

// unnamedBackup stands for a backup that was restored into running nodes, whose state does not record which one it was.
const unnamedBackup = "a backup"

// fromBackup returns the value of discovery.Hello.Backup.
func (n *Node) fromBackup() string {
	if restored := n.restored.Load(); restored != nil {
		return restored.FromBackup
	}

	view := n.state.View()
	if view.FromBackup == "" && view.WasRestored() {
		return unnamedBackup
	}
	return view.FromBackup
}

// installRestored makes the restored state the first snapshot of the cluster that this node is about to bootstrap.
func (n *Node) installRestored(init fsm.Init) error {
	const term = 1                   // as in Raft's own bootstrap
	if err := n.wipe(); err != nil { // an earlier attempt may have left a snapshot
		return err
	}
	restored, disk := n.restored.Load(), n.dir.Disk()
	servers := raft.Configuration{Servers: []raft.Server{{ID: raft.ServerID(n.ID()), Address: raft.ServerAddress(n.ID())}}}
	sink, err := disk.Snaps.Create(raft.SnapshotVersionMax, restored.Index, term, servers, 1, nil)
	if err != nil {
		return err
	}
	first := n.memberRecord()
	first.Incarnation = 1 // see lifecycle.Machine.Bootstrap
	if err := restored.Bootstrapped(init, first).Persist(sink); err != nil {
		return err
	}
	if _, err := disk.Restore(n.state); err != nil {
		return err
	}
	n.marks.SetCurrent(n.state.View())
	return nil
}

// dropRestored forgets the restored state, if there is one. The node must have entered a cluster.
func (n *Node) dropRestored() error {
	if n.restored.Swap(nil) == nil {
		return nil
	}
	return recovery.DropRestored(n.cfg.DataDir)
}

// restoreProblems reports a restored node that is alone, although the backup's cluster had several. Nodes without a join
// list each bootstrap a cluster of their own.
func (n *Node) restoreProblems() []string {
	v := n.state.View()
	alone := v.Restoration.AwaitsPeers && v.ExpectedVoters == 0
	if !alone || v.Distribution.Copy || !v.Replaceable(v.FromBackup) {
		return nil
	}
	return []string{"this restored node is alone, but the backup's cluster had several nodes; start the others, and connect " +
		"all to one of them with floe join. If it is meant to run alone, its first change ends this report. If the old cluster " +
		"still runs, run floe remove for this node there, and start it on an empty data directory " + advice.WithJoin}
}
