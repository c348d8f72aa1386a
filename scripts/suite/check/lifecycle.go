package check

import "floe/scripts/suite/history"

// Stops checks that each node that was sent SIGTERM exited in time.
func Stops(ops []history.Op) Verdict {
	return allSucceed(ops, "stop", "C5 silent addresses do not delay a stop")
}

// Bootstrap checks that a new cluster survived the loss of its leader right after its first change.
func Bootstrap(ops []history.Op) Verdict {
	return allSucceed(ops, "failover", "C5 a new cluster tolerates a failure from its first change on")
}

// sequencePromises holds the guarantee that each kind of fault sequence tests.
var sequencePromises = map[string]string{
	"rollback": "C1 a node on an earlier data directory exits, and the others go on",
	"zombie":   "C5 a replaced process that resumes exits, and its successor does not",
	"orphans":  "C5 a former leader with uncommitted entries catches up from a snapshot",
	"mixed":    "C5 nodes with different timing or releases work together",
}

// Sequences checks that the cluster met every expectation that the faults of one kind recorded.
func Sequences(ops []history.Op, kind string) Verdict {
	return allSucceed(ops, kind, sequencePromises[kind])
}

func allSucceed(ops []history.Op, function, promise string) Verdict {
	v := newVerdict(promise)
	count := 0
	for _, o := range ops {
		if o.Func != function {
			continue
		}
		count++
		if o.Outcome != history.OK {
			v.breach("%s of %s, op %d: %s", function, o.Node, o.ID, o.Error)
		}
	}
	v.looked(count, "%d tried", count)
	return *v
}
