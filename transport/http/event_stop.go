package http

import (
	"context"
	"crypto/rand"
	"net/http"

	"floe/transport/http/api"
)

// streamHeader holds the key with which a client stops its event stream. The key is random and is shown nowhere else,
// so no client can stop the stream of another.
const streamHeader = "Floe-Stream"

// offerStop lets the client stop its stream, until withdraw is called.
func (s *eventService) offerStop(w http.ResponseWriter, stream Stream) (withdraw func()) {
	key := rand.Text()
	s.stoppable.Store(key, stream)
	w.Header().Set(streamHeader, key)
	return func() { s.stoppable.Delete(key) }
}

func (s *eventService) stop(_ context.Context, r *http.Request) (api.StoppedStream, error) {
	stream, found := s.stoppable.Load(queryOf(r).Get("stream"))
	if !found {
		return api.StoppedStream{}, errorf(api.NotFound, "this node has no such event stream")
	}
	return api.StoppedStream{Total: stream.(Stream).Stop()}, nil
}
