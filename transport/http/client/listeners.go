package client

import (
	"context"
	"net/http"

	"floe/transport/http/api"
)

const listenersPath = "/v1/routes/listeners"

// Listeners returns the addresses that were added with AddListeners, sorted.
func (c *Client) Listeners(ctx context.Context) (api.Listeners, error) {
	return get[api.Listeners](ctx, c, listenersPath, nil)
}

// AddListeners has route tables sent to control addresses, and returns the new list.
func (c *Client) AddListeners(ctx context.Context, addresses []string) (api.Listeners, error) {
	return c.changeListeners(ctx, http.MethodPost, addresses)
}

// RemoveListeners removes addresses, which must all be listed, and returns the new list.
func (c *Client) RemoveListeners(ctx context.Context, addresses []string) (api.Listeners, error) {
	return c.changeListeners(ctx, http.MethodDelete, addresses)
}

func (c *Client) changeListeners(ctx context.Context, method string, addresses []string) (api.Listeners, error) {
	if err := checkText(addresses...); err != nil {
		return api.Listeners{}, err
	}
	return change[api.Listeners](ctx, c, method, listenersPath, nil, api.Listeners{Addresses: addresses})
}
