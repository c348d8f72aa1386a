package http

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"

	"floe/fsm"
	"floe/topics"
	"floe/transport/federation"
	"floe/transport/http/api"
	"floe/transport/http/internal/linktarget"
	"floe/transport/http/internal/plan"
	"floe/transport/ice/proto"
	"floe/transport/internal/icelink"
)

// linkService serves the links between topics.
type linkService struct {
	replica  *replica
	clusters Clusters
	figures  Figures
	planner  *planner
	sizeMax  int // this node's message size limit; 0 if unknown

	findIceTopic  func(context.Context, *proto.Proxy) (local bool, err error)
	warnOfIceLink func(context.Context, *proto.Proxy) string
	probeIceLink  linktarget.Probe
}

// list returns links, sorted by source and then by creation. Links that leave the graph include this node's stats.
func (s *linkService) list(v *fsm.View, q query) ([]api.Link, error) {
	if q.Has("topic") {
		t := v.Graph.Topic(q.Get("topic"))
		if t == nil {
			return nil, noTopic(q.Get("topic"))
		}
		return s.withEncryption(v, topicLinks([]api.Link{}, v, t, newStatsLookup(s.figures), new(icelink.Addresses))), nil
	}
	return s.withEncryption(v, linkValues(v, newStatsLookup(s.figures))), nil
}

// encryption returns the value of api.Link.Encrypted for each cluster id that has one.
func (s *linkService) encryption(ctx context.Context) map[string]*bool {
	out := map[string]*bool{}
	for id, encrypted := range s.clusters.Encryption(ctx) {
		out[id] = &encrypted
	}
	return out
}

// withEncryption sets Encrypted on the links that lead to other floe clusters.
func (s *linkService) withEncryption(v *fsm.View, links []api.Link) []api.Link {
	byID := sync.OnceValue(func() map[string]*bool { return s.encryption(context.Background()) })
	for i, l := range links {
		if name, federated := strings.CutPrefix(l.Remote, plan.RemoteFloe); federated {
			peer, _ := v.Cluster(name)
			links[i].Encrypted = byID()[peer.ID]
		}
	}
	return links
}

// linkBody is an [api.NewLink] that tells a missing cost from 0.
type linkBody struct {
	api.NewLink
	Cost *int32 `json:"cost"`
}

// linkHandler serves POST /v1/links.
func (s *linkService) linkHandler() handler {
	h := withBody(s.link, bodyLimit, "from", "to")
	h.body = api.NewLink{}
	return h
}

func (s *linkService) link(ctx context.Context, r *http.Request, body linkBody) (api.NewLinkResult, error) {
	req := body.NewLink
	if body.Cost != nil {
		req.Cost = *body.Cost
	}
	link, err := s.setLink(ctx, r, req, body.Cost != nil)
	return api.NewLinkResult{Link: link, Warnings: link.WarningsFor(req)}, err
}

func (s *linkService) setLink(ctx context.Context, r *http.Request, req api.NewLink, hasCost bool) (api.Link, error) {
	op, err := s.linkOp(ctx, req)
	if err != nil {
		return api.Link{}, err
	}

	graph := s.replica.View().Graph
	if movable := op.Remote != nil && op.Remote.Messages == nil; movable && !hasCost {
		if old := graph.FindLink(op.From, op.Remote.Identity); old != nil {
			op.Cost = old.Cost
		}
	}
	namesake := replacesNamesake(graph, op)
	if namesake {
		op.Replace = false
	}
	if _, err := s.replica.propose(ctx, r, op); err != nil {
		if namesake {
			err = explainNamesake(graph, op.From, op.To, err)
		}
		return api.Link{}, hintUnknownCluster(op.To, err)
	}
	if req.Messages {
		return api.Link{From: req.From, To: plan.MessagesName(op.Remote.Messages), Cost: req.Cost, Remote: api.ToMessages}, nil
	}
	if icelink.Is(op.Remote) {
		link := plan.LinkValue(s.replica.View(), op.From, topics.Link{Remote: op.Remote, Cost: op.Cost}, new(icelink.Addresses))
		if req.At != "" { // a change of the cost alone must not wait for the server
			link.Warning = s.iceLinkWarning(ctx, op.Remote)
		}
		return link, nil
	}
	to := req.To
	if req.Cluster != "" {
		to = req.Cluster + "/" + req.To
	}
	link, v := api.Link{From: req.From, To: to, Cost: op.Cost}, s.replica.View()
	link.EndsDurability = s.planner.transition(ctx, v, v).EndsDurability(op.From, op.To, op.Remote)
	if op.Remote != nil {
		s.clusters.Announce(ctx)
		link.Encrypted = s.encryption(ctx)[op.Remote.Cluster]
		link.LowerSizeMax = s.lowerSizeMax(op.Remote.Cluster)
	}
	return link, nil
}

