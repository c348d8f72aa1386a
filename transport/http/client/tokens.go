package client

import (
	"context"
	"net/http"
	"net/url"

	"floe/transport/http/api"
)

// AddToken creates a token. Its secret is available only in this response.
func (c *Client) AddToken(ctx context.Context, req api.NewToken) (api.Token, error) {
	if err := checkText(req.Name); err != nil {
		return api.Token{}, err
	}
	return change[api.Token](ctx, c, http.MethodPost, "/v1/tokens", nil, req)
}

// RenewToken gives a token a new secret, which is available only in this response. Its other secrets stay valid.
func (c *Client) RenewToken(ctx context.Context, req api.Renewal) (api.Token, error) {
	if err := checkText(req.Name); err != nil {
		return api.Token{}, err
	}
	return change[api.Token](ctx, c, http.MethodPost, "/v1/tokens/secrets", nil, req)
}

// RetireSecrets ends all secrets of a token but the newest.
func (c *Client) RetireSecrets(ctx context.Context, name string) (api.Removed, error) {
	return change[api.Removed](ctx, c, http.MethodDelete, "/v1/tokens/secrets", url.Values{"name": {name}}, nil)
}

// Tokens lists the tokens, without their secrets.
func (c *Client) Tokens(ctx context.Context) ([]api.Token, error) {
	return get[[]api.Token](ctx, c, "/v1/tokens", nil)
}

// RemovalOptions are the parameters of [Client.RemoveTokenWith] and [Client.RevokeGrantWith].
type RemovalOptions struct {
	// AllowWidening permits a removal that widens access.
	AllowWidening bool
}

func (o RemovalOptions) addTo(q url.Values) url.Values {
	if o.AllowWidening {
		q.Set("allow_widening", "true")
	}
	return q
}

// RemoveToken deletes a token. The node refuses if the cluster would then need no credentials.
func (c *Client) RemoveToken(ctx context.Context, name string) (api.Removed, error) {
	return c.RemoveTokenWith(ctx, name, RemovalOptions{})
}

// RemoveTokenWith is like [Client.RemoveToken], with options.
func (c *Client) RemoveTokenWith(ctx context.Context, name string, o RemovalOptions) (api.Removed, error) {
	return change[api.Removed](ctx, c, http.MethodDelete, "/v1/tokens", o.addTo(url.Values{"name": {name}}), nil)
}

// Keys lists the gossip encryption keys of all nodes.
func (c *Client) Keys(ctx context.Context) (api.Keys, error) {
	return get[api.Keys](ctx, c, "/v1/keys", nil)
}

// ChangeKeys adds, activates or removes a gossip encryption key on all nodes, and returns the resulting keys.
func (c *Client) ChangeKeys(ctx context.Context, req api.KeyChange) (api.Keys, error) {
	return change[api.Keys](ctx, c, http.MethodPost, "/v1/keys", nil, req)
}
