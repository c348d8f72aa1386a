package cluster

import (
	"context"
	"errors"
	"io/fs"
	"path/filepath"
	"slices"

	"github.com/hashicorp/go-hclog"

	"floe/cluster/internal/discovery"
	"floe/cluster/internal/raftnet"
	"floe/cluster/internal/rpc"
	"floe/cluster/internal/survivor"
	"floe/cluster/logstore"
	"floe/cluster/wake"
)

// loadSurvivor reads the record of the node's last recovery. Only a node that is yet to join depends on it.
func (n *Node) loadSurvivor() error {
	record, err := survivor.Read(n.cfg.DataDir, n.life.Cluster())
	if err != nil {
		if n.Identity().State == logstore.Joining {
			return err
		}
		n.log.Warn("the record of the last recovery is lost", "error", err)
	}
	n.survivor = survivor.NewTracker(n.cfg.DataDir, n.ID(), record, n.log)
	return nil
}

// unsettled returns the record of the recovery that has emptied this node, until the node may join. Otherwise it returns nil.
func (n *Node) unsettled() *survivor.Record {
	id := n.Identity()
	if r := n.survivor.Record(id.ClusterID); r != nil && !r.Settled && id.State == logstore.Joining {
		return r
	}
	return nil
}

// compareSurvivors sends hellos until the node has settled, and fails if it was ahead of the first survivor. Raft does not
// run meanwhile, so the node gets neither the older state nor a vote.
func (n *Node) compareSurvivors(ctx context.Context) error {
	defer n.problems.Set("join", "")
	backoff := wake.Backoff{Min: discovery.MinInterval, Max: discovery.MaxInterval / 4}
	for r := n.unsettled(); r != nil; r = n.unsettled() {
		targets := slices.Clone(n.cfg.Join)
		for _, m := range r.Members {
			targets = append(targets, m.Address)
		}
		n.peers.Probe(ctx, n.peers.SearchTargets(targets), discovery.Hello.CanAdmit)
		if err := n.survivor.Refusal(r.Cluster); err != nil || n.unsettled() == nil {
			return err
		}

		n.problems.SetAt(hclog.Info, "join", n.survivor.Wait(r))
		if !wake.After(ctx, backoff.Next()) {
			break
		}
	}
	return nil
}

// survivorProblem describes a survivor that was ahead of this node at the recovery, or returns "".
func (n *Node) survivorProblem() string {
	return n.survivor.Problem(n.life.Cluster(), func(id string) bool { return raftnet.Applied(n.state.View()).Has(id) })
}

// Discarded describes what [DiscardNewer] gives up.
type Discarded struct {
	// Node is the node's id, and First the id of the survivor whose state the recovery has kept.
	Node  string `json:"node"`
	First string `json:"first"`
	// Last and Term identify the last entry of the node's log before the recovery.
	Last uint64 `json:"last_index"`
	Term uint64 `json:"term"`
	// Saved is the directory to which the recovery has copied that log.
	Saved string `json:"saved"`
}

// DiscardNewer lets a stopped survivor join its recovered cluster, even if it was ahead of the first survivor. It changes
// nothing unless confirm returns nil.
//
// Errors: *logstore.LockedError while the node runs, *[Refused], *[DamagedData], and that of confirm.
func DiscardNewer(dir string, confirm func(Discarded) error) (d Discarded, err error) {
	id, err := logstore.ReadIdentity(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return d, refused(rpc.CodeInvalid, "%s holds no node data", dir)
	}
	if err != nil {
		return d, explainCorrupt(dir, err)
	}
	lock, err := logstore.Lock(dir)
	if err != nil {
		return d, err
	}
	defer func() { err = errors.Join(err, lock.Release()) }()

	r, err := survivor.Read(dir, id.ClusterID)
	if err != nil {
		return d, explainCorrupt(dir, err)
	}
	if r == nil || r.Members[0].ID == id.NodeID {
		return d, refused(rpc.CodeInvalid, "no recovery has emptied node %s, so it has nothing to discard; "+
			"run this on the survivor that refuses to start", id.NodeID)
	}

	d = Discarded{Node: id.NodeID, First: r.Members[0].ID, Last: r.Last.Index, Term: r.Last.Term, Saved: filepath.Join(dir, r.Saved)}
	if err := confirm(d); err != nil {
		return d, err
	}
	r.Settled = true
	return d, r.Write(dir)
}