// lowerSizeMax returns the value of api.Link.LowerSizeMax.
func (s *linkService) lowerSizeMax(clusterID string) int {
	if limit := s.clusters.MessageSizeMax(clusterID); limit < s.sizeMax {
		return limit
	}
	return 0
}

// hintUnknownCluster extends a "no such topic" error for CLUSTER/NAME to say that the cluster is unknown too.
func hintUnknownCluster(to string, err error) error {
	var refusal *fsm.Refusal
	cluster, _, other := strings.Cut(to, "/")
	if !other || !errors.As(err, &refusal) || refusal.Kind != topics.ErrNoTopic || refusal.Name != to {
		return err
	}
	annotated := *refusal
	annotated.Detail = fmt.Sprintf("no cluster %q is known either; register it with floe clusters add, "+
		"or give the address of an IceStorm with --at", cluster)
	return &annotated
}

// linkOp resolves the target of a requested link: an RMR message type, a local topic or, if no local topic has the
// name, a topic of another cluster or Ice server.
func (s *linkService) linkOp(ctx context.Context, req api.NewLink) (fsm.Link, error) {
	v, err := s.viewFor(ctx, req)
	if err != nil {
		return fsm.Link{}, err
	}
	if req.At != "" {
		return s.iceLinkOp(ctx, v, req)
	}
	op := fsm.Link{From: req.From, To: req.To, Cost: req.Cost, Replace: req.Replace}
	if req.Messages {
		remote, err := linktarget.Messages(req)
		op.To, op.Remote = "", &remote
		return op, err
	}
	cluster, name, other := remoteTarget(v, req)
	if _, registered := v.Cluster(cluster); cluster != "" && !registered {
		if target := existingIceTarget(v.VisibleTo(permissionsIn(ctx)), req); target != nil {
			op.To, op.Remote = "", target
			return op, nil
		}
	}
	if !other {
		return op, nil
	}
	remote, err := s.clusterTarget(ctx, v, op, cluster, name)
	if err != nil {
		return op, err
	}
	if err := v.Permits(permissionsIn(ctx), fsm.Link{From: req.From, Remote: &remote}); err != nil {
		return op, err
	}
	peer, _ := v.Cluster(cluster)
	wanted := linktarget.ClusterLink{From: req.From, Peer: peer, To: remote, Replace: req.Replace}
	if remote.Identity, err = wanted.Identity(ctx, v, s.probeIceLink); err != nil {
		return op, err
	}

	old := v.Graph.FindLink(req.From, remote.Identity)
	repairs := old != nil && old.Remote != nil && linktarget.CreatedAgain(old.Remote, &remote)
	if repairs && !req.Replace { // the link keeps its backlog, and its cost unless the request has one
		op.Replace = true
		op.Cost = cmp.Or(req.Cost, old.Cost)
	}
	op.To, op.Remote = "", &remote
	return op, nil
}

// viewFor returns the state in which to resolve req. It is current if the target may be remote, because the op can
// repeat the target of an existing link, and a stale one would take back a change of its address.
func (s *linkService) viewFor(ctx context.Context, req api.NewLink) (*fsm.View, error) {
	v := s.replica.View()
	if cluster, _, _ := remoteTarget(v, req); cluster == "" && req.At == "" {
		return v, nil
	}
	return s.replica.readAll(ctx)
}

// clusterTarget looks up a topic of another cluster. If op changes the cost of an existing link, and that cluster does
// not respond, the link keeps its target.
func (s *linkService) clusterTarget(ctx context.Context, v *fsm.View, op fsm.Link, cluster, name string) (topics.Remote, error) {
	peer, _ := v.Cluster(cluster)
	old := linktarget.ToCluster(v.Graph, op.From, peer, name)
	if old == nil || !op.Replace || op.Cost == old.Cost {
		return linktarget.Remote(ctx, s.clusters, permissionsIn(ctx), cluster, name)
	}
	ctx, cancel := withLookupLimit(ctx)
	defer cancel()
	remote, err := linktarget.Remote(ctx, s.clusters, permissionsIn(ctx), cluster, name)
	if errors.Is(err, federation.ErrUnreachable) || errors.Is(err, context.DeadlineExceeded) {
		return *old.Remote, nil
	}
	return remote, err
}

