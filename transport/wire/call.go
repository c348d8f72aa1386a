package wire

import (
	"context"
	"errors"
	"sync/atomic"
	"time"
)

// States of a call. It is queued until either the connection's writer takes it or the caller abandons it. Whichever
// happens first determines whether it counts as sent.
const (
	callQueued int32 = iota
	callWritten
	callAbandoned
)

// call is one request in flight.
type call struct {
	id       uint64
	method   string
	body     []byte
	deadline time.Time
	state    atomic.Int32
	conn     *clientConn
	done     chan outcome // has capacity for the single outcome, so sending never blocks
}

// outcome is a reply or an error.
type outcome struct {
	body []byte
	err  error
}

func newCall(ctx context.Context, method string, body []byte) *call {
	deadline, _ := ctx.Deadline()
	return &call{method: method, body: body, deadline: deadline, done: make(chan outcome, 1)}
}

// wait returns the outcome, or ctx's error if ctx is done first.
func (c *call) wait(ctx context.Context) ([]byte, error) {
	select {
	case out := <-c.done:
		return out.body, out.err
	case <-ctx.Done():
	}
	c.conn.abandon(c)
	select {
	case out := <-c.done: // the outcome arrived just in time
		return out.body, out.err
	default:
		return nil, ctx.Err()
	}
}

// classify converts err to one of the error types that Call documents.
func (c *call) classify(address string, err error) error {
	var fromHandler *RemoteError
	var refused *refusedError
	switch {
	case errors.As(err, &fromHandler):
		return c.fromHandler(address, fromHandler)
	case errors.As(err, &refused), c.state.CompareAndSwap(callQueued, callAbandoned), c.state.Load() == callAbandoned:
		return &NotSentError{address, c.method, err}
	}
	return &UnknownOutcomeError{address, c.method, err}
}

// fromHandler returns a handler's error unchanged, unless it only says that the handler was interrupted. Then the
// handler may have done some or all of its work, and the outcome is unknown.
func (c *call) fromHandler(address string, err *RemoteError) error {
	if err.Code == CodeDeadline || err.Code == CodeCanceled {
		return &UnknownOutcomeError{address, c.method, err}
	}
	return err
}

// request returns the request frame, with the time that remains at now.
func (c *call) request(now time.Time) message {
	return message{typ: msgRequest, id: c.id, timeout: millis(c.deadline.Sub(now)), name: c.method}
}

// refusedError means that the server did not run the request.
type refusedError struct{ text string }

func (e *refusedError) Error() string { return "refused: " + e.text }
