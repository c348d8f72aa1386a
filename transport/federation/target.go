package federation

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"

	"al.essio.dev/pkg/shellescape"

	"floe/fsm"
	"floe/topics"
)

// noTopic is an id that no topic has.
const noTopic = math.MaxUint64

// ofLink reports whether the request is for the target of an existing link.
func (q topicRequest) ofLink() bool { return q.ID != 0 && q.ID != noTopic }

// These errors keep a link waiting, with its backlog, until the older of its two clusters is upgraded.
var (
	errOlderCluster = errors.New("the other cluster has a node older than v0.11.0, so events wait; upgrade all its nodes")
	errOlderSender  = errors.New("links from a release older than v0.11.0 wait; upgrade the nodes that send the events")
)

// LinkProxy requests the marshalled Ice proxy that receives events for a topic of another cluster. The result is not
// cached. ErrNoTopic means that the topic is missing, for whatever reason.
func (f *Federation) LinkProxy(ctx context.Context, clusterID string, topic topics.ID) ([]byte, error) {
	a, err := f.queryByID(ctx, clusterID, topic)
	return a.Proxy, err
}

func (f *Federation) queryByID(ctx context.Context, clusterID string, topic topics.ID) (response, error) {
	peer, known := clusterByID(f.config.Cluster.View(), clusterID)
	if !known {
		return response{}, fmt.Errorf("cluster id %s: %w", clusterID, fsm.ErrNoCluster)
	}
	return f.queryTopic(ctx, peer, linkMethod, topicRequest{ClusterID: clusterID, ID: topic, NeedsProof: true})
}

// Locate is like LinkProxy for the target of a link from a local topic, and also updates [Federation.Entrance]. It
// fails with ErrNoTopic only if the target is known to have been destroyed.
func (f *Federation) Locate(ctx context.Context, from topics.ID, to topics.Remote) ([]byte, error) {
	a, err := f.queryByID(ctx, to.Cluster, to.Topic)
	reused := a.Found && a.Name != topics.TopicName(to.Identity) // below cluster version 7, a recovery reuses ids
	switch {
	case a.Destroyed && f.hasTopicNamedLike(ctx, to):
		return nil, recreatedError{f.linkCommand(from, to)}
	case a.Destroyed:
		return nil, fmt.Errorf("%w; %s", ErrNoTopic, f.repair(from, to))
	case reused, errors.Is(err, ErrNoTopic):
		return nil, fmt.Errorf("its target is missing, perhaps lost in a recovery, so its events wait; %s, or else unlink it",
			f.repair(from, to))
	case err != nil:
		return nil, err
	}
	f.findEntrance(ctx, a)
	return a.Proxy, nil
}

// hasTopicNamedLike reports whether the cluster of a target is known to have a topic with the target's name.
func (f *Federation) hasTopicNamedLike(ctx context.Context, to topics.Remote) bool {
	peer, _ := clusterByID(f.config.Cluster.View(), to.Cluster)
	_, err := f.TopicOf(ctx, peer, topics.TopicName(to.Identity))
	return err == nil
}

// recreatedError is ErrNoTopic for a destroyed target whose name a new topic has.
type recreatedError struct{ command string }

func (e recreatedError) Unwrap() error { return ErrNoTopic }

func (e recreatedError) Error() string {
	return fmt.Sprintf("it was destroyed, and was created again; to link to the new topic, run `%s` here", e.command)
}

// repair returns the advice for a link whose target is missing.
func (f *Federation) repair(from topics.ID, to topics.Remote) string {
	return fmt.Sprintf("create the topic and its subscriptions there and run `%s` here", f.linkCommand(from, to))
}

// linkCommand returns the command that makes a link again, with its cost.
func (f *Federation) linkCommand(from topics.ID, to topics.Remote) string {
	v := f.config.Cluster.View()
	g := v.Graph
	source, _ := g.Name(from)
	words := []string{shellescape.Quote(source), shellescape.Quote(v.ServerName(&to)) + "/" + shellescape.Quote(topics.TopicName(to.Identity))}
	if l := g.FindLink(source, to.Identity); l != nil && l.Cost != 0 {
		words = append(words, fmt.Sprint(l.Cost))
	}
	if slices.ContainsFunc(words, func(w string) bool { return strings.HasPrefix(strings.TrimPrefix(w, "'"), "-") }) {
		words = slices.Insert(words, 0, "--")
	}
	return "floe link " + strings.Join(words, " ")
}
