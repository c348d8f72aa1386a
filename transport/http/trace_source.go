package http

import (
	"context"
	"sync"
	"time"

	"floe/topics/access"
	"floe/transport/delivery"
	"floe/transport/http/api"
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

// traceSpec describes a live trace. It is sent to the other nodes as JSON.
type traceSpec struct {
	// Messages selects the RMR messages to trace. If it is nil, the events of Topic are traced.
	Messages *api.MessageFilter `json:"messages,omitempty"`
	Topic    string             `json:"topic,omitempty"`
	Count    int                `json:"count"`
	// Client is the requester, whose grant limits what the lines reveal.
	Client access.Client `json:"client"`
}

// traceSource is the part of a live trace that runs on one node.
type traceSource interface {
	// poll returns the next line, or an empty one if nothing arrives within wait. After an arrival it takes up to two
	// more seconds to learn the outcome.
	poll(ctx context.Context, wait time.Duration) (api.TraceLine, error)
	// end stops the trace on that node.
	end()
}

// localSource implements traceSource for this node.
type localSource struct {
	node   string
	next   func(context.Context) (settle func(context.Context) api.TraceLine, err error)
	missed func() uint64
	// alive returns an error if nothing more can arrive.
	alive func() error
	stop  func()
}

func (l *localSource) poll(ctx context.Context, wait time.Duration) (api.TraceLine, error) {
	waitCtx, cancel := context.WithTimeout(ctx, wait)
	defer cancel()
	var line api.TraceLine
	if settle, err := l.next(waitCtx); err == nil {
		line = settle(ctx)
	}
	if line.Missed = l.missed(); line != (api.TraceLine{}) {
		line.Node = l.node
	}
	return line, ctx.Err()
}

func (l *localSource) end() { l.stop() }

// localTracer starts the traces of this node, both for its own clients and for those of other nodes.
type localTracer struct {
	replica   *replica
	explainer *traceService
	events    EventTraces
	messages  MessageTraces
	// own and remote are the semaphores of the traces that this node's clients and other nodes begin.
	own, remote chan struct{}
}

// begin starts a trace, which holds one of slots until it is ended.
func (t *localTracer) begin(spec traceSpec, slots chan struct{}) (*localSource, error) {
	select {
	case slots <- struct{}{}:
	default:
		return nil, errorf(api.Limit, "node %s runs %d live traces, which is the limit: stop one, or try again later",
			t.replica.node.ID(), cap(slots))
	}
	begin := t.beginEvents
	if spec.Messages != nil {
		begin = t.beginMessages
	}
	source, err := begin(spec)
	if err != nil {
		<-slots
		return nil, err
	}
	stop := source.stop
	source.node, source.stop = t.replica.node.ID(), sync.OnceFunc(func() {
		stop()
		<-slots
	})
	return source, nil
}

func (t *localTracer) beginEvents(spec traceSpec) (*localSource, error) {
	topic := t.events.Topic(spec.Topic)
	if topic == nil {
		return nil, noTopic(spec.Topic)
	}
	trace := topic.Trace(spec.Count)
	return &localSource{
		next: func(ctx context.Context) (func(context.Context) api.TraceLine, error) {
			seen, err := trace.Next(ctx)
			return func(ctx context.Context) api.TraceLine {
				seen.Settle(ctx)
				permissions := t.replica.View().Grants.For(spec.Client)
				return api.TraceLine{Event: t.explainer.explainEvent(permissions, topic, seen)}
			}, err
		},
		missed: trace.Missed,
		alive: func() error {
			if trace.Alive() {
				return nil
			}
			return errorf(api.NoSuchTopic, "topic %q was destroyed while it was traced", topic.Name())
		},
		stop: trace.End,
	}, nil
}

func (t *localTracer) beginMessages(spec traceSpec) (*localSource, error) {
	trace := t.messages.Trace(*spec.Messages, spec.Count)
	return &localSource{
		next: func(ctx context.Context) (func(context.Context) api.TraceLine, error) {
			settle, err := trace.Next(ctx)
			return func(ctx context.Context) api.TraceLine {
				seen := settle(ctx)
				seen.Node = t.replica.node.ID()
				seen.Why = t.explainer.messages().Outcome(t.replica.View(), &seen)
				return api.TraceLine{Message: &seen}
			}, err
		},
		missed: trace.Missed,
		alive:  func() error { return nil },
		stop:   trace.End,
	}, nil
}
