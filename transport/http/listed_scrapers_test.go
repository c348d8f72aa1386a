package http

import (
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

func TestMetricsListenerAnswersChecksOfAnyAddressAndScrapesOfListedOnes(t *testing.T) {
	const listed, unlisted = "10.1.0.7:4000", "10.2.0.7:4000"
	s := NewComplete(Config{
		Cluster: rootGroup(t), Nodes: stubNodes{}, Serving: func() error { return nil },
		MayScrape: func(_, client net.Addr) bool { return client.String() == listed },
	})
	listeners := map[string]http.Handler{"metrics": s.router.healthHandler(), "API": s.Handler()}

	for _, test := range []struct {
		listener, from, path, token string
		want                        int
	}{
		{"metrics", listed, "/metrics", "", http.StatusOK},
		{"metrics", unlisted, "/metrics", "", http.StatusForbidden},
		{"metrics", unlisted, "/metrics", "root", http.StatusForbidden},
		{"metrics", unlisted, "/healthz", "", http.StatusOK},
		{"metrics", unlisted, "/readyz", "", http.StatusOK},
		{"metrics", unlisted, "/readyz/traffic", "", http.StatusOK},
		{"metrics", unlisted, "/v1/topics", "root", http.StatusMethodNotAllowed},
		{"API", unlisted, "/metrics", "", http.StatusOK},
	} {
		r := httptest.NewRequest("GET", test.path, nil)
		r.RemoteAddr = test.from

		got := responseFor(listeners[test.listener], test.token, r)
		if got.Code != test.want || got.Body.Len() == 0 {
			t.Errorf("%+v: got %d: %s", test, got.Code, got.Body)
		}
		if closes := got.Header().Get("Connection") == "close"; closes != (test.listener == "metrics" && test.from == unlisted) {
			t.Errorf("%+v: closes the connection = %t", test, closes)
		}
		if got.Code == http.StatusForbidden && !strings.Contains(got.Body.String(), "10.2.0.7 may not read the metrics") {
			t.Errorf("%+v: the refusal does not name the address: %s", test, got.Body)
		}
	}
}
