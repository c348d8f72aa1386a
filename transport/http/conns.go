package http

import (
	"floe/transport/http/api"
	"floe/transport/internal/listen"
)

// MaxConns limits a server's open connections. Further connections are closed immediately.
const MaxConns = listen.MaxConns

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
	c := s.conns.Stats()
	return Stats{Connections: c.Open, Refused: c.Refused, BadInput: c.BadInput, Errors: s.failures.counts()}
}
