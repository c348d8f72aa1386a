package check

import (
	"fmt"
	"slices"
)

// The receivers of the relay workload.
const (
	RelaySink  = "the application"
	RelayTopic = "the topic's subscriber"
	// relayEither stands for one of the two, whichever the sender's table has named.
	relayEither = "the application or the topic's subscriber"
)

// The message types of the relay workload.
const (
	TypeRelayed = 1002 // reaches RelaySink through the relay
	TypeToTopic = 1003 // reaches RelayTopic
	TypeToBoth  = 1004 // reaches RelaySink directly, and RelayTopic
	TypeMoving  = 1005 // reaches either RelaySink or RelayTopic, because its route keeps changing
)

// relayReceivers lists the receivers of each type.
var relayReceivers = map[int32][]string{
	TypeRelayed: {RelaySink},
	TypeToTopic: {RelayTopic},
	TypeToBoth:  {RelaySink, RelayTopic},
	TypeMoving:  {relayEither},
}

// RelayRecord is one line of relay.jsonl: a send, or an arrival if Receiver is set.
type RelayRecord struct {
	Number   uint64 `json:"no"`
	Receiver string `json:"to,omitempty"`
	// Node is the node from which the sender requested its table. Error is set if the send of any copy failed.
	Node  string `json:"node,omitempty"`
	Type  int32  `json:"mtype,omitempty"`
	Error string `json:"err,omitempty"`
	Span
}

func (r RelayRecord) describe() string {
	return fmt.Sprintf("message %d of type %d, sent on %s at %.1f s", r.Number, r.Type, r.Node, secondsAt(r.Start))
}

// Relay checks that each RMR message that passes through a node arrives once, unless a fault of any node was near. A
// failed send counts as a loss.
func Relay(records []RelayRecord, faults []Fault) Verdict {
	v := newVerdict(RMRNoLoss)
	steps, faults := splitPlanned(faults)

	arrivals := map[uint64][]string{}
	for _, r := range records {
		if r.Receiver != "" {
			arrivals[r.Number] = append(arrivals[r.Number], r.Receiver)
		}
	}

	var checked, total, exposed, excused, planned, unexplained int
	for _, r := range records {
		if r.Receiver != "" {
			continue
		}
		missing := checkReceivers(v, r, arrivals[r.Number])
		delete(arrivals, r.Number)
		due := len(relayReceivers[r.Type])
		total += due

		if isNearAny(faults, r.Span) {
			exposed += due
			excused += len(missing)
			continue
		}
		checked++
		if len(missing) == 0 {
			continue
		}

		if isNearAny(steps, r.Span) {
			planned += len(missing)
		} else {
			unexplained += len(missing)
		}
		if r.Error != "" {
			v.addViolation("%s, failed: %s", r.describe(), r.Error)
		} else {
			v.addViolation("%s, never reached %s", r.describe(), missing[0])
		}
	}
	for _, number := range sortedKeys(arrivals) {
		v.addViolation("%s got message %d, which was never sent", arrivals[number][0], number)
	}

	v.Losses = lossesOf("relay", total, relayLoss(excused, exposed), plannedLoss(planned), unexplainedLoss(unexplained))
	v.summarize(checked, "%d messages with no fault nearby", checked)
	return *v
}

// checkReceivers reports the arrivals of a message that were not due, and returns the receivers that it did not reach.
func checkReceivers(v *Verdict, sent RelayRecord, reached []string) (missing []string) {
	missing = slices.Clone(relayReceivers[sent.Type])
	for _, receiver := range reached {
		i := slices.IndexFunc(missing, func(due string) bool { return due == receiver || due == relayEither })
		if i < 0 {
			v.addViolation("%s, reached %s again or against its route", sent.describe(), receiver)
			continue
		}
		missing = slices.Delete(missing, i, i+1)
	}
	return missing
}
