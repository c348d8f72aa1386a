package http

import (
	"cmp"
	"context"
	"net/http"
	"sync"
	"time"

	"floe/transport/delivery"
	"floe/transport/http/api"
)

const (
	// maxTraces limits the number of concurrent live traces.
	maxTraces = 16
	// maxTraceCount limits the number of events or messages in one trace.
	maxTraceCount = 1000
	// The default and maximum durations of a trace.
	defaultTraceWait = time.Minute
	maxTraceWait     = time.Hour
)

// EventTraces provides the topics whose events can be traced. *delivery.Hub implements it.
type EventTraces interface {
	// Topic returns the topic of that name, nil if there is none.
	Topic(name string) *delivery.Topic
}

// MessageTraces starts live traces of RMR messages.
type MessageTraces interface {
	// Trace starts a trace of the next count messages that match f.
	Trace(f api.MessageFilter, count int) MessageTrace
}

// MessageTrace is a live trace of the messages that arrive at this node.
type MessageTrace interface {
	// Next waits for the next message, or returns ctx's error. Calling settle returns the message's outcome; it waits
	// briefly for delivery to finish, or until its context is done.
	Next(ctx context.Context) (settle func(context.Context) api.MessageTrace, err error)
	// Missed returns the number of matching messages since the previous call that arrived too fast to be traced.
	Missed() uint64
	End()
}

// liveTrace is a running trace of either events or messages.
type liveTrace struct {
	next   func(context.Context) (settle func(context.Context) api.TraceLine, err error)
	missed func() uint64
	// alive returns an error if nothing more can arrive.
	alive func() error
	end   func()
}

// liveTraceService streams the outcomes of real events and messages as they arrive at this node.
type liveTraceService struct {
	replica       *replica
	streams       *streamer
	explainer     *traceService
	eventTraces   EventTraces   // may be nil
	messageTraces MessageTraces // may be nil
	slots         chan struct{} // semaphore of size maxTraces
}

// events starts a trace of the next count events of a topic.
func (s *liveTraceService) events(r *http.Request, count int) (*liveTrace, error) {
	name := queryOf(r).Get("topic")
	if s.eventTraces == nil {
		return nil, errorf(api.NotBuilt, "this node does not handle events")
	}
	if err := s.awaitTopic(r, name); err != nil {
		return nil, err
	}
	topic := s.eventTraces.Topic(name)
	if topic == nil {
		return nil, noTopic(name)
	}
	return s.traceTopic(r, topic, count), nil
}

// awaitTopic catches up with the leader if the local replica lacks the topic, which may have just been created.
func (s *liveTraceService) awaitTopic(r *http.Request, name string) error {
	if stale(r) || s.replica.View().Graph.Topic(name) != nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(r.Context(), requestTimeout(r))
	defer cancel()
	_, err := s.replica.Read(ctx)
	return err
}

func (s *liveTraceService) traceTopic(r *http.Request, topic *delivery.Topic, count int) *liveTrace {
	trace := topic.Trace(count)
	return &liveTrace{
		next: func(ctx context.Context) (func(context.Context) api.TraceLine, error) {
			seen, err := trace.Next(ctx)
			return func(ctx context.Context) api.TraceLine {
				seen.Settle(ctx)
				permissions, denied := s.streams.access.recheck(r)
				if denied != nil {
					return api.TraceLine{} // streamTrace ends the trace
				}
				return api.TraceLine{Event: s.explainer.explainEvent(permissions, topic, seen)}
			}, err
		},
		missed: trace.Missed,
		alive: func() error {
			if trace.Alive() {
				return nil
			}
			return errorf(api.NoSuchTopic, "topic %q was destroyed while it was traced", topic.Name())
		},
		end: trace.End,
	}
}

