package check

import (
	"cmp"
	"slices"

	"floe/scripts/suite/history"
)

// windowSize is the number of operations on one key that porcupine checks at a time, excluding those carried over. Its
// run time grows steeply with the number of pending operations. Consecutive windows share windowOverlap operations, so
// that violations near a boundary are found too.
const windowSize, windowOverlap = 200, 50

// maxFinalReads is the largest number of final reads in a run.
const maxFinalReads = 7

// keyHistory holds the operations on one key.
type keyHistory struct{ ops []history.Op }

// maxListReads limits the number of list reads that are checked, summed over all keys.
const maxListReads = 400_000

// window is a part of a key's history that porcupine checks in one call.
type window struct {
	ops []history.Op
	// fresh counts the operations that are in no earlier window.
	fresh int
	// unknownStart is true if the register's state at the start of the window is unknown.
	unknownStart bool
}

// windows splits a key's history into windows. It adds the final reads and a sample of the list reads, which return all
// topics. Long histories get no list reads. Omitting a read never makes a valid history invalid.
func (k *keyHistory) windows(key string, lists []history.Op, maxLists int) []window {
	ops := slices.Clone(k.ops)
	free := min(windowSize-maxFinalReads-len(ops), maxLists)
	stride := len(lists)/max(1, free) + 1
	for i := range lists {
		o := &lists[i]
		if o.Func != "final" && (free <= 0 || i%stride != 0) || o.End < k.ops[0].Start {
			continue
		}
		if read, covered := projectRead(key, *o); covered {
			ops = append(ops, read)
		}
	}
	if len(ops) <= windowSize {
		return []window{{ops: ops, fresh: len(ops)}}
	}
	slices.SortStableFunc(ops, func(a, b history.Op) int { return cmp.Compare(a.Start, b.Start) })
	c := carryOver{all: ops, writers: map[registerValue]int{}, firstSeen: map[registerValue]int64{}}
	for _, o := range ops {
		c.add(o)
	}
	var out []window
	for first := 0; ; first += windowSize - windowOverlap {
		last := min(first+windowSize, len(ops))
		w := window{ops: truncate(ops[first:last], ops[last:]), fresh: last - first, unknownStart: first > 0}
		if first > 0 {
			w.fresh -= windowOverlap
			w.ops = append(c.carried(first, w.ops), w.ops...)
		}
		out = append(out, w)
		if last == len(ops) {
			return out
		}
	}
}

// truncate cuts a window off at the start of the next operation. An operation that ends after that point may have
// observed a write outside the window, so it becomes pending and its result is discarded.
func truncate(ops, next []history.Op) []history.Op {
	out := slices.Clone(ops)
	if len(next) == 0 {
		return out
	}
	for i := range out {
		if out[i].End >= next[0].Start {
			out[i] = asPending(out[i])
		}
	}
	return out
}

// asPending returns o with an unknown outcome: it may take effect at any time after its start, or never.
func asPending(o history.Op) history.Op {
	o.Outcome, o.Out, o.End = history.Info, &history.Value{}, history.Never
	return o
}

// carryOver finds the operations of earlier windows that may take effect in a later one.
type carryOver struct {
	all []history.Op
	// writers counts the writes of each value. firstSeen is the earliest end of an operation that observed it.
	writers   map[registerValue]int
	firstSeen map[registerValue]int64
}

func (c *carryOver) add(o history.Op) {
	if v, writes := written(o); writes {
		c.writers[v]++
	}
	for _, v := range observed(o) {
		if at, known := c.firstSeen[v]; !known || o.End < at {
			c.firstSeen[v] = o.End
		}
	}
}

// carried returns, as pending operations, the earlier writes that may take effect in the window starting at index
// first: those with an unknown outcome and those still in flight. It omits two kinds of write:
//   - the only write of a value that was already observed, because it has taken effect;
//   - a table or MEID write whose value the window never observes, because it affects no other result.
func (c *carryOver) carried(first int, ops []history.Op) []history.Op {
	begin := c.all[first].Start
	var candidates []history.Op
	for _, o := range c.all[:first] {
		v, writes := written(o)
		if writes && o.End >= begin && !o.Out.Refused && !c.alreadyApplied(v, begin) {
			candidates = append(candidates, asPending(o))
		}
	}
	wanted := map[registerValue]bool{}
	for _, o := range ops {
		for _, v := range observed(o) {
			wanted[v] = true
		}
	}
	var out []history.Op
	for again := true; again; { // a carried swap observes a value too, which may pull in another write
		again = false
		candidates = slices.DeleteFunc(candidates, func(o history.Op) bool {
			v, _ := written(o)
			if isValueOnly(o) && !wanted[v] {
				return false
			}
			out, again = append(out, o), true
			for _, v := range observed(o) {
				wanted[v] = true
			}
			return true
		})
	}
	return out
}

// alreadyApplied reports whether v has a single write that was observed before the given time. Observing absence proves
// nothing, because a register starts out absent.
func (c *carryOver) alreadyApplied(v registerValue, before int64) bool {
	at, seen := c.firstSeen[v]
	return seen && at < before && c.writers[v] == 1 && !v.Absent
}

// isValueOnly reports whether o writes a route table or an MEID owner. Unlike changes to topics and links, such a write
// does not depend on whether the record exists.
func isValueOnly(o history.Op) bool {
	return slices.Contains([]string{"own", "disown", "load", "swap"}, o.Func)
}

// written returns the value that o writes, and false if o is not a write.
func written(o history.Op) (v registerValue, writes bool) {
	switch o.Func {
	case "create":
		return registerValue{ID: newID(o.Outcome == history.OK, o.Out.ID)}, true
	case "link", "relink":
		return registerValue{Cost: o.In.Cost}, true
	case "own":
		return registerValue{Owner: o.In.Owner}, true
	case "load", "swap":
		return registerValue{Table: o.In.Table}, true
	case "destroy", "unlink", "disown":
		return registerValue{Absent: true}, true
	}
	return registerValue{}, false
}

// observed returns the value that a successful read returned or that a swap expected.
func observed(o history.Op) []registerValue {
	switch {
	case o.Func == "swap":
		return []registerValue{{Table: o.In.Was}}
	case o.Outcome != history.OK || !isRead(o.Func):
		return nil
	case o.Func == "routes":
		return []registerValue{{Table: o.Out.Table}}
	case o.Out.Absent:
		return []registerValue{{Absent: true}}
	}
	return []registerValue{{ID: o.Out.ID, Cost: o.Out.Cost, Owner: o.Out.Owner}}
}
