package http

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"floe/fsm"
	"floe/topics"
	"floe/transport/http/api"
	"floe/transport/http/internal/linktarget"
	"floe/transport/ice/proto"
	"floe/transport/internal/icelink"
)

// lookupLimit limits the wait for a link's target if the request has more to do afterwards.
const lookupLimit = 10 * time.Second

// withLookupLimit returns a context that ends early enough for the request to propose a change or explain a failure.
func withLookupLimit(ctx context.Context) (context.Context, context.CancelFunc) {
	limit := lookupLimit
	if deadline, ok := ctx.Deadline(); ok {
		limit = min(limit, time.Until(deadline)/2)
	}
	return context.WithTimeout(ctx, limit)
}

// existingIceTarget returns the target of the existing link to another Ice server that req names, or nil.
func existingIceTarget(v *fsm.View, req api.NewLink) *topics.Remote {
	id := icelink.Identity(req.Cluster, req.To)
	if req.Cluster == "" {
		var found bool
		id, found = linkTarget(v, req.From, req.To)
		if !found {
			return nil
		}
	}
	if l := v.Graph.FindLink(req.From, id); l != nil && icelink.Is(l.Remote) {
		return l.Remote
	}
	return nil
}

// requestedIceTarget returns the target of a request that has an address.
func requestedIceTarget(v *fsm.View, req api.NewLink) (*topics.Remote, error) {
	if old := existingIceTarget(v, req); old != nil && !req.Messages { // its display name may not yield its identity
		return linktarget.At(old.Identity, req.At)
	}
	if instance, name, found := strings.Cut(req.To, "/"); found && req.Cluster == "" {
		req.Cluster = instance
		req.To = name
	}
	return linktarget.Ice(req)
}

// iceLinkOp returns the op for a request that has an address. It calls that address only if nothing else, such as the
// caller's grant, refuses the link.
func (s *linkService) iceLinkOp(ctx context.Context, v *fsm.View, req api.NewLink) (fsm.Link, error) {
	target, err := requestedIceTarget(v.VisibleTo(permissionsIn(ctx)), req)
	if err != nil {
		return fsm.Link{}, err
	}
	op := fsm.Link{From: req.From, Remote: target, Cost: req.Cost, Replace: req.Replace}
	if err := v.Permits(permissionsIn(ctx), op); err != nil {
		return op, err
	}

	old := v.Graph.FindLink(op.From, target.Identity)
	if old != nil && old.Remote == nil {
		return op, errorf(api.InUse, "topic %q is linked to this cluster's topic %q, which has the same Ice identity; unlink that first",
			op.From, topics.TopicName(target.Identity))
	}
	if _, _, err := v.Simulate(op); err != nil {
		return op, explainOtherAddress(old, target, err)
	}
	return op, s.checkIceTarget(ctx, linktarget.Name(v, "", target), target)
}

// explainOtherAddress extends the refusal of a link whose namesake, old, leads elsewhere. The user may want a second link,
// and replacing the first would give its backlog to the wrong server.
func explainOtherAddress(old *topics.Link, target *topics.Remote, err error) error {
	if old == nil { // a subscriber with the target's identity causes the same refusal
		return err
	}

	refusal := wireError(err)
	if refusal.Kind != api.LinkExists || icelink.Address(old.Remote) == icelink.Address(target) {
		return err
	}

	where := "a registered cluster"
	if icelink.Is(old.Remote) {
		where = strconv.Quote(icelink.Address(old.Remote))
	}
	refusal.Message += fmt.Sprintf(", and leads to %s; a second server needs another instance or topic name", where)
	return refusal
}

// iceLinkWarning returns the value of api.Link.Warning.
func (s *linkService) iceLinkWarning(ctx context.Context, target *topics.Remote) string {
	ctx, cancel := withLookupLimit(ctx)
	defer cancel()
	return s.warnOfIceLink(ctx, new(icelink.Proxy(target)))
}

// checkIceTarget returns an error unless another server has the target.
func (s *linkService) checkIceTarget(ctx context.Context, name string, target *topics.Remote) error {
	ctx, cancel := withLookupLimit(ctx)
	defer cancel()
	address := icelink.Address(target)
	local, err := s.findIceTopic(ctx, new(icelink.Proxy(target)))
	switch {
	case local:
		return errorf(api.BadRequest, "%q is an address of this cluster; a link to one of its topics needs no address", address)
	case err == nil:
		return nil
	case errors.As(err, new(*proto.NotExistError)):
		return errorf(api.NoSuchTopic, "the server at %q has no topic %q; check the instance name and the topic", address, name)
	}
	reason := err.Error()
	if ctx.Err() != nil {
		reason = "no response"
	} else if unknown, ok := errors.AsType[*proto.UnknownError](err); ok {
		reason = unknown.Text
	}
	return errorf(api.Unreachable, "cannot look up %q at %q, so nothing was changed: %.500s", name, address, reason)
}
