package cluster

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"time"

	"floe/cluster/internal/peers"
	"floe/cluster/logstore"
	"floe/cluster/wake"
)

// An older copy of a node's whole data directory looks like any other. Only
// the others can tell: each node notes what it knows for certain of each
// other one, and answers a hello with it. A node that is less than what
// somebody saw has forgotten votes or acknowledged entries. See DESIGN.md.

// witnessEvery is how often what was noted is written, where it changed.
const witnessEvery = 10 * time.Second

// loadWitness reads what was noted before the start. A damaged record is left
// out: it protects the others, who have others.
func (n *Node) loadWitness() {
	n.witness = peers.NewWitness(nil)
	stored, err := logstore.ReadWitness(n.cfg.DataDir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		n.log.Warn("the record of other nodes' progress is lost and will be rebuilt", "error", err)
	}
	if err == nil && stored.ClusterID == n.clusterID() {
		n.witness = peers.NewWitness(stored.Nodes)
	}
}

// keepWitness writes what was noted, now and then.
func (h *half) keepWitness(ctx context.Context) {
	for wake.After(ctx, witnessEvery) {
		h.n.writeWitness()
	}
}

func (n *Node) writeWitness() {
	nodes, dirty := n.witness.Take()
	if !dirty || n.clusterID() == "" || n.diskErr() != nil || n.space.Full.Load() {
		return
	}
	if err := logstore.WriteWitness(n.cfg.DataDir, logstore.Witness{ClusterID: n.clusterID(), Nodes: nodes}); err != nil {
		n.log.Warn("cannot store the record of other nodes' progress", "error", err)
	}
}

// testify takes in a hello of a node of our cluster: what it says of itself,
// and what it has seen of us.
func (n *Node) testify(from nodeInfo) {
	if from.State == logstore.Member || from.State == logstore.Joining {
		n.witness.Note(from.ID, logstore.Sight{Incarnation: from.Incarnation, Index: from.Applied, VoteTerm: from.VoteTerm})
	}
	id := n.Identity()
	if from.Seen == nil || from.Seen.Incarnation != incarnationOf(id) || id.State != logstore.Member && id.State != logstore.Joining {
		return
	}
	if h := n.half.Load(); h != nil && from.Seen.Index <= h.raft.LastIndex() && from.Seen.VoteTerm <= id.VoteTerm {
		return
	}
	// Ours is looked at after it was seen: it can only have grown.
	reach, err := n.reach()
	vote := n.Identity().VoteTerm
	if err == nil && (from.Seen.Index > reach || from.Seen.VoteTerm > vote) {
		n.end(&OlderData{ID: n.id, Dir: n.cfg.DataDir, Witness: from.ID, Seen: *from.Seen, Index: reach, VoteTerm: vote})
	}
}

// reach is how far log and snapshots on the disk go: Raft may be just
// starting, or have stopped.
func (n *Node) reach() (uint64, error) {
	d := n.openedDisk()
	if d == nil {
		return 0, errors.New("closed")
	}
	last, err := d.Store.LastIndex()
	return max(last, d.Snaps.Newest()), err
}

// mayVote says why this node does not vote yet, nil where it does.
func (n *Node) mayVote() error {
	if n.vouched.Load() {
		return nil
	}
	return fmt.Errorf("node %s has started and does not vote until other nodes confirm that its data is current", n.id)
}

// Bounds of the pauses before a node that nobody vouched for asks again.
const (
	vouchSoon  = 100 * time.Millisecond
	vouchLater = time.Second
)

// vouch asks the others until enough have answered. Who answers and does not
// contradict has vouched.
func (h *half) vouch(ctx context.Context) {
	for wait := vouchSoon; !h.n.vouched.Load() && ctx.Err() == nil; wait = min(2*wait, vouchLater) {
		changed := h.n.Changed()
		h.n.askVouchers(ctx)
		if !h.n.vouched.Load() {
			wake.After(ctx, wait, changed)
		}
	}
}

// askVouchers asks the other voters. Enough have to answer that with this node
// they are a majority, so that its vote would count for something.
func (n *Node) askVouchers(ctx context.Context) {
	ids := except(n.voters(), n.id)
	need := (len(ids) + 1) / 2
	if len(ids) == 0 && !n.standsAlone() || n.predatesJoin() {
		return // knows nobody yet; its first entries tell
	}
	answered := len(n.askAround(ctx, ids))
	if answered < need || len(n.fatal) > 0 || ctx.Err() != nil {
		return
	}
	if !n.vouched.Swap(true) && need > 0 {
		n.log.Debug("other nodes confirmed that the data directory is current", "answered", answered)
	}
}

// standsAlone tells whether the node is the only one of its cluster.
func (n *Node) standsAlone() bool {
	return n.Identity().PromisedTo == founding || slices.Equal(n.voters(), []string{n.id})
}

// OlderData says that a node's data directory is an older copy: others have
// seen the node have more.
type OlderData struct {
	// ID is the node, Dir its data directory.
	ID, Dir string
	// Witness is the node that knows better, Seen what it knows.
	Witness string
	Seen    logstore.Sight
	// Index and VoteTerm are what there is in the directory.
	Index, VoteTerm uint64
}

// Error names node, path and remedy.
func (e *OlderData) Error() string {
	what := fmt.Sprintf("its log ends at index %d, but node %s knows that it had index %d", e.Index, e.Witness, e.Seen.Index)
	if e.Seen.Index <= e.Index {
		what = fmt.Sprintf("it knows of no vote after term %d, but node %s knows that it voted in term %d", e.VoteTerm, e.Witness, e.Seen.VoteTerm)
	}
	return fmt.Sprintf("node %q, data directory %s: is an older copy: %s; run `floe remove %s --force` on the other nodes, then start it with an empty directory and --join",
		e.ID, e.Dir, what, e.ID)
}
