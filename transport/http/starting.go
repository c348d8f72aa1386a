package http

import (
	"crypto/tls"
	"net"
	"net/http"

	"github.com/hashicorp/go-hclog"

	"floe/transport/internal/httpguard"
	"floe/transport/internal/listen"
)

// Starting serves a node's HTTP listeners from before its [Server] exists, so
// that probes are answered while the data directory is loaded. Other requests
// wait. Call Attach and then Release, or Close if the start fails.
type Starting struct {
	front      *Server // has the listeners and their connections, and nothing else
	api, looks http.Handler
	released   chan struct{}
}

// NewStarting takes the TLS configuration and the logger of the later [Config].
func NewStarting(config *tls.Config, log hclog.Logger) *Starting {
	front := &Server{config: Config{TLS: config}, log: log, conns: listen.NewGate(MaxConns, listen.PerAddress, log, "listener", "http")}
	s := &Starting{front: front, released: make(chan struct{})}
	front.server, front.looks = front.newServer(s.before(&s.api)), front.newServer(s.before(&s.looks))
	front.server.TLSConfig = config
	return s
}

// Serve is [Server.Serve].
func (s *Starting) Serve(l net.Listener) error { return s.front.Serve(l) }

// ServeHealth is [Server.ServeHealth].
func (s *Starting) ServeHealth(l net.Listener) error { return s.front.ServeHealth(l) }

// Attach hands the listeners and their connections to a server that is not in
// use yet. Its Stats count them and its Shutdown ends them.
func (s *Starting) Attach(server *Server) {
	s.api, s.looks = server.server.Handler, server.looks.Handler
	server.server, server.looks, server.conns = s.front.server, s.front.looks, s.front.conns
}

// Release lets the attached server answer all requests, including those that wait.
func (s *Starting) Release() { close(s.released) }

// Close closes the listeners and their connections.
func (s *Starting) Close() {
	_, _ = s.front.server.Close(), s.front.looks.Close() // the error of the start is the one to report
}

// before returns a handler that stands in for *next until Release.
func (s *Starting) before(next *http.Handler) http.Handler {
	loading := http.NewServeMux()
	loading.HandleFunc("GET /healthz", s.front.healthz)
	notReady := func(w http.ResponseWriter, _ *http.Request) {
		plain(w, http.StatusServiceUnavailable, "starting: loading the data directory")
	}
	loading.HandleFunc("GET /readyz", notReady)
	loading.HandleFunc("GET /readyz/traffic", notReady)
	loading.HandleFunc("/", func(w http.ResponseWriter, r *http.Request) {
		select {
		case <-s.released:
			(*next).ServeHTTP(w, r)
		case <-r.Context().Done():
			panic(http.ErrAbortHandler) // returning would answer 200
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
