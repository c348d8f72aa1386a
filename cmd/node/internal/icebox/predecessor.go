package icebox

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"floe/cluster"
	"floe/cluster/datadir"
	"floe/cluster/logstore"
	"floe/cluster/wake"
	"floe/cmd/node/internal/icebox/iceimport"
	"floe/cmd/node/internal/server"
	"floe/fsm"
	iceconfig "floe/transport/ice/config"
	"floe/transport/wire"
)

// predecessor is a data directory that the service used before an edit, such as a new NodeId, gave it another. Its state
// is newer than IceStorm's database, so a new cluster takes that state over instead of importing the database.
// Nodes exchange it as JSON.
type predecessor struct {
	// Node is the node that has found the directory.
	Node string `json:"node"`
	Dir  string `json:"dir"`
	// Cluster includes the generation, because indexes cannot be compared across a recovery.
	Cluster string `json:"cluster"`
	Index   uint64 `json:"index"`
	// Database is the digest of the IceStorm database that the state has superseded.
	Database string `json:"database"`

	state *fsm.View // nil for the predecessor of another node
}

func (p predecessor) String() string {
	if p.Node == "" {
		return p.Dir
	}
	return p.Dir + " on " + p.Node
}

func errTwoStates(a, b any) error {
	return fmt.Errorf("%s and %s hold different states of this service, and floe cannot tell which is newer; "+
		"keep both, and rename the one that you do not want to serve", a, b)
}

// latestPredecessor returns the first of those with the most recent state. all must not be empty.
func latestPredecessor(all []predecessor) (predecessor, error) {
	for _, p := range all {
		if p.Cluster != all[0].Cluster {
			return predecessor{}, errTwoStates(all[0], p)
		}
	}
	return slices.MaxFunc(all, func(a, b predecessor) int { return cmp.Compare(a.Index, b.Index) }), nil
}

// defaultDataName matches the names that planData gives to data directories.
var defaultDataName = regexp.MustCompile(`^floe(-\d+)?$`)

func sameDir(a, b string) bool {
	first, _ := os.Stat(a) // a missing directory equals no other
	second, _ := os.Stat(b)
	return os.SameFile(first, second)
}

// otherDataDirs returns the directories other than the node's own in which the service has run.
func (l *Launch) otherDataDirs() (dirs []string, err error) {
	add := func(dir string) {
		known := slices.ContainsFunc(dirs, func(other string) bool { return sameDir(dir, other) })
		if holdsState(dir) && !known && !sameDir(dir, l.Config.DataDir) {
			dirs = append(dirs, dir)
		}
	}
	add(l.service.Database)
	for _, parent := range []string{l.service.Database, l.service.Database37, l.service.FreezeHome} {
		entries, _ := os.ReadDir(parent) // it need not exist
		for _, e := range entries {
			if defaultDataName.MatchString(e.Name()) {
				add(filepath.Join(parent, e.Name()))
			}
		}
	}
	successor, err := l.source().Successor()
	if successor != nil {
		add(successor.Dir)
	}
	return dirs, err
}

// hasPeers reports whether the node may get its state from other nodes.
func (l *Launch) hasPeers() bool { return l.service.Replica != nil || len(l.Config.Join) > 0 }

// findPredecessors returns the node's predecessors, or an error if it must not start beside them.
func (l *Launch) findPredecessors(ctx context.Context) (found []predecessor, err error) {
	if l.source() == nil {
		return nil, nil
	}
	dirs, err := l.otherDataDirs()
	if err != nil {
		return nil, err
	}
	for _, dir := range dirs {
		p, err := l.readPredecessor(ctx, dir)
		if err != nil {
			return nil, err
		}
		if p != nil {
			found = append(found, *p)
		}
	}
	if len(found) == 0 {
		return nil, nil
	}
	latest, err := latestPredecessor(found)
	if err != nil {
		return nil, err
	}
	cmp.Or(l.service.DatabaseFrom, l.service.From).Caution(iceconfig.Honoured,
		"the state in %s moves to %s, and IceStorm's database is not imported%s", latest, l.Config.DataDir, l.leftBehind(latest))
	l.warnOfRenumbering(latest.Dir)
	return found, l.Config.CheckInstance(latest.state.Graph.Instance())
}

// warnOfRenumbering warns a replica whose predecessor in dir had another NodeId.
func (l *Launch) warnOfRenumbering(dir string) {
	r := l.service.Replica
	name := filepath.Base(dir)
	number, numbered := strings.CutPrefix(name, "floe-")
	if r == nil || !numbered || !defaultDataName.MatchString(name) || number == fmt.Sprint(r.ID) {
		return
	}
	r.From[0].Caution(iceconfig.Honoured, "%s belongs to replica %s. If this replica had that number, set it back: "+
		"a leader needs a majority of the replicas under their old numbers, and gaps are fine", dir, number)
}

// leftBehind returns a warning if a single server takes over from one of several replicas.
func (l *Launch) leftBehind(p predecessor) string {
	if l.hasPeers() || len(p.state.Servers) < 2 {
		return ""
	}
	return "; the other replicas keep their queued events, and any change that they made after this one stopped"
}

