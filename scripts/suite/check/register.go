package check

import (
	"fmt"
	"math"
	"path/filepath"
	"strings"
	"time"

	"github.com/anishathalye/porcupine"

	"floe/scripts/suite/history"
)

// Register checks that the operations on each topic, link and MEID, and on the route table, are linearizable. If
// dir is not empty, it writes a visualization of each failing history there. All keys share the time limit, and a key
// that cannot be decided in time counts as a violation.
func Register(ops []history.Op, limit time.Duration, dir string) Verdict {
	v := newVerdict(Linearizability)
	deadline := time.Now().Add(limit)
	keys, lists := groupByKey(ops)
	checked := 0
	for _, key := range sortedKeys(keys) {
		for i, w := range keys[key].windows(key, lists, max(5, maxListReads/len(keys))) {
			if len(w.ops) < 2 {
				continue
			}
			checked += w.fresh
			left := max(time.Until(deadline), time.Millisecond)
			result, info := porcupine.CheckOperationsVerbose(w.model(), porcupineOps(w.ops), left)
			if result == porcupine.Ok {
				continue
			}
			name := key
			if i > 0 {
				name = fmt.Sprintf("%s, from operation %d", key, i*(windowSize-windowOverlap)+1)
			}
			v.addViolation("%s: %s at %s%s", name, porcupineFailures[result],
				describeOutcome(firstUnexplained(w.ops, info)), writeVisualization(dir, name, w.model(), info))
		}
	}
	v.summarize(checked, "%d changes and reads of %d topics, links, MEIDs and tables", checked, len(keys))
	return *v
}

var porcupineFailures = map[porcupine.CheckResult]string{
	porcupine.Illegal: "history is not linearizable",
	porcupine.Unknown: "linearizability check timed out",
}

// writeVisualization saves porcupine's HTML view of a history and returns a suffix for the violation text.
func writeVisualization(dir, key string, model porcupine.Model, info porcupine.LinearizationInfo) string {
	if dir == "" {
		return ""
	}
	safe := strings.Map(func(r rune) rune {
		if strings.ContainsRune("/>, ", r) {
			return '_'
		}
		return r
	}, key)
	path := filepath.Join(dir, "history-"+safe+".html")
	if err := porcupine.VisualizePath(model, info, path); err != nil {
		return fmt.Sprintf(" (no visualization: %v)", err)
	}
	return " (see " + filepath.Base(path) + ")"
}

func porcupineOps(ops []history.Op) []porcupine.Operation {
	out := make([]porcupine.Operation, 0, len(ops))
	for i, o := range ops {
		out = append(out, porcupine.Operation{ClientId: i % 20, Call: o.Start, Return: o.End,
			Input: input{o.Func, *toRegisterValue(o.In), &ops[i]}, Output: output{o.Outcome, *toRegisterValue(o.Out)}})
	}
	return out
}

// toRegisterValue keeps only the fields that the register model needs, which makes the value comparable.
func toRegisterValue(v *history.Value) *registerValue {
	return &registerValue{v.ID, v.Cost, v.Absent, v.Refused, v.Owner, v.Table, v.Was}
}

type registerValue struct {
	ID      uint64
	Cost    int32
	Absent  bool
	Refused bool
	Owner   string
	Table   uint64
	Was     uint64
}

type input struct {
	Func  string
	Value registerValue
	op    *history.Op // for the visualization
}

type output struct {
	Outcome history.Type
	Value   registerValue
}

// groupByKey groups operations by register, and also returns the list reads and final reads, which cover many keys. It
// drops failed operations and reads without a result. It also drops the links of any topic that was ever destroyed,
// because destroying a topic removes its links.
func groupByKey(ops []history.Op) (keys map[string]*keyHistory, lists []history.Op) {
	keys = map[string]*keyHistory{}
	destroyed := map[string]bool{}
	for _, o := range ops {
		destroyed[o.Key] = destroyed[o.Key] || o.Func == "destroy"
	}
	for _, o := range ops {
		if key, ok := registerOf(o, destroyed); ok {
			if keys[key] == nil {
				keys[key] = &keyHistory{}
			}
			keys[key].ops = append(keys[key].ops, o)
		}
		if o.Outcome == history.OK && (o.Func == "topics" || o.Func == "final") {
			lists = append(lists, o)
		}
	}
	return keys, lists
}

func registerOf(o history.Op, destroyed map[string]bool) (string, bool) {
	if o.Outcome == history.Fail || isRead(o.Func) && o.Outcome != history.OK {
		return "", false
	}
	switch o.Func {
	case "create", "destroy", "exists":
		return "topic " + o.Key, true
	case "link", "relink", "unlink", "cost":
		from, to := SplitLink(o.Key)
		return "link " + o.Key, !destroyed[from] && !destroyed[to]
	case "own", "disown", "owner":
		return "meid " + o.Key, true
	case "load", "swap", "routes":
		// A refusal depends on the routes version, which MEID changes also advance, so this register cannot explain it.
		return "table", !o.Out.Refused
	}
	return "", false
}

func isRead(function string) bool {
	switch function {
	case "exists", "cost", "owner", "routes":
		return true
	}
	return false
}

