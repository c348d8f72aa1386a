package server

import (
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"floe/cluster"
	"floe/cluster/datadir"
)

// OutdatedReplicaError stops a replica whose directory the others have proved outdated or replaced, if no other process
// responds as its member. After [Node.SetStateAside], a new node can join from the same directory.
type OutdatedReplicaError struct{ error }

// Unwrap returns the error of the cluster.
func (e OutdatedReplicaError) Unwrap() error { return e.error }

func (e OutdatedReplicaError) olderCopy() bool { return errors.As(e.error, new(*cluster.OlderData)) }

func (n *Node) runCluster(ctx context.Context) error {
	return n.markOutdated(ctx, n.cluster.Run(ctx))
}

// markOutdated wraps the error of the cluster in an OutdatedReplicaError, if the state may be set aside.
func (n *Node) markOutdated(ctx context.Context, err error) error {
	outdated := OutdatedReplicaError{err}
	proved := outdated.olderCopy() || errors.Is(err, cluster.ErrReplaced)
	if !proved || n.options.IceService.Replica == nil {
		return err
	}
	n.standing.advance(stageStarting, stageAborted) // the check below takes time, in which the old state must not serve
	if n.cluster.IDInUse(ctx) {
		return fmt.Errorf("data directory %s is outdated, and node %s is running elsewhere; nothing was changed: "+
			"only one replica may have this NodeId", n.options.DataDir, n.cluster.ID())
	}
	return outdated
}

// SetStateAside empties the state of a node whose Run has returned cause. A replaced directory keeps its queued events,
// because no other directory had them. The events in an older copy may have been delivered since.
func (n *Node) SetStateAside(cause OutdatedReplicaError) error {
	o := n.options
	reason := "a later start has replaced this directory"
	if cause.olderCopy() {
		reason = "this directory is an older copy"
		// The spool goes first, because a new node would deliver it.
		if err := n.setSpoolAside(); err != nil {
			return fmt.Errorf("set aside the spool of the older copy in %s: %w", o.DataDir, err)
		}
	}
	saved, err := cluster.SetStateAside(o.DataDir)
	if err != nil {
		return fmt.Errorf("set aside the outdated state in %s: %w", o.DataDir, err)
	}
	n.log.Warn("set this replica's state aside to join again", "why", reason, "dir", saved)
	return nil
}

// setSpoolAside moves the spool's files to a subdirectory, which the status lists as a problem until it is gone.
func (n *Node) setSpoolAside() error {
	if !holdsBacklogs(n.spool) {
		return nil
	}
	entries, err := os.ReadDir(n.spool)
	if err != nil {
		return err
	}
	var files []string
	for _, e := range entries { // in the order of their names, so the manifest follows the events
		if !e.IsDir() {
			files = append(files, e.Name())
		}
	}
	_, err = datadir.Move(n.spool, datadir.SpoolUnusable.Path(n.spool, time.Now()), files...)
	return err
}
