package http

import (
	"strconv"

	"floe/fsm"
	"floe/transport/http/api"
)

// getGraph returns all topics and links at a single index.
func (s *Server) graph(v *fsm.View, _ query) (api.Graph, error) {
	return api.Graph{Topics: topicValues(v.Graph), Links: linkValues(v, nil)}, nil
}

func quote(s string) string { return strconv.Quote(s) }
