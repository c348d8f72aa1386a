package http

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"sync"
	"time"

	"floe/transport/delivery"
	"floe/transport/http/api"
)

const (
	// mostTraces is how many traces of real events and messages run at a time.
	mostTraces = 16
	// mostTraced is how many events one is for at most.
	mostTraced = 1000
	// traceTime is how long one waits unless told otherwise, longestTrace at
	// most.
	traceTime    = time.Minute
	longestTrace = time.Hour
)

// EventTraces looks on at topics; *delivery.Hub does.
type EventTraces interface {
	// Topic returns the topic of that name, nil if there is none.
	Topic(name string) *delivery.Topic
}

// MessageTraces looks on at RMR messages.
type MessageTraces interface {
	// Trace begins to look on at the next count messages that f is for.
	Trace(f api.MessageFilter, count int) MessageTrace
}

// MessageTrace tells of messages that came to this node.
type MessageTrace interface {
	// Next returns the next one, or ctx's error. What became of it is told by
	// settle, which waits for a while, or until its ctx ends.
	Next(ctx context.Context) (settle func(context.Context) api.MessageTrace, err error)
	// Missed returns how many more came since the last call than could be told of.
	Missed() uint64
	End()
}

// onlooker is a trace of events or messages.
type onlooker struct {
	next   func(context.Context) (settle func(context.Context) api.TraceLine, err error)
	missed func() uint64
	// alive says why there is nothing more to come; nil: there may be.
	alive func() error
	end   func()
}

// traceEvents answers with what becomes of the next events of a topic, as lines.
func (s *Server) traceEvents(r *http.Request, count int) (*onlooker, error) {
	name := queryOf(r).Get("topic")
	if s.config.EventTraces == nil {
		return nil, refuse(api.NotBuilt, "this node carries no events")
	}
	if err := s.knowTopic(r, name); err != nil {
		return nil, err
	}
	topic := s.config.EventTraces.Topic(name)
	if topic == nil {
		return nil, noTopic(name)
	}
	return s.eventOnlooker(topic, count), nil
}

// knowTopic waits until this node's copy has a topic that others may have.
func (s *Server) knowTopic(r *http.Request, name string) error {
	if stale(r) || s.config.Group.View().Graph.Topic(name) != nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(r.Context(), patience(r))
	defer cancel()
	_, err := s.config.Group.Read(ctx)
	return err
}

func (s *Server) eventOnlooker(topic *delivery.Topic, count int) *onlooker {
	trace := topic.Trace(count)
	return &onlooker{
		next: func(ctx context.Context) (func(context.Context) api.TraceLine, error) {
			seen, err := trace.Next(ctx)
			return func(ctx context.Context) api.TraceLine {
				seen.Settle(ctx)
				return api.TraceLine{Event: s.eventTold(topic, seen)}
			}, err
		},
		missed: trace.Missed,
		alive: func() error {
			if trace.Alive() {
				return nil
			}
			return refuse(api.NoSuchTopic, fmt.Sprintf("topic %q was destroyed while it was traced", topic.Name()))
		},
		end: trace.End,
	}
}

// traceMessages answers with what becomes of the next messages, as lines.
func (s *Server) traceMessages(r *http.Request, count int) (*onlooker, error) {
	q := queryOf(r)
	f := api.MessageFilter{MType: q.number("mtype"), SubID: q.number("subid"), MEID: q.Get("meid"), Sender: q.Get("sender")}
	if s.config.MessageTraces == nil {
		return nil, refuse(api.NotBuilt, "this node carries no messages")
	}
	trace := s.config.MessageTraces.Trace(f, count)
	return &onlooker{
		next: func(ctx context.Context) (func(context.Context) api.TraceLine, error) {
			settle, err := trace.Next(ctx)
			return func(ctx context.Context) api.TraceLine {
				seen := settle(ctx)
				seen.Node = s.config.Nodes.ID()
				seen.Why = s.messageTold(s.config.Group.View(), &seen)
				return api.TraceLine{Message: &seen}
			}, err
		},
		missed: trace.Missed,
		alive:  func() error { return nil },
		end:    trace.End,
	}, nil
}

// tracing streams what an onlooker sees. Of those there are only so many at a time.
func (s *Server) tracing(begin func(r *http.Request, count int) (*onlooker, error)) func(http.ResponseWriter, *http.Request) error {
	return func(w http.ResponseWriter, r *http.Request) error {
		count := queryOf(r).count("count", 1)
		wait, _ := time.ParseDuration(queryOf(r).Get("for")) // 0 if absent
		select {
		case s.traces <- struct{}{}:
			defer func() { <-s.traces }()
		default:
			return refuse(api.Limit, fmt.Sprintf("node %s runs %d traces of live events and messages, which is the limit: end one of them, or try again later", s.config.Nodes.ID(), mostTraces))
		}
		look, err := begin(r, count)
		if err != nil {
			return err
		}
		defer look.end()
		s.writeLines(w, r, linesType, func(ctx context.Context, lines *lineWriter) {
			if lines.write(api.TraceLine{Tracing: s.config.Nodes.ID()}) == nil {
				_ = lines.write(s.tell(ctx, r, lines, look, count, cmp.Or(wait, traceTime))) // the last line; the client may be gone
			}
		})
		return nil
	}
}

// tell writes what comes, and an empty line in quiet times. It returns the
// last line.
func (s *Server) tell(ctx context.Context, r *http.Request, lines *lineWriter, look *onlooker, count int, wait time.Duration) api.TraceLine {
	ctx, cancel := context.WithCancel(ctx)
	seen := make(chan api.TraceLine)
	var looking sync.WaitGroup
	defer looking.Wait()
	defer cancel()
	looking.Go(func() { look.run(ctx, count, wait, seen) })
	quiet := time.NewTicker(heartbeat)
	defer quiet.Stop()
	for over := false; ; {
		var line api.TraceLine
		select {
		case line = <-seen:
			if line.Ended != "" {
				return line
			}
		case <-quiet.C:
			err := look.alive()
			if err != nil && over { // what came before was told by now
				return api.TraceLine{Error: wireError(err)}
			}
			over = err != nil
		case <-ctx.Done():
			return api.TraceLine{Error: wireError(refuse(api.NotReady, "this node stops"))}
		}
		if err := s.revoked(r); err != nil {
			return api.TraceLine{Error: wireError(err)}
		}
		if err := lines.write(line); err != nil {
			return api.TraceLine{}
		}
	}
}

// run sends a line for each of count that come in time, and a last one.
func (l *onlooker) run(ctx context.Context, count int, wait time.Duration, to chan<- api.TraceLine) {
	inTime, cancel := context.WithTimeout(ctx, wait)
	defer cancel()
	for range count {
		settle, err := l.next(inTime)
		if err != nil {
			offer(ctx, to, api.TraceLine{Missed: l.missed(), Ended: "time"})
			return
		}
		line := settle(ctx)
		line.Missed = l.missed()
		if !offer(ctx, to, line) {
			return
		}
	}
	offer(ctx, to, api.TraceLine{Ended: "count"})
}

func offer(ctx context.Context, to chan<- api.TraceLine, line api.TraceLine) bool {
	select {
	case to <- line:
		return true
	case <-ctx.Done():
		return false
	}
}
