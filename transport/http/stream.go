package http

import (
	"bufio"
	"cmp"
	"context"
	"encoding/json"
	"io"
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
	w.Header().Set("X-Accel-Buffering", "no") // or nginx holds the lines back until its buffer is full
	lines := &lineWriter{to: w, control: http.NewResponseController(w), patience: bodyTimeout}
	ctx, cancel := context.WithCancel(r.Context())
	defer cancel()
	defer context.AfterFunc(s.stopping, func() {
		lines.beginShutdown()
		cancel()
	})()
	write(ctx, lines)
}

type lineWriter struct {
	to      io.Writer
	batch   *bufio.Writer // nil unless lines are waiting
	control *http.ResponseController
	err     error // of the first write that failed

	mu       sync.Mutex
	patience time.Duration // a client that reads nothing for this long is disconnected
	end      time.Time     // deadline for all writes; zero until shutdown begins
}

// write sends and flushes one line.
func (l *lineWriter) write(line any) error {
	return cmp.Or(l.buffer(line), l.flush())
}

// batchBuffers are held only by busy streams. They are larger than the buffers of net/http, which saves system calls.
var batchBuffers = sync.Pool{New: func() any { return bufio.NewWriterSize(nil, 64<<10) }}

// buffer is like write, but the line may wait until flush is called.
func (l *lineWriter) buffer(line any) error { return l.record(json.NewEncoder(l).Encode(line)) }

// Write adds text that is already encoded. It may wait until flush is called.
func (l *lineWriter) Write(text []byte) (int, error) {
	n, err := l.batched().Write(text)
	return n, l.record(err)
}

// AvailableBuffer implements eventargs.Writer.
func (l *lineWriter) AvailableBuffer() []byte { return l.batched().AvailableBuffer() }

func (l *lineWriter) batched() *bufio.Writer {
	if l.batch == nil {
		l.batch = batchBuffers.Get().(*bufio.Writer)
		l.batch.Reset(timedWriter{l})
	}
	return l.batch
}

// timedWriter renews the deadline before each write to the connection.
type timedWriter struct{ lines *lineWriter }

func (w timedWriter) Write(text []byte) (int, error) {
	w.lines.setDeadline()
	return w.lines.to.Write(text)
}

func (l *lineWriter) flush() error {
	if l.batch == nil {
		return nil
	}
	err := l.batch.Flush()
	l.batch.Reset(nil)
	batchBuffers.Put(l.batch)
	l.batch = nil
	return l.record(cmp.Or(err, l.control.Flush()))
}

func (l *lineWriter) record(err error) error {
	l.err = cmp.Or(l.err, err)
	return err
}

// shuttingDown reports whether beginShutdown was called.
func (l *lineWriter) shuttingDown() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return !l.end.IsZero()
}

func (l *lineWriter) setDeadline() {
	l.mu.Lock()
	defer l.mu.Unlock()
	until := l.end
	if until.IsZero() {
		until = time.Now().Add(l.patience)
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
