package client

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"floe/transport/http/api"
)

// History returns the latest changes, up to limit (100 if limit is 0). If topic is not nil, it returns only that
// topic's changes. With all, it includes the changes that nodes made on their own.
func (c *Client) History(ctx context.Context, topic *string, limit int, all bool) (api.History, error) {
	query := url.Values{}
	if topic != nil {
		query.Set("topic", *topic)
	}
	if limit > 0 {
		query.Set("limit", strconv.Itoa(limit))
	}
	if all {
		query.Set("all", "true")
	}
	return get[api.History](ctx, c, "/v1/history", query)
}

// Revert restores the graph and the routes to their state at an earlier index. With r.Check it only reports the
// changes. It fails with [api.Limit] if the history lacks the details to do so, and with [api.Changed] if the state
// changed concurrently.
func (c *Client) Revert(ctx context.Context, r api.Revert) (api.Reverted, error) {
	return change[api.Reverted](ctx, c, http.MethodPost, "/v1/revert", nil, r)
}

// TraceTopic predicts how an event with the given context entries would be delivered.
func (c *Client) TraceTopic(ctx context.Context, topic string, values map[string]string) (api.TopicTrace, error) {
	query := url.Values{"topic": {topic}}
	for k, v := range values {
		query.Add("context", k+"="+v)
	}
	return get[api.TopicTrace](ctx, c, "/v1/trace/topic", query)
}

// Top returns the traffic counters, summed over all nodes.
func (c *Client) Top(ctx context.Context) (api.Top, error) {
	return get[api.Top](ctx, c, "/v1/top", nil)
}

// WideTop is like [Client.Top], with ten times as many topics.
func (c *Client) WideTop(ctx context.Context) (api.Top, error) {
	return get[api.Top](ctx, c, "/v1/top", url.Values{"wide": {"true"}})
}

// WatchEvent is one event of a watch. Exactly one of Change, Gap and Progress is set.
type WatchEvent struct {
	// Index is the index up to which all changes have been reported.
	Index    uint64
	Change   *api.Record
	Gap      *api.Gap
	Progress *api.Progress
}

// Watch streams the cluster's changes in order and exactly once, with failover. It is not safe for concurrent use.
type Watch struct {
	client   *Client
	ctx      context.Context // the context passed to Client.Watch
	from     string          // the index after which to resume; "" means the current index
	rotation *rotation
	open     *watchStream // nil while disconnected
}

// Watch starts a watch of the changes after index from. If from is nil, it starts at the index that is current at the
// first call of Next. It runs until ctx is done or Close is called.
func (c *Client) Watch(ctx context.Context, from *uint64) *Watch {
	w := &Watch{client: c, ctx: ctx, rotation: c.newRotation()}
	if from != nil {
		w.from = strconv.FormatUint(*from, 10)
	}
	return w
}

// Next returns the next event. If the node fails, the watch resumes on another one. Next returns an error if a node
// rejects the watch, or if no node serves it within the client's timeout. Once the watch's context is done, the error is
// that of the context.
func (w *Watch) Next() (WatchEvent, error) {
	var ev WatchEvent
	pass := func() (err error) {
		ev, err = w.once()
		return err
	}
	err := w.client.retry(w.ctx, w.rotation, pass(), pass)
	if err != nil {
		return WatchEvent{}, cmp.Or(w.ctx.Err(), err)
	}
	w.from = strconv.FormatUint(ev.Index, 10)
	return ev, nil
}

// once reads an event, and first connects if necessary. After a failure, the next node is tried first.
func (w *Watch) once() (WatchEvent, error) {
	if w.open == nil {
		lines, err := w.connect()
		if err != nil {
			return WatchEvent{}, err
		}
		w.open = &watchStream{lines}
	}
	ev, err := w.open.event()
	if err != nil {
		w.Close()
		w.rotation.next++
	}
	return ev, err
}

func (w *Watch) connect() (*lineStream, error) {
	r := request{method: http.MethodGet, path: "/v1/watch"}
	if w.from != "" {
		r.query = url.Values{"from": {w.from}}
	}
	open := func(ctx context.Context, address string, r request, deadline time.Time) (*lineStream, error) {
		return w.client.openLines(ctx, address, "the watch at ", r, min(time.Until(deadline), streamIdleTimeout))
	}
	return w.client.openFirst(w.ctx, w.rotation, r, open)
}

// Close stops the watch.
func (w *Watch) Close() {
	if w.open != nil {
		w.open.close()
		w.open = nil
	}
}

// watchStream is a watch's connection to one node.
type watchStream struct{ *lineStream }

// event reads one server-sent event.
func (s *watchStream) event() (WatchEvent, error) {
	s.timer.Reset(streamIdleTimeout)
	defer s.timer.Stop() // the caller's time between reads does not count
	var name, data string
	var ev WatchEvent
	for s.lines.Scan() {
		field, value, _ := strings.Cut(s.lines.Text(), ": ")
		switch field {
		case "event":
			name = value
		case "id":
			ev.Index, _ = strconv.ParseUint(value, 10, 64) // the server always sends a valid index
		case "data":
			data = value
		case "":
			return ev, s.fill(&ev, name, data)
		}
	}
	return ev, streamEndError(s.what, s.lines.Err())
}

func (s *watchStream) fill(ev *WatchEvent, name, data string) error {
	var err error
	switch name {
	case "change":
		err = json.Unmarshal([]byte(data), &ev.Change)
	case "gap":
		err = json.Unmarshal([]byte(data), &ev.Gap)
	case "progress":
		err = json.Unmarshal([]byte(data), &ev.Progress)
	case "error":
		var apiErr api.Error
		if err = json.Unmarshal([]byte(data), &apiErr); err == nil {
			return &apiErr
		}
	default:
		err = errors.New("unknown event type " + strconv.Quote(name))
	}
	if err != nil {
		return errorf(api.Internal, "%s: %v", s.what, err)
	}
	return nil
}
