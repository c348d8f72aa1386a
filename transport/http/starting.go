package http

import (
	"crypto/tls"
	"net"
	"net/http"

	"github.com/hashicorp/go-hclog"

	"floe/transport/internal/httpguard"
)

// Starting serves a node's HTTP listeners before its [Server] exists, so that probes get a response while the data
// directory is loading. Other requests wait. Call Attach and then Release, or Close if startup fails.
type Starting struct {
	servers     httpServers
	api, health http.Handler // the attached server's handlers
	released    chan struct{}
}

// NewStarting returns a Starting. config and log must be the TLS and Log of the later [Config].
func NewStarting(config *tls.Config, log hclog.Logger) *Starting {
	s := &Starting{released: make(chan struct{})}
	s.servers = newHTTPServers(s.before(&s.api), s.before(&s.health), config, log)
	return s
}

// LimitConnections limits the connections in all, and those from one non-loopback address. 0 keeps the default.
func (s *Starting) LimitConnections(total, perAddress int) {
	s.servers.conns.SetLimits(total, perAddress)
}

// Serve is like [Server.Serve].
func (s *Starting) Serve(l net.Listener) error { return s.servers.serveAPI(l) }

// ServeHealth is like [Server.ServeHealth].
func (s *Starting) ServeHealth(l net.Listener) error { return s.servers.serveHealth(l) }

// Attach hands the listeners and their connections to a server that is not in use yet. From then on, the server's Stats
// counts them and its Shutdown closes them.
func (s *Starting) Attach(server *Server) {
	s.api, s.health = server.servers.api.Handler, server.servers.health.Handler
	server.servers = s.servers
}

// Release passes all requests to the attached server, including those that are waiting.
func (s *Starting) Release() { close(s.released) }

// Close closes the listeners and their connections.
func (s *Starting) Close() { s.servers.close() }

// before returns a handler that stands in for *next until Release.
func (s *Starting) before(next *http.Handler) http.Handler {
	loading := http.NewServeMux()
	loading.HandleFunc("GET /healthz", healthz)
	notReady := func(w http.ResponseWriter, _ *http.Request) {
		writeText(w, http.StatusServiceUnavailable, "starting: loading the data directory")
	}
	loading.HandleFunc("GET /readyz", notReady)
	loading.HandleFunc("GET /readyz/traffic", notReady)
	loading.HandleFunc("/", func(w http.ResponseWriter, r *http.Request) {
		select {
		case <-s.released:
			(*next).ServeHTTP(w, r)
		case <-r.Context().Done():
			panic(http.ErrAbortHandler) // returning would send a 200
		}
	})
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		select {
		case <-s.released:
			(*next).ServeHTTP(w, r)
		default:
			httpguard.Served(r)
			loading.ServeHTTP(w, r)
		}
	})
}
