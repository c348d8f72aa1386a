package http

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"

	"floe/cluster/wake"
	"floe/fsm"
	"floe/topics"
	"floe/topics/access"
	"floe/topics/subject"
	"floe/transport/delivery"
	"floe/transport/http/api"
	"floe/transport/http/eventargs"
	"floe/transport/internal/eventcost"
	"floe/transport/internal/httpguard"
	"floe/transport/latest"
	"floe/transport/standing"
	"floe/transport/typed"
)

// eventService publishes events and streams them to subscribers.
type eventService struct {
	replica   *replica
	streams   *streamer
	events    Events
	patterns  Patterns
	values    *latest.Store
	open      openStreams
	stoppable sync.Map // of Stream, by key
	sizeMax   int      // largest event in bytes; 0 if unknown

	converter *typed.Converter
	redeliver func(context.Context, delivery.Recipient, api.Publish) error
}

// eventBytes is the largest body with events, and admits the longest line that floe pub --replay reads.
const eventBytes = 128 << 20

// eventLimit returns a body limit that admits every publishable event. JSON escaping expands a byte to at most six.
// Its args may take eight times its size. Each context entry takes at least four bytes of an event, except for up to 129 whose keys are shorter than two bytes.
func (s *eventService) eventLimit() jsonLimit {
	size, body := s.largestEvent(), int64(bulkBytes)
	if s.sizeMax > 0 {
		body = min(eventBytes, max(6*int64(size), min(8*int64(size), typed.MaxJSON))+smallBytes)
	}
	return jsonLimit{bytes: body, items: size/4 + 129, flat: true}
}

func (s *eventService) largestEvent() int { return min(bulkBytes, cmp.Or(s.sizeMax, bulkBytes)) }

// batchLimit returns a body limit that admits either the largest event or many small ones.
func (s *eventService) batchLimit() jsonLimit {
	limit := s.eventLimit()
	limit.items = max(limit.items, bodyLimit.items)
	return limit
}

var (
	errTopicAndMatch = errorf(api.BadRequest, `the parameters "topic" and "match" are mutually exclusive`)
	errValuesAndArgs = errorf(api.BadRequest, `the parameters "values" and "args" are mutually exclusive`)
	errDisconnected  = errorf(api.Cancelled, "an operator has disconnected this client")
)

// prepare checks that the caller may publish an event, and normalizes it.
func (s *eventService) prepare(ctx context.Context, event *api.Publish) error {
	p := permissionsIn(ctx)
	switch {
	case strings.HasPrefix(event.Subject, subject.JSONPrefix):
		return errorf(api.BadRequest, `%s is for NATS clients; leave it out, and give the JSON in "args"`, subject.JSONPrefix)
	case event.Subject == "":
		if err := p.Check(access.Publish, event.Topic); err != nil {
			return err
		}
	case event.Topic != "" && event.Topic != topicOf(event.Subject): // a received event has both
		return errorf(api.BadRequest, `"topic" and "subject" are mutually exclusive`)
	case !p.AllowsSubject(access.Publish, []byte(event.Subject)):
		return p.Deny(access.Publish, event.Subject)
	}
	return s.normalize(event)
}

// normalize moves an event's cost into its context, and its text or its args into its data.
func (s *eventService) normalize(event *api.Publish) error {
	if event.Text != "" {
		if len(event.Data) > 0 {
			return errorf(api.BadRequest, `"text" and "data" are mutually exclusive`)
		}
		event.Data, event.Text = []byte(event.Text), ""
	}
	if event.Encapsulation && event.AsString {
		return errorf(api.BadRequest, `"encapsulation" and "as_string" are mutually exclusive`)
	}
	if err := useRawContext(event); err != nil {
		return err
	}
	if err := moveCost(event); err != nil {
		return err
	}

	if event.Args == nil {
		return nil
	}
	if event.Data != nil {
		if string(event.Args) == "null" {
			return nil
		}
		return errorf(api.BadRequest, `"args" excludes "data" and "text"; delete the one that is not to be published`)
	}
	if event.AsString {
		return errorf(api.BadRequest, `"args" and "as_string" are mutually exclusive`)
	}
	return eventargs.Encode(s.converter, event, s.largestEvent())
}

func moveCost(event *api.Publish) error {
	if event.Cost == nil {
		return nil
	}
	received := event.Mode != nil || event.Encapsulation
	text := []byte(event.Context["cost"])
	fromContext := *event.Cost == topics.ParseCost(text) || *event.Cost == eventcost.Strict(text)
	if received && fromContext {
		event.Cost = nil
		return nil
	}
	cost := strconv.Itoa(int(*event.Cost))
	if entry, twice := event.Context["cost"]; twice && entry != cost {
		return errorf(api.BadRequest, `"cost" is %s, but the context's entry "cost" is %.40q`, cost, entry)
	}
	if event.Context == nil {
		event.Context = map[string]string{}
	}
	event.Context["cost"], event.Cost = cost, nil
	return nil
}