// messages starts a trace of the next count messages that match the query.
func (s *liveTraceService) messages(r *http.Request, count int) (*liveTrace, error) {
	q := queryOf(r)
	f := api.MessageFilter{MType: q.number("mtype"), SubID: q.number("subid"), MEID: q.Get("meid"), Sender: q.Get("sender")}
	if s.messageTraces == nil {
		return nil, errorf(api.NotBuilt, "this node does not handle RMR messages")
	}
	trace := s.messageTraces.Trace(f, count)
	return &liveTrace{
		next: func(ctx context.Context) (func(context.Context) api.TraceLine, error) {
			settle, err := trace.Next(ctx)
			return func(ctx context.Context) api.TraceLine {
				seen := settle(ctx)
				seen.Node = s.replica.node.ID()
				seen.Why = s.explainer.explainMessage(s.replica.View(), &seen)
				return api.TraceLine{Message: &seen}
			}, err
		},
		missed: trace.Missed,
		alive:  func() error { return nil },
		end:    trace.End,
	}, nil
}

// serve returns a handler that starts a trace with begin and streams its lines. It enforces maxTraces.
func (s *liveTraceService) serve(begin func(r *http.Request, count int) (*liveTrace, error)) func(http.ResponseWriter, *http.Request) error {
	return func(w http.ResponseWriter, r *http.Request) error {
		count := queryOf(r).count("count", 1)
		wait, _ := time.ParseDuration(queryOf(r).Get("for")) // 0 if absent
		select {
		case s.slots <- struct{}{}:
			defer func() { <-s.slots }()
		default:
			return errorf(api.Limit, "node %s runs %d live traces, which is the limit: stop one of them, or try again later", s.replica.node.ID(), maxTraces)
		}
		trace, err := begin(r, count)
		if err != nil {
			return err
		}
		defer trace.end()
		s.streams.writeLines(w, r, linesType, func(ctx context.Context, lines *lineWriter) {
			if err := lines.write(api.TraceLine{Tracing: s.replica.node.ID()}); err == nil {
				_ = lines.write(s.streamTrace(ctx, r, lines, trace, count, cmp.Or(wait, defaultTraceWait))) // best effort
			}
		})
		return nil
	}
}

// streamTrace writes a trace's lines and heartbeats. It returns the final line, which the caller writes.
func (s *liveTraceService) streamTrace(ctx context.Context, r *http.Request, lines *lineWriter, trace *liveTrace, count int, wait time.Duration) api.TraceLine {
	ctx, cancel := context.WithCancel(ctx)
	seen := make(chan api.TraceLine)
	var wg sync.WaitGroup
	defer wg.Wait()
	defer cancel()
	wg.Go(func() { trace.run(ctx, count, wait, seen) })
	ticker := time.NewTicker(heartbeat)
	defer ticker.Stop()
	for dead := false; ; {
		var line api.TraceLine
		select {
		case line = <-seen:
			if line.Ended != "" {
				return line
			}
		case <-ticker.C:
			err := trace.alive()
			if err != nil && dead { // earlier events have had one heartbeat to be reported
				return api.TraceLine{Error: wireError(err)}
			}
			dead = err != nil
		case <-ctx.Done():
			return api.TraceLine{Error: wireError(errorf(api.NotReady, "this node is shutting down"))}
		}
		if _, err := s.streams.access.recheck(r); err != nil {
			return api.TraceLine{Error: wireError(err)}
		}
		if err := lines.write(line); err != nil {
			return api.TraceLine{}
		}
	}
}

// run sends a line for each of up to count items that arrive within wait, and then a final line.
func (l *liveTrace) run(ctx context.Context, count int, wait time.Duration, to chan<- api.TraceLine) {
	waitCtx, cancel := context.WithTimeout(ctx, wait)
	defer cancel()
	for range count {
		settle, err := l.next(waitCtx)
		if err != nil {
			_ = sendLine(ctx, to, api.TraceLine{Missed: l.missed(), Ended: "time"})
			return
		}
		line := settle(ctx)
		line.Missed = l.missed()
		if err := sendLine(ctx, to, line); err != nil {
			return
		}
	}
	_ = sendLine(ctx, to, api.TraceLine{Ended: "count"})
}

func sendLine(ctx context.Context, to chan<- api.TraceLine, line api.TraceLine) error {
	select {
	case to <- line:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}
