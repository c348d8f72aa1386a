package client

import (
	"context"
	"net/http"
	"net/url"
	"slices"
	"strconv"

	"floe/transport/http/api"
)

// Grants lists the grants, sorted by principal.
func (c *Client) Grants(ctx context.Context) ([]api.Grant, error) {
	return get[[]api.Grant](ctx, c, "/v1/access", nil)
}

// SetGrant replaces the grant of a principal. With check, it only reports what would change.
func (c *Client) SetGrant(ctx context.Context, g api.Grant, check bool) (api.GrantChanged, error) {
	if err := checkText(slices.Concat([]string{g.Who}, g.Publish, g.Subscribe, g.Manage)...); err != nil {
		return api.GrantChanged{}, err
	}
	q := url.Values{"check": {strconv.FormatBool(check)}}
	return change[api.GrantChanged](ctx, c, http.MethodPost, "/v1/access", q, g)
}

// RevokeGrant removes the grant of a principal. The node refuses if the principal would gain access by that. With check,
// it only reports what would change.
func (c *Client) RevokeGrant(ctx context.Context, who string, check bool) (api.GrantChanged, error) {
	return c.RevokeGrantWith(ctx, who, check, RemovalOptions{})
}

// RevokeGrantWith is like [Client.RevokeGrant], with options.
func (c *Client) RevokeGrantWith(ctx context.Context, who string, check bool, o RemovalOptions) (api.GrantChanged, error) {
	q := url.Values{"who": {who}, "check": {strconv.FormatBool(check)}}
	return change[api.GrantChanged](ctx, c, http.MethodDelete, "/v1/access", o.addTo(q), nil)
}

// CheckAccess reports whether a principal may publish on, subscribe to or manage a topic.
func (c *Client) CheckAccess(ctx context.Context, who, action, topic string) (api.Decision, error) {
	return get[api.Decision](ctx, c, "/v1/access/check", url.Values{"who": {who}, "action": {action}, "topic": {topic}})
}

// AccessPolicy returns the access default, the principals without a grant, and the revoked certificates.
func (c *Client) AccessPolicy(ctx context.Context) (api.AccessPolicy, error) {
	return get[api.AccessPolicy](ctx, c, "/v1/access/policy", nil)
}

// SetAccessDefault sets the access default to "allow" or "deny". With check, it only reports what would change.
func (c *Client) SetAccessDefault(ctx context.Context, value string, check bool) (api.GrantChanged, error) {
	q := url.Values{"check": {strconv.FormatBool(check)}}
	return change[api.GrantChanged](ctx, c, http.MethodPost, "/v1/access/default", q, api.AccessDefault{Default: value})
}

// RevokeCertificate withdraws a certificate in the whole cluster. With check, it only reports what would change.
func (c *Client) RevokeCertificate(ctx context.Context, r api.Revocation, check bool) (api.GrantChanged, error) {
	q := url.Values{"check": {strconv.FormatBool(check)}}
	return change[api.GrantChanged](ctx, c, http.MethodPost, "/v1/access/revoked", q, r)
}
