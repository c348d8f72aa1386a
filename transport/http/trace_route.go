package http

import (
	"context"

	"floe/fsm"
	"floe/transport/http/api"
	"floe/transport/http/internal/explain"
)

// Endpoints reports the state of the RMR endpoints that this node sends to. *relay.Relay implements it.
type Endpoints interface {
	// PassedOver returns the reason why this node avoids an endpoint when it has an alternative, or "" if it does not.
	PassedOver(endpoint string) (why string)
}

// traceMessage predicts a message's path: the route lookup, plus the state of the sender and of each endpoint.
func (s *traceService) traceMessage(ctx context.Context, v *fsm.View, q query) (api.RouteFound, error) {
	return s.messages().Predict(ctx, v, routeQuery(q), q.Get("sender")), nil
}

func (s *traceService) messages() *explain.Messages {
	return &explain.Messages{Apps: s.apps, Endpoints: s.endpoints, Cluster: s.nodes, Subscribers: s.nativeSubscribers}
}
