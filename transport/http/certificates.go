package http

import (
	"context"

	"floe/fsm"
	"floe/transport/http/api"
)

type certificateService struct {
	known func(context.Context, *fsm.View) api.CertificateList // may be nil
}

func (s *certificateService) list(ctx context.Context, v *fsm.View, _ query) (api.CertificateList, error) {
	if s.known == nil {
		return api.CertificateList{Certificates: []api.KnownCertificate{}, Missing: []string{}}, nil
	}
	return s.known(ctx, v), nil
}
