package http

import (
	"context"
	"net/http"

	"floe/transport/http/api"
)

// exportIceStorm is the reverse of iceStorm.
func (s *importService) exportIceStorm(ctx context.Context, r *http.Request) (api.IceStormExport, error) {
	v, err := s.replica.view(ctx)
	if err != nil {
		return api.IceStormExport{}, err
	}
	q := queryOf(r)
	return s.export(ctx, v, q.Get("manager"), q.Get("publish"))
}
