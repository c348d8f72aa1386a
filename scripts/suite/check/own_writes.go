package check

import (
	"floe/scripts/suite/history"
)

// OwnWrites checks read-your-writes consistency: a stale read that passes the index returned by a change must
// reflect that change, on any node. Each client creates and destroys its own topics, and reads them with "after"
// operations.
func OwnWrites(ops []history.Op) Verdict {
	v := newVerdict(ReadYourWrites)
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
		v.addViolation("%s requested index %d and was served from index %d",
			describe(o), o.In.Index, o.Out.Index)
	}
	wanted := change.Out.ID
	if change.Func == "destroy" {
		wanted = 0
	}
	if o.Out.ID != wanted || o.Out.Absent != (wanted == 0) {
		v.addViolation("%s, served from index %d, does not reflect %s, which returned index %d",
			describe(o), o.Out.Index, describe(change), change.Out.Index)
	}
}
