package client

import (
	"context"
	"net/http"
	"net/url"

	"floe/transport/http/api"
)

// Policies lists the delivery policies, sorted by pattern.
func (c *Client) Policies(ctx context.Context) ([]api.Policy, error) {
	return get[[]api.Policy](ctx, c, "/v1/policies", nil)
}

// SetPolicy adds a policy, or replaces the one that has its pattern. It returns the policy as it was stored.
func (c *Client) SetPolicy(ctx context.Context, p api.Policy) (api.Policy, error) {
	if err := checkText(p.Pattern); err != nil {
		return api.Policy{}, err
	}
	return change[api.Policy](ctx, c, http.MethodPost, "/v1/policies", nil, p)
}

// RemovePolicy removes the policy that has a pattern.
func (c *Client) RemovePolicy(ctx context.Context, pattern string) error {
	_, err := change[api.Removed](ctx, c, http.MethodDelete, "/v1/policies", url.Values{"pattern": {pattern}}, nil)
	return err
}
