package http

import (
	"cmp"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"
)

func TestUnknownOrRepeatedParameterIsRejected(t *testing.T) {
	h := NewComplete(Config{Cluster: readOnlyGroup(), Nodes: stubNodes{}}).Handler()
	send := func(method, target string) (int, string) {
		w := httptest.NewRecorder()
		h.ServeHTTP(w, httptest.NewRequest(method, target, strings.NewReader("{}")))
		return w.Code, w.Body.String()
	}
	for _, e := range allEndpoints() {
		p := e.pattern
		method, path, _ := strings.Cut(p, " ")
		if e.role == public {
			continue // public endpoints ignore the query, because monitors may add anything
		}
		for query, want := range map[string]string{"nonsense=1": `no parameter \"nonsense\"`, "stale=1&Nonsense": `no parameter \"Nonsense\"`, "a=%zz": "malformed query", "a;b": "malformed query"} {
			if code, body := send(method, path+"?"+query); code != http.StatusBadRequest || !strings.Contains(body, want) {
				t.Errorf("%s?%s: %d %s", p, query, code, body)
			}
		}
	}
	for call, want := range map[string]string{
		"DELETE /v1/topics?name=A&name=B":      `the parameter \"name\" is given 2 times`,
		"GET /v1/traffic?stale=1&stale=1":      `the parameter \"stale\" is given 2 times`,
		"GET /v1/topics?stale=yes":             `the parameter \"stale\" must be true or false, not \"yes\"`,
		"GET /v1/status?stale=":                `the parameter \"stale\" must be true or false, not \"\"`,
		"POST /v1/topics?nme=1":                `no parameter \"nme\"; it takes no parameters`,
		"POST /v1/topics?stale=1":              `no parameter \"stale\"`,
		"DELETE /v1/topics?stale=1&name=A":     `no parameter \"stale\"; it has force, name`,
		"POST /v1/routes/check?stale=perhaps":  "true or false",
		"GET /v1/events?topic=A&topic=B&x=1":   `no parameter \"x\"; it has args, match, stale, topic`,
		"POST /v1/routes/diff?stale=T&stale=F": "is given 2 times",
	} {
		method, target, _ := strings.Cut(call, " ")
		if code, body := send(method, target); code != http.StatusBadRequest || !strings.Contains(body, want) {
			t.Errorf("%s: %d %s, want %s", call, code, body, want)
		}
	}
	if _, body := send("POST", "/v1/routes?if-version=7"); !strings.Contains(body, `did you mean \"if_version\"?`) {
		t.Errorf("misspelled parameter: body = %s, want a suggestion", body)
	}
	if _, body := send("GET", "/v1/links?colour=red"); !strings.Contains(body, "it has stale, topic") {
		t.Errorf("unknown parameter: body = %s, want the valid names", body)
	}
	for target, calls := range map[string]string{"/v1/topics?stale=1": "GET", "/healthz?x=1": "GET", "/metrics?collect=y": "GET", "/v1/topics?name=A&force=true": "DELETE", "/v1/routes/check?stale=1": "POST", "/v1/traffic?stale=1&topic=A&topic=A": "GET"} {
		if code, body := send(calls, target); code == http.StatusBadRequest && strings.Contains(body, "parameter") {
			t.Errorf("%s %s: %d %s", calls, target, code, body)
		}
	}
}

// Invalid Floe-Timeout and Floe-Index headers are rejected, except by the public endpoints.
func TestInvalidFloeHeadersAreRejected(t *testing.T) {
	g := readOnlyGroup()
	g.View().ClusterID = "c"
	h := NewComplete(Config{Cluster: g, Nodes: stubNodes{}}).Handler()
	send := func(path, name, value string) (int, string) {
		w, r := httptest.NewRecorder(), httptest.NewRequest("GET", path, nil)
		r.Header.Set(name, value)
		h.ServeHTTP(w, r)
		return w.Code, w.Body.String()
	}
	for name, values := range map[string][]string{timeoutHeader: {"abc", "-1", "0", "600001", "99999999", "1.5", ""}, indexHeader: {"abc", "-1", ""}} {
		for _, value := range values {
			if code, body := send("/v1/topics", name, value); code != http.StatusBadRequest || !strings.Contains(body, name+" is ") {
				t.Errorf("%s: %q: %d %s", name, value, code, body)
			}
			if code, body := send("/healthz", name, value); code != http.StatusOK {
				t.Errorf("/healthz, %s: %q: %d %s", name, value, code, body)
			}
		}
	}
	for name, value := range map[string]string{timeoutHeader: "600000", indexHeader: "0"} {
		if code, body := send("/v1/topics?stale=1", name, value); code != http.StatusOK {
			t.Errorf("%s: %s: %d %s", name, value, code, body)
		}
	}
}

// Handlers rely on checkQuery, so no missing or malformed parameter may reach them.
func TestEveryParameterIsValidated(t *testing.T) {
	h := NewComplete(Config{Cluster: readOnlyGroup(), Nodes: stubNodes{}}).Handler()
	for _, e := range allEndpoints() {
		method, path, _ := strings.Cut(e.pattern, " ")
		refuses := func(name, want string, values ...string) {
			q, w := url.Values{}, httptest.NewRecorder()
			for _, p := range e.params {
				if p.required {
					q.Set(p.name, cmp.Or(map[string]string{"action": "publish"}[p.name], "1"))
				}
			}
			q[name] = values
			h.ServeHTTP(w, httptest.NewRequest(method, path+"?"+q.Encode(), nil))
			if w.Code != http.StatusBadRequest || !strings.Contains(w.Body.String(), name+`\" `+want) {
				t.Errorf("%s?%s: %d %s", e.pattern, q.Encode(), w.Code, w.Body)
			}
		}
		for _, p := range e.params {
			if p.required {
				refuses(p.name, "is missing")
			}
			if p.expected != "" {
				invalid := []string{"", "x", "=1", "1.5", "99999999999999999999"}
				if p.expected == aPattern.expected {
					invalid = []string{"", "a..b", ">.a"}
				}
				for _, bad := range invalid {
					refuses(p.name, "must be", bad)
				}
			}
		}
	}
}
