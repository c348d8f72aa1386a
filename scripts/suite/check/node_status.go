package check

import (
	"cmp"
	"slices"

	"floe/scripts/suite/history"
)

// Terms checks the Raft invariants on which durability and linearizability depend. Each term has one leader, a
// restarted leader does not lead its old term again, and a node's term never decreases, even across a restart. The last
// check is skipped if replaced is set, because nodes were then replaced by empty ones.
func Terms(ops []history.Op, faults []Fault, replaced bool) Verdict {
	v := newVerdict(OneLeaderPerTerm)
	leaders := map[uint64]history.Op{}
	newest := map[string]history.Op{}
	observations := 0
	var statuses []history.Op
	for _, o := range ops {
		if o.Func == "digest" && o.Outcome == history.OK && o.Out.Term != 0 {
			statuses = append(statuses, o)
		}
	}
	slices.SortFunc(statuses, func(a, b history.Op) int { return cmp.Compare(a.End, b.End) })
	for _, o := range statuses {
		observations++
		led := o.Out.Owner != ""
		if before, known := leaders[o.Out.Term]; led && known && before.Out.Owner != o.Out.Owner {
			v.addViolation("term %d: %s reports leader %s, but %s reported leader %s",
				o.Out.Term, describe(o), o.Out.Owner, describe(before), before.Out.Owner)
		} else if led && known && o.Node == o.Out.Owner && exitedBetween(o.Node, before.Start, o.Start, faults) {
			v.addViolation("term %d: %s restarted and still leads the same term in %s", o.Out.Term, o.Node, describe(o))
		} else if led {
			leaders[o.Out.Term] = o
		}
		before, known := newest[o.Node]
		if known && before.End < o.Start && o.Out.Term < before.Out.Term && !replaced {
			v.addViolation("the term of %s decreased from %d to %d in %s", o.Node, before.Out.Term, o.Out.Term, describe(o))
		}
		if !known || o.Out.Term > before.Out.Term {
			newest[o.Node] = o
		}
	}
	v.summarize(len(leaders), "%d terms with a leader in %d status responses", len(leaders), observations)
	return *v
}

// exitedBetween reports whether a fault stopped the node's process between from and to.
func exitedBetween(node string, from, to int64, faults []Fault) bool {
	return slices.ContainsFunc(faults, func(f Fault) bool {
		return (f.has(Down) || f.Damage != nil) && slices.Contains(f.Nodes, node) && f.Start > from &&
			f.Held.Start < to
	})
}

// Digest checks that nodes at the same applied index report the same state digest. It uses the Index and Text of
// "digest" operations.
func Digest(ops []history.Op) Verdict {
	v := newVerdict(EqualReplicas)
	first := map[uint64]history.Op{}
	compared := 0
	for _, o := range ops {
		if o.Func != "digest" || o.Outcome != history.OK {
			continue
		}
		before, known := first[o.Out.Index]
		if !known {
			first[o.Out.Index] = o
			continue
		}
		if before.Node != o.Node {
			compared++
		}
		if before.Out.Text != o.Out.Text {
			v.addViolation("index %d: %s has %s, %s has %s",
				o.Out.Index, describe(before), before.Out.Text, describe(o), o.Out.Text)
		}
	}
	if compared == 0 {
		v.addViolation("no two nodes ever reported the same index")
	}
	v.summarize(compared, "%d comparisons between nodes", compared)
	return *v
}
