package memnet

import (
	"net/http"
	"net/http/httptest"
	"testing"
	"time"
)

// ServeHTTP is httptest.NewServer on the test's network. The server is closed when the test ends.
func ServeHTTP(t testing.TB, h http.Handler) *httptest.Server {
	t.Helper()
	s := &httptest.Server{Listener: Listen(t), Config: &http.Server{Handler: h, ReadHeaderTimeout: time.Minute}}
	s.Start()
	t.Cleanup(s.Close)
	return s
}

// HTTPClient returns a client on the test's network. A request, including its response body, may take a minute.
func HTTPClient(t testing.TB) *http.Client {
	c := &http.Client{Transport: &http.Transport{DialContext: For(t).DialContext}, Timeout: time.Minute}
	t.Cleanup(c.CloseIdleConnections)
	return c
}
