package client

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"sync"
	"sync/atomic"
	"time"

	"github.com/go-json-experiment/json"

	"floe/transport/http/api"
	"floe/transport/http/eventjson"
)

// streamIdleTimeout is how long a stream may be quiet before its node is considered dead: several server heartbeats.
const streamIdleTimeout = 8 * time.Second

// Stream is a subscription to events that fails over between nodes. Stop and Close may be called while Next is blocked;
// otherwise a Stream is not safe for concurrent use.
type Stream struct {
	client   *Client
	ctx      context.Context // canceled by Close, or with the context passed to Subscribe
	end      context.CancelFunc
	request  request
	rotation *rotation

	mu   sync.Mutex // held while open is replaced or closed
	open *eventStream

	stopping atomic.Bool
}

// eventStream is a Stream's connection to one node.
type eventStream struct {
	*lineStream
	counted uint64        // events received or reported as missed
	total   atomic.Uint64 // what counted will be at the end; 0 until the stream is stopped
}

// lineStream is a streaming response from one node, read line by line.
type lineStream struct {
	what    string // describes the stream in errors
	address string
	header  http.Header
	first   confirmation // set by confirm
	body    io.ReadCloser
	lines   *bufio.Scanner
	cancel  context.CancelFunc
	timer   *time.Timer // cancels the request if the node is unresponsive; stopped between reads
	// limitsSilence makes each read of body fail after streamIdleTimeout, which then sets wasSilent.
	limitsSilence, wasSilent bool
}

// openLines opens a stream that runs until ctx is done or close is called. The node must respond within the given time.
func (c *Client) openLines(ctx context.Context, address, what string, r request, within time.Duration) (*lineStream, error) {
	ctx, cancel := context.WithCancel(ctx)
	timer := time.AfterFunc(within, func() {
		c.skip(address)
		cancel()
	})
	response, err := c.start(ctx, address, r)
	if err != nil {
		if !timer.Stop() {
			err = unreachable(address, "no answer in time")
		}
		cancel()
		return nil, err
	}
	s := &lineStream{what: what + address, address: address, header: response.Header, body: response.Body,
		cancel: cancel, timer: timer}
	s.lines = bufio.NewScanner(s)
	s.lines.Buffer(make([]byte, 0, 64<<10), c.lineLimit)
	return s, nil
}

// confirmation is the first line of an event stream or a trace.
type confirmation struct {
	Subscribed bool               `json:"subscribed"`
	Tracing    string             `json:"tracing"`
	Coverage   *api.TraceCoverage `json:"coverage"`
	Error      *api.Error         `json:"error"`
}

// confirmed returns an opener for an event stream or a trace, which waits for the first line.
func (c *Client) confirmed(what string) streamOpener {
	return func(ctx context.Context, address string, r request, deadline time.Time) (*lineStream, error) {
		lines, err := c.openLines(ctx, address, what, r, time.Until(deadline))
		if err != nil {
			return nil, err
		}
		if err := lines.confirm(); err != nil {
			lines.close()
			return nil, err
		}
		return lines, nil
	}
}

// confirm reads the first line, within the time given to openLines.
func (s *lineStream) confirm() error {
	err := s.read(&s.first)
	expired := !s.timer.Stop()
	switch {
	case expired:
		return unreachable(s.address, "no answer in time")
	case err != nil:
		return err
	case s.first.Error != nil:
		return s.first.Error
	case !s.first.Subscribed && s.first.Tracing == "":
		return errorf(api.Internal, "%s begins with an unknown line", s.what)
	}
	return nil
}

// read decodes the next line as JSON. It does not reset the timer.
func (s *lineStream) read(into any) error {
	if !s.lines.Scan() {
		return streamEndError(s.what, s.lines.Err())
	}
	if line, ok := into.(*api.Event); ok {
		if line.Received = usualEvent(s.lines.Bytes()); line.Received != nil {
			return nil
		}
	}
	if err := json.Unmarshal(s.lines.Bytes(), into, eventjson.OnePass); err != nil {
		if cutShort := s.lines.Err() != nil; cutShort {
			return &api.Error{Kind: api.Internal, Elsewhere: true, Message: s.what + " broke off, and the rest of its " +
				"backlog is lost: the node disconnects a reader that is too slow, or has failed; see floe status"}
		}
		return errorf(api.Internal, "%s: %v", s.what, err)
	}
	return nil
}

