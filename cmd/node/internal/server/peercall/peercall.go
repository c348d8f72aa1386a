// Package peercall defines typed calls between the nodes of a cluster. A [Method] encodes the bodies, limits the time,
// and calls several nodes at once.
package peercall

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"sync"
	"time"

	"floe/cluster"
	"floe/fsm"
)

// Peers is the part of *cluster.Node that carries calls.
type Peers interface {
	ID() string
	View() *fsm.View
	Alive(node string) bool
	Call(ctx context.Context, node, method string, body []byte) ([]byte, error)
	Handle(method string, handler cluster.Handler)
}

// None is the request or reply of a method that has none. It is sent as an empty body.
type None struct{}

// Method describes a peer call. Bodies are JSON, except that a []byte is sent unchanged.
type Method[Request, Reply any] struct {
	Name string
	// Timeout, if not 0, is how long a node has to respond. A call then also leaves a third of the time until its
	// context's deadline to the caller.
	Timeout time.Duration
	// DownTimeout, if not 0, replaces Timeout for a node that gossip reports as down.
	DownTimeout time.Duration
	// OptionalRequest makes an empty body stand for the zero request. It is for a method whose request once was [None].
	OptionalRequest bool
	// Local, if not nil, serves this node's calls to itself, which saves the encoding.
	Local func(context.Context, Request) Reply
}

// Handle lets nodes call the method. from is the caller's id.
func (m Method[Request, Reply]) Handle(p Peers, serve func(ctx context.Context, from string, r Request) (Reply, error)) {
	p.Handle(m.Name, func(ctx context.Context, from string, body []byte) ([]byte, error) {
		var r Request
		if len(body) > 0 || !m.OptionalRequest {
			if err := decode(body, &r); err != nil {
				return nil, fmt.Errorf("decode the request of %s: %w", m.Name, err)
			}
		}
		reply, err := serve(ctx, from, r)
		if err != nil {
			return nil, err
		}
		return encode(reply)
	})
}

// Serve is like Handle, for a function that cannot fail and treats all callers alike.
func (m Method[Request, Reply]) Serve(p Peers, serve func(context.Context, Request) Reply) {
	m.Handle(p, func(ctx context.Context, _ string, r Request) (Reply, error) { return serve(ctx, r), nil })
}

// Call calls one node, which may be this one.
func (m Method[Request, Reply]) Call(ctx context.Context, p Peers, node string, r Request) (reply Reply, err error) {
	if m.Local != nil && node == p.ID() {
		return m.Local(ctx, r), nil
	}
	if limit := m.Timeout; limit > 0 {
		if m.DownTimeout > 0 && !p.Alive(node) {
			limit = m.DownTimeout
		}
		if deadline, ok := ctx.Deadline(); ok {
			limit = min(limit, time.Until(deadline)*2/3)
		}
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, limit)
		defer cancel()
	}
	body, err := encode(r)
	if err == nil {
		body, err = p.Call(ctx, node, m.Name, body)
	}
	if err == nil {
		err = decode(body, &reply)
	}
	return reply, err
}

// Each calls the nodes concurrently. It passes their replies to use, one at a time, and returns the errors by node.
func (m Method[Request, Reply]) Each(ctx context.Context, p Peers, nodes []string, request func(node string) Request,
	use func(node string, reply Reply)) map[string]error {
	failed := map[string]error{}
	var mu sync.Mutex
	var all sync.WaitGroup
	for _, node := range nodes {
		all.Go(func() {
			reply, err := m.Call(ctx, p, node, request(node))
			mu.Lock()
			defer mu.Unlock()
			if err != nil {
				failed[node] = err
				return
			}
			use(node, reply)
		})
	}
	all.Wait()
	return failed
}

// Gather sends one request to the nodes concurrently, and returns the replies and the errors by node.
func (m Method[Request, Reply]) Gather(ctx context.Context, p Peers, nodes []string, r Request,
) (replies map[string]Reply, failed map[string]error) {
	replies = map[string]Reply{}
	failed = m.Each(ctx, p, nodes, func(string) Request { return r }, func(node string, reply Reply) { replies[node] = reply })
	return replies, failed
}

func encode(v any) ([]byte, error) {
	switch v := v.(type) {
	case None:
		return nil, nil
	case []byte:
		return v, nil
	}
	return json.Marshal(v)
}

func decode(body []byte, to any) error {
	switch to := to.(type) {
	case *None:
		return nil
	case *[]byte:
		*to = body
		return nil
	}
	return json.Unmarshal(body, to)
}

// NotSent reports whether a call that failed has certainly not reached the node.
func NotSent(err error) bool {
	var e interface{ NotSent() bool }
	return errors.As(err, &e) && e.NotSent()
}

// Reason explains why a call failed, as a clause about the node.
func Reason(err error) string {
	switch {
	case errors.Is(err, &cluster.Refused{Code: cluster.CodeNotMember}):
		return "it does not know this node as a member"
	case errors.Is(err, context.DeadlineExceeded):
		return "it did not respond in time"
	}
	return "it does not respond: " + err.Error()
}
