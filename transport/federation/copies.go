package federation

import (
	"context"
	"fmt"
	"slices"

	"floe/fsm"
)

// Sites that were started from copies of one disk have the same cluster id. Links know a cluster only by that id, so they
// would send the events for one copy to the other.

// process identifies one run of a node. Copies can share everything else, behind NAT even their addresses.
type process struct {
	Address string `json:"address"`
	Run     string `json:"run"`
}

// checkNotCopy refuses a new name for a known cluster id, unless its responder belongs to the known cluster.
func (f *Federation) checkNotCopy(ctx context.Context, peer fsm.Peer, responder process) error {
	v := f.config.Cluster.View()
	known, registered := clusterByID(v, peer.ID)
	if same, _ := v.Cluster(peer.Name); !registered || same.ID == peer.ID {
		return nil
	}
	common := slices.ContainsFunc(peer.Gateways, func(a string) bool { return slices.Contains(known.Gateways, a) })
	if (common || len(known.Gateways) == 0) && !f.disowns(ctx, known, responder) {
		return nil
	}
	return &fsm.Refusal{Kind: fsm.ErrCluster, Name: peer.Name, Detail: fmt.Sprintf(
		"it has the id of %q but other nodes; if it was started from a copy of those disks, restore its backup into a "+
			"new cluster; if %[1]q has moved, first add it under that name", known.Name)}
}

// disowns reports whether a cluster responds that a process is none of its members.
func (f *Federation) disowns(ctx context.Context, cluster fsm.Peer, p process) bool {
	if p.Run == "" {
		return false
	}
	r, err := f.callCluster(ctx, cluster, nodeMethod, nodeRequest{ClusterID: cluster.ID, Address: p.Address, Run: p.Run})
	return err == nil && !r.Found
}

// checkOtherNames refuses to replace a cluster that still runs at the addresses of another of its names. The links
// under that name would move too.
func (f *Federation) checkOtherNames(ctx context.Context, old, successor fsm.Peer) error {
	for _, other := range f.config.Cluster.View().Clusters {
		if other.ID != old.ID || other.ID == successor.ID || other.Name == old.Name {
			continue
		}
		if _, failed := f.callAny(ctx, other.Addresses, old.ID, methodPrefix+"hello", struct{}{}); failed == nil {
			return &fsm.Refusal{Kind: fsm.ErrCluster, Name: old.Name, Detail: fmt.Sprintf(
				"it is also registered as %q, where it still runs, and those links would move too; "+
					"stop that cluster, or unlink and remove one of the names", other.Name)}
		}
	}
	return nil
}
