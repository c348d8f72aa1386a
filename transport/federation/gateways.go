package federation

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"floe/fsm"
)

const (
	// trackEvery is the interval at which a gateway requests the addresses of each registered cluster.
	trackEvery = 2 * time.Second
	// maxAddresses and maxAddressSize limit what another cluster can add to the replicated state.
	maxAddresses   = 64
	maxAddressSize = 300
)

// trackClusters keeps the addresses of the registered clusters current until ctx is done. Every gateway does that,
// because the leader may be cut off from another cluster.
func (f *Federation) trackClusters(ctx context.Context) {
	var running sync.WaitGroup
	defer running.Wait()
	var busy sync.Map // by cluster id, so that an unresponsive cluster delays no other
	ticker := time.NewTicker(trackEvery)
	defer ticker.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
		}
		v := f.config.Cluster.View()
		for _, peer := range v.Clusters {
			if !f.isGateway(v) {
				f.followState(peer)
			} else if _, already := busy.LoadOrStore(peer.ID, true); !already {
				running.Go(func() {
					defer busy.Delete(peer.ID)
					f.track(ctx, peer.ID)
				})
			}
		}
	}
}

// followState makes a node that does not track a cluster prefer the replicated addresses to those it learned earlier.
func (f *Federation) followState(peer fsm.Peer) {
	f.update(peer.ID, func(r *remote) {
		r.displaced = nil
		if len(peer.Gateways) > 0 && !slices.Equal(r.addresses, peer.Gateways) {
			r.addresses, r.responder = peer.Gateways, ""
		}
	})
}

// track replicates a cluster's addresses if they have changed. After a failure, the next round tries again.
func (f *Federation) track(ctx context.Context, clusterID string) {
	if f.newGateways(ctx, clusterID) == nil || f.config.Propose == nil {
		return
	}
	// A node lists its addresses before it catches up for the request, so only a second response is sure to be current.
	if gateways := f.newGateways(ctx, clusterID); gateways != nil {
		_, _ = f.config.Propose(ctx, fsm.SetGateways{ClusterID: clusterID, Gateways: gateways}, "node "+f.config.Node)
	}
}

// newGateways requests a cluster's addresses, and returns them if they differ from the replicated ones.
func (f *Federation) newGateways(ctx context.Context, clusterID string) []string {
	peer, _ := clusterByID(f.config.Cluster.View(), clusterID)
	// A node reports a missing topic only after a linearizable read. So a removed or isolated node,
	// whose list of members is outdated, fails this request.
	a, err := f.callCluster(ctx, peer, methodPrefix+"topic", topicRequest{ClusterID: clusterID, ID: noTopic})
	gateways := a.gateways()
	f.update(clusterID, func(r *remote) {
		if r.displaced = nil; errors.Is(err, ErrOtherCluster) {
			r.displaced = err
		}
		if gateways != nil {
			r.addresses = gateways
		}
	})
	if !slices.ContainsFunc(f.config.Cluster.View().Clusters, func(p fsm.Peer) bool {
		return p.ID == clusterID && !slices.Equal(p.Gateways, gateways)
	}) {
		return nil
	}
	return gateways
}

// gateways returns the reported addresses, sorted and limited, or nil if there are none.
func (h *hello) gateways() []string {
	all := slices.Sorted(slices.Values(h.Addresses[:min(len(h.Addresses), maxAddresses)]))
	return merge(slices.DeleteFunc(all, func(a string) bool { return len(a) > maxAddressSize }))
}

func (f *Federation) isGateway(v *fsm.View) bool {
	all := Gateways(v, func(fsm.Member) bool { return true })
	return slices.ContainsFunc(all, func(m fsm.Member) bool { return m.ID == f.config.Node })
}

// enoughGateways is the number of gateways up to which non-voters are added to the voters.
const enoughGateways = 7

// Gateways returns the members whose addresses are advertised to other clusters: all eligible voters, plus eligible
// non-voters up to a total of seven.
func Gateways(v *fsm.View, eligible func(fsm.Member) bool) []fsm.Member {
	var voters, others []fsm.Member
	for _, m := range v.Members {
		switch {
		case !eligible(m):
		case slices.Contains(v.Servers, fsm.Server{ID: m.ID, Voter: true}):
			voters = append(voters, m)
		default:
			others = append(others, m)
		}
	}
	return append(voters, others[:min(len(others), max(0, enoughGateways-len(voters)))]...)
}
