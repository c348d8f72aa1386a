package server

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"al.essio.dev/pkg/shellescape"

	"floe/cluster/datadir"
	"floe/cluster/logstore"
	"floe/transport/delivery"
)

// spoolBeforeJoin is a copy of the spool of a former member that has joined a recovered cluster, or another one. That
// cluster may lack the subscribers for which the events wait.
type spoolBeforeJoin struct {
	dir       string
	discarded uint64 // the hub's count before the join
}

// joinKeepingSpool calls join. If that takes a former member with durable events into another cluster, a copy of them stays.
func (n *Node) joinKeepingSpool(join func() error) error {
	before := n.cluster.Identity()
	if events, _ := n.hub.DurableBacklog(); events == 0 || before.State == logstore.Member {
		return join()
	}
	kept := &spoolBeforeJoin{
		dir:       datadir.SpoolBeforeJoin.Path(n.spool, time.Now()),
		discarded: n.hub.Total().Dropped[delivery.Removed],
	}
	if err := linkFiles(n.spool, kept.dir); err != nil {
		return errors.Join(fmt.Errorf("keep the queued durable events: %w; nothing was changed", err), os.RemoveAll(kept.dir))
	}
	err := join()
	if n.cluster.Identity().ClusterID == before.ClusterID {
		_ = os.RemoveAll(kept.dir) // a leftover only takes space
		return err
	}
	n.log.Warn("kept a copy of the queued durable events; floe salvage reads it", "dir", kept.dir)
	n.spoolBeforeJoin.Store(kept)
	return err
}

// linkFiles creates the directory to, with a hard link to each file in from.
func linkFiles(from, to string) error {
	entries, err := os.ReadDir(from)
	if err != nil {
		return err
	}
	if err := os.Mkdir(to, 0o700); err != nil {
		return err
	}
	for _, e := range entries {
		if !e.Type().IsRegular() {
			continue
		}
		err := os.Link(filepath.Join(from, e.Name()), filepath.Join(to, e.Name()))
		if err != nil && !errors.Is(err, fs.ErrNotExist) { // a segment goes once it is delivered
			return err
		}
	}
	return errors.Join(logstore.SyncDir(to), logstore.SyncDir(from))
}

// spoolWithLostEvents returns the copy of the spool if the join has cost events, or else "".
func (n *Node) spoolWithLostEvents() string {
	kept := n.spoolBeforeJoin.Load()
	if kept == nil || n.hub.Total().Dropped[delivery.Removed] == kept.discarded || !holdsBacklogs(kept.dir) {
		return ""
	}
	return kept.dir
}

func (n *Node) joinProblems() []string {
	dir := n.spoolWithLostEvents()
	if dir == "" {
		return nil
	}
	return []string{fmt.Sprintf("this node has joined a cluster that lacks subscribers or links for which it had events; "+
		"floe salvage %s extracts the durable ones; then delete that directory", shellescape.Quote(dir))}
}
