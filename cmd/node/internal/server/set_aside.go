package server

import (
	"context"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"

	"floe/cluster/datadir"
	"floe/cluster/wake"
)

// findSetAside records the directories that were set aside from the node's data directory and from all its spools.
func (n *Node) findSetAside() {
	data := n.options.DataDir
	recorded, _ := recordedSpools(data) // openBudget has logged any error
	others := slices.DeleteFunc(append(recorded, filepath.Join(data, datadir.Spool)), func(dir string) bool {
		return sameDir(dir, n.spool)
	})
	found := datadir.FindAside(append(others, data, n.spool)...)
	n.setAside.Store(&found)
}

// watchSetAside searches again after each change of the standing, because a running node sets files aside when it
// joins. The status does not search, because it must respond while the disk hangs.
func (n *Node) watchSetAside(ctx context.Context) error {
	for ctx.Err() == nil {
		changed := n.standing.Changed()
		n.findSetAside()
		wake.On(ctx, changed)
	}
	return nil
}

// setAsideWarnings names each directory that was set aside and still exists, unless a problem names it.
func (n *Node) setAsideWarnings() (warnings []string) {
	found := *n.setAside.Load()
	for _, dir := range slices.Sorted(maps.Keys(found)) {
		namedByHub := found[dir] == datadir.SpoolUnusable && filepath.Dir(dir) == n.spool
		if namedByHub {
			continue
		}
		if _, err := os.Stat(dir); err != nil {
			continue
		}
		events := "floe salvage looks for durable events there"
		if _, err := os.Stat(filepath.Join(dir, datadir.Spool)); os.IsNotExist(err) && found[dir] == datadir.BeforeJoin {
			events = "they include no events, which this node keeps in " + n.spool
		}
		warnings = append(warnings, fmt.Sprintf("files are set aside in %s; %s; delete the set-aside directory once you no longer need it", dir, events))
	}
	return warnings
}
