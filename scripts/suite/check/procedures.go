package check

import (
	"time"

	"floe/scripts/suite/history"
)

const (
	// ProcedureOp is the operation that records whether a procedure succeeded.
	ProcedureOp = "procedure"
	// DurablePrefix begins the names of the durable topics of the procedures workload.
	DurablePrefix = "durable."
)

// ProgramRecord is one line of procedures.jsonl. Its kind says which fields are set.
type ProgramRecord struct {
	Kind       RecordKind `json:"kind"`
	Site       string     `json:"site,omitempty"`
	Node       string     `json:"node,omitempty"`
	Item       string     `json:"item,omitempty"`
	Name       string     `json:"name,omitempty"`
	Subscriber string     `json:"sub,omitempty"`
	Number     uint64     `json:"number,omitempty"`
	Span
}

// RecordKind is the kind of a [ProgramRecord].
type RecordKind string

// The kinds of record.
const (
	// EventAccepted means that Node acknowledged the event Number on the topic Name, which is due to Subscriber at Site.
	// EventAttempted is the same without the acknowledgement.
	EventAccepted  RecordKind = "accepted"
	EventAttempted RecordKind = "attempted"
	// EventReceived means that Subscriber processed the event Number, and EventRefused that it threw an exception.
	EventReceived RecordKind = "received"
	EventRefused  RecordKind = "refused"
	// SubscriberAway means that Subscriber did not run during the span.
	SubscriberAway RecordKind = "away"
	// ItemMade means that Site acknowledged the Item called Name, and ItemFound that the item was read. Number is a
	// topic's id, a table's number, 1 for any other item, or 0 if the item is missing.
	ItemMade  RecordKind = "made"
	ItemFound RecordKind = "found"
	// TableHeld means that the application Name of Site routed by the table Number.
	TableHeld RecordKind = "held"
	// DiskLost means that Node lost its spool within the span.
	DiskLost RecordKind = "disk lost"
	// ChangesLost means that the manual allows Site to lose the changes of the span.
	ChangesLost RecordKind = "changes lost"
)

// The values of ProgramRecord.Item, as they precede a name in a sentence.
const (
	TopicItem        = "topic"
	SubscriptionItem = "subscription of"
	LinkItem         = "link from"
	TableItem        = "route table of"
)

// ProcedureRun is the input of [Procedures].
type ProcedureRun struct {
	Records []ProgramRecord
	Faults  []Fault
	// Sites holds all machines of each cluster.
	Sites map[string][]string
}

// Procedures checks that the programs lost only what the manual says. The result has the verdicts and the counts of
// events.
func Procedures(run ProcedureRun) EventResult {
	result := run.checkEvents()
	result.Verdicts = append(result.Verdicts, run.checkItems(), run.checkIDs(), run.checkTables())
	return result
}

// ProcedureSteps checks that each procedure succeeded, and that all nodes served afterwards.
func ProcedureSteps(ops []history.Op) Verdict { return allSucceed(ops, ProcedureOp, ProceduresWork) }

func (run ProcedureRun) recordsOf(kind RecordKind) (records []ProgramRecord) {
	for _, r := range run.Records {
		if r.Kind == kind {
			records = append(records, r)
		}
	}
	return records
}

func secondsAt(ns int64) float64 { return time.Duration(ns).Seconds() }
