// Package eventargs converts between the data of the API's events and their values, which are JSON in "args" or text in
// "call".
package eventargs

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"sync"

	"floe/topics/subject"
	"floe/transport/http/api"
	"floe/transport/native"
	"floe/transport/typed"
)

// maxCall limits [api.Event.Call], in bytes.
const maxCall = 16 << 10

// Encapsulation returns the parameters of an event as an Ice subscriber receives them.
func Encapsulation(ev *api.Received) []byte {
	if ev.Encapsulation {
		return ev.Data
	}
	return native.Payload(ev.Data)
}

func subjectOf(topic, onSubject string) []byte {
	if onSubject != "" {
		return []byte(onSubject)
	}
	return subject.Append(nil, topic)
}

// Encode replaces an event's args by its data and its mode. limit bounds the data, in bytes. The error is an *api.Error.
func Encode(c *typed.Converter, ev *api.Publish, limit int) error {
	session := c.Session()
	data, mode, err := session.AppendEncapsulation(nil, subjectOf(ev.Topic, ev.Subject), []byte(ev.Operation), ev.Args, limit)
	switch {
	case errors.Is(err, typed.ErrNoOperation):
		return &api.Error{Kind: api.BadRequest, Message: `"args" needs "operation"`}
	case errors.Is(err, typed.ErrTooLarge):
		return refusal(api.TooLarge, ev, err)
	case err != nil:
		return refusal(api.BadRequest, ev, err)
	}

	ev.Data, ev.Encapsulation, ev.Mode, ev.Args = data, true, &mode, nil
	return nil
}

func refusal(kind api.Kind, ev *api.Publish, cause error) error {
	return &api.Error{Kind: kind, Message: fmt.Sprintf("cannot encode the args of %.100q: %v", ev.Operation, cause)}
}

// Lines writes the events of one stream with their values. It is not safe for concurrent use.
type Lines struct {
	session typed.Session
}

// NewLines returns a writer for one stream.
func NewLines(c *typed.Converter) *Lines { return &Lines{session: c.Session()} }

// WriteCall writes a line that has an event, and adds its values as text. Without definitions it adds nothing.
func (l *Lines) WriteCall(w io.Writer, line api.Event) error {
	ev := line.Received
	var err error
	line.Call, err = l.session.Text(subjectOf(ev.Topic, ev.Subject), ev.Operation, Encapsulation(ev), maxCall)
	if err != nil && !errors.Is(err, typed.ErrNoDefinitions) {
		line.Undecoded = err.Error()
	}
	return json.NewEncoder(w).Encode(line)
}

// scratch holds the buffers of the streams that are writing.
var scratch = sync.Pool{New: func() any { return new([]byte) }}

// WriteArgs writes a line that has an event, with its args in place of its data. If the event cannot be converted, the line
// keeps the data, and has the cause.
func (l *Lines) WriteArgs(w io.Writer, line api.Event) error {
	buf := scratch.Get().(*[]byte)
	defer scratch.Put(buf)

	ev := *line.Received
	args, large, err := l.session.AppendJSON((*buf)[:0], subjectOf(ev.Topic, ev.Subject), []byte(ev.Operation), Encapsulation(&ev))
	if err != nil {
		l.session.Report(err)
		line.Undecoded = err.Error()
		return json.NewEncoder(w).Encode(line)
	}
	*buf = args

	// The JSON encoder would check and copy the args, so they are added to its output. The event is the line's last field.
	ev.Data, ev.Encapsulation, line.Received = nil, false, &ev
	head, err := json.Marshal(line)
	if err != nil {
		return err
	}
	if _, err := w.Write(append(bytes.TrimSuffix(head, []byte("}}")), `,"args":`...)); err != nil {
		return err
	}

	for large != nil && large.Len() > 0 {
		*buf = large.AppendNext((*buf)[:0])
		if _, err := w.Write(*buf); err != nil {
			return err
		}
	}
	_, err = w.Write(append(args, "}}\n"...))
	return err
}