// topicOf returns the topic of an event that was received on a subject.
func topicOf(name string) string {
	if topic, ok := subject.TopicName([]byte(name)); ok {
		return topic
	}
	return name
}

// hintIfSubject adds advice to the error for a missing topic, if its name looks like a subject or a pattern.
func hintIfSubject(err error, literal, wildcard string) error {
	refusal, ok := errors.AsType[*fsm.Refusal](err)
	switch {
	case !ok || refusal.Kind != topics.ErrNoTopic || !subject.ValidPattern(refusal.Name):
		return err
	case !subject.Literal(refusal.Name):
		return fmt.Errorf("%w; %s", err, wildcard)
	case strings.Contains(refusal.Name, "."):
		return fmt.Errorf("%w; %s", err, literal)
	}
	return err
}

func publishHint(err error) error {
	return hintIfSubject(err, `to publish on a subject without a topic, use --subject (HTTP: "subject")`,
		"an event cannot be published on a pattern")
}

func (s *eventService) publish(ctx context.Context, _ *http.Request, event api.Publish) (api.Done, error) {
	if err := s.prepare(ctx, &event); err != nil {
		return api.Done{}, err
	}
	if err := s.send(ctx, event); err != nil {
		return api.Done{}, publishHint(err)
	}
	return api.Done{Message: "published"}, nil
}

func (s *eventService) send(ctx context.Context, event api.Publish) error {
	if event.Subscriber != nil || event.Link != nil {
		return s.sendToOne(ctx, event)
	}
	return s.events.Publish(ctx, event)
}

func (s *eventService) publishBatch(ctx context.Context, _ *http.Request, batch api.PublishBatch) (api.Done, error) {
	event := api.Publish{Topic: batch.Topic, Subject: batch.Subject, Operation: batch.Operation, Context: batch.Context,
		Cost: batch.Cost, AsString: batch.AsString}
	if err := s.prepare(ctx, &event); err != nil {
		return api.Done{}, err
	}
	if len(batch.Texts) > 0 && len(batch.Payloads) > 0 {
		return api.Done{}, errorf(api.BadRequest, `"texts" and "payloads" are mutually exclusive`)
	}
	for _, text := range batch.Texts {
		batch.Payloads = append(batch.Payloads, []byte(text))
	}
	if batch.Subject == "" {
		if err := s.replica.checkTopic(ctx, batch.Topic); err != nil {
			return api.Done{}, publishHint(err)
		}
	}
	err := withSharedSync(ctx, func(ctx context.Context) error { return s.sendEach(ctx, event, batch.Payloads) })
	return api.Done{Message: "published " + api.Plural(len(batch.Payloads), "event")}, err
}

// withSharedSync calls publish, and then waits for one sync of all its events on durable topics.
func withSharedSync(ctx context.Context, publish func(context.Context) error) error {
	var burst delivery.Burst
	err := publish(delivery.WithBurst(ctx, &burst))
	if unsynced := burst.Confirm(ctx); unsynced != nil {
		return unsynced
	}
	return err
}

func (s *eventService) sendEach(ctx context.Context, event api.Publish, payloads [][]byte) error {
	for i, payload := range payloads {
		event.Data = payload
		err := ctx.Err()
		if err == nil {
			err = s.send(ctx, event)
		}
		if err != nil {
			refused := *wireError(err)
			refused.Line = i + 1
			return &refused
		}
	}
	return nil
}

// streaming is the grant rule of an event stream. Each topic must be permitted, and some part of each pattern.
func streaming(p *access.Permissions, r *http.Request) error {
	for _, pattern := range r.URL.Query()["match"] {
		if subject.ValidPattern(pattern) && len(p.Narrow(access.Subscribe, pattern)) == 0 {
			return p.Deny(access.Subscribe, pattern)
		}
	}
	return needs(access.Subscribe, "topic")(p, r)
}

// subscribe streams events as JSON lines, each an api.Event.
func (s *eventService) subscribe(w http.ResponseWriter, r *http.Request) error {
	stream, err := s.openStream(r)
	if err != nil {
		return err
	}
	defer stream.Close()
	defer s.offerStop(w, stream)()
	s.streams.writeLines(w, r, linesType, func(ctx context.Context, lines *lineWriter) {
		ctx, cancel := context.WithCancelCause(ctx)
		defer cancel(nil)
		defer s.open.add(r, stream, func() {
			cancel(errDisconnected)
			lines.beginShutdown()
		})()
		defer s.streams.access.follow(r, stream, cancel)()
		var watching sync.WaitGroup
		watching.Go(func() { cancel(awaitStreamRefusal(ctx, s.replica.standing)) })
		watching.Go(func() { lines.bearWithSlowReader(ctx, httpguard.Conn(r)) })
		s.copyLines(ctx, r, lines, stream)
		reportDisconnect(r, lines, stream)
		cancel(nil)
		watching.Wait()
	})
	return nil
}

