package api

// Publish is a request to publish one event.
type Publish struct {
	Topic string `json:"topic"`
	// Subject, in place of Topic, is a NATS subject that need not name a topic. If it names none, the event reaches only
	// the subscriptions by pattern or subject.
	Subject string `json:"subject,omitempty"`
	// Operation is the Ice operation name. It defaults to "message".
	Operation string `json:"operation,omitempty"`
	// Context reaches subscribers unchanged. Its entry "cost" is the event's cost.
	Context map[string]string `json:"context,omitempty"`
	// Cost, if not nil, sets that entry.
	Cost *int32 `json:"cost,omitempty"`
	// Text is the payload as text, in place of Data.
	Text string `json:"text,omitempty"`
	// Data is the payload. Ice subscribers receive it as one sequence<byte>, or as one string if AsString is set.
	Data     []byte `json:"data,omitempty"`
	AsString bool   `json:"as_string,omitempty"`
}

// Event is one line of an event stream. The first line confirms the subscription. Each later line carries an event,
// reports lost events, or is an empty heartbeat.
type Event struct {
	// Subscribed is true in the first line.
	Subscribed bool `json:"subscribed,omitempty"`
	// Missed is the number of events dropped since the previous line.
	Missed uint64 `json:"missed,omitempty"`
	// Gap explains why an unknown number of events may be missing.
	Gap string `json:"gap,omitempty"`
	// Received is the event, if the line carries one.
	Received *Received `json:"event,omitempty"`
	// Error is set in the last line if the stream fails.
	Error *Error `json:"error,omitempty"`
}

// Received is an event as delivered on an event stream.
type Received struct {
	// Topic is the topic's name. On a stream by pattern, no such topic need exist, and Subject is set too.
	Topic     string            `json:"topic"`
	Subject   string            `json:"subject,omitempty"`
	Operation string            `json:"operation"`
	Cost      int32             `json:"cost"`
	Context   map[string]string `json:"context"`
	// Data is the payload if that is one sequence<byte> in Ice encoding 1.1, and otherwise the Ice encapsulation.
	Data []byte `json:"data"`
	// Encapsulation is true if Data is a complete Ice encapsulation.
	Encapsulation bool `json:"encapsulation,omitempty"`
}

// PublishBatch is a request to publish one event per payload, in order. The other fields are as in [Publish]. If a
// payload is rejected, [Error.Line] is its position, counted from 1, and exactly the payloads before it were published.
type PublishBatch struct {
	Topic     string            `json:"topic"`
	Subject   string            `json:"subject,omitempty"`
	Operation string            `json:"operation,omitempty"`
	Context   map[string]string `json:"context,omitempty"`
	Cost      *int32            `json:"cost,omitempty"`
	// Texts holds the payloads as text, in place of Payloads.
	Texts []string `json:"texts,omitempty"`
	// Payloads may be empty, in which case the request only checks that the topic exists.
	Payloads [][]byte `json:"payloads,omitempty"`
	AsString bool     `json:"as_string,omitempty"`
}
