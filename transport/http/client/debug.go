package client

import (
	"context"
	"net/http"
	"net/url"
)

// Download returns the response of a GET endpoint without decoding it, such as that of /metrics or of a profile.
func (c *Client) Download(ctx context.Context, path string, query url.Values) ([]byte, error) {
	var body []byte
	err := c.call(ctx, request{method: http.MethodGet, path: path, query: query}, &body)
	return body, err
}
