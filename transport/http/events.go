package http

import (
	"context"
	"errors"
	"net/http"

	"floe/topics/access"
	"floe/transport/http/api"
)

// eventService publishes events and streams them to subscribers.
type eventService struct {
	replica *replica
	streams *streamer
	events  Events // may be nil
	sizeMax int    // largest event in bytes; 0 if unknown
}

// eventLimit returns a body limit that admits every publishable event. JSON escaping expands a byte to at most six.
// Each context entry takes at least four bytes of an event, except for up to 129 whose keys are shorter than two bytes.
func (s *eventService) eventLimit() jsonLimit {
	size := bulkBytes
	if s.sizeMax > 0 {
		size = min(size, s.sizeMax)
	}
	return jsonLimit{min(bulkBytes, 6*int64(size)+smallBytes), size/4 + 129}
}

// batchLimit returns a body limit that admits either the largest event or many small ones.
func (s *eventService) batchLimit() jsonLimit {
	limit := s.eventLimit()
	limit.items = max(limit.items, bodyLimit.items)
	return limit
}

func (s *eventService) publish(ctx context.Context, r *http.Request, req api.Publish) (api.Done, error) {
	if err := permissionsIn(ctx).Check(access.Publish, req.Topic); err != nil {
		return api.Done{}, err
	}
	if s.events == nil {
		return api.Done{}, errorf(api.NotBuilt, "this node does not handle events")
	}
	if err := s.events.Publish(ctx, req); err != nil {
		return api.Done{}, err
	}
	return api.Done{Message: "published"}, nil
}

func (s *eventService) publishBatch(ctx context.Context, r *http.Request, batch api.PublishBatch) (api.Done, error) {
	if err := permissionsIn(ctx).Check(access.Publish, batch.Topic); err != nil {
		return api.Done{}, err
	}
	if s.replica.View().Graph.Topic(batch.Topic) == nil {
		v, err := s.replica.Read(ctx) // the local replica may be behind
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

// subscribe streams events as JSON lines, each an api.Event.
func (s *eventService) subscribe(w http.ResponseWriter, r *http.Request) error {
	if s.events == nil {
		return errorf(api.NotBuilt, "this node does not handle events")
	}
	ctx, cancel := context.WithTimeout(r.Context(), requestTimeout(r))
	stream, err := s.events.Subscribe(ctx, r.URL.Query()["topic"])
	cancel()
	if err != nil {
		return err
	}
	defer stream.Close()
	s.streams.writeLines(w, r, linesType, func(ctx context.Context, lines *lineWriter) { s.copyLines(ctx, r, lines, stream) })
	return nil
}

// copyLines copies events to the client until it disconnects, the subscription fails or the server shuts down. On
// shutdown, queued events are still written if the client reads them quickly enough.
func (s *eventService) copyLines(ctx context.Context, r *http.Request, lines *lineWriter, stream Stream) {
	if err := lines.write(api.Event{Subscribed: true}); err != nil {
		return
	}
	for {
		ev, err := nextLine(ctx, stream)
		if s.streams.stopping.Err() != nil && (err != nil || lines.graceNearlyOver()) {
			err = errorf(api.NotReady, "this node is shutting down")
		}
		if err == nil {
			_, err = s.streams.access.recheck(r)
		}
		if err != nil {
			_ = lines.write(api.Event{Error: wireError(err)}) // best effort: the client may be gone
			return
		}
		if err := lines.write(ev); err != nil {
			return
		}
	}
}

// nextLine returns the stream's next line, or an empty line if none arrives within the heartbeat interval.
func nextLine(ctx context.Context, stream Stream) (api.Event, error) {
	idle, cancel := context.WithTimeout(ctx, heartbeat)
	defer cancel()
	ev, err := stream.Next(idle)
	if errors.Is(err, context.DeadlineExceeded) && ctx.Err() == nil {
		return api.Event{}, nil
	}
	return ev, err
}