// usualEvent quickly decodes a line that has only an event, or returns nil.
func usualEvent(line []byte) *api.Received {
	line, starts := bytes.CutPrefix(line, []byte(`{"event":`))
	line, ends := bytes.CutSuffix(line, []byte("}"))
	p, ok := eventjson.Decode(line)
	if !starts || !ends || !ok || p.Cost == nil {
		return nil
	}
	return &api.Received{Topic: p.Topic, Subject: p.Subject, Operation: p.Operation, Cost: *p.Cost, Context: p.Context,
		Data: p.Data, Encapsulation: p.Encapsulation, Mode: p.Mode, Time: p.Time, Via: p.Via}
}

// readWithTimeout is like read, but fails if nothing arrives within streamIdleTimeout. The caller's time between reads does
// not count.
func (s *lineStream) readWithTimeout(into any) error {
	s.limitsSilence = true
	err := s.read(into)
	s.limitsSilence = false
	if s.wasSilent && err != nil {
		err = errorf(api.Unreachable, "%s sent nothing for %v", s.what, streamIdleTimeout)
	}
	return err
}

// Read reads the body for s.lines.
func (s *lineStream) Read(b []byte) (int, error) {
	if !s.limitsSilence {
		return s.body.Read(b)
	}

	s.timer.Reset(streamIdleTimeout)
	n, err := s.body.Read(b)
	s.wasSilent = s.wasSilent || !s.timer.Stop()
	return n, err
}

func (s *lineStream) close() {
	s.timer.Stop()
	s.cancel()
	_ = s.body.Close() // the stream is abandoned, so the error does not matter
}

// Subscribe opens a stream of the topics' events on the first node that accepts it. The stream runs until ctx is done
// or Close is called.
func (c *Client) Subscribe(ctx context.Context, topics []string) (*Stream, error) {
	return c.SubscribeTo(ctx, Subscription{Topics: topics})
}

// Subscription describes an event stream. It has either topics or patterns.
type Subscription struct {
	// Topics must exist.
	Topics []string
	// Patterns select NATS subjects, with or without a topic, as in orders.* or plant.>.
	Patterns []string
	// Name, if not empty, identifies the stream in the list of clients, the status and the log.
	Name string
	// Args requests [api.Received.Args] in place of each event's data. An event that the cluster's Slice definitions do not
	// describe keeps its data, and has the cause in [api.Event.Undecoded].
	Args bool
	// Values requests [api.Event.Call] beside each event. It excludes Args.
	Values bool
}

// SubscribeTo is like [Client.Subscribe], but also follows patterns.
func (c *Client) SubscribeTo(ctx context.Context, to Subscription) (*Stream, error) {
	r := request{method: http.MethodGet, path: "/v1/events", query: url.Values{"topic": to.Topics, "match": to.Patterns}}
	if to.Args {
		r.query.Set("args", "true")
	}
	if to.Values {
		r.query.Set("values", "true")
	}
	if to.Name != "" {
		r.header = http.Header{"Floe-Client": {api.Printable(to.Name)}}
	}
	ctx, end := context.WithCancel(ctx)
	from := c.newRotation()
	open, err := c.subscribe(ctx, from, r)
	if err != nil {
		end()
		return nil, err
	}
	return &Stream{client: c, ctx: ctx, end: end, request: r, rotation: from, open: open}, nil
}

// subscribe opens an event stream on the first node that accepts it, starting at from.
func (c *Client) subscribe(ctx context.Context, from *rotation, r request) (*eventStream, error) {
	lines, err := c.openFirst(ctx, from, r, c.confirmed("the event stream from "))
	if err != nil {
		return nil, err
	}
	return &eventStream{lineStream: lines}, nil
}

