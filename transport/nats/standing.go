package nats

import (
	"time"

	"floe/cluster/wake"
	"floe/transport/standing"
)

func (s *Server) keepsClients() bool {
	return s.config.Standing.Now().Decide(standing.Stream) == standing.Serve
}

// watchStanding disconnects the clients when the node stops serving them. A subscriber may send nothing for minutes, during
// which it would miss the messages of all other nodes.
func (s *Server) watchStanding() {
	for kept := true; s.stopping.Err() == nil; {
		changed := s.config.Standing.Changed()
		keeps := s.keepsClients()
		if kept && !keeps {
			for c := range s.open() {
				c.finish("", s.config.SendTimeout)
			}
		}
		kept = keeps
		wake.On(s.stopping, changed)
	}
}

// removalInterval is the time between two calls of Config.Removed.
const removalInterval = 500 * time.Millisecond

// removalSource is the standing of a node that has only Config.Removed, which comes without a signal.
type removalSource struct {
	standing.Fixed
	removed func() bool
}

func (r removalSource) Now() standing.Standing {
	if r.removed() {
		return standing.Standing{Phase: standing.Former}
	}
	return standing.Standing{}
}

func (removalSource) Changed() <-chan struct{} {
	due := make(chan struct{})
	time.AfterFunc(removalInterval, func() { close(due) })
	return due
}
