package http

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"sync"
	"time"

	"floe/cluster/wake"
	"floe/topics/access"
	"floe/transport/http/api"
)

// The peer calls of a live trace. The node that serves the client begins the trace on each other node, polls it for one
// line at a time, and ends it.
const (
	beginTraceMethod = "trace.begin"
	pollTraceMethod  = "trace.poll"
	endTraceMethod   = "trace.end"
)

const (
	// traceCallTimeout limits the calls that begin and end a trace.
	traceCallTimeout = time.Second
	// tracePollTimeout limits a poll, which waits for an arrival and then for its outcome.
	tracePollTimeout = 3 * heartbeat
	// traceLease is how long a node keeps a trace that is not polled, as happens when the polling node fails.
	traceLease = 10 * time.Second
)

// traceCall is the request of all three calls.
type traceCall struct {
	// ID identifies the trace. The calling node chooses it, so that it can end a trace whose start was not confirmed.
	ID   string    `json:"id"`
	Spec traceSpec `json:"spec,omitzero"`
	// Index is the Raft index that the called node must have applied, so that it knows the topic and the grant.
	Index uint64        `json:"index,omitempty"`
	Wait  time.Duration `json:"wait,omitempty"`
}

// remoteSource implements traceSource for another node.
type remoteSource struct {
	peers    Peers
	cluster  Cluster
	node, id string
	client   access.Client
}

// begin starts the trace on the other node.
func (s *remoteSource) begin(ctx context.Context, spec traceSpec) error {
	ctx, cancel := context.WithTimeout(ctx, traceCallTimeout)
	defer cancel()
	_, err := s.call(ctx, beginTraceMethod, traceCall{Spec: spec, Index: s.cluster.View().Index})
	if err != nil && errors.Is(ctx.Err(), context.Canceled) { // the client left, and the node may have begun
		s.end()
	}
	return err
}

func (s *remoteSource) call(ctx context.Context, method string, request traceCall) (line api.TraceLine, err error) {
	request.ID = s.id
	body, err := json.Marshal(request)
	if err == nil {
		body, err = s.peers.Call(ctx, s.node, method, body)
	}
	if err == nil {
		err = json.Unmarshal(body, &line)
	}
	if err == nil && line.Error != nil {
		err = line.Error
	}
	return line, err
}

// poll implements traceSource. The other node applies the client's grant, so it must have caught up with this one. If a
// grant changes during the call, the line may reveal too much, and counts as missed.
func (s *remoteSource) poll(ctx context.Context, wait time.Duration) (api.TraceLine, error) {
	ctx, cancel := context.WithTimeout(ctx, tracePollTimeout)
	defer cancel()
	request, before := traceCall{Wait: wait}, s.cluster.View()
	limits := before.Grants.For(s.client)
	if limits != nil {
		request.Index = before.Index
	}
	line, err := s.call(ctx, pollTraceMethod, request)
	if line.Event != nil && !sameGrant(s.cluster.View().Grants.For(s.client), limits) {
		line.Event, line.Missed = nil, line.Missed+1
	}
	return line, err
}

func sameGrant(a, b *access.Permissions) bool {
	return a == b || a != nil && b != nil && reflect.DeepEqual(a.Grant(), b.Grant())
}

func (s *remoteSource) end() {
	ctx, cancel := context.WithTimeout(context.Background(), traceCallTimeout)
	defer cancel()
	_, _ = s.call(ctx, endTraceMethod, traceCall{}) // if this fails, the lease ends the trace
}

// untracedReason explains why a node does not take part in a trace.
func untracedReason(err error) string {
	if failed, ok := errors.AsType[*api.Error](err); ok {
		return failed.Message
	}
	return "it does not respond"
}

// leasedTraces runs the traces that other nodes have begun on this one.
type leasedTraces struct {
	tracer   *localTracer
	stopping context.Context

	mu   sync.Mutex
	byID map[string]leasedTrace
}

type leasedTrace struct {
	*localSource
	lease *time.Timer
}

// serveTraces registers the handlers of the peer calls.
func serveTraces(stopping context.Context, peers Peers, tracer *localTracer) {
	l := &leasedTraces{tracer: tracer, stopping: stopping, byID: map[string]leasedTrace{}}
	peers.Handle(beginTraceMethod, l.handler(l.begin))
	peers.Handle(pollTraceMethod, l.handler(l.poll))
	peers.Handle(endTraceMethod, l.handler(func(_ context.Context, c traceCall) (api.TraceLine, error) {
		l.end(c.ID)
		return api.TraceLine{}, nil
	}))
}

// handler adapts serve to a peer call. Its errors are sent in the line, which preserves their kind.
func (l *leasedTraces) handler(
	serve func(context.Context, traceCall) (api.TraceLine, error),
) func(context.Context, string, []byte) ([]byte, error) {
	return func(ctx context.Context, _ string, body []byte) ([]byte, error) {
		var c traceCall
		if err := json.Unmarshal(body, &c); err != nil {
			return nil, fmt.Errorf("decode trace request: %w", err)
		}
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		defer context.AfterFunc(l.stopping, cancel)()
		var line api.TraceLine
		err := l.catchUp(ctx, c.Index)
		if err == nil {
			line, err = serve(ctx, c)
		}
		if l.stopping.Err() != nil {
			l.end(c.ID)
			err = errorf(api.NotReady, "it is shutting down")
		}
		if err != nil {
			line = api.TraceLine{Error: wireError(err)}
		}
		return json.Marshal(line)
	}
}

// catchUp waits briefly until the local replica has applied index.
func (l *leasedTraces) catchUp(ctx context.Context, index uint64) error {
	ctx, cancel := context.WithTimeout(ctx, traceCallTimeout/2)
	defer cancel()
	for {
		changed := l.tracer.replica.Changed()
		if l.tracer.replica.View().Index >= index {
			return nil
		}
		if !wake.On(ctx, changed) {
			return errorf(api.NotReady, "its replica is behind")
		}
	}
}

func (l *leasedTraces) begin(_ context.Context, c traceCall) (api.TraceLine, error) {
	if c.Spec.Count < 1 || c.Spec.Count > maxTraceCount {
		return api.TraceLine{}, errorf(api.BadRequest, "invalid trace count %d", c.Spec.Count)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if _, exists := l.byID[c.ID]; exists { // an earlier call arrived, but its response did not
		l.byID[c.ID].lease.Reset(traceLease)
		return api.TraceLine{}, nil
	}
	source, err := l.tracer.begin(c.Spec, l.tracer.remote)
	if err == nil {
		l.byID[c.ID] = leasedTrace{source, time.AfterFunc(traceLease, func() { l.end(c.ID) })}
	}
	return api.TraceLine{}, err
}

func (l *leasedTraces) poll(ctx context.Context, c traceCall) (api.TraceLine, error) {
	l.mu.Lock()
	trace, found := l.byID[c.ID]
	if found {
		trace.lease.Reset(traceLease)
	}
	l.mu.Unlock()
	if !found {
		return api.TraceLine{}, errorf(api.NotReady, "it restarted, or the trace was not read for %s", traceLease)
	}
	return trace.poll(ctx, min(c.Wait, heartbeat))
}

func (l *leasedTraces) end(id string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if trace, found := l.byID[id]; found {
		delete(l.byID, id)
		trace.lease.Stop()
		trace.end()
	}
}
