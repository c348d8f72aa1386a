package http

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"floe/fsm"
	"floe/topics"
	"floe/topics/access"
	"floe/topics/brief"
	"floe/transport/federation"
	"floe/transport/http/api"
)

const (
	// announcedMethod is the peer call that returns the links that other clusters have announced to a node.
	announcedMethod = "links.announced"
	// announcedTimeout limits how long a node waits for the gateways to respond to it.
	announcedTimeout = time.Second
)

// incomingService finds the links that lead to this cluster's topics.
type incomingService struct {
	replica  *replica
	clusters Clusters
	peers    Peers
}

func newIncomingService(c Config, r *replica) *incomingService {
	s := &incomingService{replica: r, clusters: c.Clusters, peers: c.Peers}
	s.peers.Handle(announcedMethod, func(context.Context, string, []byte) ([]byte, error) {
		return json.Marshal(s.clusters.Announced())
	})
	return s
}

func (s *incomingService) list(ctx context.Context, r *http.Request) ([]api.IncomingLink, error) {
	v, err := s.replica.view(ctx)
	if err != nil {
		return nil, err
	}
	var to *topics.Topic
	if q := queryOf(r); q.Has("topic") {
		if to = v.Graph.Topic(q.Get("topic")); to == nil {
			return nil, noTopic(q.Get("topic"))
		}
	}
	return s.links(ctx, v, to), nil
}

// links returns the links that lead to a topic, or to any if to is nil: first those of this cluster, then those of
// others. v is the state that the caller may see.
func (s *incomingService) links(ctx context.Context, v *fsm.View, to *topics.Topic) []api.IncomingLink {
	hidden := func(l api.IncomingLink) bool { return !permissionsIn(ctx).AllowsRemote(access.See, l.From) }
	return append(localIncoming(v.Graph, to), slices.DeleteFunc(s.remoteLinks(ctx, v, to), hidden)...)
}

// destroyWarning names the links from other clusters to the destroyed topics of v, or returns "".
func (s *incomingService) destroyWarning(ctx context.Context, v *fsm.View, destroyed map[string]bool) string {
	if len(destroyed) == 0 {
		return ""
	}
	ctx, cancel := timeShare(ctx, 4)
	defer cancel()
	var named, parts []string
	hidden := 0
	for _, l := range s.remoteLinks(ctx, v, nil) {
		switch {
		case !destroyed[l.To]:
		case permissionsIn(ctx).AllowsRemote(access.See, l.From):
			named = append(named, fmt.Sprintf("%q to %q with cost %d", l.From, l.To, l.Cost))
		default:
			hidden++
		}
	}
	if len(named) > 0 {
		parts = append(parts, brief.List(named, brief.Usual))
	}
	if hidden > 0 {
		parts = append(parts, api.Plural(hidden, "link")+" that your grant hides")
	}
	if len(parts) == 0 {
		return ""
	}
	return "this ends links from other clusters, which no revert or undo restores; " +
		"if the topic returns, repeat floe link there: " + strings.Join(parts, ", and ")
}

// remoteLinks is like links, but returns only those of other clusters, even if the caller's grant hides their source.
func (s *incomingService) remoteLinks(ctx context.Context, v *fsm.View, to *topics.Topic) (out []api.IncomingLink) {
	for _, a := range s.announced(ctx, v) {
		name := cmp.Or(a.Name, a.ClusterID)
		if i := slices.IndexFunc(v.Clusters, func(p fsm.Peer) bool { return p.ID == a.ClusterID }); i >= 0 {
			name = v.Clusters[i].Name
		}
		for _, l := range a.Links {
			from, target := name+"/"+l.From, v.Graph.ByID(l.To)
			if target != nil && (to == nil || l.To == to.ID) {
				link := api.IncomingLink{From: from, To: target.Name, Cost: l.Cost, Cluster: name}
				link.Principal, link.Denied = linkAccess(v, a.Name, target.Name)
				out = append(out, link)
			}
		}
	}
	return out
}

func localIncoming(g *topics.Graph, to *topics.Topic) []api.IncomingLink {
	out := []api.IncomingLink{}
	if to == nil {
		for from := range g.All() {
			for _, l := range from.Links {
				if target, local := g.Name(l.To); local {
					out = append(out, api.IncomingLink{From: from.Name, To: target, Cost: l.Cost})
				}
			}
		}
		return out
	}
	out, target := slices.Grow(out, len(to.From)), g.Identity(to)
	for _, id := range to.From {
		from, _ := g.Name(id)
		if l := g.FindLink(from, target); l != nil {
			out = append(out, api.IncomingLink{From: from, To: to.Name, Cost: l.Cost})
		}
	}
	slices.SortFunc(out, func(a, b api.IncomingLink) int { return cmp.Compare(a.From, b.From) })
	return out
}

// announced returns what other clusters have announced. They contact only the gateways, so any other node takes the
// list of the first gateway that responds.
func (s *incomingService) announced(ctx context.Context, v *fsm.View) []federation.Announcement {
	gateways := federation.Gateways(v, func(fsm.Member) bool { return true })
	if slices.ContainsFunc(gateways, func(m fsm.Member) bool { return m.ID == s.replica.node.ID() }) {
		return s.clusters.Announced()
	}
	for _, m := range gateways {
		callCtx, cancel := context.WithTimeout(ctx, announcedTimeout)
		body, err := s.peers.Call(callCtx, m.ID, announcedMethod, nil)
		cancel()
		var all []federation.Announcement
		if err == nil && json.Unmarshal(body, &all) == nil {
			return all
		}
	}
	return s.clusters.Announced()
}
