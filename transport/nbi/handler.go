package nbi

import (
	"context"
	"net/http"
	"strings"

	"floe/transport/internal/httpguard"
	"floe/transport/standing"
)

// base is the path prefix of all endpoints.
const base = "/ric/v1"

// call is an HTTP handler that returns its error instead of writing it.
type call func(w http.ResponseWriter, r *http.Request) error

// Handler returns the handler for all endpoints.
func (s *Server) Handler() http.Handler {
	mux := http.NewServeMux()
	reads := map[string]call{
		"/health":       s.health,
		"/health/alive": s.alive,
		"/health/ready": s.ready,
		"/getdebuginfo": s.as(standing.Routing, s.debugInfo),
		"/routes":       s.as(standing.Routing, s.routes),
		"/meids/{meid}": s.as(standing.Routing, s.meid),
		"/clients":      s.as(standing.Routing, s.clients),
	}
	for path, c := range reads {
		mux.Handle("GET "+base+path, s.serve(c))
	}
	writes := map[string]call{
		"POST /handles/xapp-subscription-handle":                  s.subscribe,
		"DELETE /handles/xapp-subscription-handle":                s.unsubscribe,
		"PUT /handles/xapp-subscription-handle/{subscription_id}": s.setSubscription,
		"POST /handles/e2t":                                       s.putE2T,
		"DELETE /handles/e2t":                                     s.dropE2T,
		"POST /handles/associate-ran-to-e2t":                      s.associate,
		"POST /handles/dissociate-ran":                            s.dissociate,
		"POST /handles/addrmrroute":                               s.addRoutes,
		"DELETE /handles/delrmrroute":                             s.deleteRoutes,
	}
	for pattern, c := range writes {
		verb, path, _ := strings.Cut(pattern, " ")
		mux.Handle(verb+" "+base+path, s.serve(s.as(standing.Change, s.reportedInStandby(c))))
	}
	// appmgr notifies every route manager that has a web hook, so this call is expected in standby.
	mux.Handle("POST "+base+"/handles/xapp-handle", s.serve(s.as(standing.Change, s.xappHandle)))
	return s.knownHosts(withoutSlash(withJSONErrors(mux)))
}

// as makes a call respond with 503 unless the node serves its kind of request before the caller would time out.
func (s *Server) as(kind standing.Request, c call) call {
	return func(w http.ResponseWriter, r *http.Request) error {
		ctx, cancel := context.WithTimeout(r.Context(), s.config.CommitWithin)
		defer cancel()
		err := standing.Await(ctx, s.config.Standing, kind)
		if err == nil {
			return c(w, r)
		}
		if kind == standing.Change {
			s.failed.Add(1)
		}
		return statusErrorf(http.StatusServiceUnavailable, "%v", err)
	}
}

// knownHosts refuses requests for foreign host names.
func (s *Server) knownHosts(next http.Handler) http.Handler {
	return s.serve(func(w http.ResponseWriter, r *http.Request) error {
		httpguard.Served(r)
		if err := httpguard.CheckHost(r, s.config.Hosts); err != nil {
			s.conns.Warn("call refused", "from", r.RemoteAddr, "reason", err)
			return statusErrorf(http.StatusForbidden, "%v", err)
		}
		next.ServeHTTP(w, r)
		return nil
	})
}

// withoutSlash strips a trailing slash from the path, because the web hook URL that appmgr is given has one.
func withoutSlash(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if p := strings.TrimSuffix(r.URL.Path, "/"); p != "" && p != r.URL.Path {
			r = r.Clone(r.Context())
			r.URL.Path, r.URL.RawPath = p, strings.TrimSuffix(r.URL.RawPath, "/")
		}
		next.ServeHTTP(w, r)
	})
}

// withJSONErrors replaces the mux's plain-text 404 and 405 responses with JSON errors.
func withJSONErrors(mux *http.ServeMux) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if _, pattern := mux.Handler(r); pattern != "" {
			mux.ServeHTTP(w, r)
			return
		}
		var e headerRecorder
		mux.ServeHTTP(&e, r)
		if allow := e.Header().Get("Allow"); allow != "" {
			w.Header().Set("Allow", allow)
			writeError(w, statusErrorf(http.StatusMethodNotAllowed, "%s is not possible here, only %s", r.Method, allow))
			return
		}
		writeError(w, statusErrorf(http.StatusNotFound, "no such call: %s", r.URL.Path))
	})
}

// headerRecorder is a ResponseWriter that keeps only the headers, to capture the mux's Allow header.
type headerRecorder struct{ header http.Header }

func (e *headerRecorder) Header() http.Header {
	if e.header == nil {
		e.header = http.Header{}
	}
	return e.header
}
func (e *headerRecorder) Write(b []byte) (int, error) { return len(b), nil }
func (e *headerRecorder) WriteHeader(int)             {}

func (s *Server) serve(c call) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		err := c(w, r)
		if err == nil {
			return
		}
		wire := wireError(err)
		if wire.status < http.StatusInternalServerError {
			s.bad.Add(1)
			if wire.status == http.StatusRequestEntityTooLarge {
				s.conns.Warn("call refused, it is over a limit", "method", r.Method, "path", r.URL.Path,
					"from", r.RemoteAddr, "reason", wire.text)
			}
			s.log.Debug("call refused", "method", r.Method, "path", r.URL.Path, "from", r.RemoteAddr,
				"status", wire.status, "reason", wire.text)
		} else {
			s.failed.Add(1)
			if wire.status != http.StatusServiceUnavailable || r.Method != http.MethodGet {
				s.log.Warn("call failed", "method", r.Method, "path", r.URL.Path,
					"from", r.RemoteAddr, "reason", wire.text)
			}
		}
		writeError(w, wire)
	})
}
