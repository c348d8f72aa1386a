package client

import (
	"context"
	"net/http"
	"net/url"
	"strconv"

	"floe/transport/http/api"
)

// ClientsQuery selects a page of clients. Its zero value selects the first 100, sorted by id.
type ClientsQuery struct {
	// Topic, if not nil, selects the subscribers of that name, which need not be a topic. Match selects the clients with
	// a subscription that overlaps a pattern.
	Topic *string
	Match string
	// Protocols may hold nats, http, ice and rmr.
	Protocols []string
	Node, ID  string
	// ByBacklog puts the largest backlogs first.
	ByBacklog bool
	// Limit is the size of the page, at most 1000. After is the Next of the previous page.
	Limit int
	After string
	// NoRates leaves the rates at 0, which can save half a second.
	NoRates bool
}

// Clients returns one page of the clients of all nodes and protocols.
func (c *Client) Clients(ctx context.Context, q ClientsQuery) (api.Clients, error) {
	query := url.Values{"protocol": q.Protocols}
	for name, value := range map[string]string{"match": q.Match, "node": q.Node, "id": q.ID, "after": q.After} {
		if value != "" {
			query.Set(name, value)
		}
	}
	if q.Topic != nil {
		query.Set("topic", *q.Topic)
	}
	if q.ByBacklog {
		query.Set("sort", "backlog")
	}
	if q.Limit != 0 {
		query.Set("limit", strconv.Itoa(q.Limit))
	}
	if q.NoRates {
		query.Set("rates", "false")
	}
	return get[api.Clients](ctx, c, "/v1/clients", query)
}

// Disconnect closes the connection of the client with that id. The client may connect again.
func (c *Client) Disconnect(ctx context.Context, id string) (api.Done, error) {
	return change[api.Done](ctx, c, http.MethodDelete, "/v1/clients", url.Values{"id": {id}}, nil)
}

// SubscriberCounts counts the subscribers of all nodes and protocols, for the given topics or for all that have any.
func (c *Client) SubscriberCounts(ctx context.Context, topics ...string) (api.SubscriberCounts, error) {
	return get[api.SubscriberCounts](ctx, c, "/v1/subscribers/counts", url.Values{"topic": topics})
}
