package http

import (
	"context"

	"floe/fsm"
	"floe/transport/http/api"
)

type certificateService struct {
	known func(context.Context, *fsm.View) api.CertificateList
}

func (s *certificateService) list(ctx context.Context, v *fsm.View, _ query) (api.CertificateList, error) {
	return s.known(ctx, v), nil
}
