package http

import (
	"context"
	"net/http"

	"floe/transport/http/api"
)

// settingService serves this node's runtime settings.
type settingService struct {
	settings Settings // may be nil
}

func (s *settingService) list(context.Context, *http.Request) ([]api.Setting, error) {
	if s.settings == nil {
		return []api.Setting{}, nil
	}
	return s.settings.List(), nil
}

// change sets one runtime setting. The new value lasts until this node stops.
func (s *settingService) change(_ context.Context, r *http.Request, ask api.Setting) (api.Setting, error) {
	setAuditDetail(r, "set %q to %q", ask.Name, ask.Value)
	if s.settings == nil {
		return api.Setting{}, refuse(api.NotBuilt, "this node has no settings to change")
	}
	if err := s.settings.Set(ask); err != nil {
		return api.Setting{}, refuse(api.BadRequest, err.Error())
	}
	return ask, nil
}
