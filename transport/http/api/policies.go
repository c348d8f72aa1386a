package api

// Policy sets how the events of the topics that match a NATS pattern are delivered.
type Policy struct {
	// Pattern is absent in a topic's policy, which combines all that match it.
	Pattern string `json:"pattern,omitempty"`
	// Durable selects at-least-once delivery to Ice subscribers and links.
	Durable bool `json:"durable"`
	// KeepSeconds is how long an unreachable subscriber of a durable topic is kept. In a request, 0 means an hour.
	KeepSeconds float64 `json:"keep_seconds,omitempty"`
	// MaxAgeSeconds, unless 0, is how long an event may wait before it is dropped.
	MaxAgeSeconds float64 `json:"max_age_seconds,omitempty"`
}
