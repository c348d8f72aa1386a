package icebox

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"floe/cluster"
	"floe/cluster/wake"
	"floe/cmd/node/internal/icebox/iceimport"
	"floe/fsm"
)

// inheritedFrom is the From field of the change with which a cluster inherits the state of a predecessor. Released
// data directories have no other record of that, so this text is a stored format.
const inheritedFrom = "state of cluster %s at index %d"

// origin is what a new cluster starts with: the state of a predecessor, or else a database.
type origin struct {
	predecessor *predecessor
	database    iceimport.Summary
}

// chooseOrigin decides by the reports of all nodes.
func chooseOrigin(reports []databaseReport) (origin, error) {
	var all []predecessor
	for _, r := range reports {
		all = append(all, r.Predecessors...)
	}
	if len(all) == 0 {
		return chooseDatabase(reports)
	}
	latest, err := latestPredecessor(all)
	if err != nil {
		return origin{}, err
	}
	for _, r := range reports {
		superseded := slices.ContainsFunc(all, func(p predecessor) bool { return p.Database == r.Summary.Digest })
		if r.Summary.Topics > 0 && !superseded && r.Superseded == "" {
			return origin{}, errTwoStates(latest, "data.mdb on "+r.Summary.Name)
		}
	}
	return origin{predecessor: &latest}, nil
}

func chooseDatabase(reports []databaseReport) (origin, error) {
	latest, err := iceimport.Latest(summaries(reports))
	if err != nil {
		return origin{}, fmt.Errorf("%w; keep data.mdb only in the LMDB.Path of the replica that is right, "+
			"rename it on the others, and start all again", err)
	}
	for _, r := range reports {
		if r.Superseded != "" && r.Summary.Digest == latest.Digest {
			return origin{}, fmt.Errorf("node %s: %s", r.Summary.Name, r.Superseded)
		}
	}
	return origin{database: latest}, nil
}

func summaries(reports []databaseReport) (all []iceimport.Summary) {
	for _, r := range reports {
		all = append(all, r.Summary)
	}
	return all
}

// inherit gives the cluster the state of one of this node's predecessors, with its tokens and grants.
func (i *importer) inherit(ctx context.Context, p *predecessor) error {
	var content bytes.Buffer
	if err := p.state.WriteBackup(&content); err != nil {
		return err
	}
	for ctx.Err() == nil && needsImport(i.Cluster.View()) {
		err := i.proposeState(ctx, p, content.Bytes())
		if err == nil {
			return nil
		}
		// An earlier attempt with an unknown outcome may have succeeded.
		if now, readErr := i.Cluster.Read(ctx); readErr == nil && needsImport(now) && errors.As(err, new(*fsm.Refusal)) {
			return fmt.Errorf("take over the state in %s: %w", p.Dir, err)
		}
		i.Log.Warn("cannot take over the state yet", "from", p.Dir, "error", err)
		wake.After(ctx, time.Second)
	}
	return nil
}

func (i *importer) proposeState(ctx context.Context, p *predecessor, content []byte) error {
	const partSize = 256 << 10
	from := fmt.Sprintf(inheritedFrom, p.Cluster, p.Index)
	commit := fsm.CommitRestore{Restore: rand.Uint64(), Access: true, Copy: p.state.Distribution.Copy}
	for part := range slices.Chunk(content, partSize) {
		if _, err := i.Propose(ctx, fsm.StageRestore{Restore: commit.Restore, Part: commit.Parts, Data: part}, from); err != nil {
			return err
		}
		commit.Parts++
	}
	_, err := i.Propose(ctx, commit, from)
	return err
}

// hasInherited reports whether a cluster began with the state of p, or with a later state of the same cluster.
func hasInherited(v *fsm.View, p predecessor) bool {
	changes, _ := v.History.After(v.History.Floor())
	return slices.ContainsFunc(changes, func(c *fsm.Change) bool {
		var taken predecessor
		_, err := fmt.Sscanf(c.From, inheritedFrom, &taken.Cluster, &taken.Index)
		return err == nil && c.Kind == fsm.KindCommitRestore && taken.Cluster == p.Cluster && taken.Index >= p.Index
	})
}

// retirePredecessors returns an error if the cluster has a state that does not continue those of the predecessors.
func (i *importer) retirePredecessors(ctx context.Context) error {
	for _, p := range i.predecessors {
		if p.Cluster == i.Cluster.Identity().ClusterID { // the node has joined that cluster
			continue
		}
		if !hasInherited(i.Cluster.View(), p) {
			return errTwoStates(p.Dir, i.launch.Config.DataDir+", like the data directory of any other replica,")
		}
		if err := whenUnlocked(ctx, p.Dir, func() error { return retire(p.Dir) }); err != nil {
			return fmt.Errorf("set the superseded files in %s aside: %w", p.Dir, err)
		}
		i.Log.Info("took over the state of the former data directory, and set its files aside", "from", p.Dir)
	}
	return nil
}

// explainRefusal replaces the advice to a replica whose id is taken, if following it would serve another state than that
// of its predecessor.
func (i *importer) explainRefusal(err error) error {
	if len(i.predecessors) == 0 || !errors.As(err, new(*cluster.DuplicateID)) {
		return err
	}
	return fmt.Errorf("the other replicas already form a cluster with this node's id: %w",
		errTwoStates(i.predecessors[0].Dir, "their data directories"))
}
