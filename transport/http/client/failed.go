package client

import (
	"context"
	"net/http"
	"net/url"
	"strconv"

	"floe/transport/http/api"
)

// Failed lists the files of failed events on all nodes. A topic or receiver that is not nil selects among them.
func (c *Client) Failed(ctx context.Context, topic, receiver *string) (api.FailedList, error) {
	query := url.Values{}
	if topic != nil {
		query.Set("topic", *topic)
	}
	if receiver != nil {
		query.Set("receiver", *receiver)
	}
	return get[api.FailedList](ctx, c, "/v1/failed", query)
}

// ReadFailed returns a part of a listed file, which starts at f.From. Add its length to f.From, and call it again until the
// result has Last, or f.From is f.To.
func (c *Client) ReadFailed(ctx context.Context, f api.FailedFile) (api.FailedData, error) {
	query := failedQuery(f)
	query.Set("from", strconv.FormatInt(f.From, 10))
	return get[api.FailedData](ctx, c, "/v1/failed/events", query)
}

// ReplayFailed returns events of a listed file to their receiver. Call it again while the result has More.
func (c *Client) ReplayFailed(ctx context.Context, f api.FailedFile) (api.FailedRemoved, error) {
	return change[api.FailedRemoved](ctx, c, http.MethodPost, "/v1/failed/replay", failedQuery(f), nil)
}

// DiscardFailed deletes events of a listed file. Call it again while the result has More.
func (c *Client) DiscardFailed(ctx context.Context, f api.FailedFile) (api.FailedRemoved, error) {
	return change[api.FailedRemoved](ctx, c, http.MethodDelete, "/v1/failed", failedQuery(f), nil)
}

func failedQuery(f api.FailedFile) url.Values {
	query := url.Values{"node": {f.Node}, "id": {f.ID}, "to": {strconv.FormatInt(f.To, 10)}}
	if f.Topic != nil {
		query.Set("topic", *f.Topic)
	}
	return query
}
