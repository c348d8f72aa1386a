package event

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math"
	"strings"
	"time"

	"github.com/go-json-experiment/json/jsontext"

	"floe/transport/http/api"
	"floe/transport/http/eventargs"
	"floe/transport/http/eventjson"
	"floe/transport/slice"
)

// maxSources limits the topics that a recording remembers. Beyond it, every copy is assumed to have its original.
const maxSources = 10_000

// recording converts the lines of floe sub --json to events, in order.
type recording struct {
	speed       float64
	redirect    *api.Publish     // has the topic or subject of all events; may be nil
	definitions *slice.Selection // may be nil
	nodeEncodes bool             // the node encodes the args

	sources map[string]bool // the topics so far
	latest  time.Time
	due     float64 // of the latest event, in nanoseconds
}

// recordedLine tells a missing topic from the topic whose name is empty.
type recordedLine struct {
	api.Publish
	Topic *string        `json:"topic"`
	Time  eventjson.Time `json:"time"`
}

func (l *recordedLine) hasPayload() bool { return l.Data != nil || l.Text != "" }

// startStep decodes a line, and returns it with a step that has only its losses. A blank or invalid line is nil.
func startStep(text []byte) (*recordedLine, replayStep, error) {
	text = trimRecorded(text)
	if len(text) == 0 {
		return nil, replayStep{}, nil
	}
	line, err := decodeRecorded(text)
	if err != nil {
		return nil, replayStep{}, err
	}
	return line, replayStep{losses: losses{line.Missed, line.Gap}}, nil
}

func (r *recording) parse(text []byte) (replayStep, error) {
	line, step, err := startStep(text)
	if line == nil {
		return step, err
	}
	ev, hasPayload := &line.Publish, line.hasPayload()
	switch isEvent := hasPayload || ev.Args != nil || ev.Operation != ""; {
	case line.Topic != nil:
		ev.Topic = *line.Topic
	case ev.Subject != "", isEvent && r.redirect != nil:
	case !isEvent && step.losses != (losses{}):
		return step, nil
	default:
		return step, errors.New(`the field "topic" is missing`)
	}
	if step.isCopy = r.isCopy(ev); step.isCopy {
		return step, nil
	}
	if line.Topic == nil && ev.Subject == "" { // the target then selects the interface
		ev.Topic, ev.Subject = r.redirect.Topic, r.redirect.Subject
	}
	if err := r.useArgs(ev, hasPayload); err != nil {
		return step, err
	}
	if r.redirect != nil {
		if r.redirect.Subject != "" || r.redirect.Topic != ev.Topic { // a failed event's receiver belongs to its own topic
			ev.Subscriber, ev.Link = nil, nil
		}
		ev.Topic, ev.Subject = r.redirect.Topic, r.redirect.Subject
	}
	step.event, step.due = ev, r.dueAt(ev.Time)
	ev.Mode = cmp.Or(ev.Mode, new(uint8)) // keeps the context of a line from an older release; see api.Publish.Cost
	ev.Time, ev.Via, ev.Undecoded, ev.Missed, ev.Gap = time.Time{}, nil, "", 0, ""
	if !r.nodeEncodes {
		ev.Args = nil
	}
	return step, nil
}

// useArgs encodes the values of a line without a payload. Otherwise it checks that they were not edited in vain.
func (r *recording) useArgs(ev *api.Publish, hasPayload bool) error {
	switch {
	case ev.Args == nil, r.nodeEncodes && !hasPayload:
		return nil
	case r.nodeEncodes: // the node would ignore edited values
		return errors.New(`the line has "args" and "data"; delete "data", or leave out --args`)
	case hasPayload && r.definitions == nil:
		return nil
	case r.definitions == nil:
		return errors.New(`a line with "args" and without "data" needs --slice or --args`)
	case !hasPayload:
		return setArgs(ev, r.definitions, ev.Args)
	}
	recorded, err := r.definitions.For(ev.Topic, ev.Subject).JSON(ev.Operation, eventargs.Encapsulation(&api.Received{Data: ev.Data, Encapsulation: ev.Encapsulation}))
	if err != nil || bytes.Equal(recorded, ev.Args) {
		return err
	}
	if !sameArgs(recorded, ev.Args) {
		return errors.New(`"args" and "data" differ; delete the one that should not be published`)
	}
	return nil
}

// isCopy reports whether an event is a copy from a link whose source was not filtered out of the recording.
func (r *recording) isCopy(ev *api.Publish) bool {
	full := len(r.sources) >= maxSources
	if ev.Via != nil {
		return full || r.sources[*ev.Via]
	}
	if !full {
		r.sources[ev.Topic] = true
	}
	return false
}

// dueAt returns when to publish an event, from the start of the replay. A time that is missing or goes back, as after a
// failover or in concatenated recordings, adds no pause.
func (r *recording) dueAt(t time.Time) time.Duration {
	if !t.IsZero() {
		r.due += float64(max(0, t.Sub(cmp.Or(r.latest, t)))) / r.speed
		r.latest = t
	}
	return time.Duration(min(r.due, math.MaxInt64/2))
}

// trimRecorded removes white space, and the byte order mark that any line of concatenated files may have.
func trimRecorded(text []byte) []byte {
	return bytes.TrimSpace(bytes.TrimPrefix(text, []byte("\ufeff")))
}

func decodeRecorded(text []byte) (*recordedLine, error) {
	if ev, ok := eventjson.Decode(text); ok {
		return &recordedLine{Publish: ev, Topic: new(ev.Topic)}, nil
	}
	if text[0] != '{' {
		return nil, errors.New("the line is not a JSON object; record with floe sub --json")
	}

	line, d := new(recordedLine), json.NewDecoder(bytes.NewReader(text))
	d.DisallowUnknownFields()
	err := d.Decode(line)
	switch wrong, isWrong := errors.AsType[*json.UnmarshalTypeError](err); {
	case isWrong:
		return nil, fmt.Errorf("the field %q cannot be a JSON %.40s", strings.TrimPrefix(wrong.Field, "Publish."), wrong.Value)
	case errors.As(err, new(*time.ParseError)):
		return nil, errors.New(`the field "time" is not a time such as 2026-01-31T12:00:00.5Z`)
	case errors.Is(err, io.ErrUnexpectedEOF):
		return nil, errors.New("the JSON object is incomplete")
	case err != nil:
		return nil, fmt.Errorf("%.200s", strings.TrimPrefix(err.Error(), "json: "))
	case d.InputOffset() < int64(len(text)):
		return nil, errors.New("text follows the JSON object")
	case !jsontext.Value(text).IsValid(jsontext.AllowDuplicateNames(true)): // the decoder has substituted U+FFFD
		return nil, errors.New(`the line is not UTF-8, or a \u escape is an unpaired surrogate`)
	}

	line.Publish.Time = time.Time(line.Time)
	return line, nil
}
