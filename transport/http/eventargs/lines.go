package eventargs

import (
	"encoding/json"
	"errors"
	"io"
	"sync"

	"floe/transport/http/api"
	"floe/transport/http/eventjson"
	"floe/transport/typed"
)

// maxCall limits [api.Event.Call], in bytes.
const maxCall = 16 << 10

// Lines writes the lines of one stream that have an event. It is not safe for concurrent use.
type Lines struct {
	session typed.Session
	encoder eventjson.Encoder
}

// NewLines returns a writer for one stream.
func NewLines(c *typed.Converter) *Lines { return &Lines{session: c.Session()} }

// Writer is the output of a stream. Like a bufio.Writer, it lends its free space to the next write.
type Writer interface {
	io.Writer
	AvailableBuffer() []byte
}

// WriteData writes an event as it is.
func (l *Lines) WriteData(w Writer, line api.Event) error {
	b, err := l.open(w, line)
	if err != nil {
		return err
	}
	_, err = w.Write(append(b, "}}\n"...))
	return err
}

// open returns the beginning of a line, up to the last field of its event.
func (l *Lines) open(w Writer, line api.Event) ([]byte, error) {
	b := append(w.AvailableBuffer(), '{')
	if line.Missed > 0 || line.Gap != "" {
		losses, _ := json.Marshal(api.Event{Missed: line.Missed, Gap: line.Gap}) // cannot fail
		b = append(append(b, losses[1:len(losses)-1]...), ',')
	}
	return l.encoder.AppendOpen(append(b, `"event":`...), line.Received)
}

// WriteCall adds the event's values as text. Without definitions it adds nothing.
func (l *Lines) WriteCall(w Writer, line api.Event) error {
	ev := line.Received
	var err error
	line.Call, err = l.session.Text(subjectOf(ev.Topic, ev.Subject), ev.Operation, Encapsulation(ev), maxCall)
	if err != nil && !errors.Is(err, typed.ErrNoDefinitions) {
		line.Undecoded = err.Error()
	}
	return json.NewEncoder(w).Encode(line)
}

// scratch holds the buffers of the streams that are converting.
var scratch = sync.Pool{New: func() any { return new([]byte) }}

// WriteArgs writes the event's args in place of its data. If the event cannot be converted, the line keeps the data, and
// has the cause.
func (l *Lines) WriteArgs(w Writer, line api.Event) error {
	buf := scratch.Get().(*[]byte)
	defer scratch.Put(buf)

	ev := *line.Received
	args, large, err := l.session.AppendJSON((*buf)[:0], subjectOf(ev.Topic, ev.Subject), []byte(ev.Operation), Encapsulation(&ev))
	if err != nil {
		l.session.Report(err)
		line.Undecoded = err.Error()
		line.Linked = false // as in the lines that have args
		return json.NewEncoder(w).Encode(line)
	}
	*buf = args

	ev.Data, ev.Encapsulation, line.Received = nil, false, &ev
	b, err := l.open(w, line)
	if err != nil {
		return err
	}
	b = append(append(b, `,"args":`...), args...)

	for large != nil && large.Len() > 0 {
		if _, err := w.Write(b); err != nil {
			return err
		}
		*buf = large.AppendNext((*buf)[:0])
		b = *buf
	}
	_, err = w.Write(append(b, "}}\n"...))
	return err
}
