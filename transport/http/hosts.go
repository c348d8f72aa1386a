package http

import (
	"net/http"

	"floe/transport/http/api"
	"floe/transport/internal/httpguard"
)

// knownHosts rejects requests whose Host header is not allowed, unless the listener requires authentication.
func (s *Server) knownHosts(next http.Handler, authenticated func() bool) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if err := httpguard.CheckHost(r, s.config.Hosts); err != nil && !authenticated() {
			httpguard.Served(r)
			s.fail(w, r, refuse(api.Forbidden, err.Error()))
			return
		}
		next.ServeHTTP(w, r)
	})
}
