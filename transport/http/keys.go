package http

import (
	"context"
	"net/http"

	"floe/cluster"
	"floe/transport/http/api"
)

func (s *Server) listKeys(ctx context.Context, _ *http.Request) (api.Keys, error) {
	return s.config.Nodes.Keys(ctx), nil
}

// changeKeys changes the gossip encryption keys on all nodes.
func (s *Server) changeKeys(ctx context.Context, r *http.Request, ask api.KeyChange) (api.Keys, error) {
	switch {
	case ask.Do == "add" && len(ask.Key) > 0 && ask.ID == "":
		setAuditDetail(r, "add the gossip secret %s", cluster.KeyID(ask.Key))
	case (ask.Do == "use" || ask.Do == "remove") && ask.ID != "" && ask.Key == nil:
		setAuditDetail(r, "%s the gossip secret %q", ask.Do, ask.ID)
	default:
		return api.Keys{}, refuse(api.BadRequest, `do is "add" with a key, or "use" or "remove" with an id`)
	}
	if err := s.config.Nodes.ChangeKeys(ctx, ask); err != nil {
		return api.Keys{}, err
	}
	return s.config.Nodes.Keys(ctx), nil
}
