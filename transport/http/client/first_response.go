package client

import (
	"context"
	"slices"
	"time"
)

// firstResponse gets a read or a stream from the first node that serves it within the client's timeout.
//
// Like failover, it tries the next address when a node fails or has had its share of the time. But it keeps waiting for
// the earlier nodes, because a slow one may be healthy: a read waits for an election, and a node confirms a stream only
// after it has waited for its silent peers. A health check cannot tell the two apart, since a node that is still loading
// its data passes it.
type firstResponse[T any] struct {
	client *Client
	// request sends the request to one node. It must return after within, or when ctx is done.
	request func(ctx context.Context, address string, within time.Duration) (T, error)
	// discard releases a result that came too late.
	discard func(T)
}

// attempt is the request to one node.
type attempt[T any] struct {
	address string
	cancel  context.CancelFunc
	// result and err may be read once the attempt has been received from its channel.
	result T
	err    error
}

// await tries the addresses, starting at from. The caller must cancel the attempt that it returns.
func (f firstResponse[T]) await(ctx context.Context, from rotation) (*attempt[T], error) {
	c := f.client
	deadline := time.Now().Add(c.config.Timeout)
	if callers, ok := ctx.Deadline(); ok && callers.Before(deadline) {
		deadline = callers
	}
	left := len(c.config.Addresses)
	finished := make(chan *attempt[T], left)
	var started, pending []*attempt[T] // in the order of their start
	defer func() { f.abandon(pending, finished) }()
	for left > 0 || len(pending) > 0 {
		var shareOver <-chan time.Time
		if left > 0 {
			within := max(time.Until(deadline), time.Millisecond)
			a := f.begin(ctx, c.currentAddress(&from), within, finished)
			started = append(started, a)
			pending = append(pending, a)
			shareOver = time.After(within / time.Duration(left))
			from.next++
			left--
		}
		select {
		case <-shareOver:
		case a := <-finished:
			i := slices.Index(pending, a)
			pending = slices.Delete(pending, i, i+1)
			if a.err == nil {
				if overtookOthers := i > 0; overtookOthers {
					c.skip(pending[i-1].address)
				}
				return a, nil
			}
			if !canFailOver(a.err) {
				return nil, a.err
			}
			if ctx.Err() != nil {
				left = 0
			}
		}
	}
	var failed []error
	for _, a := range started {
		failed = append(failed, a.err)
	}
	return nil, combineErrors(failed)
}

// begin starts an attempt, which is sent to finished when it has a result.
func (f firstResponse[T]) begin(ctx context.Context, address string, within time.Duration, finished chan<- *attempt[T]) *attempt[T] {
	ctx, cancel := context.WithCancel(ctx)
	a := &attempt[T]{address: address, cancel: cancel}
	go func() {
		a.result, a.err = f.request(ctx, address, within)
		if a.err != nil {
			cancel()
		}
		finished <- a
	}()
	return a
}

// abandon ends the pending attempts, and discards the results of those that succeeded meanwhile.
func (f firstResponse[T]) abandon(pending []*attempt[T], finished <-chan *attempt[T]) {
	for _, a := range pending {
		a.cancel()
	}
	for range pending {
		if a := <-finished; a.err == nil {
			f.discard(a.result)
		}
	}
}

// readFirst decodes the first node's response to a read into out.
func (c *Client) readFirst(ctx context.Context, r request, out any) error {
	read := func(ctx context.Context, address string, within time.Duration) ([]byte, error) {
		ctx, cancel := context.WithTimeout(ctx, within)
		defer cancel()
		return c.fetch(ctx, address, r)
	}
	first, err := firstResponse[[]byte]{client: c, request: read, discard: func([]byte) {}}.await(ctx, c.newRotation())
	if err != nil {
		return err
	}
	first.cancel()
	return decode(first.address, first.result, out)
}

// openFirst opens an event stream or a trace on the first node that confirms it, starting at from.
func (c *Client) openFirst(ctx context.Context, from rotation, what string, r request) (*lineStream, error) {
	open := func(ctx context.Context, address string, within time.Duration) (*lineStream, error) {
		lines, err := c.openLines(ctx, address, what, r, within)
		if err != nil {
			return nil, err
		}
		if err := lines.confirm(); err != nil {
			lines.close()
			return nil, err
		}
		return lines, nil
	}
	first, err := firstResponse[*lineStream]{client: c, request: open, discard: (*lineStream).close}.await(ctx, from)
	if err != nil {
		return nil, err
	}
	first.result.cancel = first.cancel // which also ends the context that openLines derived
	return first.result, nil
}
