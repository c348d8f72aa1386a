package linktarget

import (
	"context"
	"fmt"
	"strings"
	"time"

	"al.essio.dev/pkg/shellescape"

	"floe/fsm"
	"floe/topics"
	"floe/transport/federation"
	"floe/transport/http/api"
	"floe/transport/ice/proto"
	"floe/transport/internal/icelink"
)

// A link keeps the Ice identity with which it was made, and with that its backlog. The identity of a link to another
// cluster can therefore have any name of that cluster, or its instance name, which many clusters share.

// probeLimit limits the wait for the server of an Ice link.
const probeLimit = 5 * time.Second

// ToCluster returns the link from a local topic to a topic of peer, whatever its identity, or nil.
func ToCluster(g *topics.Graph, from string, peer fsm.Peer, topic string) *topics.Link {
	matches := func(l *topics.Link) bool {
		return l.Remote != nil && l.Remote.Cluster == peer.ID && topics.TopicName(l.Remote.Identity) == topic
	}
	source := g.Topic(from)
	if source == nil || peer.ID == "" {
		return nil
	}
	if l := g.FindLink(from, federation.Identity(peer.Name, topic)); l != nil && matches(l) {
		return l
	}
	for i := range source.Links {
		if matches(&source.Links[i]) {
			return &source.Links[i]
		}
	}
	return nil
}

// Probe reports whether the topic of an Ice server is the topic to of another cluster. It fails if it cannot tell.
type Probe func(ctx context.Context, topic *proto.Proxy, to topics.Remote) (same bool, err error)

// ClusterLink is a requested link to a topic of another cluster.
type ClusterLink struct {
	From string
	Peer fsm.Peer
	// To is the result of the lookup of the topic.
	To topics.Remote
	// Replace permits the conversion of an Ice link whose instance name is not the name of Peer.
	Replace bool
}

// Identity returns the identity that the link must have in v: that of the link that already leads to its target, if
// there is one. It refuses a link that would double another, or take over one that leads elsewhere.
func (c ClusterLink) Identity(ctx context.Context, v *fsm.View, probe Probe) (topics.Identity, error) {
	topic := topics.TopicName(c.To.Identity)
	if old := ToCluster(v.Graph, c.From, c.Peer, topic); old != nil {
		return old.Remote.Identity, nil
	}

	byName := federation.Identity(c.Peer.Name, topic)
	byInstance := icelink.Identity(c.Peer.Instance, topic)
	namesake := v.Graph.FindLink(c.From, byName)
	if old := v.Graph.FindLink(c.From, byInstance); byInstance != byName && old != nil && icelink.Is(old.Remote) {
		same, err := c.probe(ctx, probe, old)
		if same {
			return byInstance, c.checkConversion(old)
		}
		if err != nil && c.Replace && namesake == nil {
			return byName, c.refuseUnverified(old, err)
		}
	}
	return byName, c.checkNamesake(ctx, probe, namesake)
}

// refuseUnverified refuses to convert old, whose server has failed the probe. That may last, as when the server demands
// a certificate. So the error also names the conversion by instance name, which needs no response.
func (c ClusterLink) refuseUnverified(old *topics.Link, probeErr error) error {
	return c.refuse(api.Unreachable, old, "whose server may be the cluster %q, but fails: %v; to convert the link, try again when it responds, "+
		"or correct its address with --at; if you know that it is this cluster, run `floe clusters add %s HOST:7400` and `%s`; "+
		"to add a second link, leave out --replace", c.Peer.Name, probeErr, shellescape.Quote(c.Peer.Instance), c.command(c.Peer.Instance))
}

// checkConversion returns an error unless old, which leads to the target under another name, may be converted.
func (c ClusterLink) checkConversion(old *topics.Link) error {
	if !c.Replace {
		return c.refuse(api.InUse, old, "which leads to the same topic, so events would arrive twice; `%s` converts it", c.command(c.Peer.Name))
	}
	return nil
}

// checkNamesake returns an error if old, which may be nil, is known to lead to another server than the target's. A link
// whose server is gone can be converted, because the cluster may have taken its place.
func (c ClusterLink) checkNamesake(ctx context.Context, probe Probe, old *topics.Link) error {
	if old == nil || old.Remote == nil {
		return nil
	}
	if !icelink.Is(old.Remote) {
		return c.refuse(api.InUse, old, "which leads to another cluster; for a second link, register %q under another name too, "+
			"and run `%s`", c.Peer.Name, c.command("NAME"))
	}
	if same, err := c.probe(ctx, probe, old); same || err != nil {
		return nil
	}
	return c.refuse(api.InUse, old, "whose address leads to another server than the cluster %q; register the cluster that you mean "+
		"with `floe clusters add NAME HOST:7400` under a new name, and run `%s`; if %[1]q succeeds that server, first stop the server",
		c.Peer.Name, c.command("NAME"))
}

func (c ClusterLink) probe(ctx context.Context, probe Probe, old *topics.Link) (same bool, err error) {
	ctx, cancel := context.WithTimeout(ctx, probeLimit)
	defer cancel()
	return probe(ctx, new(icelink.Proxy(old.Remote)), c.To)
}

// command returns the command that converts a link to the target, with cluster as the name of its cluster.
func (c ClusterLink) command(cluster string) string {
	args := shellescape.Quote(c.From) + " " + shellescape.Quote(cluster+"/"+topics.TopicName(c.To.Identity))
	if strings.HasPrefix(c.From, "-") || strings.HasPrefix(cluster, "-") {
		return "floe link --replace -- " + args
	}
	return "floe link " + args + " --replace"
}

// refuse returns an error that names old, and continues with a clause about it.
func (c ClusterLink) refuse(kind api.Kind, old *topics.Link, clause string, args ...any) error {
	name := old.Remote.Identity.Category + "/" + topics.TopicName(old.Remote.Identity)
	return &api.Error{Kind: kind, Message: fmt.Sprintf("topic %q has the link %q, ", c.From, name) + fmt.Sprintf(clause, args...)}
}
