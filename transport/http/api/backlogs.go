package api

// Queues is the memory and disk space that a node's event backlogs take.
type Queues struct {
	// MemoryBytes counts an event once, however many receivers wait for it.
	MemoryBytes int64 `json:"memory_bytes"`
	MemoryLimit int64 `json:"memory_limit_bytes"`
	SpoolBytes  int64 `json:"spool_bytes"`
	// SpoolLimit is --spool-bytes, or less if free disk space is short.
	SpoolLimit int64 `json:"spool_limit_bytes"`
	// Backlogs are the 100 largest, largest first.
	Backlogs []Backlog `json:"backlogs"`
	// More is the number of other backlogs.
	More int `json:"more_backlogs,omitempty"`
}

// Backlog is what waits for one receiver at one node.
type Backlog struct {
	Node string `json:"node"`
	// Kind is subscriber, link, stream (floe sub or HTTP) or node (events for
	// the streams of another node).
	Kind string `json:"kind"`
	// Topic is empty for a node, and the first topic of a stream.
	Topic string `json:"topic"`
	// Receiver is a subscriber's identity, a link's target, a stream's number or a node's id.
	Receiver string `json:"receiver"`
	Events   int    `json:"events"`
	// Bytes is the size of the events, with 64 added for each.
	Bytes int `json:"bytes"`
	// SpooledBytes is the part of that which is on disk.
	SpooledBytes int `json:"spooled_bytes"`
	// OldestSeconds is how long the oldest event has been waiting.
	OldestSeconds float64 `json:"oldest_seconds"`
}
