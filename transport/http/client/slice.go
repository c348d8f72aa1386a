package client

import (
	"context"
	"errors"
	"net/http"
	"net/url"

	"floe/transport/http/api"
)

const slicePath = "/v1/slice"

// Slice returns the Slice definitions.
func (c *Client) Slice(ctx context.Context) (api.Slice, error) {
	definitions, err := get[api.Slice](ctx, c, slicePath, nil)
	return definitions, explainNoSlice(err)
}

// LoadSlice replaces the Slice definitions.
func (c *Client) LoadSlice(ctx context.Context, load api.LoadSlice) (api.SliceChanged, error) {
	if err := checkText(load.Interfaces...); err != nil {
		return api.SliceChanged{}, err
	}
	changed, err := change[api.SliceChanged](ctx, c, http.MethodPost, slicePath, nil, load)
	return changed, explainNoSlice(err)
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
	changed, err := change[api.SliceChanged](ctx, c, http.MethodDelete, slicePath, query, nil)
	return changed, explainNoSlice(err)
}

func explainNoSlice(err error) error { return explainOlderNode(err, "replicated Slice definitions") }

// explainOlderNode rewords the response of a node that lacks the endpoint of a feature.
func explainOlderNode(err error, feature string) error {
	if refused, ok := errors.AsType[*api.Error](err); ok && refused.Kind == api.NotFound || errors.Is(err, errors.ErrUnsupported) {
		return errorf(api.Version, "the node runs a release without %s; upgrade floe on all nodes, and try again", feature)
	}
	return err
}