// readPredecessor returns nil if dir holds nothing to take over.
func (l *Launch) readPredecessor(ctx context.Context, dir string) (*predecessor, error) {
	if cluster.HoldsRestored(dir) {
		if l.service.Replica != nil && cluster.HoldsRestored(l.Config.DataDir) { // replicas may share an LMDB.Path
			return nil, nil
		}
		return nil, fmt.Errorf("%s holds a restored backup, but this node's data directory is %s; restore into that, "+
			"and move the other away", dir, l.Config.DataDir)
	}
	identity, err := logstore.ReadIdentity(dir)
	if err != nil || identity.State != logstore.Member {
		return nil, err
	}
	own, _ := logstore.ReadIdentity(l.Config.DataDir) // a new node has none
	if own.ClusterID == identity.ClusterID {          // a copy of the node, or a replica with the same LMDB.Path
		if own.NodeID == identity.NodeID && own.CommitIndex < identity.CommitIndex {
			return nil, errTwoStates(l.Config.DataDir, dir)
		}
		return nil, nil
	}
	state, err := readStopped(ctx, dir)
	running := errors.As(err, new(*logstore.LockedError))
	switch {
	case running && l.hasPeers(): // it may be one of the peers
		return nil, nil
	case running:
		return nil, fmt.Errorf("this service is running with its state in %s; stop it before it starts with %s", dir, l.Config.DataDir)
	case !hasState(dir): // another replica has retired it meanwhile
		return nil, nil
	case err != nil:
		return nil, fmt.Errorf("%s may hold the latest state of this service, and cannot be read: %w; "+
			"rename it to go on without it", dir, err)
	}
	partlyImported := needsImport(state) && state.Graph.Serial() > 0
	unused := state.Graph.Serial() == 0 && state.UserChanges == 0
	if partlyImported || unused {
		return nil, nil
	}
	p := predecessor{Dir: dir, Cluster: identity.ClusterID, Index: state.Index, state: state}
	if l.hasOwnContent(p) {
		return nil, errTwoStates(l.Config.DataDir, dir)
	}
	p.Database, err = l.source().ReplacedBy(ctx, dir)
	if err != nil {
		return nil, err
	}
	if !l.hasPeers() {
		if err := checkOthersStopped(ctx, state, identity.NodeID); err != nil {
			return nil, fmt.Errorf("the state in %s may be outdated: %w", dir, err)
		}
	}
	if spools := server.SpoolsWithBacklogs(dir); len(spools) > 0 {
		return nil, fmt.Errorf("the state in %s cannot move to %s with the events that are queued in %s: run floe with its "+
			"former configuration until it has delivered them and floe failed list shows none, or rename that spool to go on without them",
			dir, l.Config.DataDir, strings.Join(spools, " and "))
	}
	return &p, nil
}

// checkOthersStopped returns an error if the cluster of a stopped node runs without that node.
func checkOthersStopped(ctx context.Context, state *fsm.View, node string) error {
	caller := wire.NewClient(wire.Options{})
	defer caller.Close()
	search := cluster.Search{Caller: caller, Node: "floe-command", ClusterID: state.ClusterID}
	for _, m := range state.Members {
		if m.ID != node {
			search.Addresses = append(search.Addresses, m.Address("peer"))
		}
	}
	if evidence := search.Run(ctx); evidence != "" {
		return fmt.Errorf("%s; let this replica catch up with its former configuration, and then stop all replicas", evidence)
	}
	return nil
}

// hasOwnContent reports whether the node's directory holds a state that does not continue that of p.
func (l *Launch) hasOwnContent(p predecessor) bool {
	dir := l.Config.DataDir
	if record, _ := iceimport.ReadRecord(dir); record != nil && record.Used && hasState(dir) {
		return true
	}
	own, err := cluster.ReadState(dir) // a new node has none, and the start reports any other error
	return err == nil && !needsImport(own) && !hasInherited(own, p)
}

// whenUnlocked calls use again while dir is locked only briefly: replicas that share an LMDB.Path work on the same
// predecessor at the same time.
func whenUnlocked(ctx context.Context, dir string, use func() error) error {
	ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	for {
		err := use()
		node, _ := readAddress(dir)
		if !errors.As(err, new(*logstore.LockedError)) || node != nil || !wake.After(ctx, 50*time.Millisecond) {
			return err
		}
	}
}

func readStopped(ctx context.Context, dir string) (state *fsm.View, err error) {
	err = whenUnlocked(ctx, dir, func() (err error) {
		state, err = cluster.ReadState(dir)
		return err
	})
	return state, err
}

// retire moves the files of a data directory into a subdirectory, so that a later edit that leads back to it finds no old
// state there. The directory itself may be a mount point.
func retire(dir string) (err error) {
	lock, err := logstore.Lock(dir)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, lock.Release()) }()
	entries, err := os.ReadDir(dir)
	if err != nil || !hasState(dir) {
		return err
	}
	names := []string{datadir.Identity} // first, because it makes the directory count as a state
	for _, e := range entries {
		holdsOtherState := hasState(filepath.Join(dir, e.Name()))
		if datadir.Retire.Takes(e.Name()) && e.Name() != datadir.Identity && !holdsOtherState {
			names = append(names, e.Name())
		}
	}
	_, err = datadir.Move(dir, datadir.Superseded.Path(dir, time.Now()), names...)
	return err
}

// checkNotSuperseded returns an error if floe has served in place of the database, which must then not be imported again.
func (l *Launch) checkNotSuperseded() error {
	dirs, err := l.otherDataDirs()
	if err != nil {
		return err
	}
	if err := l.source().CheckNotSuperseded(dirs); err != nil {
		return err
	}
	return l.source().CheckNeighbours(l.Config.DataDir)
}
