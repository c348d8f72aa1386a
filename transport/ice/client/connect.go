package client

import (
	"context"
	"errors"
	"fmt"
	"net"
	"time"
)

// waitPolicy determines how long to wait for endpoints that neither accept nor refuse a connection.
type waitPolicy bool

const (
	// failFast waits for the connect timeout at each endpoint. Calls and links use it, because a failure is cheap.
	failFast waitPolicy = false
	// keepWaiting waits until the context is done. Subscribers use it, because a single failure may remove them.
	keepWaiting waitPolicy = true
)

// reach returns a connection to one of the addresses. It tries them in order, and moves on when one fails or exceeds
// the connect timeout. Concurrent callers share one dial per address.
func (c *Client) reach(ctx context.Context, list []address, wait waitPolicy) (conn *conn, err error) {
	var slow []address
	share := c.config.SendTimeout / time.Duration(max(1, len(list)))
	for _, a := range list {
		s, closed := c.slot(a)
		if closed != nil {
			return nil, closed
		}
		from := time.Now()
		if wait == keepWaiting { // slow addresses are retried below, so do not wait for them twice
			from = s.began
		}
		perAddress := min(c.config.ConnectTimeout, share)
		if c.isRelayed(a) { // the dial fails by itself when one of its steps exceeds the connect timeout
			perAddress = share
		}
		limit, cancel := context.WithDeadline(ctx, from.Add(perAddress))
		conn, err = s.await(limit, a)
		cancel()
		if err == nil || ctx.Err() != nil {
			return conn, err
		}
		if wait == keepWaiting && isTimeout(err) {
			slow = append(slow, a)
		}
	}
	if len(slow) == 0 {
		return nil, err
	}
	return c.reachFirst(ctx, slow)
}

// reachFirst waits for all addresses at once, and returns the first connection.
func (c *Client) reachFirst(ctx context.Context, list []address) (first *conn, err error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	type result struct {
		conn *conn
		err  error
	}
	results := make(chan result)
	for _, a := range list {
		go func() {
			conn, err := c.connect(ctx, a)
			results <- result{conn, err}
		}()
	}
	for range list {
		if r := <-results; first == nil {
			first, err = r.conn, r.err
		}
		if first != nil {
			cancel()
		}
	}
	return first, err
}

// connect returns the connection to an address. It retries after timeouts until ctx is done.
func (c *Client) connect(ctx context.Context, a address) (*conn, error) {
	for {
		s, err := c.slot(a)
		if err != nil {
			return nil, err
		}
		if conn, err := s.await(ctx, a); !isTimeout(err) || ctx.Err() != nil {
			return conn, err
		}
	}
}

// await waits for the dial. If both have finished, the dial's result takes precedence over ctx.
func (s *slot) await(ctx context.Context, a address) (*conn, error) {
	select {
	case <-s.done:
	case <-ctx.Done():
	}
	select {
	case <-s.done:
		return s.conn, s.err
	default:
		return nil, fmt.Errorf("connect to %s: no answer: %w", a.hostPort(), context.Cause(ctx))
	}
}

func isTimeout(err error) bool {
	var e net.Error
	return errors.As(err, &e) && e.Timeout()
}
