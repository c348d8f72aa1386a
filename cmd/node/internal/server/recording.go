package server

import (
	"encoding/json"
	"fmt"
	"time"
	"unicode/utf8"

	"floe/transport/delivery"
	"floe/transport/http/api"
	"floe/transport/ice/proto"
	"floe/transport/native"
)

// RecordingLine returns a stored event as a line for floe pub --replay. The line names no topic.
func RecordingLine(at time.Time, e proto.Event) []byte {
	return recordingLine(addressee{}, at, e)
}

// FailedLine returns a line that floe pub --replay delivers to one recipient.
func FailedLine(topic string, to delivery.Recipient, at time.Time, e proto.Event) []byte {
	name := identityInJSON(proto.Identity(to.Identity))
	if to.Link {
		return recordingLine(addressee{Topic: &topic, Link: &name}, at, e)
	}
	return recordingLine(addressee{Topic: &topic, Subscriber: &name}, at, e)
}

// identityInJSON formats an identity. If that is not UTF-8, which JSON requires, it uses Ice's octal escapes.
func identityInJSON(id proto.Identity) string {
	text := id.String()
	if utf8.ValidString(text) {
		return text
	}
	var escaped []byte
	for _, c := range []byte(text) {
		if c < utf8.RuneSelf {
			escaped = append(escaped, c)
		} else {
			escaped = fmt.Appendf(escaped, `\%o`, c)
		}
	}
	return string(escaped)
}

// addressee has the fields of a line that select its receivers. Each may be nil.
type addressee struct{ Topic, Subscriber, Link *string }

func recordingLine(to addressee, at time.Time, e proto.Event) []byte {
	entries := map[string]string{}
	var rawContext []byte // it overrides the entries, and so would hide an edit of them
	for key, value := range e.Context.All() {
		entries[string(key)] = string(value)
		if !utf8.Valid(key) || !utf8.Valid(value) {
			rawContext = e.Context
		}
	}
	data, plain := native.Data(e.Encaps)
	if !plain {
		data = e.Encaps
	}
	line, _ := json.Marshal(struct { // cannot fail: any time in Unix nanoseconds has a year of four digits
		Topic      *string `json:"topic,omitempty"` // hides that of Received, since "" is a valid name
		Subscriber *string `json:"subscriber,omitempty"`
		Link       *string `json:"link,omitempty"`
		Cost       *int32  `json:"cost,omitempty"` // the context has it
		api.Received
	}{Topic: to.Topic, Subscriber: to.Subscriber, Link: to.Link, Received: api.Received{
		Operation: string(e.Operation), Mode: &e.Mode, Context: entries, RawContext: rawContext,
		Data: data, Encapsulation: !plain, Time: at.UTC(),
	}})
	return append(line, '\n')
}
