package apply

import (
	"cmp"
	"context"
	"errors"
	"math"

	"floe/fsm"
	"floe/topics"
	"floe/transport/federation"
	"floe/transport/ice/proto"
)

// assumedClusters takes the place of the other clusters in the dry run of a caller who may only read, and so must not
// make the node contact any. It assumes that the addresses and topics in the files are right.
type assumedClusters struct {
	plan   *applyPlan
	topics topics.ID // how many it has assumed
}

func (a *assumedClusters) Discover(_ context.Context, name string, addresses []string) (fsm.Peer, error) {
	a.plan.warn("not checked without the role %s: the addresses of cluster %q", fsm.RoleOperate, name)
	old, _ := a.plan.all.Cluster(name)
	return fsm.Peer{Name: name, ID: cmp.Or(old.ID, fingerprint(name)), Instance: old.Instance, Addresses: addresses}, nil
}

func (a *assumedClusters) Topic(_ context.Context, cluster, topic string) (topics.Remote, error) {
	old, _ := a.plan.all.Cluster(cluster)
	id := cmp.Or(old.ID, a.plan.peers[cluster].ID)
	if id == "" {
		return topics.Remote{}, &fsm.Refusal{Kind: fsm.ErrNoCluster, Name: cluster}
	}
	a.plan.warn("not checked without the role %s: whether cluster %q has the topic %q", fsm.RoleOperate, cluster, topic)
	a.topics++
	unused := math.MaxInt64 - a.topics
	return topics.Remote{Identity: federation.Identity(cluster, topic), Cluster: id, Topic: unused}, nil
}

func (a *assumedClusters) probe(context.Context, *proto.Proxy, topics.Remote) (same bool, err error) {
	a.plan.warn("not checked without the role %s: where the links with an Ice address lead", fsm.RoleOperate)
	return false, errors.ErrUnsupported
}
