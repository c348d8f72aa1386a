package http

import (
	"context"
	"net"
	"net/http"
	"net/http/httptest"
	"testing"
)

func TestMetricsListenerRefusesAnUnknownHostOnlyForAScrapeWithoutAToken(t *testing.T) {
	s := NewComplete(Config{Cluster: rootGroup(t), Nodes: stubNodes{}, Serving: func() error { return nil }})
	overLoopback := context.WithValue(t.Context(), http.LocalAddrContextKey, &net.TCPAddr{IP: net.IPv6loopback})

	for _, test := range []struct {
		path, token string
		want        int
	}{
		{"/metrics", "", http.StatusForbidden},
		{"/metrics", "guessed", http.StatusForbidden},
		{"/metrics", "root", http.StatusOK},
		{"/healthz", "", http.StatusOK},
		{"/readyz", "", http.StatusOK},
		{"/readyz/traffic", "", http.StatusOK},
	} {
		r := httptest.NewRequestWithContext(overLoopback, "GET", "http://other.test"+test.path, nil)
		if got := responseFor(s.servers.health.Handler, test.token, r); got.Code != test.want {
			t.Errorf("%+v: got %d: %s", test, got.Code, got.Body)
		}
	}
}
