package server

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"time"

	"floe/cluster"
	"floe/cluster/atomicfile"
	"floe/cluster/datadir"
	"floe/fsm"
	"floe/transport/rmr/manager"
)

// findOriginal implements http.Config.FindOriginal.
func (n *Node) findOriginal(ctx context.Context, backup *fsm.View, addresses []string) string {
	search := cluster.Search{
		Caller: n.port.Client(), Node: n.cluster.ID(), ClusterID: backup.ClusterID, Addresses: addresses,
		AnyID: true, Except: n.cluster.Identity().ClusterID,
	}
	if evidence := search.Run(ctx); evidence != "" {
		return evidence
	}
	search.Addresses = manager.TableOrigins(ctx, backup, addresses)
	return search.Run(ctx)
}

// setAsideReplacedSpool keeps the backlogs of a state that floe restore has replaced. That command moves only a spool
// that is in the data directory.
func (n *Node) setAsideReplacedSpool(dir string) error {
	entries, _ := os.ReadDir(dir) // opening the spool reports any error
	if len(entries) == 0 || n.options.SpoolDir == "" || !cluster.HoldsRestored(n.options.DataDir) {
		return nil
	}
	aside := datadir.SpoolBeforeRestore.Path(dir, time.Now())
	if err := os.Rename(dir, aside); err != nil {
		return err
	}
	n.log.Warn("set aside the spool of the state that a restore has replaced", "dir", aside)
	return errors.Join(os.Mkdir(dir, 0o700), atomicfile.SyncDir(filepath.Dir(dir)))
}
