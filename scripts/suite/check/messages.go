package check

import (
	"cmp"
	"fmt"
	"slices"

	"floe/scripts/suite/history"
)

// The values of Message.Via.
const (
	ByTable = "table" // routed by the sending application's own table
	ByNode  = "node"  // forwarded by a node
)

// Message records the sending or the arrival of an RMR message: one line of messages.jsonl.
type Message struct {
	Time   int64  `json:"ns"`
	Number uint64 `json:"no"`
	Sent   bool   `json:"sent,omitempty"`
	Via    string `json:"via"`
	// Node is the node that the sender is attached to, or the node that forwards the message.
	Node string `json:"node"`
	Type int32  `json:"mtype"`
	MEID string `json:"meid,omitempty"`
	// SentAt, Side and Sink are set for an arrival. They hold the send time and the receiving sink.
	SentAt int64  `json:"sent_ns,omitempty"`
	Side   string `json:"side,omitempty"`
	Sink   string `json:"sink,omitempty"`
}

// describe names an arrived message in a violation.
func (m Message) describe() string {
	return fmt.Sprintf("message %d (sent on %s at %.1f s)", m.Number, m.Node, secondsAt(m.SentAt))
}

// MessageRun is the input of Messages.
type MessageRun struct {
	Messages []Message
	Ops      []history.Op
	Faults   []Fault
	// Sinks maps each endpoint that can own an MEID to the node that it is attached to.
	Sinks map[string]string
}

// Messages checks RMR messages and returns two verdicts. The first requires that all copies of a message are
// routed by one table and that none is duplicated. The second requires that a node which has applied a change
// never forwards a later message to the previous destination.
func Messages(run MessageRun) (Verdict, Verdict) {
	atomic := newVerdict(RMROneTable)
	current := newVerdict(RMRNewestTable)
	first := map[uint64]Message{}
	sent, sides := map[uint64]bool{}, map[uint64]map[string]int{}
	for _, m := range run.Messages {
		if m.Sent {
			sent[m.Number] = true
			continue
		}
		if sides[m.Number] == nil {
			first[m.Number] = m
			sides[m.Number] = map[string]int{}
		}
		sides[m.Number][m.Side+" "+m.Sink]++
	}
	arrivals := 0
	for _, number := range sortedKeys(sides) {
		if !sent[number] {
			atomic.addViolation("%s arrived but was never sent", first[number].describe())
		}
		arrivals += checkCopies(atomic, first[number], sides[number])
	}
	atomic.summarize(arrivals, "%d messages, %d arrivals", len(sent), arrivals)
	checkForwarded(current, run)
	if len(sent) > 0 && arrivals == 0 {
		atomic.addViolation("no message ever arrived")
	}
	return *atomic, *current
}

func checkCopies(v *Verdict, m Message, copies map[string]int) int {
	side, all := "", 0
	for _, place := range sortedKeys(copies) {
		all += copies[place]
		if copies[place] > 1 {
			v.addViolation("%s arrived %d times at receiver %s", m.describe(), copies[place], place)
		}
		if side != "" && place[:1] != side {
			v.addViolation("%s was routed by two tables: it reached receivers of both set %s and set %s", m.describe(), side, place[:1])
		}
		side = place[:1]
	}
	return all
}

// change is a write that redirects messages: it assigns an MEID to an owner, or all routes to a side.
type change struct {
	to         string
	version    uint64
	start, end int64
}

// checkForwarded checks the destination of each message that a node forwarded.
func checkForwarded(v *Verdict, run MessageRun) {
	changes := movesByKey(run)
	known := collectAppliedIndexes(run)
	checked, count := 0, 0
	for _, all := range changes {
		count += len(all.known) + len(all.unknown)
	}
	for _, m := range run.Messages {
		if m.Sent || m.Via != ByNode {
			continue
		}
		key, place := "table", m.Side
		if m.MEID != "" {
			key, place = m.MEID, m.Sink
		}
		index := known.lowerBound(m.Node, m.SentAt, m.Time)
		all := changes[key]
		i := all.latest(index, m.SentAt)
		if i < 0 {
			continue // the node is not known to have applied any change
		}
		checked++
		if !all.allows(i, place, m.Time) {
			c := all.known[i]
			v.addViolation("%s for %s, relayed at index %d, arrived at %s; version %d routes it to %s",
				m.describe(), key, index, place, c.version, c.to)
		}
	}
	v.summarize(checked, "%d messages relayed after %d changes of routes or MEIDs", checked, count)
}

