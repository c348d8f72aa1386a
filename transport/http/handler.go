package http

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"floe/fsm"
	"floe/transport/http/api"
	"floe/transport/http/web"
	"floe/transport/internal/httpguard"
)

const (
	// defaultTimeout bounds a call that names no timeout of its own.
	defaultTimeout = 5 * time.Second
	// margin is how much earlier than its caller the server gives up.
	margin = 100 * time.Millisecond
)

// Handler returns the whole API as one handler.
func (s *Server) Handler() http.Handler {
	mux := http.NewServeMux()
	for _, e := range s.endpoints() {
		mux.Handle(e.pattern, s.serving(&e))
		_, path, _ := strings.Cut(e.pattern, " ")
		s.paths[path] = true
	}
	web.Handle(mux.Handle) // public: the page's own files hold nothing of the cluster
	mux.HandleFunc("/", s.nowhere)
	guard := http.NewCrossOriginProtection() // a web page elsewhere must not operate this node
	guard.SetDenyHandler(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		s.fail(w, r, refuse(api.Forbidden, "refused: the request comes from a web page of another origin"))
	}))
	calls := guard.Handler(mux)
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		httpguard.Served(r)
		calls.ServeHTTP(w, r)
	})
}

// serving returns the HTTP handler of an endpoint.
func (s *Server) serving(e *endpoint) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		if err := s.guarded(e, w, r); err != nil {
			s.fail(w, r, s.hinted(err))
		}
	}
}

// answer runs a call within the request's timeout and sends its result.
func (s *Server) answer(w http.ResponseWriter, r *http.Request, call func(context.Context) (any, error)) error {
	ctx, cancel := context.WithTimeout(r.Context(), patience(r))
	defer cancel()
	_ = http.NewResponseController(w).SetWriteDeadline(time.Now().Add(patience(r) + bodyTimeout)) // httptest's recorder has none
	ctx, err := s.withCopy(ctx, w, r)
	if err != nil {
		return err
	}
	var proposed uint64
	v, err := call(context.WithValue(ctx, proposedKey{}, &proposed))
	if err != nil {
		return err
	}
	if r.Method != http.MethodGet {
		w.Header().Set(indexHeader, strconv.FormatUint(max(proposed, s.config.Group.View().Index), 10))
	}
	if t, ok := v.(text); ok {
		t.send(w)
	} else {
		send(w, http.StatusOK, v)
	}
	return nil
}

// timeoutHeader says how many milliseconds the caller waits.
const timeoutHeader = "Floe-Timeout"

// patience is how long the server works on a request, whose headers are checked.
func patience(r *http.Request) time.Duration {
	ms, err := strconv.ParseInt(r.Header.Get(timeoutHeader), 10, 32)
	if err != nil {
		return defaultTimeout
	}
	d := time.Duration(ms) * time.Millisecond
	return max(d-margin, d/2)
}

// stale tells whether this node's own copy is to answer; the query is checked.
func stale(r *http.Request) bool { return queryOf(r).flag("stale") }

// copyKey is where a stale read's context holds the View that its headers
// describe, so that the answer is the state at exactly that index.
type copyKey struct{}

// indexHeader says in answers how far a copy is, and in stale reads how far it has
// to be: who passes what a change was answered with sees that change.
const indexHeader = "Floe-Index"

// withCopy has a stale read answered from this node's own copy, once that is as far
// as the caller asks.
func (s *Server) withCopy(ctx context.Context, w http.ResponseWriter, r *http.Request) (context.Context, error) {
	if !stale(r) {
		return ctx, nil
	}
	index, _ := strconv.ParseUint(r.Header.Get(indexHeader), 10, 64) // passed checkHeaders; 0 if absent
	for {
		changed := s.config.Group.Changed()
		v := s.config.Group.View()
		if v.Index >= index {
			s.describeCopy(w, v)
			return context.WithValue(ctx, copyKey{}, v), nil
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return nil, refuse(api.Timeout, fmt.Sprintf("the local replica of node %s is at index %d, but the request needs %d", s.config.Nodes.ID(), v.Index, index))
		}
	}
}

