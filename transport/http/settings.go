package http

import (
	"context"
	"net/http"

	"floe/transport/http/api"
)

func (s *Server) listSettings(context.Context, *http.Request) ([]api.Setting, error) {
	if s.config.Settings == nil {
		return []api.Setting{}, nil
	}
	return s.config.Settings.List(), nil
}

// change sets one runtime setting. The new value lasts until this node stops.
func (s *Server) changeSetting(_ context.Context, r *http.Request, ask api.Setting) (api.Setting, error) {
	setAuditDetail(r, "set %q to %q", ask.Name, ask.Value)
	if s.config.Settings == nil {
		return api.Setting{}, refuse(api.NotBuilt, "this node has no settings to change")
	}
	if err := s.config.Settings.Set(ask); err != nil {
		return api.Setting{}, refuse(api.BadRequest, err.Error())
	}
	return ask, nil
}
