package client

import (
	"context"
	"errors"
	"net/http"
	"time"

	"floe/transport/http/api"
)

// The limits of a batch. Every node accepts a batch of this size. A larger event is sent alone.
const (
	batchEvents = 4096
	batchBytes  = 256 << 10
)

// Publisher publishes a sequence of events in acknowledged batches. It stays with
// one node, which keeps their order, until that node fails. It is not safe for
// concurrent use.
type Publisher struct {
	client   *Client
	batch    api.PublishBatch // without payloads
	shared   int              // bytes that every event has besides its payload
	rotation *rotation
}

// NewPublisher returns a publisher of events that differ from like only in their
// data. It checks that the topic exists and that the client may publish.
func (c *Client) NewPublisher(ctx context.Context, like api.Publish) (*Publisher, error) {
	if err := checkEvent(like); err != nil {
		return nil, err
	}
	if like.Encapsulation || like.Mode != nil || like.RawContext != nil {
		return nil, errorf(api.BadRequest, "an event with an encapsulation, a mode or a raw context needs an EventPublisher")
	}
	p := &Publisher{client: c, shared: len(like.Operation), rotation: c.newRotation()}
	p.batch = api.PublishBatch{Topic: like.Topic, Operation: like.Operation, Context: like.Context,
		AsString: like.AsString, Subject: like.Subject, Cost: like.Cost}
	for key, value := range like.Context {
		p.shared += len(key) + len(value)
	}
	if err := c.selectNode(ctx, p.rotation, p.request(nil)); err != nil {
		return nil, err
	}
	return p, nil
}

// Publish publishes as many of the payloads as fit in one batch, and returns their
// number. With an error of kind [api.UnknownOutcome], that many may or may not have
// been published, and the next call goes to the next node.
func (p *Publisher) Publish(ctx context.Context, payloads [][]byte) (int, error) {
	n := p.batchLen(payloads)
	return p.client.publishBatch(ctx, p.rotation, p.request(nil), p.request(payloads[:n]), n)
}

// selectNode moves r to the first node that accepts an empty batch.
func (c *Client) selectNode(ctx context.Context, r *rotation, empty request) error {
	ask := func(ctx context.Context, address string, empty request, deadline time.Time) (struct{}, error) {
		ctx, cancel := context.WithDeadline(ctx, deadline)
		defer cancel()
		return struct{}{}, c.sendBatch(ctx, address, empty)
	}
	_, err := firstResponse[struct{}]{client: c, ask: ask}.await(ctx, r, empty)
	return err
}

// publishBatch implements [Publisher.Publish] for a batch of n events.
func (c *Client) publishBatch(ctx context.Context, r *rotation, empty, batch request, n int) (int, error) {
	// An empty batch goes first, so that no event is sent to a node that has already failed.
	pass := func() error { return c.selectNode(ctx, r, empty) }
	err := c.retry(ctx, r, pass(), pass)
	if err != nil {
		return 0, err
	}
	sending, cancel := context.WithTimeout(ctx, c.config.Timeout)
	defer cancel()
	err = c.sendBatch(sending, c.config.Addresses[r.next], batch)
	var refused *api.Error
	switch {
	case err == nil:
		return n, nil
	case !errors.As(err, &refused):
		return 0, err
	case refused.Kind == api.UnknownOutcome:
		r.next++
		return n, err
	case errors.Is(err, errNoResponse): // the node failed just now and received nothing
		return c.publishBatch(ctx, r, empty, batch, n)
	}
	return min(max(refused.Line-1, 0), n), err
}

func (p *Publisher) batchLen(payloads [][]byte) int {
	size := 0
	for i, payload := range payloads {
		size += p.shared + len(payload)
		if i == batchEvents || i > 0 && size > batchBytes {
			return i
		}
	}
	return len(payloads)
}

func (p *Publisher) request(payloads [][]byte) request {
	batch := p.batch
	batch.Payloads = payloads
	return request{method: http.MethodPost, path: "/v1/events/batch", body: batch, change: len(payloads) > 0}
}

func (c *Client) sendBatch(ctx context.Context, address string, batch request) error {
	err := c.send(ctx, address, batch, nil)
	if refused := (*api.Error)(nil); errors.As(err, &refused) && refused.Kind == api.NotFound {
		return &api.Error{Kind: api.NotBuilt, Elsewhere: true,
			Message: address + " runs a version of floe that cannot publish batches of this kind: upgrade it"}
	}
	return err
}
