package http

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"

	"floe/transport/http/api"
	"floe/transport/http/eventargs"
	"floe/transport/latest"
	"floe/transport/standing"
)

// The number of keys on a page of latest values.
const (
	usualValueKeys = 1000
	maxValueKeys   = 10_000
)

// listValues writes an [api.Values]. It converts one value at a time, as a stream does, because their JSON can be many times as large.
func (s *eventService) listValues(w http.ResponseWriter, r *http.Request) error {
	q := queryOf(r)
	page, err := s.readValues(r, q)
	if err != nil {
		return err
	}

	s.streams.writeLines(w, r, jsonType, func(_ context.Context, lines *lineWriter) {
		_ = writeValues(lines, q.Get("topic"), page, s.eventWriter(q)) // after an error, the client finds the JSON incomplete
		_ = lines.flush()
	})
	return nil
}

func (s *eventService) readValues(r *http.Request, q query) (latest.Page, error) {
	if q.flag("values") && q.flag("args") {
		return latest.Page{}, errValuesAndArgs
	}
	if err := s.replica.check(standing.Stream); err != nil {
		return latest.Page{}, err
	}
	ctx, cancel := context.WithTimeout(r.Context(), requestTimeout(r))
	defer cancel()

	selected := latest.Query{Search: q.Get("search"), From: q.Get("from"), Limit: q.count("limit", usualValueKeys)}
	if q.Has("key") {
		selected.Key = new(q.Get("key"))
	}
	topic := q.Get("topic")
	if err := s.replica.checkTopic(ctx, topic); err != nil {
		return latest.Page{}, err
	}
	page, err := s.values.Page(ctx, s.replica.View().Graph.ID(topic), selected)
	if errors.Is(err, latest.ErrNoPolicy) {
		err = fmt.Errorf("%q: %w", topic, err)
	}
	return page, err
}

func writeValues(w eventargs.Writer, topic string, page latest.Page, writeEvent func(eventargs.Writer, api.Event) error) error {
	head := fmt.Appendf(nil, `{"keys":%d,`, page.Keys)
	if page.Next != "" {
		next, _ := json.Marshal(page.Next) // cannot fail
		head = fmt.Appendf(head, `"next":%s,`, next)
	}
	if _, err := w.Write(append(head, `"values":[`...)); err != nil {
		return err
	}

	for i, v := range page.Values {
		if i > 0 {
			_, _ = w.Write([]byte{','}) // the next write fails too
		}
		if err := writeEvent(w, eventargs.LineOfValue(topic, v)); err != nil {
			return err
		}
	}
	_, err := w.Write([]byte("]}\n"))
	return err
}
