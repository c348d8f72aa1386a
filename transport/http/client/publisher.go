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
// one node, which keeps their order, until that node fails, drains or cannot store
// them. It is not safe for concurrent use.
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
	if err := c.selectNode(ctx, p.rotation, p.request(nil), nil); err != nil {
		return nil, err
	}
	return p, nil
}

// Publish publishes as many of the payloads as fit in one batch, and returns their
// number. With an error of kind [api.UnknownOutcome], that many may or may not have
// been published, and the next call goes to the next node.
func (p *Publisher) Publish(ctx context.Context, payloads [][]byte) (int, error) {
	n := p.batchLen(payloads)
	return p.client.publishBatch(ctx, p.rotation, func(from int) request { return p.request(payloads[from:n]) }, n)
}

// selectNode moves r to the first node that accepts an empty batch, and for which use, if not nil, then succeeds.
func (c *Client) selectNode(ctx context.Context, r *rotation, empty request, use func(address string, _ request) error) error {
	ask := func(ctx context.Context, address string, empty request, deadline time.Time) (struct{}, error) {
		ctx, cancel := context.WithDeadline(ctx, deadline)
		defer cancel()
		return struct{}{}, c.send(ctx, address, empty, nil)
	}
	empty.avoid = c.avoided(empty)
	_, err := firstResponse[struct{}]{client: c, ask: ask, use: use}.await(ctx, r, empty)
	return err
}

// publishBatch implements [Publisher.Publish] for a batch of n events. rest returns the request for its events from an index
// on. An empty batch goes first, so that no event is sent to a node that has already failed.
func (c *Client) publishBatch(ctx context.Context, r *rotation, rest func(from int) request, n int) (int, error) {
	accepted := 0
	send := func(address string, _ request) error {
		ctx, cancel := context.WithTimeout(ctx, c.config.Timeout)
		defer cancel()
		err := c.send(ctx, address, rest(accepted), nil)
		if refused, ok := errors.AsType[*api.Error](err); ok && refused.Line > 0 {
			refused.Line = min(accepted+refused.Line, n) // counted from the start of the batch
			accepted = max(0, refused.Line-1)
		}
		return err
	}
	pass := func() error { return c.selectNode(ctx, r, rest(n), send) }
	err := pass()
	if !isKind(err, api.NoSpace) { // full disks would outlast the timeout
		err = c.retry(ctx, r, err, pass)
	}
	switch {
	case err == nil:
		return n, nil
	case isKind(err, api.UnknownOutcome):
		r.next++
		return n, err
	}
	return accepted, err
}

func isKind(err error, kind api.Kind) bool {
	e, ok := errors.AsType[*api.Error](err)
	return ok && e.Kind == kind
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
