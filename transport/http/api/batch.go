package api

// PublishBatch asks for one event per payload, in order. The other fields are
// those of [Publish]. If a payload is refused, [Error.Line] is its position,
// counted from 1, and exactly the payloads before it were published.
type PublishBatch struct {
	Topic     string            `json:"topic"`
	Operation string            `json:"operation,omitempty"`
	Context   map[string]string `json:"context,omitempty"`
	// Payloads may be empty, which only checks that the topic exists.
	Payloads [][]byte `json:"payloads,omitempty"`
	AsString bool     `json:"as_string,omitempty"`
}
