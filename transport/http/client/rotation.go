package client

import (
	"context"
	"errors"
	"io"
	"slices"
	"syscall"
	"time"
)

// retryInterval is the delay after every node has been tried without success.
const retryInterval = 100 * time.Millisecond

// rotation selects the node that serves a long-lived operation, such as a publisher or a watch, and moves on to the next
// node when it fails.
type rotation struct {
	next  int       // index of the current address, modulo their number
	until time.Time // when to give up; zero while a node is serving
}

// newRotation returns a rotation at the address where calls start.
func (c *Client) newRotation() rotation { return rotation{next: int(c.first.Load())} }

// rotationAt returns a rotation at one of the configured addresses.
func (c *Client) rotationAt(address string) rotation {
	return rotation{next: slices.Index(c.config.Addresses, address)}
}

// skip makes later calls start after an address, and so try it last.
func (c *Client) skip(address string) {
	c.first.Store(int64(c.rotationAt(address).next + 1))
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

// currentAddress returns the address that r has selected.
func (c *Client) currentAddress(r *rotation) string {
	return c.config.Addresses[r.next%len(c.config.Addresses)]
}

// attemptTimeout is the time that one node has to respond, so that all nodes can be tried within the client's timeout.
func (c *Client) attemptTimeout() time.Duration {
	return max(c.config.Timeout/time.Duration(len(c.config.Addresses)), time.Millisecond)
}

// succeeded records that the current node is serving.
func (r *rotation) succeeded() { r.until = time.Time{} }

// advance moves r to the next node after a failure, and reports whether to try that node. It reports false if err is
// final, or if no node has served for the client's timeout. That timeout starts at the first failure, no matter how
// long the node had served or been unresponsive before.
func (c *Client) advance(ctx context.Context, r *rotation, err error) bool {
	if r.until.IsZero() {
		r.until = time.Now().Add(c.config.Timeout)
	}
	r.next++
	if !canFailOver(err) || ctx.Err() != nil || time.Now().After(r.until) {
		return false
	}
	return r.next%len(c.config.Addresses) != 0 || pause(ctx)
}

// pause waits for retryInterval. It reports false if ctx is done first.
func pause(ctx context.Context) bool {
	select {
	case <-time.After(retryInterval):
		return true
	case <-ctx.Done():
		return false
	}
}
