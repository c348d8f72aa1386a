package check

import (
	"encoding/json"
	"fmt"
	"slices"

	"github.com/anishathalye/porcupine"

	"floe/scripts/suite/history"
)

// describeOutcome is like describe, and adds the operation's argument and result.
func describeOutcome(o history.Op) string {
	text := describe(o) + toRegisterValue(o.In).String()
	switch {
	case o.Outcome == history.Info:
		return text + ": outcome unknown"
	case o.Outcome == history.Fail:
		return text + ": failed"
	case o.Out.Refused:
		return text + ": refused"
	}
	return text + ": succeeded" + toRegisterValue(o.Out).String()
}

// String returns the fields that are set as history.jsonl has them, after a space, or "" if there are none.
func (v registerValue) String() string {
	if v == (registerValue{}) {
		return ""
	}
	value := history.Value{ID: v.ID, Cost: v.Cost, Absent: v.Absent, Owner: v.Owner, Table: v.Table, Was: v.Was}
	text, _ := json.Marshal(value) // cannot fail
	return fmt.Sprintf(" %s", text)
}

func describeState(s state) string {
	switch {
	case s.Unknown:
		return "unknown"
	case s == state{}:
		return "absent"
	case s.ID == unknownID:
		return "exists"
	}
	return "exists" + registerValue{ID: s.ID, Cost: s.Cost, Owner: s.Owner, Table: s.Table}.String()
}

// firstUnexplained returns the operation that ended first of those that the longest legal order leaves out.
func firstUnexplained(ops []history.Op, info porcupine.LinearizationInfo) history.Op {
	var longest []int
	for _, order := range slices.Concat(info.PartialLinearizations()...) {
		if len(order) > len(longest) {
			longest = order
		}
	}

	first := -1
	for i, o := range ops {
		if !slices.Contains(longest, i) && (first < 0 || o.End < ops[first].End) {
			first = i
		}
	}
	return ops[max(first, 0)]
}
