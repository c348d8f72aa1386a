package api

// FailedList lists the files of events that were set aside, because their receivers could not take them or were removed.
type FailedList struct {
	// Files is sorted by node and path.
	Files []FailedFile `json:"files"`
	// Missing lists the nodes whose files are unknown.
	Missing []MissingNode `json:"missing"`
}

// The values of FailedFile.Cause.
const (
	CauseRefused  = "refused"
	CauseTooLarge = "too_large"
	// CauseRemoved marks the backlog of a receiver that was removed. It waits in the spool, and is read like a file.
	CauseRemoved = "removed"
)

// FailedFile describes the failed events of one receiver on one node.
type FailedFile struct {
	Node string `json:"node"`
	// Path is empty for the backlog of a removed receiver.
	Path string `json:"path"`
	// Topic is the topic of the first event. It is absent if that cannot be read.
	Topic *string `json:"topic,omitempty"`
	// Receiver is the identity of the subscriber, or the name of the link's target. It is empty if it is unknown.
	Receiver string `json:"receiver"`
	Link     bool   `json:"link,omitempty"`
	// Group is set if the receiver is a durable queue group that still exists.
	Group string `json:"group,omitempty"`
	// Cause is "refused", "too_large" or "removed".
	Cause  string `json:"cause"`
	Events int    `json:"events"`
	// ID identifies the file until it is emptied or edited, or its node restarts.
	ID string `json:"id"`
	// From and To are the byte positions of the listed events. Events that fail later come after To.
	// The length of a removed receiver's backlog is unknown, so To is then only an upper limit.
	From int64 `json:"from"`
	To   int64 `json:"to"`
	// ReplayWarning is set if the current policy of the topic can drop these events after a replay.
	ReplayWarning string `json:"replay_warning,omitempty"`
}

// FailedData is a part of a file of failed events. It may end within a line.
type FailedData struct {
	Data []byte `json:"data"`
	// Last is set if no listed event follows.
	Last bool `json:"last,omitempty"`
}

// FailedRemoved is the response to replaying or discarding failed events.
type FailedRemoved struct {
	Events int `json:"events"`
	// More is true if the same request must be repeated for the remaining events.
	More bool `json:"more"`
}
