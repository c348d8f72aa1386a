package http

import (
	"context"
	"net/http"

	"floe/transport/http/api"
)

// batchLimit returns a body limit that admits either the largest event or many small ones.
func (s *Server) batchLimit() jsonLimit {
	limit := s.eventLimit()
	limit.items = max(limit.items, bodyLimit.items)
	return limit
}

func (s *Server) publishBatch(ctx context.Context, r *http.Request, batch api.PublishBatch) (api.Done, error) {
	if s.config.Group.View().Graph.Topic(batch.Topic) == nil {
		v, err := s.config.Group.Read(ctx) // the local replica may be behind
		if err != nil {
			return api.Done{}, err
		}
		if v.Graph.Topic(batch.Topic) == nil {
			return api.Done{}, noTopic(batch.Topic)
		}
	}
	event := api.Publish{Topic: batch.Topic, Operation: batch.Operation, Context: batch.Context, AsString: batch.AsString}
	for i, payload := range batch.Payloads {
		event.Data = payload
		err := ctx.Err()
		if err == nil {
			_, err = s.publish(ctx, r, event)
		}
		if err != nil {
			refused := *wireError(err)
			refused.Line = i + 1
			return api.Done{}, &refused
		}
	}
	return api.Done{Message: "published " + api.Plural(len(batch.Payloads), "event")}, nil
}
