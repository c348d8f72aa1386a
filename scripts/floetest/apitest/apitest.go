// Package apitest calls the HTTP API of a fake cluster, without a network. It serves the tests of transport/http and of
// the packages behind its handlers.
package apitest

import (
	"bytes"
	"encoding/json"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	"floe/transport/http/api"
)

// Client sends requests straight to a handler.
type Client struct{ Handler http.Handler }

// SlowRequest returns a request with a timeout that a busy machine does not reach.
func SlowRequest(t *testing.T, method, path string, body io.Reader) *http.Request {
	r := httptest.NewRequestWithContext(t.Context(), method, path, body)
	r.Header.Set("Floe-Timeout", "120000")
	return r
}

// Do sends a request and returns the status, body and header. A string body is sent verbatim, any other as JSON.
func (c Client) Do(t *testing.T, method, path string, body any) (int, string, http.Header) {
	t.Helper()
	var in io.Reader
	switch b := body.(type) {
	case nil:
	case string:
		in = strings.NewReader(b)
	default:
		raw, err := json.Marshal(b)
		if err != nil {
			t.Fatal(err)
		}
		in = strings.NewReader(string(raw))
	}
	recorder := httptest.NewRecorder()
	c.Handler.ServeHTTP(recorder, SlowRequest(t, method, path, in))
	return recorder.Code, strings.TrimSpace(recorder.Body.String()), recorder.Header()
}

// Kind returns the error kind in a response body, or "" if there is none.
func Kind(body string) api.Kind {
	var e api.ErrorBody
	if json.Unmarshal([]byte(body), &e) != nil || e.Error == nil {
		return ""
	}
	return e.Error.Kind
}

// Send sends a request with headers, given as name, value, name, value. A string body is sent verbatim.
func (c Client) Send(t *testing.T, method, path string, body any, headers ...string) *httptest.ResponseRecorder {
	raw, _ := json.Marshal(body)
	if text, ok := body.(string); ok {
		raw = []byte(text)
	}
	r, response := SlowRequest(t, method, path, bytes.NewReader(raw)), httptest.NewRecorder()
	for pair := range slices.Chunk(headers, 2) {
		r.Header.Set(pair[0], pair[1])
	}
	c.Handler.ServeHTTP(response, r)
	return response
}

// MustCall sends a request that must succeed, and decodes the response.
func MustCall[T any](t *testing.T, c Client, method, path string, body any) T {
	t.Helper()
	var out T
	status, text, _ := c.Do(t, method, path, body)
	if status != 200 || json.Unmarshal([]byte(text), &out) != nil {
		t.Fatalf("%s %s: got %d %s", method, path, status, text)
	}
	return out
}