// Next returns the next event, count of missed events, or gap. If the node fails, the stream resumes on another one and
// reports a gap, because events published in between are lost. Next returns an error if a node rejects the
// subscription, or if no node serves it within the client's timeout. Once the stream's context is done, the error is
// that of the context.
func (s *Stream) Next() (api.Event, error) {
	ev, err := s.open.next()
	if err == nil || err == io.EOF {
		return ev, err
	}
	if !s.stopping.Load() {
		ev, err = s.resume(err)
	}
	if err != nil {
		err = cmp.Or(s.ctx.Err(), err)
	}
	return ev, err
}

// resume replaces a connection that has failed with the error lost, and returns the gap.
func (s *Stream) resume(lost error) (api.Event, error) {
	s.open.close()
	address := s.open.address
	s.rotation.next++
	var open *eventStream
	err := s.client.retry(s.ctx, s.rotation, lost, func() (err error) {
		open, err = s.client.subscribe(s.ctx, s.rotation, s.request)
		return err
	})
	if err != nil {
		return api.Event{}, err
	}
	if ok := s.replace(open); !ok {
		return api.Event{}, s.ctx.Err()
	}
	if apiErr, ok := errors.AsType[*api.Error](lost); ok && apiErr.Kind != api.Unreachable {
		lost = fmt.Errorf("%s: %w", address, lost)
	}
	return api.Event{Gap: fmt.Sprintf("%v; resumed on %s", lost, open.address)}, nil
}

// replace switches to a new connection. After Stop or Close, it closes that connection and reports false.
func (s *Stream) replace(open *eventStream) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.stopping.Load() {
		s.end()
	}
	if s.ctx.Err() != nil {
		open.close()
		return false
	}
	s.open = open
	return true
}

// Stop makes the node end the stream after the events that are queued for it. Next returns those and then io.EOF, and
// no longer fails over.
func (s *Stream) Stop(ctx context.Context) error {
	s.mu.Lock()
	s.stopping.Store(true)
	open := s.open
	s.mu.Unlock()
	key := open.header.Get("Floe-Stream")
	ctx, cancel := context.WithTimeout(ctx, s.client.config.Timeout)
	defer cancel()
	var stopped api.StoppedStream
	r := request{method: http.MethodPost, path: "/v1/events/stop", query: url.Values{"stream": {key}}, change: true}
	if err := s.client.send(ctx, open.address, r, &stopped); err != nil {
		return err
	}
	open.total.Store(stopped.Total)
	return nil
}

// Left returns the number of events that Next has yet to return, or 0 until Stop has succeeded. An event may count once
// for each pattern that it matches.
func (s *Stream) Left() uint64 {
	return max(s.open.total.Load(), s.open.counted) - s.open.counted
}

// Close ends the stream at once. A blocked Next returns an error.
func (s *Stream) Close() {
	s.end()
	s.mu.Lock()
	defer s.mu.Unlock()
	s.open.close()
}

// next returns the next line that is not a heartbeat.
func (s *eventStream) next() (api.Event, error) {
	for {
		var ev api.Event
		if err := s.readWithTimeout(&ev); err != nil {
			return api.Event{}, err
		}
		if ev.Error != nil {
			return api.Event{}, ev.Error
		}
		if ev.End {
			return api.Event{}, io.EOF
		}
		s.counted += ev.Missed
		if ev.Received != nil {
			s.counted++
		}
		if ev.Received != nil || ev.Missed > 0 || ev.Gap != "" {
			return ev, nil
		}
	}
}

// streamEndError returns the error for a stream that has no further line. An oversized line does not cause failover,
// because another node would send it too.
func streamEndError(stream string, err error) error {
	if errors.Is(err, bufio.ErrTooLong) {
		return &api.Error{Kind: api.TooLarge, Message: stream + " has a line that is too long"}
	}
	return errorf(api.Unreachable, "%s ended: %v", stream, cmp.Or(err, io.ErrUnexpectedEOF))
}