// describeCopy says in headers how good this node's own copy is.
func (s *Server) describeCopy(w http.ResponseWriter, v *fsm.View) {
	w.Header().Set("Floe-Node", s.config.Nodes.ID())
	w.Header().Set(indexHeader, strconv.FormatUint(v.Index, 10))
	age := -1.0
	if a := s.config.Nodes.ContactAge(); a >= 0 {
		age = a.Seconds()
	}
	w.Header().Set("Floe-Age", strconv.FormatFloat(age, 'f', 3, 64))
}

// view returns the state a read shows.
func (s *Server) view(ctx context.Context) (*fsm.View, error) {
	if v, ok := ctx.Value(copyKey{}).(*fsm.View); ok {
		return v, nil
	}
	return s.config.Group.Read(ctx)
}

// proposedKey is where a call's context holds the index of its last change. The
// local replica may lack a change that was forwarded through another node.
type proposedKey struct{}

// propose makes one change.
func (s *Server) propose(ctx context.Context, r *http.Request, op fsm.Op) (fsm.Result, error) {
	result, err := s.config.Group.Propose(ctx, op, source(r))
	if index, ok := ctx.Value(proposedKey{}).(*uint64); ok {
		*index = max(*index, result.Index)
	}
	return result, err
}

// decode reads a request's body, which is one JSON value with known fields.
// The needed ones have to be there: an empty name is a name as well.
func decode(r *http.Request, limit jsonLimit, into any, needed ...string) error {
	body, shape, err := readJSON(r, limit)
	defer httpguard.Reclaim(len(body))
	var refused *api.Error
	if errors.As(err, &refused) {
		return err
	}
	if err == nil && !utf8.Valid(body) { // the decoder would put something else in its place
		err = errors.New("it is not UTF-8")
	}
	if err == nil && halfCharacter(body) {
		err = errors.New(`a \u escape is half a character`)
	}
	if err == nil {
		err = decodeBody(body, shape, into)
	}
	if err == nil {
		err = requireFields(body, needed)
	}
	if err != nil {
		return refuse(api.BadRequest, "invalid request body: "+err.Error())
	}
	return nil
}

func decodeOne(body []byte, into any) error {
	d := json.NewDecoder(bytes.NewReader(body))
	d.DisallowUnknownFields()
	if err := d.Decode(into); err != nil {
		return typeError(err)
	}
	if _, err := d.Token(); !errors.Is(err, io.EOF) {
		return errors.New("more than one value")
	}
	return nil
}

// typeError rewords a decoder's error about a value of the wrong type.
func typeError(err error) error {
	var wrong *json.UnmarshalTypeError
	if errors.As(err, &wrong) && wrong.Field != "" {
		return fmt.Errorf("field %q is a %s but must be of type %s", wrong.Field, wrong.Value, wrong.Type)
	}
	if wrong != nil {
		return fmt.Errorf("it is %s and should be an object", wrong.Value)
	}
	return err
}

func send(w http.ResponseWriter, status int, v any) {
	b, err := json.Marshal(v)
	if err != nil {
		status, b = http.StatusInternalServerError, []byte(`{"error":{"kind":"internal","message":"the answer can't be encoded"}}`)
	}
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(status)
	_, _ = w.Write(append(b, '\n')) // the client is gone if this fails
}

// fail answers a call with an error, and counts it.
func (s *Server) fail(w http.ResponseWriter, r *http.Request, err error) {
	e := wireError(err)
	s.failures.note(s.log, r, e)
	send(w, e.Kind.Status(), api.ErrorBody{Error: e})
}

// nowhere answers for paths and methods that are none of the API.
func (s *Server) nowhere(w http.ResponseWriter, r *http.Request) {
	kind := api.NotFound
	if s.paths[r.URL.Path] {
		kind = api.MethodUnknown
	}
	s.fail(w, r, refuse(kind, fmt.Sprintf("no call %s %s", r.Method, r.URL.Path)))
}
