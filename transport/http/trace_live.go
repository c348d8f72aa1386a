package http

import (
	"cmp"
	"context"
	"crypto/rand"
	"net/http"
	"slices"
	"sync"
	"time"

	"floe/cluster/wake"
	"floe/transport/http/api"
	"floe/transport/standing"
)

const (
	// maxTraces limits the number of concurrent live traces that a node's clients begin, and maxRemoteTraces the
	// number that other nodes begin on it.
	maxTraces       = 16
	maxRemoteTraces = 64
	// maxTraceCount limits the number of events or messages in one trace.
	maxTraceCount = 1000
	// The default and maximum durations of a trace.
	defaultTraceWait = time.Minute
	maxTraceWait     = time.Hour
	// traceRetry is the interval at which a trace is begun again on a node where it failed.
	traceRetry = 5 * time.Second
)

// liveTraceService streams the outcomes of real events and messages as they arrive at any node.
type liveTraceService struct {
	replica *replica
	streams *streamer
	tracer  *localTracer
	peers   Peers
}

// events streams a trace of a topic's events.
func (s *liveTraceService) events(w http.ResponseWriter, r *http.Request) error {
	name := queryOf(r).Get("topic")
	if !stale(r) && s.replica.View().Graph.Topic(name) == nil { // it may have just been created
		ctx, cancel := context.WithTimeout(r.Context(), requestTimeout(r))
		defer cancel()
		if _, err := s.replica.Read(ctx); err != nil {
			return err
		}
	}
	return s.serve(w, r, traceSpec{Topic: name})
}

// messages streams a trace of the RMR messages that match the query.
func (s *liveTraceService) messages(w http.ResponseWriter, r *http.Request) error {
	q := queryOf(r)
	return s.serve(w, r, traceSpec{Messages: &api.MessageFilter{
		MType: q.number("mtype"), SubID: q.number("subid"), MEID: q.Get("meid"), Sender: q.Get("sender"),
	}})
}

func (s *liveTraceService) serve(w http.ResponseWriter, r *http.Request, spec traceSpec) error {
	if err := s.replica.check(standing.Stream); err != nil {
		return err
	}
	spec.Count, spec.Client = queryOf(r).count("count", 1), accessOf(r).Client
	wait, _ := time.ParseDuration(queryOf(r).Get("for")) // 0 if absent
	local, err := s.tracer.begin(spec, s.tracer.own)
	if err != nil {
		return err
	}
	defer local.end()
	s.streams.writeLines(w, r, linesType, func(ctx context.Context, out *lineWriter) {
		t := &liveTrace{service: s, id: rand.Text(), spec: spec, local: local, lines: make(chan api.TraceLine)}
		ctx, cancel := context.WithCancel(ctx)
		defer t.followers.Wait()
		defer cancel()
		if err := out.write(t.begin(ctx, cmp.Or(wait, defaultTraceWait))); err == nil {
			_ = out.write(t.stream(ctx, r, out)) // best effort
		}
	})
	return nil
}

// liveTrace merges the lines of all nodes for one client.
type liveTrace struct {
	service *liveTraceService
	id      string
	spec    traceSpec
	local   *localSource
	// deadline is the last moment at which an arrival is traced.
	deadline time.Time
	// others lists the other nodes that have a follower. Each follower sends its node's lines, and finally one with
	// Ended set. running counts the followers that have not sent that yet, including this node's.
	others    []string
	followers sync.WaitGroup
	running   int
	lines     chan api.TraceLine
}

// begin starts the trace on all other nodes, and returns the first line. From then on, every node that the line lists
// records what arrives.
func (t *liveTrace) begin(ctx context.Context, wait time.Duration) api.TraceLine {
	t.others = t.newNodes()
	sources, failures := make([]traceSource, len(t.others)), make([]error, len(t.others))
	var calls sync.WaitGroup
	for i, node := range t.others {
		calls.Go(func() { sources[i], failures[i] = t.beginOn(ctx, node) })
	}
	calls.Wait()

	t.deadline = time.Now().Add(wait)
	t.follow(ctx, t.local.node, t.local)
	coverage := &api.TraceCoverage{Traced: []string{t.local.node}}
	for i, node := range t.others {
		t.follow(ctx, node, sources[i])
		if failures[i] == nil {
			coverage.Traced = append(coverage.Traced, node)
		} else {
			coverage.Untraced = append(coverage.Untraced, api.UntracedNode{Node: node, Why: untracedReason(failures[i])})
		}
	}
	slices.Sort(coverage.Traced)
	return api.TraceLine{Tracing: t.local.node, Coverage: coverage}
}

