package client

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"slices"
	"time"

	"floe/transport/http/api"
)

// firstResponse implements the rule for failover; see the package comment.
//
// It keeps waiting for a slow node, because that node may be healthy: a read waits for an election, and a node confirms
// a stream only after it has waited for its silent peers.
type firstResponse[T any] struct {
	client *Client
	// ask sends a request to one node. It must return by the deadline, or when ctx is done.
	ask func(ctx context.Context, address string, r request, deadline time.Time) (T, error)
	// use, if not nil, is called for one node at a time after it has responded. An error counts as that node's failure.
	use func(address string, r request) error
	// discard is set if the result is a stream, and releases one that came too late.
	discard func(T)
}

// attempt is the request to one node.
type attempt[T any] struct {
	index   int // of the address
	address string
	request request
	cancel  context.CancelFunc
	avoided bool // the node has been put behind the others
	// result and err may be read once the attempt has been received from its channel.
	result T
	err    error
}

// await tries the addresses, starting at from, and moves from to the one that served r or gave the final error. If the
// result is a stream, the caller must cancel its attempt.
func (f firstResponse[T]) await(ctx context.Context, from *rotation, r request) (*attempt[T], error) {
	c := f.client
	from.tried = time.Now()
	from.served = false
	deadline := cmp.Or(from.until, from.tried.Add(c.config.Timeout))
	if callers, ok := ctx.Deadline(); ok && callers.Before(deadline) {
		deadline = callers
	}
	all := make([]*attempt[T], len(c.config.Addresses))
	for i := range all {
		index := (from.next + i) % len(all)
		all[i] = &attempt[T]{index: index, address: c.config.Addresses[index], request: r}
	}
	finished := make(chan *attempt[T], len(all))
	var pending []*attempt[T] // in the order of their start
	defer func() { f.abandon(pending, finished) }()
	for untried := all; len(untried) > 0 || len(pending) > 0; {
		var shareOver <-chan time.Time
		if len(untried) > 0 {
			f.begin(ctx, untried[0], deadline, finished)
			pending = append(pending, untried[0])
			untried = untried[1:]
			shareOver = time.After(min(deadline.Sub(from.tried), DefaultTimeout) / time.Duration(len(all)))
		}
		var a *attempt[T]
		select {
		case <-shareOver:
			continue
		case a = <-finished:
		}
		i := slices.Index(pending, a)
		pending = slices.Delete(pending, i, i+1)
		if overtookOthers := a.err == nil && i > 0; overtookOthers {
			c.skip(pending[i-1].address)
		}
		if a.err == nil && a.avoided && len(pending) > 0 && r.publishes() {
			c.stayUntil.Store(new(time.Now().Add(stayTime)))
		}
		if a.err == nil && f.use != nil {
			a.err = f.use(a.address, a.request)
		}
		switch {
		case a.err == nil:
			from.next = a.index
			from.served = true
			return a, nil
		case !canFailOver(a.err):
			from.next = a.index
			return nil, a.err
		case ctx.Err() != nil:
			untried = nil
		case errors.Is(a.err, errAvoided): // its response will do after the other nodes have had their turn
			a.request.avoid = nil
			a.avoided = true
			untried = append(untried, a)
		}
	}
	var failed []error
	for _, a := range all {
		if r.publishes() && isKind(a.err, api.NoSpace) { // it says more than the refusal of a former member
			return nil, a.err
		}
		if a.err != nil {
			failed = append(failed, a.err)
		}
	}
	return nil, combineErrors(failed)
}

// begin starts an attempt, which is sent to finished when it has a result.
func (f firstResponse[T]) begin(ctx context.Context, a *attempt[T], deadline time.Time, finished chan<- *attempt[T]) {
	ctx, a.cancel = context.WithCancel(ctx)
	go func() {
		a.result, a.err = f.ask(ctx, a.address, a.request, deadline)
		if a.err != nil || f.discard == nil { // only an open stream still needs its context
			a.cancel()
		}
		finished <- a
	}()
}

// abandon ends the pending attempts, and discards the results of those that succeeded meanwhile.
func (f firstResponse[T]) abandon(pending []*attempt[T], finished <-chan *attempt[T]) {
	for _, a := range pending {
		a.cancel()
	}
	for range pending {
		if a := <-finished; a.err == nil && f.discard != nil {
			f.discard(a.result)
		}
	}
}

// readFirst decodes the first response to r into out. ctx must have the call's deadline.
func (c *Client) readFirst(ctx context.Context, r request, out any) error {
	read := func(ctx context.Context, address string, r request, _ time.Time) (reply, error) {
		return c.fetch(ctx, address, r)
	}
	first, err := firstResponse[reply]{client: c, ask: read}.await(ctx, c.newRotation(), r)
	if err != nil {
		return err
	}
	return c.decode(first.address, first.result, out)
}

// sendToLiveNode calls send for the first node that passes a health check. ctx must have the call's deadline.
func (c *Client) sendToLiveNode(ctx context.Context, r request, send func(address string, r request) error) error {
	_, err := firstResponse[reply]{client: c, ask: c.checkHealth, use: send}.await(ctx, c.newRotation(), r)
	return err
}

// checkHealth returns nil if r should go to the node. A node that is loading its data passes /healthz, but keeps the API's
// requests waiting. The check for a file that changes nothing is therefore such a request.
func (c *Client) checkHealth(ctx context.Context, address string, r request, _ time.Time) (reply, error) {
	if r.change || sizeOf(r.body) == 0 {
		return c.fetch(ctx, address, request{method: http.MethodGet, path: "/healthz", avoid: r.avoid})
	}
	_, err := c.fetch(ctx, address, request{method: http.MethodGet, path: "/v1/members"})
	if ctx.Err() == nil && !canFailOver(err) {
		return reply{}, nil // if the node has refused the client, its response to r says why
	}
	return reply{}, err
}

// streamOpener opens a stream on one node, which must respond by the deadline.
type streamOpener func(ctx context.Context, address string, r request, deadline time.Time) (*lineStream, error)

// openFirst opens a stream on the first node that serves it, starting at from.
func (c *Client) openFirst(ctx context.Context, from *rotation, r request, open streamOpener) (*lineStream, error) {
	first, err := firstResponse[*lineStream]{client: c, ask: open, discard: (*lineStream).close}.await(ctx, from, r)
	if err != nil {
		return nil, err
	}
	first.result.cancel = first.cancel // which also ends the context that openLines derived
	c.report(first.result.header)
	return first.result, nil
}
