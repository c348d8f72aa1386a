package http

import (
	"context"
	"net"
	"net/http"

	"floe/fsm"
	"floe/transport/http/api"
)

func (s *Server) listListeners(v *fsm.View, _ query) (api.Listeners, error) {
	return api.Listeners{Addresses: nonNil(v.Listeners)}, nil
}

func (s *Server) addListeners(ctx context.Context, r *http.Request, ask api.Listeners) (api.Listeners, error) {
	return s.changeListeners(ctx, r, fsm.ChangeListeners{Add: withControlPort(ask.Addresses)})
}

func (s *Server) removeListeners(ctx context.Context, r *http.Request, ask api.Listeners) (api.Listeners, error) {
	return s.changeListeners(ctx, r, fsm.ChangeListeners{Remove: withControlPort(ask.Addresses)})
}

func (s *Server) changeListeners(ctx context.Context, r *http.Request, op fsm.ChangeListeners) (api.Listeners, error) {
	if _, err := s.propose(ctx, r, op); err != nil {
		return api.Listeners{}, err
	}
	return s.listListeners(s.config.Group.View(), queryOf(r))
}

// withControlPort adds the default port to the addresses that have none.
func withControlPort(addresses []string) []string {
	for i, address := range addresses {
		if _, _, err := net.SplitHostPort(address); err != nil {
			addresses[i] = fsm.ControlAddress(address)
		}
	}
	return addresses
}
