package client

import (
	"context"
	"net/http"

	"floe/transport/http/api"
)

// Standby returns whether the route manager is in standby.
func (c *Client) Standby(ctx context.Context) (api.Standby, error) {
	return get[api.Standby](ctx, c, "/v1/routes/standby", nil)
}

// SetStandby turns the standby mode of the whole cluster on or off.
func (c *Client) SetStandby(ctx context.Context, on bool) (api.Standby, error) {
	return change[api.Standby](ctx, c, http.MethodPost, "/v1/routes/standby", nil, api.Standby{On: on})
}
