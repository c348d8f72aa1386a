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
	// defaultTimeout applies to requests without a Floe-Timeout header.
	defaultTimeout = 5 * time.Second
	// timeoutMargin is how long before the client's timeout the server gives up.
	timeoutMargin = 100 * time.Millisecond
)

// handler returns the handler of the API listener.
func (s *Server) Handler() http.Handler {
	mux := http.NewServeMux()
	for _, e := range s.endpoints() {
		mux.Handle(e.pattern, s.serving(&e))
		_, path, _ := strings.Cut(e.pattern, " ")
		s.paths[path] = true
	}
	web.Handle(mux.Handle) // public: the page's files contain no cluster data
	mux.HandleFunc("/", s.nowhere)
	guard := http.NewCrossOriginProtection() // keeps other web sites from using a browser to control this node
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

// respond runs call within the request's timeout and sends its result.
func (s *Server) answer(w http.ResponseWriter, r *http.Request, call func(context.Context) (any, error)) error {
	ctx, cancel := context.WithTimeout(r.Context(), requestTimeout(r))
	defer cancel()
	_ = http.NewResponseController(w).SetWriteDeadline(time.Now().Add(requestTimeout(r) + bodyTimeout)) // httptest's recorder has no deadlines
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
	if t, ok := v.(textResponse); ok {
		t.write(w)
	} else {
		writeJSON(w, http.StatusOK, v)
	}
	return nil
}

// timeoutHeader holds the client's timeout in milliseconds.
const timeoutHeader = "Floe-Timeout"

// requestTimeout returns how long the server may work on r, which must have passed checkHeaders.
func requestTimeout(r *http.Request) time.Duration {
	ms, err := strconv.ParseInt(r.Header.Get(timeoutHeader), 10, 32)
	if err != nil {
		return defaultTimeout
	}
	d := time.Duration(ms) * time.Millisecond
	return max(d-timeoutMargin, d/2)
}

// stale reports whether r asks for a read from the local replica. r must have passed checkQuery.
func stale(r *http.Request) bool { return queryOf(r).flag("stale") }

// staleViewKey is the context key of the View that a stale read uses. Pinning the View ensures that the body reflects
// exactly the index in the response headers.
type staleViewKey struct{}

// indexHeader holds an applied index in a response, and the minimum applied index in a stale read request. A client
// that copies it from the response to a change into a stale read is guaranteed to see that change.
const indexHeader = "Floe-Index"

// pinStaleView prepares a stale read: it waits until the local replica reaches the index that the client requires, and
// stores that View in the returned context. For other requests it returns ctx unchanged.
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
			return context.WithValue(ctx, staleViewKey{}, v), nil
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return nil, refuse(api.Timeout, fmt.Sprintf("the local replica of node %s is at index %d, but the request needs %d", s.config.Nodes.ID(), v.Index, index))
		}
	}
}

// setHeaders reports how current the local replica is.
func (s *Server) describeCopy(w http.ResponseWriter, v *fsm.View) {
	w.Header().Set("Floe-Node", s.config.Nodes.ID())
	w.Header().Set(indexHeader, strconv.FormatUint(v.Index, 10))
	age := -1.0
	if a := s.config.Nodes.ContactAge(); a >= 0 {
		age = a.Seconds()
	}
	w.Header().Set("Floe-Age", strconv.FormatFloat(age, 'f', 3, 64))
}

// view returns the View pinned for a stale read, or else performs a linearizable read.
func (s *Server) view(ctx context.Context) (*fsm.View, error) {
	if v, ok := ctx.Value(staleViewKey{}).(*fsm.View); ok {
		return v, nil
	}
	return s.config.Group.Read(ctx)
}

// proposedKey is the context key of the index of the request's latest proposal. That index may be ahead of the local
// replica if the change was forwarded through another node.
type proposedKey struct{}

// propose submits op on behalf of r's client.
func (s *Server) propose(ctx context.Context, r *http.Request, op fsm.Op) (fsm.Result, error) {
	result, err := s.config.Group.Propose(ctx, op, source(r))
	if index, ok := ctx.Value(proposedKey{}).(*uint64); ok {
		*index = max(*index, result.Index)
	}
	return result, err
}

// decode reads a request body that must be a single JSON value without unknown fields. The needed fields are checked
// for presence, because a zero value such as an empty topic name can be valid.
func decode(r *http.Request, limit jsonLimit, into any, needed ...string) error {
	body, shape, err := readJSON(r, limit)
	defer httpguard.Reclaim(len(body))
	var refused *api.Error
	if errors.As(err, &refused) {
		return err
	}
	if err == nil && !utf8.Valid(body) { // the decoder would silently substitute U+FFFD
		err = errors.New("it is not UTF-8")
	}
	if err == nil && hasLoneSurrogate(body) {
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

func writeJSON(w http.ResponseWriter, status int, v any) {
	b, err := json.Marshal(v)
	if err != nil {
		status, b = http.StatusInternalServerError, []byte(`{"error":{"kind":"internal","message":"the answer can't be encoded"}}`)
	}
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(status)
	_, _ = w.Write(append(b, '\n')) // fails only if the client is gone
}

// fail sends an error response and counts it.
func (s *Server) fail(w http.ResponseWriter, r *http.Request, err error) {
	e := wireError(err)
	s.failures.record(s.log, r, e)
	writeJSON(w, e.Kind.Status(), api.ErrorBody{Error: e})
}

// notFound handles paths and methods that match no endpoint.
func (s *Server) nowhere(w http.ResponseWriter, r *http.Request) {
	kind := api.NotFound
	if s.paths[r.URL.Path] {
		kind = api.MethodUnknown
	}
	s.fail(w, r, refuse(kind, fmt.Sprintf("no call %s %s", r.Method, r.URL.Path)))
}
