package client

import (
	"context"

	"floe/transport/http/api"
)

// Certificates lists the certificates of clients and nodes that the cluster knows.
func (c *Client) Certificates(ctx context.Context) (api.CertificateList, error) {
	return get[api.CertificateList](ctx, c, "/v1/access/certificates", nil)
}