func (t *liveTrace) beginOn(ctx context.Context, node string) (traceSource, error) {
	s := &remoteSource{peers: t.service.peers, cluster: t.service.replica, node: node, id: t.id, client: t.spec.Client}
	if err := s.begin(ctx, t.spec); err != nil {
		return nil, err
	}
	return s, nil
}

// newNodes returns the other members that have no follower yet.
func (t *liveTrace) newNodes() (ids []string) {
	for _, m := range t.service.replica.View().Members {
		if m.ID != t.local.node && !slices.Contains(t.others, m.ID) {
			ids = append(ids, m.ID)
		}
	}
	return ids
}

// follow starts a node's follower. source is nil if the trace does not run on that node yet.
func (t *liveTrace) follow(ctx context.Context, node string, source traceSource) {
	t.running++
	t.followers.Go(func() {
		defer t.send(ctx, api.TraceLine{Ended: "time"})
		for {
			if source != nil {
				err := t.forward(ctx, source)
				if err != nil && ctx.Err() == nil {
					lost := []api.UntracedNode{{Node: node, Why: untracedReason(err)}}
					t.send(ctx, api.TraceLine{Coverage: &api.TraceCoverage{Untraced: lost}})
				}
				source.end()
			}
			if !wake.After(ctx, min(traceRetry, time.Until(t.deadline))) || ctx.Err() != nil ||
				!time.Now().Before(t.deadline) {
				return
			}
			if source, _ = t.beginOn(ctx, node); source != nil {
				t.send(ctx, api.TraceLine{Coverage: &api.TraceCoverage{Traced: []string{node}}})
			}
		}
	})
}

// forward sends the lines of a source until the deadline has passed and it has no more.
func (t *liveTrace) forward(ctx context.Context, source traceSource) error {
	for {
		left := max(0, time.Until(t.deadline))
		line, err := source.poll(ctx, min(left, heartbeat))
		switch {
		case err != nil:
			return err
		case line != api.TraceLine{}:
			t.send(ctx, line)
		case left == 0:
			return nil
		}
	}
}

func (t *liveTrace) send(ctx context.Context, line api.TraceLine) {
	select {
	case t.lines <- line:
	case <-ctx.Done():
	}
}

// stream writes the lines of all nodes, and heartbeats. It returns the final line, which the caller writes.
func (t *liveTrace) stream(ctx context.Context, r *http.Request, out *lineWriter) api.TraceLine {
	ticker := time.NewTicker(heartbeat)
	defer ticker.Stop()
	for left, dead := t.spec.Count, false; left > 0; {
		var line api.TraceLine
		select {
		case line = <-t.lines:
		case <-ticker.C:
			err := cmp.Or(t.service.replica.check(standing.Stream), t.local.alive())
			if err != nil && dead { // earlier events have had one heartbeat to be reported
				return api.TraceLine{Error: wireError(err)}
			}
			dead = err != nil
			for _, node := range t.newNodes() {
				t.others = append(t.others, node)
				t.follow(ctx, node, nil)
			}
		case <-ctx.Done():
			return api.TraceLine{Error: wireError(errorf(api.NotReady, "this node is shutting down"))}
		}
		if line.Ended != "" {
			if t.running--; t.running == 0 {
				return line
			}
			continue
		}
		if _, err := t.service.streams.access.recheck(r); err != nil {
			return api.TraceLine{Error: wireError(err)}
		}
		if err := out.write(line); err != nil {
			return api.TraceLine{}
		}
		if line.Event != nil || line.Message != nil {
			left--
		}
	}
	return api.TraceLine{Ended: "count"}
}
