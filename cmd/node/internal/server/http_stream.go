package server

import (
	"context"
	"time"

	"floe/transport/http/api"
	"floe/transport/http/eventargs"
	"floe/transport/native"
)

// stream implements http.Stream, and patternStream http.PatternStream.
type (
	stream struct {
		*native.Subscriber
		lines eventLines
	}
	patternStream struct {
		*native.Follower
		lines eventLines
	}
)

// Next returns the next event, or a notice of missed events.
func (s *stream) Next(ctx context.Context) (api.Event, error) { return s.lines.next(ctx, s.Subscriber) }

// Next returns the next event, or a notice of missed events.
func (s *patternStream) Next(ctx context.Context) (api.Event, error) {
	return s.lines.next(ctx, s.Follower)
}

// Poll returns the next line if it is already queued.
func (s *stream) Poll() (api.Event, bool) { return s.lines.poll(s.Subscriber) }

// Poll returns the next line if it is already queued.
func (s *patternStream) Poll() (api.Event, bool) { return s.lines.poll(s.Follower) }

// lineSource is a subscriber or a follower. It looks at the context only when its queue is empty.
type lineSource interface {
	Next(context.Context) (native.Line, error)
	Buffered() bool
}

// eventLines converts the lines of a source to those of the API. Each is valid until the next.
type eventLines struct {
	last  api.Received
	taken time.Time // when its batch left the queue
}

// canceled is a context that is done.
var canceled = func() context.Context {
	ctx, cancel := context.WithCancel(context.Background())
	cancel()
	return ctx
}()

func (l *eventLines) poll(from lineSource) (api.Event, bool) {
	ev, err := l.next(canceled, from)
	return ev, err == nil
}

func (l *eventLines) next(ctx context.Context, from lineSource) (api.Event, error) {
	sameBatch := from.Buffered()
	line, err := from.Next(ctx)
	if err != nil {
		return api.Event{}, err
	}
	if !sameBatch {
		l.taken = time.Now().UTC()
	}

	ev := api.Event{Missed: line.Missed, Gap: line.Gap, Linked: line.Linked}
	if r := line.Event; r != nil {
		l.last = eventargs.FromNative(r, l.taken)
		ev.Received = &l.last
	}
	return ev, nil
}
