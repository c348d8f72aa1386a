package http

import (
	"context"
	"net/http"
	"slices"
	"strings"

	"floe/cluster"
	"floe/transport/http/api"
)

// memberService serves cluster membership, status and the gossip encryption keys.
type memberService struct {
	replica    *replica
	nodes      Nodes
	backlogs   Backlogs
	noJoinList bool
}

func (s *memberService) list(ctx context.Context, r *http.Request) ([]api.Member, error) {
	s.catchUp(ctx, r)
	return s.nodes.Members(ctx), nil
}

func (s *memberService) status(ctx context.Context, r *http.Request) (api.Status, error) {
	s.catchUp(ctx, r)
	return s.nodes.Status(ctx), nil
}

// catchUp updates the local replica if there is a leader. The member list and the status must also work without one.
func (s *memberService) catchUp(ctx context.Context, r *http.Request) {
	if !stale(r) && s.nodes.Ready() == nil {
		_, _ = s.replica.Read(ctx) // the status itself reports any problem
	}
}

func (s *memberService) join(ctx context.Context, r *http.Request, req api.Join) (api.Done, error) {
	if len(req.Addresses) == 0 {
		return api.Done{}, errorf(api.BadRequest, "join needs the peer address of a member")
	}
	setAuditDetail(r, "join through %q", strings.Join(req.Addresses, ","))
	done := api.Done{Message: "joined"}
	if s.noJoinList {
		done.Note = "give this node --join with the peer addresses of all members before its next start; " +
			"otherwise it starts a second cluster if it loses its data"
	}
	return done, s.nodes.Join(ctx, req.Addresses, req.Token, source(r))
}

func (s *memberService) leave(ctx context.Context, r *http.Request) (api.Done, error) {
	force := queryOf(r).flag("force")
	setAuditDetail(r, "leave the cluster%s", map[bool]string{true: " by force"}[force])
	done := api.Done{Message: "left"}
	err := s.replica.administer(ctx, func(authorized context.Context) error {
		if err := s.checkLeave(ctx, force); err != nil {
			return err
		}
		done.Handover = s.pendingHandover(ctx, s.nodes.ID())
		return s.nodes.Leave(authorized, source(r))
	})
	return done, err
}

func (s *memberService) remove(ctx context.Context, r *http.Request, req api.Remove) (api.Done, error) {
	if req.ID == "" {
		return api.Done{}, errorf(api.BadRequest, "the field \"id\" is empty; floe members lists the node ids")
	}
	how := map[bool]string{true: " by force"}[req.Force]
	setAuditDetail(r, "remove node %q%s", req.ID, how)
	done := api.Done{Message: "removed " + req.ID}
	err := s.replica.administer(ctx, func(authorized context.Context) error {
		if req.ID == s.nodes.ID() { // it exits, as after a leave
			if err := s.checkLeave(ctx, req.Force); err != nil {
				return err
			}
		}
		done.Handover = s.pendingHandover(ctx, req.ID)
		return s.nodes.Remove(authorized, req.ID, req.Force, source(r))
	})
	return done, s.suggestNode(ctx, err, req.ID)
}

func (s *memberService) transfer(ctx context.Context, r *http.Request, req api.Transfer) (api.Done, error) {
	setAuditDetail(r, "transfer leadership to %q", req.ID)
	err := s.replica.administer(ctx, func(ctx context.Context) error { return s.nodes.Transfer(ctx, req.ID, source(r)) })
	return api.Done{Message: "leadership handed over"}, s.suggestNode(ctx, err, req.ID)
}

func (s *memberService) drain(ctx context.Context, r *http.Request, req api.Drain) (api.Done, error) {
	message := "drained"
	setAuditDetail(r, "drain this node")
	if req.Undo {
		message = "returned to service"
		setAuditDetail(r, "return the node to service")
	}
	return api.Done{Message: message}, s.nodes.Drain(ctx, req.Undo, source(r))
}

// suggestNode adds "did you mean" suggestions to an error about an unknown node.
func (s *memberService) suggestNode(ctx context.Context, err error, id string) error {
	if err == nil || wireError(err).Kind != api.NoSuchNode {
		return err
	}
	return suggest(err, id, names(slices.Values(s.nodes.Members(ctx)), func(m api.Member) string { return m.ID }))
}

func (s *memberService) listKeys(ctx context.Context, _ *http.Request) (api.Keys, error) {
	return s.nodes.Keys(ctx), nil
}

// changeKeys changes the gossip encryption keys on all nodes.
func (s *memberService) changeKeys(ctx context.Context, r *http.Request, req api.KeyChange) (api.Keys, error) {
	switch {
	case req.Do == "add" && len(req.Key) > 0 && req.ID == "":
		setAuditDetail(r, "add the gossip key %s", cluster.KeyID(req.Key))
	case len(req.ID) > len(cluster.KeyID(nil)): // it may be the key itself, which no log may get
		return api.Keys{}, errorf(api.BadRequest, "that is too long for the id of a key; floe keys list shows the ids")
	case (req.Do == "use" || req.Do == "remove") && req.ID != "" && req.Key == nil:
		setAuditDetail(r, "%s the gossip key %q", req.Do, req.ID)
	default:
		return api.Keys{}, errorf(api.BadRequest, `do is "add" with a key, or "use" or "remove" with an id`)
	}
	err := s.replica.administer(ctx, func(ctx context.Context) error { return s.nodes.ChangeKeys(ctx, req) })
	if err != nil {
		return api.Keys{}, err
	}
	return s.nodes.Keys(ctx), nil
}

// settingService serves this node's runtime settings.
type settingService struct {
	settings Settings
}

func (s *settingService) list(context.Context, *http.Request) ([]api.Setting, error) {
	return s.settings.List(), nil
}

// change sets one runtime setting. The new value lasts until this node stops.
func (s *settingService) change(_ context.Context, r *http.Request, req api.Setting) (api.Setting, error) {
	setAuditDetail(r, "set %q to %q", req.Name, req.Value)
	if err := s.settings.Set(req); err != nil {
		return api.Setting{}, errorf(api.BadRequest, "%v", err)
	}
	return req, nil
}
