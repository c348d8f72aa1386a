package http

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"sync"
	"time"

	"floe/transport/http/api"
)

// heartbeat is the interval at which an idle stream sends an empty line, so that each side notices if the other is
// gone.
const heartbeat = 2 * time.Second

// streamGrace is how long streams may keep writing queued events after shutdown begins.
const streamGrace = time.Second

func (s *Server) publish(ctx context.Context, r *http.Request, ask api.Publish) (api.Done, error) {
	if s.config.Events == nil {
		return api.Done{}, refuse(api.NotBuilt, "this node carries no events")
	}
	if err := s.config.Events.Publish(ctx, ask); err != nil {
		return api.Done{}, err
	}
	return api.Done{Message: "published"}, nil
}

// subscribe streams events as JSON lines, each an api.Event.
func (s *Server) subscribe(w http.ResponseWriter, r *http.Request) error {
	if s.config.Events == nil {
		return refuse(api.NotBuilt, "this node carries no events")
	}
	ctx, cancel := context.WithTimeout(r.Context(), requestTimeout(r))
	stream, err := s.config.Events.Subscribe(ctx, r.URL.Query()["topic"])
	cancel()
	if err != nil {
		return err
	}
	defer stream.Close()
	s.writeLines(w, r, linesType, func(ctx context.Context, lines *lineWriter) { s.copyLines(ctx, r, lines, stream) })
	return nil
}

// writeLines calls write with a context that is canceled when the client disconnects or the server shuts down.
func (s *Server) writeLines(w http.ResponseWriter, r *http.Request, contentType string, write func(context.Context, *lineWriter)) {
	w.Header().Set("Content-Type", contentType)
	lines := &lineWriter{enc: json.NewEncoder(w), control: http.NewResponseController(w)}
	ctx, cancel := context.WithCancel(r.Context())
	defer cancel()
	defer context.AfterFunc(s.streams, func() {
		lines.beginShutdown()
		cancel()
	})()
	write(ctx, lines)
}

// copyLines copies events to the client until it disconnects, the subscription fails or the server shuts down. On
// shutdown, queued events are still written if the client reads them quickly enough.
func (s *Server) copyLines(ctx context.Context, r *http.Request, lines *lineWriter, stream Stream) {
	if lines.write(api.Event{Subscribed: true}) != nil {
		return
	}
	for {
		ev, err := nextLine(ctx, stream)
		if s.streams.Err() != nil && (err != nil || lines.graceNearlyOver()) {
			err = refuse(api.NotReady, "this node stops")
		}
		if err == nil {
			err = s.revoked(r)
		}
		if err != nil {
			_ = lines.write(api.Event{Error: wireError(err)}) // best effort: the client may be gone
			return
		}
		if lines.write(ev) != nil {
			return
		}
	}
}

// nextLine returns the stream's next line, or an empty line if none arrives within the heartbeat interval.
func nextLine(ctx context.Context, stream Stream) (api.Event, error) {
	quiet, cancel := context.WithTimeout(ctx, heartbeat)
	defer cancel()
	ev, err := stream.Next(quiet)
	if errors.Is(err, context.DeadlineExceeded) && ctx.Err() == nil {
		return api.Event{}, nil
	}
	return ev, err
}

type lineWriter struct {
	enc     *json.Encoder
	control *http.ResponseController

	mu  sync.Mutex
	end time.Time // deadline for all writes; zero until shutdown begins
}

// write sends and flushes one line. A client that reads nothing for bodyTimeout is disconnected.
func (l *lineWriter) write(line any) error {
	l.setDeadline()
	if err := l.enc.Encode(line); err != nil {
		return err
	}
	return l.control.Flush()
}

func (l *lineWriter) setDeadline() {
	l.mu.Lock()
	defer l.mu.Unlock()
	until := l.end
	if until.IsZero() {
		until = time.Now().Add(bodyTimeout)
	}
	_ = l.control.SetWriteDeadline(until) // httptest's recorder has no deadlines
}

// beginShutdown gives all remaining writes, including one in progress, streamGrace to finish.
func (l *lineWriter) beginShutdown() {
	l.mu.Lock()
	l.end = time.Now().Add(streamGrace)
	l.mu.Unlock()
	l.setDeadline()
}

// graceNearlyOver reports whether the rest of the grace period must be kept for the final error line.
func (l *lineWriter) graceNearlyOver() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return !l.end.IsZero() && time.Until(l.end) < streamGrace/2
}
