package http

import (
	"bytes"
	"context"
	"net/http"

	"floe/transport/http/api"
	"floe/transport/http/eventjson"
	"floe/transport/ice/proto"
	"floe/transport/internal/httpguard"
)

// publishLines publishes a body with one api.Publish per line. It decodes one line at a time, because a decoded event can
// be a hundred times as large as its JSON.
func (s *eventService) publishLines(ctx context.Context, r *http.Request) (api.Done, error) {
	var body bytes.Buffer
	err := httpguard.Read(&body, r, s.eventLimit().bytes)
	defer httpguard.Reclaim(body.Len())
	if err != nil {
		return api.Done{}, invalidBody(bodyError(err))
	}
	number, published := 0, 0
	err = withSharedSync(ctx, func(ctx context.Context) error {
		for line := range bytes.Lines(bytes.TrimPrefix(body.Bytes(), []byte("\ufeff"))) {
			if number++; len(bytes.TrimSpace(line)) == 0 {
				continue
			}
			if err := s.publishLine(ctx, line); err != nil {
				refused := *wireError(err)
				refused.Line = number
				return &refused
			}
			published++
		}
		return nil
	})
	return api.Done{Message: "published " + api.Plural(published, "event")}, err
}

func (s *eventService) decodeLine(line []byte) (api.Publish, error) {
	if event, ok := eventjson.Decode(bytes.TrimRight(line, "\r\n")); ok {
		return event, nil
	}
	var event api.Publish
	err := decodeJSON(line, s.eventLimit(), &event)
	if err == nil && event.Subject == "" {
		err = requireFields(line, &event, []string{"topic"})
	}
	return event, err
}

func (s *eventService) publishLine(ctx context.Context, line []byte) error {
	event, err := s.decodeLine(line)
	if err != nil {
		return invalidBody(err)
	}
	if err := s.prepare(ctx, &event); err != nil {
		return err
	}
	if err := ctx.Err(); err != nil {
		return err
	}
	return publishHint(s.send(ctx, event))
}

// useRawContext moves an event's raw context, if it has one, into its context.
func useRawContext(event *api.Publish) error {
	if len(event.RawContext) == 0 {
		return nil
	}
	d := proto.NewDecoder(event.RawContext, proto.Encoding11)
	if event.Context, event.RawContext = d.StringDict(), nil; d.Err() != nil || d.Left() > 0 {
		return errorf(api.BadRequest, `"raw_context" is not an encoded Ice context`)
	}
	return nil
}
