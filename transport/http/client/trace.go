package client

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"time"

	"floe/transport/http/api"
)

// Trace is a live trace of the events or messages that arrive at any node. It is not safe for concurrent use.
type Trace struct {
	// Node is the id of the node that collects the lines.
	Node string
	// Coverage lists the nodes on which the trace runs, and those on which it does not. Next keeps it current.
	Coverage *api.TraceCoverage
	lines    *lineStream
	rest     *traceRequest // a pointer, which keeps Trace comparable
}

// traceRequest is what a trace needs to continue on another node.
type traceRequest struct {
	client *Client
	ctx    context.Context // canceled by Close, or with the context that started the trace
	end    context.CancelFunc
	path   string
	filter url.Values
	left   int // events or messages that are still to be traced
	until  time.Time
	from   *rotation
}

// TraceEvents starts a trace of a topic's next count events on the first node that accepts it. The trace also stops
// after wait, when ctx is done, or on Close. It fails with [api.NoSuchTopic], or with [api.Limit] if the node is
// running too many traces.
func (c *Client) TraceEvents(ctx context.Context, topic string, count int, wait time.Duration) (*Trace, error) {
	return c.trace(ctx, "/v1/trace/topic/next", url.Values{"topic": {topic}}, count, wait)
}

// TraceMessages is like TraceEvents, for the next RMR messages that match f.
func (c *Client) TraceMessages(ctx context.Context, f api.MessageFilter, count int, wait time.Duration) (*Trace, error) {
	query := url.Values{}
	for name, n := range map[string]*int32{"mtype": f.MType, "subid": f.SubID} {
		if n != nil {
			query.Set(name, strconv.Itoa(int(*n)))
		}
	}
	for name, text := range map[string]string{"meid": f.MEID, "sender": f.Sender} {
		if text != "" {
			query.Set(name, text)
		}
	}
	return c.trace(ctx, "/v1/trace/message/next", query, count, wait)
}

func (c *Client) trace(ctx context.Context, path string, filter url.Values, count int, wait time.Duration) (*Trace, error) {
	t := &Trace{rest: &traceRequest{client: c, path: path, filter: filter, left: count, from: c.newRotation()}}
	t.rest.ctx, t.rest.end = context.WithCancel(ctx)
	if err := t.open(wait); err != nil {
		t.rest.end()
		return nil, err
	}
	return t, nil
}

// open requests the rest of the trace from the first node that accepts it.
func (t *Trace) open(wait time.Duration) error {
	query := maps.Clone(t.rest.filter)
	query.Set("count", strconv.Itoa(t.rest.left))
	query.Set("for", wait.String())
	r := request{method: http.MethodGet, path: t.rest.path, query: query}
	lines, err := t.rest.client.openFirst(t.rest.ctx, t.rest.from, r, t.rest.client.confirmed("the trace at "))
	if err != nil {
		return err
	}
	t.lines = lines
	t.rest.until = time.Now().Add(wait)
	t.Node = lines.first.Tracing
	t.Coverage = cmp.Or(lines.first.Coverage, &api.TraceCoverage{Traced: []string{t.Node}})
	return nil
}

// Next returns the next line that is not a heartbeat. A line with Ended set is the last. If its node fails, the trace
// resumes on another one, and a line with Gap set reports that the traffic in between was missed.
func (t *Trace) Next() (api.TraceLine, error) {
	for {
		if line, err := t.NextOrCoverage(); err != nil || line.Coverage == nil {
			return line, err
		}
	}
}

// NextOrCoverage is like Next, but also returns the lines that only report a change of the coverage.
func (t *Trace) NextOrCoverage() (api.TraceLine, error) {
	for {
		var line api.TraceLine
		err := t.lines.readWithTimeout(&line)
		if err == nil && line.Error != nil {
			err = line.Error
		}
		if canFailOver(err) {
			return t.resume(line, err)
		}
		if line.Event != nil || line.Message != nil {
			t.rest.left--
		}
		if err == nil && line.Coverage != nil {
			t.cover(*line.Coverage)
			return line, nil
		}
		if err != nil || line.Event != nil || line.Message != nil || line.Missed > 0 || line.Ended != "" {
			return line, err
		}
	}
}

// resume continues a trace whose node has failed with the error lost, and returns the gap. last is the line that it read
// last. If no node accepts the trace, the error has the kind of the loss, and also names the refusal.
func (t *Trace) resume(last api.TraceLine, lost error) (api.TraceLine, error) {
	t.lines.close()
	if t.rest.left <= 0 {
		return api.TraceLine{Ended: "count"}, nil
	}
	node := t.Node
	failure := api.Error{Kind: api.Unreachable,
		Message: fmt.Sprintf("the connection to node %s was lost, and the trace with it: %v", node, lost)}
	if last.Error != nil {
		failure = *last.Error
	}
	if !pause(t.rest.ctx, retryInterval) || !time.Now().Before(t.rest.until) {
		return last, &failure
	}
	t.rest.from.next++
	if err := t.open(time.Until(t.rest.until)); err != nil {
		failure.Message += "; cannot resume: " + err.Error()
		return last, &failure
	}
	return api.TraceLine{Gap: fmt.Sprintf("the connection to node %s was lost: %v; resumed on node %s", node, lost, t.Node)}, nil
}

// cover applies a change to t.Coverage.
func (t *Trace) cover(change api.TraceCoverage) {
	changed := func(node string) bool {
		return slices.Contains(change.Traced, node) ||
			slices.ContainsFunc(change.Untraced, func(u api.UntracedNode) bool { return u.Node == node })
	}
	c := t.Coverage
	c.Traced = append(slices.DeleteFunc(c.Traced, changed), change.Traced...)
	c.Untraced = append(slices.DeleteFunc(c.Untraced, func(u api.UntracedNode) bool { return changed(u.Node) }),
		change.Untraced...)
	slices.Sort(c.Traced)
}

// IncomingLinks returns the links that lead to a topic, or to any topic if it is "", including links from other
// clusters.
func (c *Client) IncomingLinks(ctx context.Context, topic string) ([]api.IncomingLink, error) {
	query := url.Values{}
	if topic != "" {
		query.Set("topic", topic)
	}
	return get[[]api.IncomingLink](ctx, c, "/v1/links/incoming", query)
}

// Close stops the trace.
func (t *Trace) Close() {
	t.rest.end()
	t.lines.close()
}
