// Package http serves floe's JSON API, which the command line uses, as well as health checks, metrics and the web page.
//
// Start with the endpoint table in endpoints.go. Each row names a handler in one of the per-resource types (topicService,
// routeService and so on), and router.go turns the rows into an http.Handler.
//
// The API is under /v1/ and exchanges the types of package api. Reads are linearizable: they reflect every change that
// was acknowledged before they began. With ?stale=1, a node serves the read from its local replica, with or without
// quorum. The response headers Floe-Node, Floe-Index and Floe-Age then give the node's id, its applied index and the
// seconds since it last heard from the leader (-1 if never). The response to a change also carries Floe-Index. A stale
// read that sends this header waits until the replica has applied that index, and so sees the change.
//
// A response other than 2xx has the body {"error":{"kind":...,"message":...}}. Package api defines the kinds.
//
// The request header Floe-Timeout gives the client's timeout in milliseconds. The server gives up slightly earlier, so
// that its response still reaches the client.
package http

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/http"
	"time"

	"github.com/hashicorp/go-hclog"

	"floe/transport/http/api"
	"floe/transport/internal/auth"
	"floe/transport/internal/httpguard"
	"floe/transport/internal/listen"
)

// Limits of the listener.
const (
	// maxHeader limits a request's header, in bytes.
	maxHeader = 64 << 10
	// headerTimeout limits the time to read a request's header.
	headerTimeout = 5 * time.Second
	// bodyTimeout limits the time to read a request, and the time to write a response.
	bodyTimeout = 60 * time.Second
	// idleTimeout is how long an idle connection stays open.
	idleTimeout = 2 * time.Minute
)

// MaxConns limits a server's open connections. Further connections are closed immediately.
const MaxConns = listen.MaxConns

// Server serves one node's HTTP API.
type Server struct {
	router      *router
	streams     *openStreams
	servers     httpServers
	stopStreams context.CancelFunc
}

// New returns a server. Call Serve to start it and Shutdown to stop it.
func New(config Config) *Server {
	log := config.Log
	stopping, stopStreams := context.WithCancel(context.Background())
	authorizer := &auth.Authorizer{Cluster: config.Cluster, Certificates: config.Certificates, TLS: config.TLS != nil}
	rt := &router{
		replica: &replica{
			Cluster: config.Cluster, node: config.Nodes, standing: config.Standing, importing: config.Importing, behind: config.Behind,
		},
		access:   &accessControl{authorizer, config.Denied},
		failures: newErrorCounter(log),
		audit:    config.Audit,
		hosts:    config.Hosts,
	}
	s := newServices(config, rt.replica, &streamer{access: rt.access, stopping: stopping}, log)
	s.members.noJoinList = config.NoJoinList
	metrics := newMetrics(config.Collectors, rt.scraperPermissions, rt.failures, log)
	rt.endpoints = endpointTable(s, rt.onlyListed(config.MayScrape, rt.checkScraper(metrics)))

	apiHandler := rt.knownHosts(rt.apiHandler(), func(*http.Request) bool { return config.Cluster.View().HasRights() })
	healthHandler := rt.knownHosts(rt.healthHandler(), rt.hasKnownToken)
	servers := newHTTPServers(apiHandler, healthHandler, config.TLS, log)
	return &Server{router: rt, streams: &s.events.open, servers: servers, stopStreams: stopStreams}
}

// Handler returns the API as an http.Handler.
func (s *Server) Handler() http.Handler { return s.router.apiHandler() }

// Serve serves the API on l until Shutdown, and then returns nil.
func (s *Server) Serve(l net.Listener) error { return s.servers.serveAPI(l) }

// ServeHealth serves only the health checks and /metrics, without TLS. It runs until Shutdown, and then returns nil.
func (s *Server) ServeHealth(l net.Listener) error { return s.servers.serveHealth(l) }

// Shutdown lets busy publishers move, closes all streams and waits for requests in flight. If ctx expires first, it closes their connections.
func (s *Server) Shutdown(ctx context.Context) error {
	s.router.replica.announceStop(ctx)
	s.stopStreams()
	err := errors.Join(s.servers.api.Shutdown(ctx), s.servers.health.Shutdown(ctx))
	if err != nil {
		s.servers.close()
		return fmt.Errorf("http: requests were still in flight: %w", err)
	}
	return nil
}

// Stats holds a server's connection and error counters.
type Stats struct {
	// Connections is the number of open connections.
	Connections int
	// Refused counts connections that were closed because of a connection limit.
	Refused uint64
	// BadInput counts connections that sent data but no valid request before the timeout.
	BadInput uint64
	// Errors counts error responses by kind.
	Errors map[api.Kind]uint64
}

// Stats returns the current counters.
func (s *Server) Stats() Stats {
	c := s.servers.conns.Stats()
	return Stats{Connections: c.Open, Refused: c.Refused, BadInput: c.BadInput, Errors: s.router.failures.counts()}
}

// httpServers holds the net/http servers of the API listener and the metrics listener. They share a connection limit.
type httpServers struct {
	api, health *http.Server
	conns       *listen.Gate
	tls         bool // the API listener uses TLS
}

func newHTTPServers(apiHandler, healthHandler http.Handler, config *tls.Config, log hclog.Logger) httpServers {
	newServer := func(h http.Handler, config *tls.Config) *http.Server {
		http1Only := &http.Protocols{}
		http1Only.SetHTTP1(true)
		return httpguard.Track(&http.Server{
			Handler:           h,
			TLSConfig:         config,
			Protocols:         http1Only,
			ReadHeaderTimeout: headerTimeout,
			ReadTimeout:       bodyTimeout,
			IdleTimeout:       idleTimeout,
			MaxHeaderBytes:    maxHeader,
		}, log)
	}
	if config != nil {
		healthHandler = markTLS(healthHandler)
	}
	conns := listen.NewGate(MaxConns, listen.PerAddress, log, "listener", "http")
	return httpServers{newServer(apiHandler, config), newServer(healthHandler, nil), conns, config != nil}
}

// markTLS tells the clients of the plaintext metrics listener that the API has TLS. A command that was given the wrong
// port then keeps its token.
func markTLS(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Floe-TLS", "true")
		next.ServeHTTP(w, r)
	})
}

func (s *httpServers) serveAPI(l net.Listener) error {
	var err error
	if s.tls {
		err = s.api.ServeTLS(httpguard.Listener{Listener: l, Gate: s.conns, TLS: true}, "", "")
	} else {
		err = s.api.Serve(httpguard.Listener{Listener: l, Gate: s.conns})
	}
	if !errors.Is(err, http.ErrServerClosed) {
		return fmt.Errorf("http listener %s: %w", l.Addr(), err)
	}
	return nil
}

func (s *httpServers) serveHealth(l net.Listener) error {
	if err := s.health.Serve(httpguard.Listener{Listener: l, Gate: s.conns}); !errors.Is(err, http.ErrServerClosed) {
		return fmt.Errorf("metrics listener %s: %w", l.Addr(), err)
	}
	return nil
}

// close closes the listeners and all connections. It drops errors, because its callers already have one to report.
func (s *httpServers) close() { _, _ = s.api.Close(), s.health.Close() }
