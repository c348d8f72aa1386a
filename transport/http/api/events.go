package api

import (
	"encoding/json"
	"time"
)

// Publish is a request to publish one event. It has all fields of [Received], and of a line of floe sub --json.
type Publish struct {
	Topic string `json:"topic"`
	// Subject, in place of Topic, is a NATS subject that need not name a topic. If it names none, the event reaches only
	// the subscriptions by pattern or subject.
	Subject string `json:"subject,omitempty"`
	// Operation is the Ice operation name. It defaults to "message".
	Operation string `json:"operation,omitempty"`
	// Context reaches subscribers unchanged. Its entry "cost" is the event's cost.
	Context map[string]string `json:"context,omitempty"`
	// Cost, if not nil, sets that entry. In an event with a Mode, such as a received one, a context that already has this
	// cost stays unchanged.
	Cost *int32 `json:"cost,omitempty"`
	// Text is the payload as text, in place of Data.
	Text string `json:"text,omitempty"`
	// Data is the payload. Ice subscribers receive it as one sequence<byte>, or as one string if AsString is set.
	Data     []byte `json:"data,omitempty"`
	AsString bool   `json:"as_string,omitempty"`
	// Args, in place of Data, holds the parameters of Operation as a JSON object. The node encodes them by the cluster's
	// Slice definitions, which also decide the mode. It excludes Data and Text.
	Args json.RawMessage `json:"args,omitempty"`
	// Encapsulation is true if Data is a complete Ice encapsulation, which subscribers receive unchanged.
	Encapsulation bool `json:"encapsulation,omitempty"`
	// Mode is the Ice operation mode: 0 for normal, which is the default, 1 for nonmutating or 2 for idempotent.
	Mode *uint8 `json:"mode,omitempty"`
	// RawContext, if not empty, replaces Context. It is in Ice's encoding.
	RawContext []byte `json:"raw_context,omitempty"`
	// Subscriber is the Ice identity of the only subscriber that gets the event, which then keeps its floe.id. Files of
	// failed events have it. The caller must also be permitted to manage the topic.
	Subscriber *string `json:"subscriber,omitempty"`
	// Link is like Subscriber, with the identity of a linked topic outside the cluster. The link's cost does not apply.
	Link *string `json:"link,omitempty"`

	// Time is ignored. It lets a recorded event be published unchanged, as do the following fields.
	Time      time.Time `json:"time,omitzero"`
	Via       *string   `json:"via,omitempty"`
	Undecoded string    `json:"undecoded,omitempty"`
	Missed    uint64    `json:"missed,omitempty"`
	Gap       string    `json:"gap,omitempty"`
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
	// End is true in the last line of a stream that was stopped.
	End bool `json:"end,omitempty"`
	// Error is set in the last line if the stream fails.
	Error *Error `json:"error,omitempty"`
	// Call shows the event's values as text of about 16 KiB at most, if they were requested and the cluster has Slice
	// definitions.
	Call string `json:"call,omitempty"`
	// Linked is set if the values were requested as text, and an event on a named topic came over a link. A latest value
	// never has it.
	Linked bool `json:"linked,omitempty"`
	// Undecoded, in place of Call or the event's Args, is the reason why the definitions do not describe the event.
	Undecoded string `json:"undecoded,omitempty"`
}

// Values is one page of the latest values of a topic.
type Values struct {
	// Values has a line of an event stream for each value. They are sorted by floe.key, and the operations of a key are in the order
	// of their publishing. The context entry floe.time says when a value was published, unless that was under v0.16.0.
	Values []Event `json:"values"`
	// Keys is the number of keys that the request selects, on all pages.
	Keys int `json:"keys"`
	// Next, unless this is the last page, is the parameter "from" of the following one.
	Next string `json:"next,omitempty"`
}

// StoppedStream is the response to stopping an event stream.
type StoppedStream struct {
	// Total is the number of events that the stream will have sent or reported as missed, from its start to its end.
	Total uint64 `json:"total"`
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
	Data []byte `json:"data,omitzero"`
	// Args replaces Data if the stream has requested it, and the event could be converted. It holds the operation's
	// parameters as a JSON object, with each long as a string.
	Args json.RawMessage `json:"args,omitempty"`
	// Encapsulation is true if Data is a complete Ice encapsulation.
	Encapsulation bool `json:"encapsulation,omitempty"`
	// Mode is as in [Publish].
	Mode *uint8 `json:"mode,omitempty"`
	// Time is when the node wrote the event to this stream.
	Time time.Time `json:"time,omitzero"`
	// Via is set if the stream has already carried this event on the named topic, from which a link copied it.
	Via *string `json:"via,omitempty"`
	// RawContext is the context in Ice's encoding. It is set only if Context is not exact: JSON holds only UTF-8, and a
	// stream by pattern escapes control characters.
	RawContext []byte `json:"raw_context,omitempty"`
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
