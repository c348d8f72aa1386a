package client

import (
	"context"
	"errors"
	"io"
	"slices"
	"syscall"
	"time"
)

// retryInterval is the shortest time between two passes over the addresses.
const retryInterval = 100 * time.Millisecond

// rotation is the place of a call, a stream or a publisher in the list of addresses.
type rotation struct {
	next   int       // index of the address to try first, modulo their number
	tried  time.Time // when the last pass over the addresses began
	served bool      // that pass has succeeded
	until  time.Time // if not zero, a pass ends then rather than after the timeout
}

// newRotation returns a rotation at the address where calls start.
func (c *Client) newRotation() *rotation { return &rotation{next: int(c.first.Load())} }

// skip makes later calls start after an address, and so try it last.
func (c *Client) skip(address string) {
	c.first.Store(int64(slices.Index(c.config.Addresses, address) + 1))
}

// skipIfSilent skips an address after a failed exchange. A node that refuses or closes the connection costs no wait, so
// it keeps its place and is used again after its restart.
func (c *Client) skipIfSilent(address string, err error) {
	for _, prompt := range []error{syscall.ECONNREFUSED, syscall.ECONNRESET, io.EOF, context.Canceled} {
		if errors.Is(err, prompt) {
			return
		}
	}
	c.skip(address)
}

// retry repeats a pass over the addresses after the failure err, which may be nil. It stops at a success or a final
// error, or if no node has served for the client's timeout. That timeout starts now, or when the failed pass had lasted
// one address's part of it. Behind a load balancer, where one silent node uses up a pass, another pass thus follows.
func (c *Client) retry(ctx context.Context, r *rotation, err error, pass func() error) error {
	timeout := c.config.Timeout
	until := time.Now().Add(timeout)
	if part := timeout / time.Duration(max(1, len(c.config.Addresses))); !r.served && time.Since(r.tried) > part {
		until = r.tried.Add(part + timeout)
		r.until = until
		defer func() { r.until = time.Time{} }()
	}
	for canFailOver(err) && pause(ctx, retryInterval-time.Since(r.tried)) && time.Now().Before(until) {
		err = pass()
	}
	return err
}

// pause waits for d. It reports false if ctx is done.
func pause(ctx context.Context, d time.Duration) bool {
	select {
	case <-time.After(d):
	case <-ctx.Done():
	}
	return ctx.Err() == nil
}
