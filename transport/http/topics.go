package http

import (
	"context"
	"net/http"

	"floe/fsm"
	"floe/topics"
	"floe/transport/http/api"
)

// listTopics returns a single topic, or the topics sorted by name with optional paging.
func (s *Server) listTopics(v *fsm.View, q query) (any, error) {
	if q.Has("name") {
		t := v.Graph.Topic(q.Get("name"))
		if t == nil {
			return nil, noTopic(q.Get("name"))
		}
		return topicValue(t), nil
	}
	limit := q.count("limit", v.Graph.Len())
	rest := v.Graph.All()
	if q.Has("after") {
		rest = v.Graph.After(q.Get("after"))
	}
	page := []api.Topic{}
	for t := range rest {
		if len(page) == limit {
			break
		}
		page = append(page, topicValue(t))
	}
	return page, nil
}

func (s *Server) createTopic(ctx context.Context, r *http.Request, ask api.NewTopic) (api.Topic, error) {
	result, err := s.propose(ctx, r, fsm.CreateTopic{Name: ask.Name})
	if err != nil {
		return api.Topic{}, err
	}
	return api.Topic{Name: ask.Name, ID: uint64(result.Topic)}, nil
}

func noTopic(name string) error { return &fsm.Refusal{Kind: topics.ErrNoTopic, Name: name} }

func topicValue(t *topics.Topic) api.Topic { return api.Topic{Name: t.Name, ID: uint64(t.ID)} }

func topicValues(g *topics.Graph) []api.Topic {
	out := make([]api.Topic, 0, g.Len())
	for t := range g.All() {
		out = append(out, topicValue(t))
	}
	return out
}