// awaitStreamRefusal waits until the node no longer serves streams, and returns why. It returns nil once ctx is done.
func awaitStreamRefusal(ctx context.Context, source standing.Source) error {
	for {
		changed := source.Changed()
		if err := source.Now().Check(standing.Stream); err != nil || !wake.On(ctx, changed) {
			return err
		}
	}
}

func (s *eventService) openStream(r *http.Request) (Stream, error) {
	if err := s.replica.check(standing.Stream); err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(r.Context(), requestTimeout(r))
	defer cancel()
	switch q := queryOf(r); {
	case q.Has("topic") && q.Has("match"):
		return nil, errTopicAndMatch
	case q.flag("values") && q.flag("args"):
		return nil, errValuesAndArgs
	case slices.ContainsFunc(q.Values["match"], func(p string) bool { return strings.HasPrefix(p, subject.JSONPrefix) }):
		return nil, errorf(api.BadRequest, `%s is for NATS clients; leave it out, and use --args (HTTP: "args")`, subject.JSONPrefix)
	case q.Has("match"):
		return s.patterns.Follow(ctx, q.Values["match"], permissionsIn(ctx))
	case q.Has("topic"):
		stream, err := s.events.Subscribe(ctx, q.Values["topic"])
		return stream, hintIfSubject(err, `to follow a subject without a topic, use --match (HTTP: "match")`,
			`to follow a pattern, use --match (HTTP: "match")`)
	default:
		return nil, errorf(api.BadRequest, `the parameter "topic" is missing; for a pattern, give "match"`)
	}
}

// copyLines copies events to the client until it disconnects, the subscription fails or the server shuts down. On
// shutdown, queued events are still written if the client reads them quickly enough.
func (s *eventService) copyLines(ctx context.Context, r *http.Request, lines *lineWriter, stream Stream) {
	if err := lines.write(api.Event{Subscribed: true}); err != nil {
		return
	}
	q := queryOf(r)
	copies, writeEvent := newCopyMarker(q.Values["topic"], q.Values["match"]), s.eventWriter(q)
	for {
		ev, err := nextLine(ctx, stream, lines)
		if err == io.EOF {
			_ = lines.write(api.Event{End: true}) // best effort: the client may be gone
			return
		}
		// A former member first sends what is queued. An outdated one cannot tell whether the client may still read it.
		if refusal, ok := context.Cause(ctx).(*standing.Refusal); ok && (err != nil || s.replica.check(standing.Traffic) != nil) {
			err = refusal
		}
		if s.streams.stopping.Err() != nil && (err != nil || lines.graceNearlyOver()) {
			err = errorf(api.NotReady, "this node is shutting down")
		}
		if errors.Is(context.Cause(ctx), errDisconnected) {
			err = errDisconnected
		}
		if lost, ok := context.Cause(ctx).(accessLost); ok {
			err = lost.error
			s.streams.access.report(r, err)
		}
		var p *access.Permissions
		if err == nil {
			p, err = s.streams.access.recheck(r)
		}
		if err != nil {
			_ = lines.write(api.Event{Error: wireError(err)}) // best effort: the client may be gone
			return
		}

		// The checks above hold for all lines that were queued before them.
		graph := s.replica.View().Graph
		for more := true; more; {
			if e := ev.Received; e != nil && e.Subject != "" && !p.AllowsSubject(access.Subscribe, []byte(e.Subject)) {
				ev.Received = nil // the stream has yet to learn of the change
			}
			copies.mark(ev, graph)
			if ev.Received != nil {
				err = writeEvent(lines, ev)
			} else {
				err = lines.buffer(ev)
			}
			if err != nil {
				return
			}

			if more = stream.Buffered(); more {
				ev, more = stream.Poll()
			}
		}
	}
}

// eventWriter returns the function that writes a stream's events in the form that its query names.
func (s *eventService) eventWriter(q query) func(eventargs.Writer, api.Event) error {
	lines := eventargs.NewLines(s.converter)
	switch {
	case q.flag("args"):
		return lines.WriteArgs
	case q.flag("values"):
		return lines.WriteCall
	}
	return lines.WriteData
}

// nextLine returns the stream's next line, or an empty line if none arrives within the heartbeat interval. It flushes the
// earlier lines before it waits.
func nextLine(ctx context.Context, stream Stream, lines *lineWriter) (api.Event, error) {
	if ev, queued := stream.Poll(); queued {
		return ev, nil
	}
	if err := lines.flush(); err != nil {
		return api.Event{}, err
	}
	idle, cancel := context.WithTimeout(ctx, heartbeat)
	defer cancel()
	ev, err := stream.Next(idle)
	if errors.Is(err, context.DeadlineExceeded) && ctx.Err() == nil {
		return api.Event{}, nil
	}
	return ev, err
}
