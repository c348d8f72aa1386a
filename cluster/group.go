package cluster

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"floe/fsm"
)

// A recovery makes a new group of a cluster. Between nodes the group goes by
// the cluster's id with a mark behind it: "UUID#1-9f3c2a10" after the first
// recovery. The identity has it in the place of the cluster id, so whatever
// keeps clusters apart keeps apart the groups before and after, too. The state
// and whoever is no node know the id alone.

// recoveredVersion is what a program must support to be in a group that was
// recovered.
const recoveredVersion = 3

// clusterOf returns the id of the cluster that a group is of.
func clusterOf(group string) string {
	id, _, _ := strings.Cut(group, "#")
	return id
}

// generation returns how often a group's cluster was recovered.
func generation(group string) uint64 {
	_, mark, _ := strings.Cut(group, "#")
	number, _, _ := strings.Cut(mark, "-")
	n, _ := strconv.ParseUint(number, 10, 32) // 0 where there is none
	return n
}

// recoveredFrom tells whether a group came from ours by a recovery.
func recoveredFrom(ours, theirs string) bool {
	return ours != "" && clusterOf(ours) == clusterOf(theirs) && generation(theirs) > generation(ours)
}

// nextGroup returns the group that a recovery makes. Survivors who name the
// same nodes, and the same one first, get the same one; one alone gets one that
// nobody else has.
func nextGroup(group string, ids []string) string {
	mark := randomHex(4)
	if len(ids) > 1 {
		sum := sha256.Sum256([]byte(group + " " + ids[0] + " " + strings.Join(slices.Sorted(slices.Values(ids)), ",")))
		mark = hex.EncodeToString(sum[:4])
	}
	return fmt.Sprintf("%s#%d-%s", clusterOf(group), generation(group)+1, mark)
}

// outlived answers a node of a group that this one was recovered from. It is
// open, as that is another group.
func (n *Node) outlived(ctx context.Context, from string, r outlivedRequest) (belongsReply, error) {
	if !recoveredFrom(r.Group, n.clusterID()) {
		return belongsReply{}, refused(CodeOtherCluster, "this is cluster %s, not %s", n.clusterID(), r.Group)
	}
	return n.belongs(ctx, from, belongsRequest{ID: r.ID, Incarnation: r.Incarnation})
}

type outlivedRequest struct {
	Group       string `json:"group"`
	ID          string `json:"id"`
	Incarnation uint64 `json:"incarnation"`
}

// checkOutlived stops this node's Raft where its cluster was recovered without
// it: the group it is in must not go on beside the other.
func (h *half) checkOutlived(ctx context.Context, infos []nodeInfo) {
	n := h.n
	id := n.Identity()
	for _, info := range infos {
		if !recoveredFrom(id.ClusterID, info.Cluster) {
			continue
		}
		reply, err := ask[belongsReply](ctx, n, info.Address, "cluster.outlived", outlivedRequest{id.ClusterID, n.id, incarnationOf(id)})
		if err != nil || reply.Member { // it has no leader yet, or counts on this node
			n.problems.set("recovered", fmt.Sprintf("the cluster was recovered, as the node at %s shows, and this node was not: stop it; if it is one of the --members there, run the same floe recover on %s", info.Address, n.cfg.DataDir))
			continue
		}
		n.log.Warn("the cluster was recovered without this node", "seen at", info.Address, "group", info.Cluster)
		n.problems.set("recovered", "")
		h.removed()
		return
	}
}

// mayEnter refuses a program that can't be in a group that was recovered.
func (n *Node) mayEnter(r joinRequest) error {
	if generation(n.clusterID()) == 0 || r.Supports >= recoveredVersion {
		return nil
	}
	return refused(CodeVersion, "the cluster was recovered, and node %s runs a version without recovery (it supports cluster version %d of %d); upgrade floe", r.ID, r.Supports, fsm.ProgramVersion)
}
