package http

import (
	"context"
	"net/http"
	"strings"

	"floe/transport/http/api"
)

// members answers from this node's own knowledge, also without a leader.
func (s *Server) members(ctx context.Context, r *http.Request) ([]api.Member, error) {
	s.confirm(ctx, r)
	return s.config.Nodes.Members(ctx), nil
}

// status answers from this node's own knowledge, also without a leader.
func (s *Server) status(ctx context.Context, r *http.Request) (api.Status, error) {
	s.confirm(ctx, r)
	return s.config.Nodes.Status(ctx), nil
}

// confirm catches up with the leader where there is one: status and members
// answer without one, too.
func (s *Server) confirm(ctx context.Context, r *http.Request) {
	if !stale(r) && s.config.Nodes.Ready() == nil {
		_, _ = s.config.Group.Read(ctx) // status says itself what is wrong
	}
}

func (s *Server) join(ctx context.Context, r *http.Request, ask api.Join) (api.Done, error) {
	if len(ask.Addresses) == 0 {
		return api.Done{}, refuse(api.BadRequest, "join needs the peer address of a member")
	}
	noteAsked(r, "join through %q", strings.Join(ask.Addresses, ","))
	return api.Done{Message: "joined"}, s.config.Nodes.Join(ctx, ask.Addresses, ask.Token, source(r))
}

func (s *Server) leave(ctx context.Context, r *http.Request) (api.Done, error) {
	noteAsked(r, "leave the cluster")
	return api.Done{Message: "left"}, s.config.Nodes.Leave(ctx, source(r))
}

func (s *Server) remove(ctx context.Context, r *http.Request, ask api.Remove) (api.Done, error) {
	if ask.ID == "" {
		return api.Done{}, refuse(api.BadRequest, "the field \"id\" names no node; floe members lists those of the cluster")
	}
	how := map[bool]string{true: " by force"}[ask.Force]
	noteAsked(r, "remove node %q%s", ask.ID, how)
	return api.Done{Message: "removed " + ask.ID}, s.hintedNode(ctx, s.config.Nodes.Remove(ctx, ask.ID, ask.Force, source(r)), ask.ID)
}

func (s *Server) transfer(ctx context.Context, r *http.Request, ask api.Transfer) (api.Done, error) {
	noteAsked(r, "hand leadership over to %q", ask.ID)
	return api.Done{Message: "leadership handed over"}, s.hintedNode(ctx, s.config.Nodes.Transfer(ctx, ask.ID, source(r)), ask.ID)
}

func (s *Server) drain(ctx context.Context, r *http.Request, ask api.Drain) (api.Done, error) {
	message := "drained"
	noteAsked(r, "drain this node")
	if ask.Undo {
		message = "takes part again"
		noteAsked(r, "return the node to service")
	}
	return api.Done{Message: message}, s.config.Nodes.Drain(ctx, ask.Undo, source(r))
}
