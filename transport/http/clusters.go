package http

import (
	"context"
	"fmt"
	"net/http"
	"slices"

	"floe/fsm"
	"floe/transport/http/api"
)

// clusterService serves the list of federated clusters.
type clusterService struct {
	replica  *replica
	clusters Clusters
}

func (s *clusterService) list(v *fsm.View, _ query) ([]api.Cluster, error) {
	out := make([]api.Cluster, 0, len(v.Clusters))
	for _, p := range v.Clusters {
		out = append(out, clusterValue(p))
	}
	return out, nil
}

// add contacts the given addresses to learn the other cluster's id, and then registers that cluster.
func (s *clusterService) add(ctx context.Context, r *http.Request, req api.Cluster) (api.Cluster, error) {
	if req.Name == "" || len(req.Addresses) == 0 {
		return api.Cluster{}, errorf(api.BadRequest, "another cluster needs a name and at least one peer address")
	}
	peer, err := s.clusters.Discover(ctx, req.Name, req.Addresses)
	if err != nil {
		return api.Cluster{}, err
	}
	if req.ID != "" && req.ID != peer.ID {
		return api.Cluster{}, &fsm.Refusal{Kind: fsm.ErrCluster, Name: req.Name,
			Detail: fmt.Sprintf("the addresses lead to cluster %s, not to %s", peer.ID, req.ID)}
	}
	op, err := s.addOp(ctx, peer, req.Replace)
	if err != nil {
		return api.Cluster{}, err
	}
	if _, err := s.replica.propose(ctx, r, op); err != nil {
		return api.Cluster{}, err
	}

	added := clusterValue(peer)
	for _, other := range s.replica.View().Clusters {
		if other.ID == peer.ID && other.Name != peer.Name {
			added.Warning = fmt.Sprintf("%q is the same cluster as %q, so events for either name go to the same topics; "+
				"if it was started from a copy of the other's disks, remove this name and restore the site into a new cluster",
				peer.Name, other.Name)
		}
	}
	return added, nil
}

// addOp returns the op that registers a cluster, or with replace the successor of one.
func (s *clusterService) addOp(ctx context.Context, peer fsm.Peer, replace bool) (fsm.Op, error) {
	v := s.replica.View()
	if old, known := v.Cluster(peer.Name); !known || old.ID == peer.ID || peer.ID == v.ClusterID {
		return fsm.SetCluster{Cluster: peer}, nil
	}
	if replace {
		return s.clusters.Replacement(ctx, peer)
	}
	return nil, &fsm.Refusal{Kind: fsm.ErrCluster, Name: peer.Name,
		Detail: "choose another name; only if the addresses lead to its restored successor, add --replace"}
}

func clusterValue(p fsm.Peer) api.Cluster {
	learned := slices.DeleteFunc(slices.Clone(p.Gateways), func(a string) bool { return slices.Contains(p.Addresses, a) })
	return api.Cluster{Name: p.Name, ID: p.ID, Addresses: slices.Concat(p.Addresses, learned)}
}
