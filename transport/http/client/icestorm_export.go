package client

import (
	"context"
	"net/url"

	"floe/transport/http/api"
)

// ExportIceStorm returns the topics, links and subscribers for IceStorm. manager and publish are the addresses of its two
// adapters, as endpoints or @ADAPTER. An empty one stands for the cluster's own.
func (c *Client) ExportIceStorm(ctx context.Context, manager, publish string) (api.IceStormExport, error) {
	query := url.Values{}
	for name, value := range map[string]string{"manager": manager, "publish": publish} {
		if value != "" {
			query.Set(name, value)
		}
	}
	return get[api.IceStormExport](ctx, c, "/v1/export/icestorm", query)
}
