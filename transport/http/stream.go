package http

import (
	"context"
	"encoding/json"
	"net/http"
	"sync"
	"time"
)

// heartbeat is how often an idle stream sends an empty line, so that each side notices if the other is gone.
const heartbeat = 2 * time.Second

// streamGrace is how long streams may keep writing queued events after shutdown begins.
const streamGrace = time.Second

// streamer holds what all streaming responses share.
type streamer struct {
	access   *accessControl
	stopping context.Context // canceled when the server shuts down
}

// writeLines calls write with a context that is canceled when the client disconnects or the server shuts down.
func (s *streamer) writeLines(w http.ResponseWriter, r *http.Request, contentType string, write func(context.Context, *lineWriter)) {
	w.Header().Set("Content-Type", contentType)
	lines := &lineWriter{enc: json.NewEncoder(w), control: http.NewResponseController(w)}
	ctx, cancel := context.WithCancel(r.Context())
	defer cancel()
	defer context.AfterFunc(s.stopping, func() {
		lines.beginShutdown()
		cancel()
	})()
	write(ctx, lines)
}

type lineWriter struct {
	enc     *json.Encoder
	control *http.ResponseController

	mu  sync.Mutex
	end time.Time // deadline for all writes; zero until shutdown begins
}

// write sends and flushes one line. A client that reads nothing for bodyTimeout is disconnected.
func (l *lineWriter) write(line any) error {
	if err := l.buffer(line); err != nil {
		return err
	}
	return l.control.Flush()
}

// buffer is like write, but leaves the flush to the caller.
func (l *lineWriter) buffer(line any) error {
	l.setDeadline()
	return l.enc.Encode(line)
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
