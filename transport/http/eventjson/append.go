package eventjson

import (
	"encoding/json"
	"maps"
	"slices"
	"strconv"
	"time"

	"github.com/segmentio/asm/ascii"

	"floe/transport/http/api"
	"floe/transport/internal/fastbase64"
)

// Encoder encodes events as json.Marshal does, many times faster. Its zero value is ready for use by one goroutine.
type Encoder struct {
	// The events of a burst have the same time.
	time     time.Time
	timeText []byte

	keys []string
}

// AppendOpen appends an event without its Args and its closing brace, so that the caller can add fields. It fails only
// for a time that JSON cannot hold.
func (e *Encoder) AppendOpen(b []byte, ev *api.Received) ([]byte, error) {
	b = appendString(append(b, `{"topic":`...), ev.Topic)
	if ev.Subject != "" {
		b = appendString(append(b, `,"subject":`...), ev.Subject)
	}
	b = appendString(append(b, `,"operation":`...), ev.Operation)
	b = strconv.AppendInt(append(b, `,"cost":`...), int64(ev.Cost), 10)
	b = e.appendContext(append(b, `,"context":`...), ev.Context)

	if ev.Data != nil {
		b = appendBase64(append(b, `,"data":`...), ev.Data)
	}
	if ev.Encapsulation {
		b = append(b, `,"encapsulation":true`...)
	}
	if ev.Mode != nil {
		b = strconv.AppendUint(append(b, `,"mode":`...), uint64(*ev.Mode), 10)
	}

	if !ev.Time.IsZero() {
		if err := e.setTime(ev.Time); err != nil {
			return b, err
		}
		b = append(append(b, `,"time":`...), e.timeText...)
	}
	if ev.Via != nil {
		b = appendString(append(b, `,"via":`...), *ev.Via)
	}
	if len(ev.RawContext) > 0 {
		b = appendBase64(append(b, `,"raw_context":`...), ev.RawContext)
	}
	return b, nil
}

func (e *Encoder) setTime(t time.Time) error {
	if t == e.time { // not Equal: the text depends on the zone
		return nil
	}
	text, err := t.AppendText(append(e.timeText[:0], '"'))
	if err != nil {
		e.time = time.Time{}
		return err
	}
	e.time = t
	e.timeText = append(text, '"')
	return nil
}

func (e *Encoder) appendContext(b []byte, context map[string]string) []byte {
	switch {
	case context == nil:
		return append(b, "null"...)
	case len(context) == 0:
		return append(b, "{}"...)
	}

	e.keys = slices.AppendSeq(e.keys[:0], maps.Keys(context))
	slices.Sort(e.keys)
	separator := byte('{')
	for _, key := range e.keys {
		b = appendString(append(b, separator), key)
		b = appendString(append(b, ':'), context[key])
		separator = ','
	}
	clear(e.keys)
	return append(b, '}')
}

// escaped marks the printable characters that encoding/json escapes.
var escaped = [256]bool{'"': true, '\\': true, '<': true, '>': true, '&': true}

func appendString(b []byte, text string) []byte {
	plain := ascii.ValidPrintString(text)
	for i := 0; plain && i < len(text); i++ {
		plain = !escaped[text[i]]
	}
	if plain {
		return append(append(append(b, '"'), text...), '"')
	}

	quoted, _ := json.Marshal(text) // a string cannot fail
	return append(b, quoted...)
}

func appendBase64(b, data []byte) []byte {
	b = fastbase64.AppendEncode(append(b, '"'), data)
	return append(b, '"')
}