// remoteTarget returns the cluster and topic name of a link's target, and whether it is in another floe cluster.
func remoteTarget(v *fsm.View, req api.NewLink) (cluster, name string, other bool) {
	if req.Cluster != "" {
		return req.Cluster, req.To, true
	}
	if v.Graph.ID(req.To) != 0 {
		return "", "", false
	}
	cluster, name, other = strings.Cut(req.To, "/")
	if !other {
		return "", "", false
	}
	_, known := v.Cluster(cluster)
	return cluster, name, known
}

func (s *linkService) unlinkOp(ctx context.Context, r *http.Request) (fsm.Unlink, error) {
	from := queryOf(r).Get("from")
	target, err := s.unlinkTarget(ctx, r, from, queryOf(r).Get("to"))
	return fsm.Unlink{From: from, Target: target}, err
}

func (s *linkService) unlink(ctx context.Context, r *http.Request) (api.Removed, error) {
	op, err := s.unlinkOp(ctx, r)
	if err != nil {
		return api.Removed{}, err
	}
	link := s.replica.View().Graph.FindLink(op.From, op.Target)
	removed := s.planner.removed(ctx, op)
	if _, err := s.replica.propose(ctx, r, op); err != nil {
		return api.Removed{}, err
	}
	if link != nil && link.Remote != nil && link.Remote.Cluster != "" {
		s.clusters.Announce(ctx)
	}
	return removed, nil
}

// unlinkTarget resolves the target name in an unlink request to an identity.
func (s *linkService) unlinkTarget(ctx context.Context, r *http.Request, from, to string) (topics.Identity, error) {
	if queryOf(r).flag("messages") {
		remote, err := linktarget.Messages(api.NewLink{To: to})
		return remote.Identity, err
	}
	v := s.replica.View()
	target, found := linkTarget(v, from, to)
	if !found { // the local replica may be behind
		v, err := s.replica.Read(ctx)
		if err != nil {
			return target, err
		}
		target, _ = linkTarget(v, from, to)
	}
	return target, nil
}

// linkTarget returns the identity of the link target with the display name to. If several match, a local topic wins.
func linkTarget(v *fsm.View, from, to string) (topics.Identity, bool) {
	local := linktarget.Local(v.Graph, to)
	cluster, name, _ := strings.Cut(to, "/")
	messages := topics.Identity{Name: strings.TrimPrefix(to, api.ToMessages+":"), Category: topics.MessageCategory}
	named := func(l topics.Link) bool {
		shown, _ := LinkName(v, l)
		return shown == to
	}
	for _, likely := range []topics.Identity{local, federation.Identity(cluster, name), messages} {
		if l := v.Graph.FindLink(from, likely); l != nil && named(*l) {
			return likely, true
		}
	}
	if t := v.Graph.Topic(from); t != nil {
		if i := slices.IndexFunc(t.Links, named); i >= 0 {
			return v.Graph.TargetIdentity(t.Links[i]), true
		}
	}
	peer, _ := v.Cluster(cluster) // links are shown under only one name of their cluster
	if l := linktarget.ToCluster(v.Graph, from, peer, name); l != nil {
		return l.Remote.Identity, true
	}
	return local, false
}

func linkValues(v *fsm.View, figures statsLookup) []api.Link {
	out := []api.Link{}
	if count, _ := v.Graph.Totals(); !v.Partial() {
		out = slices.Grow(out, count)
	}
	var addresses icelink.Addresses
	for t := range v.Graph.All() {
		out = topicLinks(out, v, t, figures, &addresses)
	}
	return out
}

func topicLinks(out []api.Link, v *fsm.View, t *topics.Topic, figures statsLookup, addresses *icelink.Addresses) []api.Link {
	out = slices.Grow(out, len(t.Links))
	for _, l := range t.Links {
		link := plan.LinkValue(v, t.Name, l, addresses)
		if l.Remote != nil {
			link.Figures = figures.receiver(t, l.Serial)
		}
		out = append(out, link)
	}
	return out
}

// LinkName returns the display name of a link's target and, unless the target is a local topic, its type. These are the
// To and Remote fields of [api.Link].
func LinkName(v *fsm.View, l topics.Link) (to, remote string) { return plan.LinkName(v, l) }

// identityText formats an identity as Ice's tools do.
func identityText(id topics.Identity) string { return proto.Identity(id).String() }
