package server

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"floe/cluster/datadir"
	"floe/cluster/helddir"
	"floe/cluster/wake"
)

// heldDirInterval is how soon an idle node notices that a volume was mounted over one of its directories.
const heldDirInterval = time.Second

// heldDirs are the data directory and the spool, which the node holds from before it reads them until it has stopped.
type heldDirs struct {
	data     *helddir.Dir
	releases []func()
}

func (n *Node) holdDataDir() error {
	n.held.data = n.held.hold(helddir.Config{
		Path: n.options.DataDir, IsNodeEntry: datadir.HoldsData, OnReplaced: n.exitOnReplacedDir,
	})
	return nil
}

// holdSpool holds the spool's own directory. Its parent may be unreadable, and other nodes may share it.
func (n *Node) holdSpool(dir string) {
	n.held.hold(helddir.Config{Path: dir, IsNodeEntry: isSpoolEntry, OnReplaced: n.exitOnReplacedDir})
}

func isSpoolEntry(name string) bool {
	return name == manifestEntry || name == failedEntry || filepath.Ext(name) == ".events"
}

// hold gives each directory a goroutine of its own, and does not wait for it, because a check can hang with its disk.
func (h *heldDirs) hold(config helddir.Config) *helddir.Dir {
	dir := helddir.Hold(config)
	ctx, cancel := context.WithCancel(context.Background())
	go func() {
		for wake.After(ctx, heldDirInterval) {
			_ = helddir.Check(config.Path) // OnReplaced acts, and the next write reports any other error
		}
	}()
	h.releases = append(h.releases, cancel, dir.Release)
	return dir
}

func (h *heldDirs) release() {
	for _, release := range h.releases {
		release()
	}
}

// exitOnReplacedDir ends the process without an orderly stop, which would write the node's identity and backlogs over
// those of the volume. A service manager then starts the node on its real data.
func (n *Node) exitOnReplacedDir(err *helddir.ReplacedError) {
	n.log.Error("exiting at once, because a volume was mounted over a directory in use, or a link was repointed", "error", err,
		"remedy", "start the node again to use those files. The changes and events that it has accepted since its start "+
			"stay in the directory that is now hidden; floe salvage extracts the events")
	os.Exit(1)
}

// dataDirProblems reports a data directory that was deleted, or hidden by an empty one. Raft keeps writing to its open
// log, which the next start does not find.
func (n *Node) dataDirProblems() []string {
	if !n.held.data.Hidden() {
		return nil
	}
	return []string{fmt.Sprintf("the data directory %s was moved, deleted or replaced, so a start at that path will not find this node's state; "+
		"unmount what hides it, or run floe backup before you stop the node", n.options.DataDir)}
}
