package client

import (
	"context"
	"net/http"
	"net/url"

	"floe/transport/http/api"
)

// Groups lists the durable queue groups of the named topics, or of all topics.
func (c *Client) Groups(ctx context.Context, topics ...string) (api.Groups, error) {
	return get[api.Groups](ctx, c, "/v1/groups", url.Values{"topic": topics})
}

// AddGroup declares a durable queue group on a durable topic, unless the group exists.
func (c *Client) AddGroup(ctx context.Context, topic, name string) error {
	return c.addGroup(ctx, api.NewGroup{Topic: topic, Name: name})
}

// SetGroup is like [Client.AddGroup], but also sets the group's prefetch; 0 removes it. An existing group keeps its backlog.
func (c *Client) SetGroup(ctx context.Context, topic, name string, prefetch int) error {
	return c.addGroup(ctx, api.NewGroup{Topic: topic, Name: name, Prefetch: &prefetch})
}

func (c *Client) addGroup(ctx context.Context, g api.NewGroup) error {
	if err := checkText(g.Topic, g.Name); err != nil {
		return err
	}
	_, err := change[api.Done](ctx, c, http.MethodPost, "/v1/groups", nil, g)
	return err
}

// RemoveGroup removes a durable queue group, and discards its backlog.
func (c *Client) RemoveGroup(ctx context.Context, topic, name string) error {
	return c.discard(ctx, "/v1/groups", url.Values{"topic": {topic}, "name": {name}})
}
