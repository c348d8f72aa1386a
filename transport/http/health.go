package http

import (
	"fmt"
	"net/http"

	"floe/transport/internal/httpguard"
)

// healthHandler answers what monitors ask, and nothing else.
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

// healthz: this process answers.
func (s *Server) healthz(w http.ResponseWriter, _ *http.Request) {
	plain(w, http.StatusOK, "ok")
}

// readyz: this node has caught up with a leader, or why not.
func (s *Server) readyz(w http.ResponseWriter, _ *http.Request) { readiness(w, s.config.Nodes.Ready()) }

// readyzTraffic: this node accepts events and messages, or why not.
func (s *Server) readyzTraffic(w http.ResponseWriter, r *http.Request) {
	if s.config.Serving == nil {
		s.readyz(w, r)
		return
	}
	readiness(w, s.config.Serving())
}

func readiness(w http.ResponseWriter, err error) {
	if err != nil {
		plain(w, http.StatusServiceUnavailable, err.Error())
		return
	}
	plain(w, http.StatusOK, "ready")
}

func plain(w http.ResponseWriter, status int, text string) {
	w.Header().Set("Content-Type", "text/plain; charset=utf-8")
	w.WriteHeader(status)
	_, _ = fmt.Fprintln(w, text) // the client is gone if this fails
}
