package api

// NewGroup is a request to declare a durable queue group.
type NewGroup struct {
	Topic string `json:"topic"`
	Name  string `json:"name"`
	// Prefetch, if present, sets the group's prefetch, from 1 to 256; 0 removes it. Otherwise an existing group keeps its own.
	Prefetch *int `json:"prefetch,omitempty"`
}

// Group is a durable queue group. Its counters are sums over the nodes.
type Group struct {
	Topic string `json:"topic"`
	Name  string `json:"name"`
	// Prefetch, unless 0, limits each node's unanswered events to this many for each worker.
	Prefetch int `json:"prefetch,omitempty"`
	// Workers counts the NATS subscriptions that are members of the group.
	Workers int `json:"workers"`
	// Backlog counts the events that no worker has acknowledged yet. OldestSeconds is the age of the oldest.
	Backlog       uint64  `json:"backlog"`
	OldestSeconds float64 `json:"oldest_seconds"`
}

// Groups lists durable queue groups, sorted by topic and name.
type Groups struct {
	Groups []Group `json:"groups"`
	// Missing lists the nodes whose backlogs are not counted.
	Missing []MissingNode `json:"missing"`
}
