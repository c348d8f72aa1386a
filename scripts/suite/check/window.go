package check

import (
	"cmp"
	"slices"

	"floe/scripts/suite/history"
)

// perWindow is how many operations of one key go to porcupine at a time, without those
// carried over: its time grows steeply with the open ones. Of a longer history each
// window begins with the last operations of the one before, so that what is seen
// around the border is judged as well.
const perWindow, overlap = 200, 50

// finals is how many reads at the end there are at most.
const finals = 7

// keyHistory is what concerns one key: its own operations.
type keyHistory struct{ own []history.Op }

// allLists bounds how many reads of everything are looked at, over all keys.
const allLists = 400_000

// window is a part of a key's history.
type window struct {
	ops []history.Op
	// fresh counts the operations that no earlier window had.
	fresh int
	// open tells that the state at its beginning is not known.
	open bool
}

// windows returns what is checked: the key's own operations, the reads at the end, and
// some of the reads of everything, which may be left out without making a good history
// bad, and are left out of long ones.
func (k *keyHistory) windows(key string, lists []history.Op, most int) []window {
	own := slices.Clone(k.own)
	room := min(perWindow-finals-len(own), most)
	stride := len(lists)/max(1, room) + 1
	for i := range lists {
		o := &lists[i]
		if o.Func != "final" && (room <= 0 || i%stride != 0) || o.End < k.own[0].Start {
			continue
		}
		if read, told := readOf(key, *o); told {
			own = append(own, read)
		}
	}
	if len(own) <= perWindow {
		return []window{{ops: own, fresh: len(own)}}
	}
	slices.SortStableFunc(own, func(a, b history.Op) int { return cmp.Compare(a.Start, b.Start) })
	c := carrier{all: own, writers: map[cell]int{}, seen: map[cell]int64{}}
	for _, o := range own {
		c.note(o)
	}
	var out []window
	for first := 0; ; first += perWindow - overlap {
		last := min(first+perWindow, len(own))
		w := window{ops: closed(own[first:last], own[last:]), fresh: last - first, open: first > 0}
		if first > 0 {
			w.fresh -= overlap
			w.ops = append(c.carried(first, w.ops), w.ops...)
		}
		if out = append(out, w); last == len(own) {
			return out
		}
	}
}

// closed ends a window where the next operation begins. What its operations saw can
// only be explained by operations begun before they ended, so those that ended after
// the window become open and their results unknown.
func closed(ops, next []history.Op) []history.Op {
	out := slices.Clone(ops)
	if len(next) == 0 {
		return out
	}
	for i := range out {
		if out[i].End >= next[0].Start {
			out[i] = opened(out[i])
		}
	}
	return out
}

// opened is an operation of which nobody knows whether and when it took effect.
func opened(o history.Op) history.Op {
	o.Outcome, o.Out, o.End = history.Info, &history.Value{}, history.Never
	return o
}

// carrier finds the operations of earlier windows that may take effect in a later one.
type carrier struct {
	all []history.Op
	// writers counts the operations that write a value, seen is when one that saw it
	// first had ended.
	writers map[cell]int
	seen    map[cell]int64
}

func (c *carrier) note(o history.Op) {
	if v, writes := written(o); writes {
		c.writers[v]++
	}
	for _, v := range observed(o) {
		if at, known := c.seen[v]; !known || o.End < at {
			c.seen[v] = o.End
		}
	}
}

// carried returns the changes begun before a window that may take effect in it, as
// open operations: those of unknown outcome, and those that were under way when it
// began. Left out is one whose value nobody else writes and was seen before, since it
// has taken effect; and, of tables and MEIDs, one whose value nobody in the window
// sees: what is written there depends on nothing else.
func (c *carrier) carried(first int, ops []history.Op) []history.Op {
	begin := c.all[first].Start
	var candidates []history.Op
	for _, o := range c.all[:first] {
		v, writes := written(o)
		if writes && o.End >= begin && !o.Out.Refused && !c.used(v, begin) {
			candidates = append(candidates, opened(o))
		}
	}
	wanted := map[cell]bool{}
	for _, o := range ops {
		for _, v := range observed(o) {
			wanted[v] = true
		}
	}
	var out []history.Op
	for again := true; again; { // a conditional change that is carried sees a value, too
		again = false
		candidates = slices.DeleteFunc(candidates, func(o history.Op) bool {
			v, _ := written(o)
			if byValue(o) && !wanted[v] {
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

// used tells whether the one change to a value took effect before a moment. That
// nothing is there may be so from the beginning.
func (c *carrier) used(v cell, moment int64) bool {
	at, seen := c.seen[v]
	return seen && at < moment && c.writers[v] == 1 && !v.Absent
}

// byValue tells whether an operation is on a register of which only the value is ever
// asked for: a table or an owner, and not whether there is one.
func byValue(o history.Op) bool {
	return slices.Contains([]string{"own", "disown", "load", "swap"}, o.Func)
}

// written is the value that a change leaves, where it is known.
func written(o history.Op) (v cell, writes bool) {
	switch o.Func {
	case "create":
		return cell{ID: newID(o.Outcome == history.OK, o.Out.ID)}, true
	case "link", "relink":
		return cell{Cost: o.In.Cost}, true
	case "own":
		return cell{Owner: o.In.Owner}, true
	case "load", "swap":
		return cell{Table: o.In.Table}, true
	case "destroy", "unlink", "disown":
		return cell{Absent: true}, true
	}
	return cell{}, false
}

// observed are the values that an operation saw in order to end as it did, and the
// value that a conditional change is for.
func observed(o history.Op) []cell {
	switch {
	case o.Func == "swap":
		return []cell{{Table: o.In.Was}}
	case o.Outcome != history.OK || !isRead(o.Func):
		return nil
	case o.Func == "routes":
		return []cell{{Table: o.Out.Table}}
	case o.Out.Absent:
		return []cell{{Absent: true}}
	}
	return []cell{{ID: o.Out.ID, Cost: o.Out.Cost, Owner: o.Out.Owner}}
}
