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
	next  int       // index of the address to try first, modulo their number
	tried time.Time // when the last pass over the addresses began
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
// error, or if no node has served for the client's timeout. That timeout starts now, no matter how long the failure
// took: behind a load balancer, one silent node uses up a pass.
func (c *Client) retry(ctx context.Context, r *rotation, err error, pass func() error) error {
	until := time.Now().Add(c.config.Timeout)
	for canFailOver(err) && time.Now().Before(until) && pause(ctx, retryInterval-time.Since(r.tried)) {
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
