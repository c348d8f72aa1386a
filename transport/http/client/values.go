package client

import (
	"context"
	"net/url"
	"strconv"

	"floe/transport/http/api"
)

// ValueQuery selects latest values of a topic.
type ValueQuery struct {
	Topic string
	// Key, unless nil, is the only floe.key.
	Key *string
	// Search selects the keys that contain it, in any case.
	Search string
	// From is the first key, such as the Next of the previous page.
	From string
	// Limit is the most keys of a page. 0 leaves that to the node.
	Limit int
	// Args and Values are as in [Subscription].
	Args, Values bool
}

// Values returns one page of the values of a topic with the policy --latest. It needs no leader, but fails at a node that has not
// heard a majority of the voters since its start.
func (c *Client) Values(ctx context.Context, q ValueQuery) (api.Values, error) {
	query := url.Values{"topic": {q.Topic}}
	if q.Key != nil {
		query.Set("key", *q.Key)
	}
	if q.Search != "" {
		query.Set("search", q.Search)
	}
	if q.From != "" {
		query.Set("from", q.From)
	}
	if q.Limit != 0 {
		query.Set("limit", strconv.Itoa(q.Limit))
	}
	if q.Args {
		query.Set("args", "true")
	}
	if q.Values {
		query.Set("values", "true")
	}
	return get[api.Values](ctx, c, "/v1/values", query)
}
