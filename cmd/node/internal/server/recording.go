package server

import (
	"encoding/json"
	"time"

	"floe/transport/http/api"
	"floe/transport/ice/proto"
)

// RecordingLine returns a stored event as a line for floe pub --replay. topic is nil if it is unknown.
func RecordingLine(topic *string, at time.Time, e proto.Event) []byte {
	entries := map[string]string{}
	for key, value := range e.Context.All() {
		entries[string(key)] = string(value)
	}
	line, _ := json.Marshal(struct { // cannot fail: any time in Unix nanoseconds has a year of four digits
		Topic *string `json:"topic,omitempty"` // hides that of Received, since "" is a valid name
		Cost  *int32  `json:"cost,omitempty"`  // the context has it
		api.Received
	}{Topic: topic, Received: api.Received{
		Operation: string(e.Operation), Mode: &e.Mode, Context: entries, RawContext: e.Context,
		Data: e.Encaps, Encapsulation: true, Time: at.UTC(),
	}})
	return append(line, '\n')
}
