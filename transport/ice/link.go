package ice

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"

	"floe/fsm"
	"floe/topics"
	"floe/transport/ice/proto"
	"floe/transport/ice/server"
)

const getLinkProxy = "getLinkProxy"

// link creates a link to a topic in this cluster or on another Ice server. Like IceStorm, it first fetches the target's
// link object, so that a link to a nonexistent topic is never created.
func (t *topic) link(ctx context.Context, c *server.Call) error {
	target := c.In.Proxy()
	cost := c.In.Int32()
	if err := c.In.Finish(); err != nil {
		return err
	}
	if target.IsNull() {
		return errors.New("link: the target is a null proxy")
	}
	if err := t.checkTarget(c.Request, &target); err != nil {
		return err
	}
	reason := t.service.cluster.Impaired() // the target may be newer than the local replica
	if retries := c.Request.FailOver(reason); retries {
		return reason
	}
	op := fsm.Link{From: t.Name, Cost: cost}
	local, err := t.service.FindTopic(ctx, &target)
	if err != nil {
		return err
	}
	if local {
		op.To = target.Identity.Name[len(topicPrefix):]
	} else {
		op.Remote = &topics.Remote{Identity: topics.Identity(target.Identity), Proxy: marshal(&target)}
	}
	_, err = t.service.change(ctx, c.Request, op)
	if local && isMissing(err, op.To) && op.To != t.Name {
		return missingTarget(&target, proto.StatusObjectNotExist)
	}
	return wireError(c.Request, err)
}

// checkTarget applies the client's grant before the target is looked up or called.
func (t *topic) checkTarget(r *server.Request, target *proto.Proxy) error {
	op := fsm.Link{From: t.Name, Remote: &topics.Remote{Identity: topics.Identity(target.Identity)}}
	if t.service.ours(t.view, target) {
		op.To, op.Remote = topics.TopicName(op.Remote.Identity), nil
	}
	return t.service.denied(r, t.view.Permits(permissions(r), op))
}

func isMissing(err error, name string) bool {
	var refusal *fsm.Refusal
	return errors.As(err, &refusal) && refusal.Kind == topics.ErrNoTopic && refusal.Name == name
}

// missingTarget returns the exception that getLinkProxy on target would raise.
func missingTarget(target *proto.Proxy, status proto.Status) error {
	return &proto.NotExistError{Status: status, Identity: target.Identity, Facet: target.Facet, Operation: getLinkProxy}
}

// FindTopic looks up the target of a new link, and reports whether it is a topic of this cluster. If there is no such
// topic, it returns the exception for the client.
func (svc *Service) FindTopic(ctx context.Context, target *proto.Proxy) (local bool, err error) {
	v := svc.cluster.View()
	if svc.ours(v, target) {
		return true, svc.checkLocal(ctx, target)
	}
	link, err := svc.fetchLinkProxy(ctx, target)
	if err != nil {
		return false, err
	}
	// The target may be this cluster under a host name or address that it does not advertise.
	name, isLink := strings.CutSuffix(link.Identity.Name, linkSuffix)
	back := isLink && link.Identity.Category == v.Graph.Instance() && svc.issued(ctx, &link)
	return back && target.Identity.Name == topicPrefix+name && target.Identity.Category == v.Graph.Instance(), nil
}

// LeadsTo reports whether target, a topic of another server, is the topic to of another cluster: only that cluster has a
// link object that is named by its ids. It fails if it cannot tell. direct selects the endpoints that a link would call.
func (svc *Service) LeadsTo(ctx context.Context, target *proto.Proxy, to topics.Remote,
	direct func(context.Context, *proto.Proxy) (*proto.Proxy, error)) (same bool, err error) {
	target, err = direct(ctx, target)
	if err != nil {
		return false, err
	}
	link, err := svc.fetchLinkProxy(ctx, target)
	if err != nil {
		return false, err
	}

	link.Identity = proto.Identity{Category: to.Cluster, Name: strconv.FormatUint(uint64(to.Topic), 10)}
	byID, err := direct(ctx, &link)
	if err != nil {
		return false, err
	}
	_, err = call(ctx, svc.config.Caller, byID, "ice_ping", proto.ModeIdempotent, nil)
	if errors.As(err, new(*proto.NotExistError)) {
		return false, nil
	}
	return err == nil, err
}

// issued reports whether a proxy that a server has just returned comes from this cluster. One shared endpoint is no
// proof, because two hosts can have the same private address.
func (svc *Service) issued(ctx context.Context, p *proto.Proxy) bool {
	known := svc.addressesIn(svc.cluster.View())
	if !known.ours(p.Endpoints) {
		return svc.ownAdapter(p.AdapterID)
	}
	if known.allOurs(p.Endpoints) {
		return true
	}
	return svc.addressesIn(svc.fresh(ctx)).allOurs(p.Endpoints) // the proxy may name a member that has just joined
}

// ours reports whether p refers to an object of this cluster. It decides by the endpoints, by the adapter id or, if p
// has neither, by whether the topic exists here.
func (svc *Service) ours(v *fsm.View, p *proto.Proxy) bool {
	if p.Identity.Category != v.Graph.Instance() {
		return false
	}
	if len(p.Endpoints) > 0 {
		return svc.addressesIn(v).ours(p.Endpoints)
	}
	if p.AdapterID != "" {
		return svc.ownAdapter(p.AdapterID)
	}
	name, ok := strings.CutPrefix(p.Identity.Name, topicPrefix)
	return ok && v.Graph.ID(name) != 0
}

// checkLocal returns the error that getLinkProxy on a local object would return.
func (svc *Service) checkLocal(ctx context.Context, target *proto.Proxy) error {
	s := svc.locateFresh(ctx, target.Identity)
	name, named := strings.CutPrefix(target.Identity.Name, topicPrefix)
	switch {
	case s == nil:
		return missingTarget(target, proto.StatusObjectNotExist)
	case target.Facet != "":
		return missingTarget(target, proto.StatusFacetNotExist)
	case !named || svc.cluster.View().Graph.ID(name) == 0:
		return missingTarget(target, proto.StatusOperationNotExist)
	}
	return nil
}

// fetchLinkProxy calls getLinkProxy on a topic of another server.
func (svc *Service) fetchLinkProxy(ctx context.Context, target *proto.Proxy) (proto.Proxy, error) {
	result, err := call(ctx, svc.config.Caller, target, getLinkProxy, proto.ModeIdempotent, nil)
	if err != nil {
		return proto.Proxy{}, nestedError(err)
	}
	link, err := decodeProxy(result)
	if err != nil {
		return proto.Proxy{}, fmt.Errorf("link: decode the reply of %s: %w", target.Identity, err)
	}
	if link.IsNull() {
		return proto.Proxy{}, fmt.Errorf("link: %s has no link object (getLinkProxy returned a null proxy)", target.Identity)
	}
	return link, nil
}

func (t *topic) unlink(ctx context.Context, c *server.Call) error {
	target, err := oneProxy(c)
	if err != nil {
		return err
	}
	if target.IsNull() {
		return errors.New("unlink: the target is a null proxy")
	}
	_, err = t.service.propose(ctx, c.Request, fsm.Unlink{From: t.Name, Target: topics.Identity(target.Identity)})
	return err
}
