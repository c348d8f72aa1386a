package history

// Queues counts the events that a node reported as undelivered, once for each receiver.
type Queues struct {
	// Subscribers and Links hold the events that wait for such receivers, by topic.
	Subscribers map[string]int `json:"subscribers,omitempty"`
	Links       map[string]int `json:"links,omitempty"`
	// Other counts the events whose topic is unknown, such as those in flight.
	Other int `json:"other,omitempty"`
}
