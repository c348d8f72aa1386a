package client

import (
	"bytes"
	"context"
	"encoding/json"
	"net/http"

	"floe/transport/http/api"
)

// EventPublisher is like [Publisher] for events that may differ in every field, such as those of a recording.
type EventPublisher struct {
	client   *Client
	rotation *rotation
	body     bytes.Buffer // reused for each batch
}

// NewEventPublisher returns a publisher that uses the first node that accepts it.
func (c *Client) NewEventPublisher(ctx context.Context) (*EventPublisher, error) {
	p := &EventPublisher{client: c, rotation: c.newRotation()}
	if err := c.selectNode(ctx, p.rotation, linesRequest(""), nil); err != nil {
		return nil, err
	}
	return p, nil
}

// Publish is like [Publisher.Publish].
func (p *EventPublisher) Publish(ctx context.Context, events []api.Publish) (int, error) {
	body := &p.body
	body.Reset()
	lines := json.NewEncoder(body)
	starts := []int{0} // of each event in body, and of the end
	n := 0
	for ; n < len(events); n++ {
		err := checkEvent(events[n])
		if err == nil {
			err = lines.Encode(&events[n])
		}
		if n > 0 && (err != nil || body.Len() > batchBytes) {
			break // this event starts the next batch
		}
		if err != nil {
			return 0, err
		}
		starts = append(starts, body.Len())
	}
	rest := func(from int) request { return linesRequest(string(body.Bytes()[starts[from]:starts[n]])) }
	return p.client.publishBatch(ctx, p.rotation, rest, n)
}

func linesRequest(body string) request {
	return request{method: http.MethodPost, path: "/v1/events/lines", body: body, change: body != ""}
}
