package http

import (
	"context"
	"net/http"
	"strings"

	"floe/transport/http/api"
)

func (s *Server) members(ctx context.Context, r *http.Request) ([]api.Member, error) {
	s.confirm(ctx, r)
	return s.config.Nodes.Members(ctx), nil
}

func (s *Server) status(ctx context.Context, r *http.Request) (api.Status, error) {
	s.confirm(ctx, r)
	return s.config.Nodes.Status(ctx), nil
}

// catchUp brings the local replica up to date if there is a leader. It is best effort, because members and status must
// also work without one.
func (s *Server) confirm(ctx context.Context, r *http.Request) {
	if !stale(r) && s.config.Nodes.Ready() == nil {
		_, _ = s.config.Group.Read(ctx) // the status itself reports any problem
	}
}

func (s *Server) join(ctx context.Context, r *http.Request, ask api.Join) (api.Done, error) {
	if len(ask.Addresses) == 0 {
		return api.Done{}, refuse(api.BadRequest, "join needs the peer address of a member")
	}
	setAuditDetail(r, "join through %q", strings.Join(ask.Addresses, ","))
	return api.Done{Message: "joined"}, s.config.Nodes.Join(ctx, ask.Addresses, ask.Token, source(r))
}

func (s *Server) leave(ctx context.Context, r *http.Request) (api.Done, error) {
	setAuditDetail(r, "leave the cluster")
	return api.Done{Message: "left"}, s.config.Nodes.Leave(ctx, source(r))
}

func (s *Server) remove(ctx context.Context, r *http.Request, ask api.Remove) (api.Done, error) {
	if ask.ID == "" {
		return api.Done{}, refuse(api.BadRequest, "the field \"id\" names no node; floe members lists those of the cluster")
	}
	how := map[bool]string{true: " by force"}[ask.Force]
	setAuditDetail(r, "remove node %q%s", ask.ID, how)
	return api.Done{Message: "removed " + ask.ID}, s.hintedNode(ctx, s.config.Nodes.Remove(ctx, ask.ID, ask.Force, source(r)), ask.ID)
}

func (s *Server) transfer(ctx context.Context, r *http.Request, ask api.Transfer) (api.Done, error) {
	setAuditDetail(r, "hand leadership over to %q", ask.ID)
	return api.Done{Message: "leadership handed over"}, s.hintedNode(ctx, s.config.Nodes.Transfer(ctx, ask.ID, source(r)), ask.ID)
}

func (s *Server) drain(ctx context.Context, r *http.Request, ask api.Drain) (api.Done, error) {
	message := "drained"
	setAuditDetail(r, "drain this node")
	if ask.Undo {
		message = "takes part again"
		setAuditDetail(r, "return the node to service")
	}
	return api.Done{Message: message}, s.config.Nodes.Drain(ctx, ask.Undo, source(r))
}
