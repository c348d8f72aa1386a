package http

import (
	"floe/transport/http/api"
	"floe/transport/internal/listen"
)

// MaxConns is how many connections one server holds at a time; those beyond
// are closed at once.
const MaxConns = listen.MaxConns

// Stats are the figures of a server's connections and calls.
type Stats struct {
	// Connections are open now.
	Connections int
	// Refused counts those beyond MaxConns.
	Refused uint64
	// BadInput counts connections that sent something, but never a request
	// in time.
	BadInput uint64
	// Errors counts calls that were answered with an error, by its kind.
	Errors map[api.Kind]uint64
}

// Stats returns the figures.
func (s *Server) Stats() Stats {
	c := s.conns.Stats()
	return Stats{Connections: c.Open, Refused: c.Refused, BadInput: c.BadInput, Errors: s.failures.counts()}
}
