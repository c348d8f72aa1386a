package check

import (
	"cmp"
	"slices"
	"time"
)

// PathRecord is one line of paths.jsonl: a message that was due to a receiver, or its arrival.
type PathRecord struct {
	Arrived  bool   `json:"arrived,omitempty"`
	Number   uint64 `json:"number"`
	Receiver string `json:"to"`
	// Node is the last node that an Ice publisher tried. It is empty for an RMR message, which passes through no node.
	Node string `json:"node,omitempty"`
	// Error says why the sender failed.
	Error string `json:"error,omitempty"`
	Span
}

// PathRun is the input of [Paths].
type PathRun struct {
	Records []PathRecord
	Faults  []Fault
	Nodes   []string
}

// restartMargin is how long before a node's exit, and after its start, an event may meet the restart.
const restartMargin = 2 * time.Second

// Paths checks that every message with a healthy way arrived.
func Paths(run PathRun) (result EventResult) {
	type delivery struct {
		receiver string
		number   uint64
	}
	arrived := map[delivery]bool{}
	for _, r := range run.Records {
		if r.Arrived {
			arrived[delivery{r.Receiver, r.Number}] = true
			result.countDelivery(r.End)
		}
	}
	missing := map[string][]PathRecord{}
	for _, r := range run.Records {
		if r.Arrived {
			continue
		}
		result.Sent++
		if r.Error == "" {
			result.Accepted++
		}
		if !run.hasHealthyWay(r) {
			continue
		}
		result.Expected++
		if !arrived[delivery{r.Receiver, r.Number}] {
			result.LostAfterFaults++
			missing[r.Receiver] = append(missing[r.Receiver], r)
		}
	}
	v := newVerdict(HealthyWay)
	for _, receiver := range sortedKeys(missing) {
		all := missing[receiver]
		v.addViolation("%s never got %d messages, from %.1f to %.1f s: %s", receiver, len(all), secondsAt(all[0].Start),
			secondsAt(all[len(all)-1].End), cmp.Or(all[0].Error, "the sender saw no error"))
	}
	v.summarize(result.Expected, "%d of %d messages had a healthy way", result.Expected, result.Sent)
	result.Verdicts = []Verdict{*v}
	return result
}

// hasHealthyWay reports whether a message had to arrive. An event need not if it met the restart of its node, or if no
// majority was healthy. The time between a fault's two restarts excuses nothing: the node must turn its clients away.
func (run PathRun) hasHealthyWay(r PathRecord) bool {
	if r.Node == "" {
		return true
	}
	near := Span{r.Start - int64(restartMargin), r.End + int64(restartMargin)}
	var down []string
	for _, f := range run.Faults {
		if !f.has(Down) || !near.overlaps(Span{f.Start, f.End}) {
			continue
		}
		restarts := []Span{{f.Start, f.Held.Start}, {f.Held.End, f.End}}
		if f.affects(r.Node) && overlapsAny(restarts, near) {
			return false
		}
		down = append(down, f.Nodes...)
	}
	slices.Sort(down)
	return 2*len(slices.Compact(down)) < len(run.Nodes)
}
