package rpc

import (
	"context"
	"encoding/json"
	"fmt"
	"sync"
	"time"
)

const (
	// Timeout limits an operation whose context has no deadline.
	Timeout = 5 * time.Second
	// RetryInterval is the delay before a request that found no leader is retried, unless the leader changes first.
	RetryInterval = 20 * time.Millisecond

	maxJSONBytes = 1 << 20
)

// WithTimeout applies Timeout to a context that has no deadline.
func WithTimeout(ctx context.Context) (context.Context, context.CancelFunc) {
	if _, ok := ctx.Deadline(); ok {
		return ctx, func() {}
	}
	return context.WithTimeout(ctx, Timeout)
}

// JSON returns a Handler that decodes the request, calls f and encodes the reply.
func JSON[Request, Reply any](f func(ctx context.Context, from string, request Request) (Reply, error)) Handler {
	return func(ctx context.Context, from string, body []byte) ([]byte, error) {
		var request Request
		if len(body) > maxJSONBytes {
			return nil, Refuse(CodeInvalid, "a request of %d bytes", len(body))
		}
		if err := json.Unmarshal(body, &request); err != nil {
			return nil, Refuse(CodeInvalid, "request: %v", err)
		}
		reply, err := f(ctx, from, request)
		if err != nil {
			return nil, err
		}
		return json.Marshal(reply)
	}
}

// CallFunc is the type of [Endpoint.Call], whose target is an id, and of [Endpoint.CallAddress].
type CallFunc func(ctx context.Context, target, name string, body []byte) ([]byte, error)

// Invoke calls a method that [JSON] serves.
func Invoke[Reply any](ctx context.Context, call CallFunc, target, name string, request any) (reply Reply, err error) {
	body, err := json.Marshal(request)
	if err != nil {
		return reply, err
	}
	if body, err = call(ctx, target, name, body); err != nil {
		return reply, err
	}
	if len(body) > maxJSONBytes {
		return reply, fmt.Errorf("a reply of %d bytes", len(body))
	}
	err = json.Unmarshal(body, &reply)
	return reply, err
}

// Parallel calls f for all targets concurrently and returns the results in order.
func Parallel[T any](targets []string, f func(string) T) []T {
	results := make([]T, len(targets))
	var wg sync.WaitGroup
	for i, target := range targets {
		wg.Go(func() { results[i] = f(target) })
	}
	wg.Wait()
	return results
}

// Gather calls f for all ids concurrently, within a time limit, and returns the replies and errors by id.
func Gather[T any](ctx context.Context, limit time.Duration, ids []string,
	f func(context.Context, string) (T, error)) (map[string]T, map[string]error) {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	type result struct {
		reply T
		err   error
	}
	results := Parallel(ids, func(id string) result {
		reply, err := f(ctx, id)
		return result{reply, err}
	})
	replies, failed := map[string]T{}, map[string]error{}
	for i, r := range results {
		if r.err != nil {
			failed[ids[i]] = r.err
		} else {
			replies[ids[i]] = r.reply
		}
	}
	return replies, failed
}
