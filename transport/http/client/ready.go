package client

import (
	"context"
	"io"
	"net/http"
	"strings"

	"floe/transport/http/api"
)

// Ready returns why the node at the first address has not caught up with a
// leader, or nil if it has.
func (c *Client) Ready(ctx context.Context) error { return c.probe(ctx, "/readyz") }

// ReadyForTraffic returns why the node at the first address does not accept
// events and messages, or nil if it does.
func (c *Client) ReadyForTraffic(ctx context.Context) error { return c.probe(ctx, "/readyz/traffic") }

// probe asks a health endpoint, which answers in plain text.
func (c *Client) probe(ctx context.Context, path string) error {
	if len(c.config.Addresses) == 0 {
		return worst(nil)
	}
	ctx, cancel := context.WithTimeout(ctx, c.config.Timeout)
	defer cancel()
	address, r := c.config.Addresses[0], request{method: http.MethodGet, path: path}
	req, err := c.build(ctx, address, r)
	if err != nil {
		return err
	}
	response, err := c.http.Do(req)
	if err != nil {
		return broken(address, r, err)
	}
	defer response.Body.Close()
	switch response.StatusCode {
	case http.StatusOK:
		return nil
	case http.StatusServiceUnavailable:
		reason, _ := io.ReadAll(io.LimitReader(response.Body, 4096)) // a partial reason will do
		return &api.Error{Kind: api.NotReady, Message: "not ready: " + strings.TrimSpace(string(reason))}
	}
	return refusal(address, response)
}