// moves holds the changes to one MEID or to the route table.
type moves struct {
	known   []change // acknowledged, sorted by version
	unknown []change
}

// movesByKey groups changes by MEID. Changes to the route table have the key "table".
func movesByKey(run MessageRun) map[string]*moves {
	out := map[string]*moves{"table": {}}
	for _, o := range run.Ops {
		if o.Outcome == history.Fail || o.Out.Refused {
			continue
		}
		c, key := change{version: o.Out.Version, start: o.Start, end: o.End}, "table"
		switch o.Func {
		case "own":
			c.to, key = run.Sinks[o.In.Owner], o.Key
		case "load", "swap":
			c.to = Side(o.In.Table)
		default:
			continue
		}
		if out[key] == nil {
			out[key] = &moves{}
		}
		if o.Outcome == history.OK {
			out[key].known = append(out[key].known, c)
		} else {
			out[key].unknown = append(out[key].unknown, c)
		}
	}
	for _, m := range out {
		slices.SortFunc(m.known, func(a, b change) int { return cmp.Compare(a.version, b.version) })
	}
	return out
}

// latest returns the position in m.known of the last change at or below index that was acknowledged before the given
// time, or -1.
func (m *moves) latest(index uint64, before int64) int {
	if m == nil {
		return -1
	}
	i, exact := slices.BinarySearchFunc(m.known, index, func(c change, x uint64) int { return cmp.Compare(c.version, x) })
	if !exact {
		i--
	}
	for i >= 0 && m.known[i].end >= before {
		i--
	}
	return i
}

// allows reports whether a change that started before the given time routes to place. It considers m.known[i:] and the
// changes with an unknown outcome.
func (m *moves) allows(i int, place string, before int64) bool {
	leads := func(c change) bool { return c.to == place && c.start < before }
	return slices.ContainsFunc(m.known[i:], leads) || slices.ContainsFunc(m.unknown, leads)
}

// appliedIndexes holds the applied indexes that each node reported, sorted by time.
type appliedIndexes struct {
	reports map[string][]history.Op
	exits   map[string][]Span // periods in which a node may have exited
}

func collectAppliedIndexes(run MessageRun) appliedIndexes {
	k := appliedIndexes{map[string][]history.Op{}, map[string][]Span{}}
	for _, o := range run.Ops {
		if (o.Func == "digest" || o.Func == "stale") && o.Outcome == history.OK {
			k.reports[o.Node] = append(k.reports[o.Node], o)
		}
	}
	for node := range k.reports {
		slices.SortFunc(k.reports[node], func(a, b history.Op) int { return int(a.End - b.End) })
	}
	for _, f := range run.Faults {
		if f.mayExit() {
			for _, n := range f.Nodes {
				k.exits[n] = append(k.exits[n], Span{f.Start, f.End})
			}
		}
	}
	return k
}

// lowerBound returns an index that the node is known to have kept applied between the times at and until. It returns 0
// if the node may have restarted, because a restarted node can be behind.
func (k appliedIndexes) lowerBound(node string, at, until int64) uint64 {
	reports := k.reports[node]
	i, _ := slices.BinarySearchFunc(reports, at, func(o history.Op, t int64) int { return int(o.End - t) })
	if i == 0 {
		return 0
	}
	o := reports[i-1]
	for _, s := range k.exits[node] {
		if s.Start <= until && s.End >= o.Start {
			return 0
		}
	}
	return o.Out.Index
}
