package http

import (
	"fmt"
	"net/http"

	"floe/transport/internal/httpguard"
)

// healthHandler returns the handler of the metrics listener, which serves only probes and metrics.
func (s *Server) healthHandler() http.Handler {
	mux := http.NewServeMux()
	for _, e := range s.endpoints() {
		if e.probe {
			mux.Handle(e.pattern, s.serving(&e))
		}
	}
	mux.HandleFunc("/", s.nowhere)
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		httpguard.Served(r)
		mux.ServeHTTP(w, r)
	})
}

// healthz is the liveness probe.
func (s *Server) healthz(w http.ResponseWriter, _ *http.Request) {
	writeText(w, http.StatusOK, "ok")
}

// readyz reports whether this node has caught up with a leader, and if not, why.
func (s *Server) readyz(w http.ResponseWriter, _ *http.Request) { readiness(w, s.config.Nodes.Ready()) }

// readyzTraffic reports whether this node accepts events and messages, and if not, why.
func (s *Server) readyzTraffic(w http.ResponseWriter, r *http.Request) {
	if s.config.Serving == nil {
		s.readyz(w, r)
		return
	}
	readiness(w, s.config.Serving())
}

func readiness(w http.ResponseWriter, err error) {
	if err != nil {
		writeText(w, http.StatusServiceUnavailable, err.Error())
		return
	}
	writeText(w, http.StatusOK, "ready")
}

func writeText(w http.ResponseWriter, status int, text string) {
	w.Header().Set("Content-Type", "text/plain; charset=utf-8")
	w.WriteHeader(status)
	_, _ = fmt.Fprintln(w, text) // fails only if the client is gone
}
