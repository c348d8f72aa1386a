package check

import (
	"floe/scripts/suite/history"
)

// OwnWrites checks read-your-writes consistency (C3): a stale read that passes the index returned by a change must
// reflect that change, on any node. Each client creates and destroys its own topics, and reads them with "after"
// operations.
func OwnWrites(ops []history.Op) Verdict {
	v := newVerdict("C3 a stale read that passes the index of the client's own change shows it")
	type clientTopic struct{ process, key string }
	last := map[clientTopic]history.Op{}
	elsewhere, same, failed := 0, 0, 0
	for _, o := range ops {
		id := clientTopic{o.Process, o.Key}
		switch {
		case (o.Func == "create" || o.Func == "destroy") && o.Outcome == history.OK && !o.Out.Refused && o.Out.Index > 0:
			last[id] = o
		case (o.Func == "create" || o.Func == "destroy") && o.Outcome != history.Fail:
			delete(last, id) // the topic's state is now unknown
		case o.Func != "after":
		case o.Outcome != history.OK:
			failed++
		default:
			change, known := last[id]
			if !known || o.In.Index < change.Out.Index {
				continue
			}
			if o.Node == change.Node {
				same++
			} else {
				elsewhere++
			}
			checkOwnRead(v, o, change)
		}
	}
	v.summarize(same+elsewhere, "%d reads at the node that served the change, %d at others, %d failed",
		same, elsewhere, failed)
	return *v
}

func checkOwnRead(v *Verdict, o, change history.Op) {
	if o.Out.Index < o.In.Index {
		v.addViolation("op %d at %s requested index %d and was served from index %d",
			o.ID, o.Node, o.In.Index, o.Out.Index)
	}
	wanted := change.Out.ID
	if change.Func == "destroy" {
		wanted = 0
	}
	if o.Out.ID != wanted || o.Out.Absent != (wanted == 0) {
		v.addViolation("op %d at %s does not show %s of %s, op %d at %s, which returned index %d: got id %d, absent %t at index %d",
			o.ID, o.Node, change.Func, change.Key, change.ID, change.Node, change.Out.Index, o.Out.ID, o.Out.Absent, o.Out.Index)
	}
}
