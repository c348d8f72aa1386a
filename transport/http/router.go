package http

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"

	"floe/fsm"
	"floe/transport/http/api"
	"floe/transport/http/web"
	"floe/transport/internal/httpguard"
	"floe/transport/seldom"
)

// router turns the endpoint table into HTTP handlers. It does what all endpoints have in common: access control,
// query validation, audit lines and error responses.
type router struct {
	endpoints []endpoint
	replica   *replica
	access    *accessControl
	failures  *errorCounter
	audit     hclog.Logger
	hosts     []string

	denied    atomic.Uint64 // requests rejected by access control
	deniedLog seldom.Lines[string]
	repeats   httpguard.Repeats
}

// apiHandler returns the handler of the API listener.
func (rt *router) apiHandler() http.Handler {
	mux := http.NewServeMux()
	for _, e := range rt.endpoints {
		mux.Handle(e.pattern, rt.serving(&e))
	}
	web.Handle(mux.Handle) // public: the page's files contain no cluster data
	mux.HandleFunc("/", rt.notFound)
	guard := http.NewCrossOriginProtection() // keeps other web sites from using a browser to control this node
	guard.SetDenyHandler(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		rt.fail(w, r, errorf(api.Forbidden, "refused: cross-origin request from a web page"))
	}))
	calls := guard.Handler(mux)
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		httpguard.Served(r)
		calls.ServeHTTP(w, r)
	})
}

// healthHandler returns the handler of the metrics listener, which serves only probes and metrics.
func (rt *router) healthHandler() http.Handler {
	mux := http.NewServeMux()
	for _, e := range rt.endpoints {
		if e.probe {
			mux.Handle(e.pattern, rt.serving(&e))
		}
	}
	mux.HandleFunc("/", rt.notFound)
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		httpguard.Served(r)
		if r.URL.Path != "/metrics" { // any address may ask, and must not keep a connection that the API's clients need
			w.Header().Set("Connection", "close")
		}
		mux.ServeHTTP(w, onMetricsListener(r))
	})
}

// isHealthCheck reports whether a request is for one of the checks of health and readiness, which name nothing.
func isHealthCheck(r *http.Request) bool {
	return slices.Contains([]string{"/healthz", "/readyz", "/readyz/traffic"}, r.URL.Path)
}

// hasKnownToken reports whether a request carries a secret of the cluster, which no foreign web page knows.
func (rt *router) hasKnownToken(r *http.Request) bool {
	secret, _ := bearer(r)
	_, isKnown := rt.replica.View().Token(secret)
	return isKnown
}

// knownHosts rejects requests whose Host header is not allowed, unless they are health checks or authenticated.
func (rt *router) knownHosts(next http.Handler, authenticated func(*http.Request) bool) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if err := httpguard.CheckHost(r, rt.hosts); err != nil && !isHealthCheck(r) && !authenticated(r) {
			httpguard.Served(r)
			rt.fail(w, r, errorf(api.Forbidden, "%v", err))
			return
		}
		next.ServeHTTP(w, r)
	})
}

// serving returns the HTTP handler of an endpoint.
func (rt *router) serving(e *endpoint) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		if err := rt.serveAuthorized(e, w, r); err != nil {
			rt.refuse(w, r, e.pattern, err)
		}
	}
}

// refuse sends the error of an endpoint, and records it if it is a denial.
func (rt *router) refuse(w http.ResponseWriter, r *http.Request, pattern string, err error) {
	if errors.As(err, new(lacksRole)) {
		rt.logDenied(r, pattern, err)
		w.Header().Set("WWW-Authenticate", "Bearer")
	}
	rt.access.report(r, err)
	rt.fail(w, r, err)
}

// serveAuthorized authorizes and validates a request, and then calls the endpoint's handler. Access is decided from the
// local replica. That may lag, so [replica.readAll] and [replica.change] decide again.
func (rt *router) serveAuthorized(e *endpoint, w http.ResponseWriter, r *http.Request) error {
	rt.replica.markDraining(w.Header(), r)
	if e.role == public {
		return e.serve(rt.replica, w, r)
	}
	info := &requestInfo{control: rt.access, endpoint: e, request: r, session: rt.access.identify(r)}
	err := rt.replica.admit(info)
	rt.replica.markOutsider(w.Header())
	if err != nil {
		return err
	}
	if err := cmp.Or(e.checkQuery(r.URL.RawQuery), checkHeaders(r.Header)); err != nil {
		return err
	}
	if e.requestType == bytesType { // an upload may take as long as the client's timeout
		deadline := time.Now().Add(requestTimeout(r) + bodyTimeout)
		_ = http.NewResponseController(w).SetReadDeadline(deadline) // httptest's recorder has no deadlines
	}
	ctx := context.WithValue(r.Context(), requestInfoKey{}, info)
	if scope := r.Header.Get(scopeHeader); scope != "" {
		ctx = fsm.WithScope(ctx, fsm.Scope(scope))
	}
	r = r.WithContext(ctx)
	err = rt.serveOnce(e, w, r)
	if e.audited && !errors.Is(err, errRepeated) {
		rt.audit.Info("call", append([]any{"from", source(r), "call", e.pattern}, info.auditFields(err)...)...)
	}
	return suggestNames(rt.replica, accessOf(r).Permissions, err)
}

// logDenied writes a rate-limited audit line for a request that access control rejected.
func (rt *router) logDenied(r *http.Request, pattern string, err error) {
	const message = "request refused: permission denied"
	count := rt.denied.Add(1)
	if _, ok := rt.deniedLog.May(message, "", time.Now()); ok {
		rt.audit.Warn(message, "peer", r.RemoteAddr, "call", pattern, "reason", err, "so_far", count)
	}
}

// fail sends an error response and counts it.
func (rt *router) fail(w http.ResponseWriter, r *http.Request, err error) {
	e := wireError(err)
	rt.failures.record(r, e)
	writeJSON(w, e.Kind.Status(), api.ErrorBody{Error: e})
}

// notFound handles paths and methods that match no endpoint.
func (rt *router) notFound(w http.ResponseWriter, r *http.Request) {
	kind := api.NotFound
	hasPath := func(e endpoint) bool {
		_, path, _ := strings.Cut(e.pattern, " ")
		return path == r.URL.Path
	}
	if slices.ContainsFunc(rt.endpoints, hasPath) {
		kind = api.MethodUnknown
	}

	err := errorf(kind, "no endpoint %s %s", r.Method, r.URL.Path)
	if r.URL.Path == "/v1/" { // a client checks for plaintext here before it sends a token, so this counts as no error
		writeJSON(w, kind.Status(), api.ErrorBody{Error: wireError(err)})
		return
	}
	rt.fail(w, r, err)
}
