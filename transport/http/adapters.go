package http

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"floe/fsm"
	"floe/transport/http/api"
)

// Content types.
const (
	jsonType   = "application/json"
	linesType  = "application/x-ndjson"
	eventsType = "text/event-stream"
	textType   = "text/plain"
	bytesType  = "application/octet-stream"
)

// handler serves an endpoint and records its request and response types for the generated documentation. The adapters
// in this file infer those types from a function's signature when they can.
type handler struct {
	// serve returns an error only if it has written nothing.
	serve                     func(*replica, http.ResponseWriter, *http.Request) error
	requestType, responseType string   // content types; requestType is empty if there is no request body
	body                      any      // a value of the JSON body's type
	required                  []string // the fields that the body must have
	responses                 []any    // a value of each type that a JSON response can have
}

// call adapts a function that returns a single response.
func call[T any](f func(context.Context, *http.Request) (T, error)) handler {
	return jsonHandler(func(ctx context.Context, _ *replica, r *http.Request) (T, error) { return f(ctx, r) })
}

// read adapts a function that computes its response from the replicated state.
func read[T any](f func(*fsm.View, query) (T, error)) handler {
	return readIn(func(_ context.Context, v *fsm.View, q query) (T, error) { return f(v, q) })
}

// readIn is like read, for a function that also needs the request's context.
func readIn[T any](f func(context.Context, *fsm.View, query) (T, error)) handler {
	return jsonHandler(func(ctx context.Context, p *replica, r *http.Request) (none T, err error) {
		v, err := p.view(ctx)
		if err != nil {
			return none, err
		}
		return f(ctx, v, queryOf(r))
	})
}

// withBody adapts a function that takes a JSON body. A required field of the form a|b means either of the two.
func withBody[B, T any](f func(context.Context, *http.Request, B) (T, error), limit jsonLimit, required ...string) handler {
	h := call(func(ctx context.Context, r *http.Request) (none T, err error) {
		var body B
		if err := decode(r, limit, &body, required...); err != nil {
			return none, err
		}
		return f(ctx, r, body)
	})
	h.requestType, h.body = jsonType, *new(B)
	h.required = slices.DeleteFunc(slices.Clone(required), func(name string) bool { return strings.Contains(name, "|") })
	return h
}

// removal returns a handler that proposes an op which either removes one item or fails.
func removal(op func(query) fsm.Op) handler {
	return jsonHandler(func(ctx context.Context, p *replica, r *http.Request) (api.Removed, error) {
		_, err := p.propose(ctx, r, op(queryOf(r)))
		return api.Removed{Removed: 1}, err
	})
}

func jsonHandler[T any](f func(context.Context, *replica, *http.Request) (T, error)) handler {
	serve := func(p *replica, w http.ResponseWriter, r *http.Request) error {
		return p.respond(w, r, func(ctx context.Context) (any, error) { return f(ctx, p, r) })
	}
	return handler{serve: serve, responseType: jsonType, responses: []any{*new(T)}}
}

// stream adapts a function that writes its own response.
func stream(f func(http.ResponseWriter, *http.Request) error, contentType string, responses ...any) handler {
	serve := func(_ *replica, w http.ResponseWriter, r *http.Request) error { return f(w, r) }
	return handler{serve: serve, responseType: contentType, responses: responses}
}

// raw adapts an ordinary HTTP handler.
func raw(f http.HandlerFunc, contentType string, responses ...any) handler {
	return stream(func(w http.ResponseWriter, r *http.Request) error {
		f(w, r)
		return nil
	}, contentType, responses...)
}

// withRequest declares the content type of a body that the handler reads itself.
func (h handler) withRequest(contentType string) handler {
	h.requestType = contentType
	return h
}

// withResponse declares a response type that cannot be inferred from the function's signature.
func (h handler) withResponse(contentType string, responses ...any) handler {
	h.responseType, h.responses = contentType, responses
	return h
}

func setWriteTimeout(w http.ResponseWriter, d time.Duration) {
	_ = http.NewResponseController(w).SetWriteDeadline(time.Now().Add(d)) // httptest's recorder has no deadlines
}

func writeJSON(w http.ResponseWriter, status int, v any) {
	b, err := json.Marshal(v)
	if err != nil {
		status, b = http.StatusInternalServerError, []byte(`{"error":{"kind":"internal","message":"cannot encode the response"}}`)
	}
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(status)
	_, _ = w.Write(append(b, '\n')) // fails only if the client is gone
}

func writeText(w http.ResponseWriter, status int, text string) {
	w.Header().Set("Content-Type", "text/plain; charset=utf-8")
	w.WriteHeader(status)
	_, _ = fmt.Fprintln(w, text) // fails only if the client is gone
}

// textResponse is a plain-text response with extra headers.
type textResponse struct {
	body    []byte
	headers map[string]string
}

func (t textResponse) write(w http.ResponseWriter) {
	w.Header().Set("Content-Type", "text/plain; charset=utf-8")
	for name, value := range t.headers {
		w.Header().Set(name, value)
	}
	_, _ = w.Write(t.body) // fails only if the client is gone
}

// nonNil replaces a nil slice with an empty one, which JSON encodes as [] rather than null.
func nonNil[T any](all []T) []T {
	if all == nil {
		return []T{}
	}
	return all
}