// projectRead converts a list read or final read into a read of one register. It returns false if o does not cover key.
func projectRead(key string, o history.Op) (read history.Op, covered bool) {
	read = o
	kind, name, _ := strings.Cut(key, " ")
	switch {
	case kind == "topic":
		id, exists := o.Out.Topics[name]
		read.Func, read.Out = "exists", &history.Value{ID: id, Absent: !exists}
	case o.Func != "final" || kind == "table": // a topic list covers only topics
		return read, false
	case kind == "meid":
		owner, exists := o.Out.Owners[name]
		read.Func, read.Out = "owner", &history.Value{Owner: owner, Absent: !exists}
	default:
		cost, exists := o.Out.Links[name]
		read.Func, read.Out = "cost", &history.Value{Cost: cost, Absent: !exists}
	}
	return read, true
}

// unknownID stands for the id of a topic whose creation returned no id.
const unknownID = math.MaxUint64

// state is the state of one register: a topic's id, a link's cost, an MEID's owner or the route table's number.
type state struct {
	Exists bool
	ID     uint64
	Cost   int32
	Owner  string
	Table  uint64
	// Unknown means that nothing is known about the register. AnyCost means that a link exists with an unknown cost.
	Unknown, AnyCost bool
}

// model returns the register model with the window's initial state.
func (w window) model() porcupine.Model {
	m := register
	m.Init = func() any { return state{Unknown: w.unknownStart} }
	return m
}

var register = porcupine.Model{
	Init:              func() any { return state{} },
	Step:              func(s, in, out any) (bool, any) { return step(s.(state), in.(input), out.(output)) },
	DescribeOperation: func(in, _ any) string { return describeOutcome(*in.(input).op) },
	DescribeState:     func(s any) string { return describeState(s.(state)) },
}

// step is the sequential specification of a register. An operation with an unknown outcome is always legal: it takes
// effect or is refused, depending on the state.
func step(s state, in input, out output) (bool, state) {
	known := out.Outcome == history.OK
	if s.Unknown {
		return true, inferState(in, out.Value, known)
	}
	switch in.Func {
	case "create":
		return s.create(known, out.Value, state{Exists: true, ID: newID(known, out.Value.ID)})
	case "link":
		return s.create(known, out.Value, state{Exists: true, Cost: in.Value.Cost})
	case "relink":
		return !out.Value.Refused, state{Exists: true, Cost: in.Value.Cost}
	case "destroy", "unlink":
		return !known || s.Exists != out.Value.Refused, state{}
	case "exists":
		if !known {
			return true, s
		}
		return s.readTopic(out.Value)
	case "own":
		return true, state{Exists: true, Owner: in.Value.Owner}
	case "disown":
		return true, state{}
	case "owner":
		return !known || s.Exists != out.Value.Absent && s.Owner == out.Value.Owner, s
	case "load":
		return true, state{Table: in.Value.Table}
	case "swap":
		return s.swap(known, in.Value)
	case "routes":
		return !known || s.Table == out.Value.Table, s
	case "cost":
		if known && s.AnyCost && !out.Value.Absent {
			return true, state{Exists: true, Cost: out.Value.Cost}
		}
		return !known || s.Exists != out.Value.Absent && (!s.Exists || s.Cost == out.Value.Cost), s
	}
	return false, s
}

// inferState returns the state after an operation on a register whose state was unknown. A pending write is assumed to
// take effect. If it did not, porcupine can order it last.
func inferState(in input, out registerValue, known bool) state {
	switch in.Func {
	case "create":
		if out.Refused {
			return state{Exists: true, ID: unknownID}
		}
		return state{Exists: true, ID: newID(known, out.ID)}
	case "link":
		if out.Refused {
			return state{Exists: true, AnyCost: true}
		}
		return state{Exists: true, Cost: in.Value.Cost}
	case "relink":
		return state{Exists: true, Cost: in.Value.Cost}
	case "own":
		return state{Exists: true, Owner: in.Value.Owner}
	case "load", "swap":
		return state{Table: in.Value.Table}
	case "destroy", "unlink", "disown":
		return state{}
	}
	if !known {
		return state{Unknown: true}
	}
	switch in.Func {
	case "routes":
		return state{Table: out.Table}
	default: // exists, owner, cost
		return state{Exists: !out.Absent, ID: out.ID, Cost: out.Cost, Owner: out.Owner}
	}
}

// swap replaces the table only if the current one is in.Was. A swap with an unknown outcome may have been refused.
func (s state) swap(known bool, in registerValue) (bool, state) {
	if s.Table == in.Was {
		return true, state{Table: in.Table}
	}
	return !known, s
}

func newID(known bool, id uint64) uint64 {
	if known && id != 0 {
		return id
	}
	return unknownID
}

// create applies a create or link operation, which must be refused if and only if the record exists.
func (s state) create(known bool, out registerValue, created state) (bool, state) {
	after := created
	if s.Exists {
		after = s
	}
	return !known || s.Exists == out.Refused, after
}

// readTopic applies a read of a topic. If the topic's id was unknown, the read determines it.
func (s state) readTopic(out registerValue) (bool, state) {
	if !s.Exists || out.Absent {
		return s.Exists != out.Absent, s
	}
	if s.ID == unknownID {
		return true, state{Exists: true, ID: out.ID}
	}
	return s.ID == out.ID, s
}
