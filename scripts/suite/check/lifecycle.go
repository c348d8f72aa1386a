package check

import (
	"path/filepath"
	"regexp"
	"strings"

	"floe/scripts/suite/history"
)

// Stops checks that each node that was sent SIGTERM exited in time.
func Stops(ops []history.Op) Verdict {
	return allSucceed(ops, "stop", "C5 silent addresses do not delay a stop")
}

// Bootstrap checks that a new cluster survived the loss of its leader right after its first change.
func Bootstrap(ops []history.Op) Verdict {
	return allSucceed(ops, "failover", "C5 a new cluster tolerates a failure from its first change on")
}

// sequenceGuarantees holds the guarantee that each kind of fault sequence tests.
var sequenceGuarantees = map[string]string{
	"rollback": "C1 a node on an earlier data directory exits, and the others go on",
	"zombie":   "C5 a replaced process that resumes exits, and its successor does not",
	"orphans":  "C5 a former leader with uncommitted entries catches up from a snapshot",
	"mixed":    "C5 nodes with different timing or releases work together",
}

// Sequences checks that the cluster met every expectation that the faults of one kind recorded.
func Sequences(ops []history.Op, kind string) Verdict {
	return allSucceed(ops, kind, sequenceGuarantees[kind])
}

func allSucceed(ops []history.Op, function, guarantee string) Verdict {
	v := newVerdict(guarantee)
	count := 0
	for _, o := range ops {
		if o.Func != function {
			continue
		}
		count++
		if o.Outcome != history.OK {
			v.addViolation("%s of %s, op %d: %s", function, o.Node, o.ID, o.Error)
		}
	}
	v.summarize(count, "%d attempts", count)
	return *v
}

// Damage is the result of corrupting a file of a stopped node and then starting the node.
type Damage struct {
	// What describes the corrupted byte, such as "byte 7 of /path/to/data/raft.db".
	What string `json:"what"`
	// Serves is true if the node started anyway. Words is its output if it exited. If neither is set, the node hung.
	Serves bool   `json:"serves,omitempty"`
	Words  string `json:"words,omitempty"`
}

// panicTrace matches a Go crash trace. It is anchored to the start of a line, because floe's own error message may
// quote a library's panic text.
var panicTrace = regexp.MustCompile(`(?m)^(panic: |fatal error: |unexpected fault address |\[signal |goroutine \d+ )`)

// startupPrefix starts the line in which every node prints its data directory, so that line is not a diagnosis.
const startupPrefix = "data in "

// Damaged checks how a node reacts to a corrupt file (C12). The node must either start, because the corruption is
// harmless or the file is dispensable, or exit with an error that names the file. The other checkers verify that it
// serves no wrong data and loses none.
func Damaged(faults []Fault) Verdict {
	v := newVerdict("C12 damaged files are found and named")
	served, refused := 0, 0
	for _, f := range faults {
		if f.Damage == nil {
			continue
		}
		d, node := *f.Damage, strings.Join(f.Nodes, ", ")
		switch {
		case d.Serves:
			served++
		case d.Words == "":
			v.addViolation("%s neither served nor exited after %s was corrupted", node, d.What)
		case panicTrace.MatchString(d.Words):
			v.addViolation("%s panicked after %s was corrupted: %s", node, d.What, d.Words)
		case !d.namesFile():
			v.addViolation("%s exited without naming the file after %s was corrupted: %s", node, d.What, d.Words)
		default:
			refused++
		}
	}
	v.summarize(served+refused, "%d files corrupted: %d starts, %d exits naming the file",
		served+refused+v.Total, served, refused)
	return *v
}

// namesFile reports whether the node's output mentions the corrupt file or its directory.
func (d Damage) namesFile() bool {
	_, path, _ := strings.Cut(d.What, " of ")
	for line := range strings.Lines(d.Words) {
		if !strings.HasPrefix(line, startupPrefix) && (strings.Contains(line, filepath.Base(path)) ||
			strings.Contains(line, filepath.Dir(path))) {
			return true
		}
	}
	return false
}
