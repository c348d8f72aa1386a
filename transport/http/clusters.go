package http

import (
	"context"
	"fmt"
	"net/http"

	"floe/fsm"
	"floe/topics"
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
	if _, err := s.replica.propose(ctx, r, fsm.SetCluster{Cluster: peer}); err != nil {
		return api.Cluster{}, err
	}
	return clusterValue(peer), nil
}

func clusterValue(p fsm.Peer) api.Cluster {
	return api.Cluster{Name: p.Name, ID: p.ID, Addresses: p.Addresses}
}

// noClusters replaces a nil Config.Clusters.
type noClusters struct{}

var errNoFederation = errorf(api.NotBuilt, "this node does not support federation")

func (noClusters) Discover(context.Context, string, []string) (fsm.Peer, error) {
	return fsm.Peer{}, errNoFederation
}

func (noClusters) Topic(context.Context, string, string) (topics.Remote, error) {
	return topics.Remote{}, errNoFederation
}
