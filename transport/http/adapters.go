package http

import (
	"context"
	"net/http"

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

// handler serves an endpoint and knows the types that it exchanges. The functions
// in this file take those types from a method's signature where they can.
type handler struct {
	// serve returns an error only if it has written nothing.
	serve        func(*Server, http.ResponseWriter, *http.Request) error
	takes, gives string   // content types; takes is empty if there is no body
	body         any      // a value of the JSON body's type
	required     []string // the fields that the body must have
	answers      []any    // a value of each type that a JSON response can have
}

// call adapts a method that returns one response.
func call[T any](f func(context.Context, *http.Request) (T, error)) handler {
	return answering(func(ctx context.Context, _ *Server, r *http.Request) (T, error) { return f(ctx, r) })
}

// read adapts a method that answers from the replicated state.
func read[T any](f func(*fsm.View, query) (T, error)) handler {
	return answering(func(ctx context.Context, s *Server, r *http.Request) (none T, err error) {
		v, err := s.view(ctx)
		if err != nil {
			return none, err
		}
		return f(v, queryOf(r))
	})
}

// withBody adapts a method that takes a JSON body.
func withBody[B, T any](f func(context.Context, *http.Request, B) (T, error), limit jsonLimit, required ...string) handler {
	h := call(func(ctx context.Context, r *http.Request) (none T, err error) {
		var body B
		if err := decode(r, limit, &body, required...); err != nil {
			return none, err
		}
		return f(ctx, r, body)
	})
	h.takes, h.body, h.required = jsonType, *new(B), required
	return h
}

// removal proposes an op that removes one thing or is refused.
func removal(op func(query) fsm.Op) handler {
	return answering(func(ctx context.Context, s *Server, r *http.Request) (api.Removed, error) {
		_, err := s.propose(ctx, r, op(queryOf(r)))
		return api.Removed{Removed: 1}, err
	})
}

func answering[T any](f func(context.Context, *Server, *http.Request) (T, error)) handler {
	return handler{gives: jsonType, answers: []any{*new(T)}, serve: func(s *Server, w http.ResponseWriter, r *http.Request) error {
		return s.answer(w, r, func(ctx context.Context) (any, error) { return f(ctx, s, r) })
	}}
}

// stream adapts a method that writes its own response.
func stream(f func(http.ResponseWriter, *http.Request) error, gives string, answers ...any) handler {
	return handler{gives: gives, answers: answers, serve: func(_ *Server, w http.ResponseWriter, r *http.Request) error { return f(w, r) }}
}

// raw adapts an ordinary HTTP handler.
func raw(f http.HandlerFunc, gives string, answers ...any) handler {
	return stream(func(w http.ResponseWriter, r *http.Request) error {
		f(w, r)
		return nil
	}, gives, answers...)
}

// taking declares a body that the method reads itself.
func (h handler) taking(contentType string) handler {
	h.takes = contentType
	return h
}

// giving declares a response that the method's signature does not show.
func (h handler) giving(contentType string, answers ...any) handler {
	h.gives, h.answers = contentType, answers
	return h
}
