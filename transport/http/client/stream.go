package client

import (
	"bufio"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"sync"
	"time"

	"floe/transport/http/api"
)

// silence is how long an event stream may be quiet before its node counts as
// gone: several of the server's heartbeats.
const silence = 8 * time.Second

// Stream is a stream of events that outlives the node it comes from. Close may
// be called while Next waits; otherwise it is not safe for concurrent use.
type Stream struct {
	client *Client
	ctx    context.Context // ends with that of Subscribe, or Close
	end    context.CancelFunc
	topics []string
	turn   rota

	mu   sync.Mutex // of changing open, and of closing what is open
	open *eventStream
}

// eventStream is an event stream at one node.
type eventStream struct{ *lineStream }

// lineStream is an answer that one node gives line by line.
type lineStream struct {
	what    string // for errors
	address string
	body    io.ReadCloser
	lines   *bufio.Scanner
	cancel  context.CancelFunc
	timer   *time.Timer // ends it where the node is silent
}

// openLines opens one at a node that grants it within a time. It ends with
// ctx or close.
func (c *Client) openLines(ctx context.Context, address, what string, r request, within time.Duration) (*lineStream, error) {
	ctx, cancel := context.WithCancel(ctx)
	timer := time.AfterFunc(within, cancel)
	response, err := c.start(ctx, address, r)
	if err != nil {
		if !timer.Stop() {
			err = unreached(address, "no answer in time")
		}
		cancel()
		return nil, err
	}
	s := &lineStream{what: what + address, address: address, body: response.Body, lines: bufio.NewScanner(response.Body), cancel: cancel, timer: timer}
	s.lines.Buffer(make([]byte, 0, 64<<10), c.lineLimit)
	return s, nil
}

// read reads the next line as JSON, within the time that is running.
func (s *lineStream) read(into any) error {
	if !s.lines.Scan() {
		return ended(s.what, s.lines.Err())
	}
	if err := json.Unmarshal(s.lines.Bytes(), into); err != nil {
		return &api.Error{Kind: api.Internal, Message: fmt.Sprintf("%s: %v", s.what, err)}
	}
	return nil
}

// readAwake reads the next line, for which a node has the time between some heartbeats.
func (s *lineStream) readAwake(into any) error {
	s.timer.Reset(silence)
	err := s.read(into)
	if err != nil && !s.timer.Stop() {
		err = &api.Error{Kind: api.Unreachable, Message: fmt.Sprintf("%s is silent for %v", s.what, silence)}
	}
	return err
}

func (s *lineStream) close() {
	s.timer.Stop()
	s.cancel()
	_ = s.body.Close() // of no more use
}

// Subscribe opens an event stream of the topics at the first node that
// grants one. It ends with ctx or Close.
func (c *Client) Subscribe(ctx context.Context, topics []string) (*Stream, error) {
	deadline := time.Now().Add(c.config.Timeout)
	s := &Stream{client: c, topics: topics}
	err := c.failover(ctx, func(address string, left int) (err error) {
		s.turn.next = len(c.config.Addresses) - left
		s.open, err = c.subscribe(ctx, address, topics, max(time.Until(deadline)/time.Duration(left), time.Millisecond))
		return err
	})
	if err != nil {
		return nil, err
	}
	s.ctx, s.end = context.WithCancel(ctx)
	return s, nil
}

func (c *Client) subscribe(ctx context.Context, address string, topics []string, within time.Duration) (*eventStream, error) {
	lines, err := c.openLines(ctx, address, "the event stream from ", request{method: http.MethodGet, path: "/v1/events", query: url.Values{"topic": topics}}, within)
	if err != nil {
		return nil, err
	}
	s := &eventStream{lines}
	var first api.Event
	err = s.read(&first)
	switch {
	case err == nil && first.Subscribed:
		return s, nil
	case err == nil && first.Error != nil:
		err = first.Error
	case err == nil:
		err = &api.Error{Kind: api.Internal, Message: address + ": the event stream begins with an unknown line"}
	}
	s.close()
	return nil, err
}

// Next returns the next event, count of missed ones or gap. Where the node is
// gone, another one goes on, which is a gap: what was published meanwhile is
// missing. It fails once no node could be asked within the client's timeout,
// or with what a node said.
func (s *Stream) Next() (api.Event, error) {
	ev, err := s.open.next()
	if err == nil {
		return ev, nil
	}
	s.open.close()
	lost := err
	var said *api.Error
	if errors.As(err, &said) && said.Kind != api.Unreachable {
		lost = fmt.Errorf("%s: %w", s.open.address, err)
	}
	for s.client.passOn(s.ctx, &s.turn, err) {
		var open *eventStream
		if open, err = s.client.subscribe(s.ctx, s.client.whose(&s.turn), s.topics, s.client.turnTime()); err == nil {
			s.turn.served()
			if !s.replace(open) {
				return api.Event{}, s.ctx.Err()
			}
			return api.Event{Gap: fmt.Sprintf("%v; %s goes on", lost, open.address)}, nil
		}
	}
	return api.Event{}, err
}

// replace makes open the stream that is read, unless Close was called.
func (s *Stream) replace(open *eventStream) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.open = open
	if s.ctx.Err() != nil {
		open.close()
		return false
	}
	return true
}

// Close ends the stream; a Next that waits fails.
func (s *Stream) Close() {
	s.end()
	s.mu.Lock()
	defer s.mu.Unlock()
	s.open.close()
}

// next reads on to a line that says something.
func (s *eventStream) next() (api.Event, error) {
	for {
		var ev api.Event
		if err := s.readAwake(&ev); err != nil {
			return api.Event{}, err
		}
		if ev.Error != nil {
			return api.Event{}, ev.Error
		}
		if ev.Received != nil || ev.Missed > 0 || ev.Gap != "" {
			return ev, nil
		}
	}
}

// ended is the error of a stream without a further line. One with a line over
// the limit is of no more use at another node.
func ended(stream string, err error) error {
	if errors.Is(err, bufio.ErrTooLong) {
		return &api.Error{Kind: api.TooLarge, Message: stream + " has a line that is too long"}
	}
	return &api.Error{Kind: api.Unreachable, Message: fmt.Sprintf("%s ended: %v", stream, cmp.Or(err, io.ErrUnexpectedEOF))}
}
