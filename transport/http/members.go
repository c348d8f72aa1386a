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
	replica *replica
	nodes   Nodes
}

func (s *memberService) list(ctx context.Context, r *http.Request) ([]api.Member, error) {
	s.catchUp(ctx, r)
	return s.nodes.Members(ctx), nil
}

func (s *memberService) status(ctx context.Context, r *http.Request) (api.Status, error) {
	s.catchUp(ctx, r)
	return s.nodes.Status(ctx), nil
}

// catchUp brings the local replica up to date if there is a leader. It is best effort, because members and status must
// also work without one.
func (s *memberService) catchUp(ctx context.Context, r *http.Request) {
	if !stale(r) && s.nodes.Ready() == nil {
		_, _ = s.replica.Read(ctx) // the status itself reports any problem
	}
}

func (s *memberService) join(ctx context.Context, r *http.Request, ask api.Join) (api.Done, error) {
	if len(ask.Addresses) == 0 {
		return api.Done{}, refuse(api.BadRequest, "join needs the peer address of a member")
	}
	setAuditDetail(r, "join through %q", strings.Join(ask.Addresses, ","))
	return api.Done{Message: "joined"}, s.nodes.Join(ctx, ask.Addresses, ask.Token, source(r))
}

func (s *memberService) leave(ctx context.Context, r *http.Request) (api.Done, error) {
	setAuditDetail(r, "leave the cluster")
	return api.Done{Message: "left"}, s.nodes.Leave(ctx, source(r))
}

func (s *memberService) remove(ctx context.Context, r *http.Request, ask api.Remove) (api.Done, error) {
	if ask.ID == "" {
		return api.Done{}, refuse(api.BadRequest, "the field \"id\" names no node; floe members lists those of the cluster")
	}
	how := map[bool]string{true: " by force"}[ask.Force]
	setAuditDetail(r, "remove node %q%s", ask.ID, how)
	return api.Done{Message: "removed " + ask.ID}, s.suggestNode(ctx, s.nodes.Remove(ctx, ask.ID, ask.Force, source(r)), ask.ID)
}

func (s *memberService) transfer(ctx context.Context, r *http.Request, ask api.Transfer) (api.Done, error) {
	setAuditDetail(r, "hand leadership over to %q", ask.ID)
	return api.Done{Message: "leadership handed over"}, s.suggestNode(ctx, s.nodes.Transfer(ctx, ask.ID, source(r)), ask.ID)
}

func (s *memberService) drain(ctx context.Context, r *http.Request, ask api.Drain) (api.Done, error) {
	message := "drained"
	setAuditDetail(r, "drain this node")
	if ask.Undo {
		message = "takes part again"
		setAuditDetail(r, "return the node to service")
	}
	return api.Done{Message: message}, s.nodes.Drain(ctx, ask.Undo, source(r))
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
func (s *memberService) changeKeys(ctx context.Context, r *http.Request, ask api.KeyChange) (api.Keys, error) {
	switch {
	case ask.Do == "add" && len(ask.Key) > 0 && ask.ID == "":
		setAuditDetail(r, "add the gossip secret %s", cluster.KeyID(ask.Key))
	case (ask.Do == "use" || ask.Do == "remove") && ask.ID != "" && ask.Key == nil:
		setAuditDetail(r, "%s the gossip secret %q", ask.Do, ask.ID)
	default:
		return api.Keys{}, refuse(api.BadRequest, `do is "add" with a key, or "use" or "remove" with an id`)
	}
	if err := s.nodes.ChangeKeys(ctx, ask); err != nil {
		return api.Keys{}, err
	}
	return s.nodes.Keys(ctx), nil
}
