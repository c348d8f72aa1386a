package history

// Type is the type of a history event.
type Type string

// The event types. An operation has one Invoke, followed by at most one OK, Fail or Info. An operation without a
// completion has an unknown outcome, as with Info.
const (
	Invoke Type = "invoke"
	OK     Type = "ok"   // the operation succeeded
	Fail   Type = "fail" // the operation did not take effect and never will
	Info   Type = "info" // unknown outcome: the operation may take effect at any time after its invocation
	Note   Type = "note" // not an operation: a fault, a phase change or an election
)

// Event is one line of a history.
type Event struct {
	// Time is in nanoseconds since the log was opened.
	Time int64 `json:"ns"`
	// Process names the client. A client has at most one operation in flight.
	Process string `json:"p"`
	// Op is the operation's sequence number, or 0 for a note.
	Op   uint64 `json:"op,omitempty"`
	Type Type   `json:"t"`
	// Func names the operation, or the kind of note.
	Func string `json:"f"`
	// Key identifies the record that the operation acts on, such as a topic name or a link's FROM>TO.
	Key  string `json:"k,omitempty"`
	Node string `json:"node,omitempty"`
	// Value is the argument of an Invoke, or the result of a completion.
	Value *Value `json:"v,omitempty"`
	// Error is the reason for a Fail or Info, or the text of a note.
	Error string `json:"err,omitempty"`
}

// Value is an operation's argument or result. Which fields are set depends on the operation.
type Value struct {
	// ID is a topic's id.
	ID uint64 `json:"id,omitempty"`
	// Cost is a link's cost.
	Cost int32 `json:"cost,omitempty"`
	// Absent is true if the record does not exist.
	Absent bool `json:"absent,omitempty"`
	// Refused is true if the service refused a change because of its current state. The operation then acts as a read.
	Refused bool `json:"refused,omitempty"`
	// Text is a proxy or a digest.
	Text string `json:"text,omitempty"`
	// Index is a Raft index, or a term in notes about the leader.
	Index uint64 `json:"index,omitempty"`
	// Term is a Raft term.
	Term uint64 `json:"term,omitempty"`
	// Topics maps names to ids, and Links maps FROM>TO to costs.
	Topics map[string]uint64 `json:"topics,omitempty"`
	Links  map[string]int32  `json:"links,omitempty"`
	// Table is the number of a route table, and Was is the table that a conditional change expects to replace. Mixed
	// describes the inconsistency if a read returned parts of several tables.
	Table uint64 `json:"table,omitempty"`
	Was   uint64 `json:"was,omitempty"`
	Mixed string `json:"mixed,omitempty"`
	// Version is the version of the routes.
	Version uint64 `json:"version,omitempty"`
	// Owner is an MEID's owner, or the leader in a "digest" result. Owners maps MEIDs to their owners.
	Owner  string            `json:"owner,omitempty"`
	Owners map[string]string `json:"owners,omitempty"`
	// Records maps the names of records to their values. A removal has the value "".
	Records map[string]string `json:"records,omitempty"`
	// Watched holds the indexes of the changes that a watch sent, and Listed those of the latest changes in floe history.
	Watched []uint64 `json:"watched,omitempty"`
	Listed  []uint64 `json:"listed,omitempty"`
	// Session identifies which of the client's connections served a read.
	Session uint64 `json:"session,omitempty"`
	// Voters lists the ids of the voting members.
	Voters []string `json:"voters,omitempty"`
	// Queues is set in a "digest" result, if the node reports them.
	Queues *Queues `json:"queues,omitempty"`
	// Problems and Warnings are those of floe status.
	Problems []string `json:"problems,omitempty"`
	Warnings []string `json:"warnings,omitempty"`
	// Load is set in a [LoadNote].
	Load *Load `json:"load,omitempty"`
}
