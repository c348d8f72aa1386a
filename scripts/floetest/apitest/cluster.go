package apitest

import (
	"context"

	"floe/fsm"
	"floe/scripts/floetest/fakecluster"
	"floe/topics"
	"floe/transport/federation"
)

// Group adds conveniences to the fake cluster.
type Group struct{ *fakecluster.Cluster }

// EmptyGroup returns the state of a node that is in no cluster.
func EmptyGroup() *Group { return &Group{fakecluster.New(fsm.New(fsm.Config{}))} }

// NewGroup returns the state of a new cluster.
func NewGroup() *Group {
	g := EmptyGroup()
	g.Must(fsm.Init{ClusterID: "11111111-0000-0000-0000-000000000000", Instance: "IceStorm", Version: fsm.ProgramVersion})
	return g
}

// Must commits ops, and panics if one fails.
func (g *Group) Must(ops ...fsm.Op) {
	for _, op := range ops {
		if _, err := g.Commit(op); err != nil {
			panic(err)
		}
	}
}

// Interleave commits op just before the next proposal, like a concurrent client.
func (g *Group) Interleave(op fsm.Op) {
	g.Intercept(func(fsm.Op) error {
		g.Intercept(nil)
		g.Must(op)
		return nil
	})
}

// FailAfterNext lets the next proposal succeed, and fails all later requests with err.
func (g *Group) FailAfterNext(err error) {
	g.Intercept(func(fsm.Op) error {
		g.Fail(err)
		return nil
	})
}

// RemoteCluster is another cluster, "east", that has every topic but "missing".
type RemoteCluster struct{}

// Discover implements the API's Clusters.
func (RemoteCluster) Discover(_ context.Context, name string, addresses []string) (fsm.Peer, error) {
	return fsm.Peer{Name: name, ID: "22222222-0000-0000-0000-000000000000", Addresses: addresses}, nil
}

// Topic implements the API's Clusters.
func (RemoteCluster) Topic(_ context.Context, cluster, topic string) (topics.Remote, error) {
	if cluster != "east" {
		return topics.Remote{}, &fsm.Refusal{Kind: fsm.ErrNoCluster, Name: cluster}
	}
	if topic == "missing" {
		return topics.Remote{}, &fsm.Refusal{Kind: topics.ErrNoTopic, Name: topic}
	}
	return topics.Remote{Identity: topics.Identity{Name: "topic." + topic, Category: cluster}, Cluster: "22222222-0000-0000-0000-000000000000", Topic: 7}, nil
}

// TopicOf implements the API's Clusters.
func (c RemoteCluster) TopicOf(ctx context.Context, peer fsm.Peer, topic string) (topics.Remote, error) {
	return c.Topic(ctx, peer.Name, topic)
}

// Replacement implements the API's Clusters. It fails, because east has no successor.
func (RemoteCluster) Replacement(_ context.Context, successor fsm.Peer) (fsm.ReplaceCluster, error) {
	return fsm.ReplaceCluster{}, &fsm.Refusal{Kind: fsm.ErrCluster, Name: successor.Name}
}

// Encryption implements the API's Clusters.
func (RemoteCluster) Encryption(context.Context) map[string]bool { return nil }

// MessageSizeMax implements the API's Clusters.
func (RemoteCluster) MessageSizeMax(string) int { return 0 }

// Ordinary implements the API's Clusters.
func (RemoteCluster) Ordinary(context.Context, topics.Remote) bool { return false }

// Announce implements the API's Clusters.
func (RemoteCluster) Announce(context.Context) {}

// Announced implements the API's Clusters.
func (RemoteCluster) Announced() []federation.Announcement { return nil }

// SubscribeOp returns the op that subscribes an Ice object.
func SubscribeOp(topic, name, owner string) fsm.Op {
	return fsm.Subscribe{Topic: topic, Subscription: topics.Subscription{Identity: topics.Identity{Name: name}, Owner: owner}}
}
