package client

import (
	"context"
	"net/http"
	"net/url"

	"floe/transport/http/api"
)

const slicePath = "/v1/slice"

// Slice returns the Slice definitions.
func (c *Client) Slice(ctx context.Context) (api.Slice, error) {
	return get[api.Slice](ctx, c, slicePath, nil)
}

// LoadSlice replaces the Slice definitions.
func (c *Client) LoadSlice(ctx context.Context, load api.LoadSlice) (api.SliceChanged, error) {
	if err := checkText(load.Interfaces...); err != nil {
		return api.SliceChanged{}, err
	}
	return change[api.SliceChanged](ctx, c, http.MethodPost, slicePath, nil, load)
}

// RemoveSlice removes the Slice definitions. It is not an error if there are none.
func (c *Client) RemoveSlice(ctx context.Context, remove api.RemoveSlice) (api.SliceChanged, error) {
	query := url.Values{}
	if remove.Check {
		query.Set("check", "true")
	}
	if remove.IfPlan != "" {
		query.Set("if_plan", remove.IfPlan)
	}
	return change[api.SliceChanged](ctx, c, http.MethodDelete, slicePath, query, nil)
}
