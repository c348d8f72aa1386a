package check

import (
	"path/filepath"
	"regexp"
	"strings"
	"time"

	"floe/scripts/suite/history"
)

// Stops checks that each node that was sent SIGTERM exited in time.
func Stops(ops []history.Op) Verdict {
	return allSucceed(ops, "stop", PromptStop)
}

// Bootstrap checks that a new cluster survived the loss of its leader right after its first change.
func Bootstrap(ops []history.Op) Verdict {
	return allSucceed(ops, "failover", FirstFailover)
}

// sequenceGuarantees holds the guarantee that each kind of fault sequence tests.
var sequenceGuarantees = map[string]ID{
	"rollback": OutdatedData,
	"zombie":   ReplacedProcess,
	"orphans":  FormerLeader,
	"mixed":    MixedNodes,
	"turnover": StaleVoter,
	"rejoin":   RemovedRejoins,
	"late":     LateCopy,
	"unmount":  NoSecondCluster,

	"latemount": LateVolume,
	"emptyboot": IntactMajority,
}

// Sequences checks that the cluster met every expectation that the faults of one kind recorded.
func Sequences(ops []history.Op, kind string) Verdict {
	return allSucceed(ops, kind, sequenceGuarantees[kind])
}

// minWait is the shortest time limit of an operation that allSucceed checks. One that fails sooner did not time out.
const minWait = 5 * time.Second

func allSucceed(ops []history.Op, function string, id ID) Verdict {
	v := newVerdict(id)
	var times []time.Duration
	for _, o := range ops {
		if o.Func != function {
			continue
		}
		took := cappedLatency(o.Ended - o.Start)
		times = append(times, took)
		switch {
		case o.Outcome == history.OK:
		case took >= minWait && id.Guarantee().Group != Consistency: // no load excuses what is unsafe
			v.addTimeout(Span{o.Start, o.Start + int64(took)}, "%s failed: %s", describe(o), o.Error)
		default:
			v.addViolation("%s failed: %s", describe(o), o.Error)
		}
	}
	if len(times) == 0 {
		return Untested(id, "the run did not reach "+id.Guarantee().Needs)
	}
	v.setTiming("wait for the expected result", NewLatency(times))
	v.summarize(len(times), "results checked: %d", len(times))
	return *v
}

// Damage is the result of corrupting a file of a stopped node and then starting the node.
type Damage struct {
	// What describes the corrupted byte, such as "byte 7 of /path/to/data/raft.db".
	What string `json:"what"`
	// Started is true if the node started anyway. Output is its output if it exited. If neither is set, the node hung.
	Started bool   `json:"serves,omitempty"`
	Output  string `json:"words,omitempty"`
}

// panicTrace matches a Go crash trace. It is anchored to the start of a line, because floe's own error message may
// quote a library's panic text.
var panicTrace = regexp.MustCompile(`(?m)^(panic: |fatal error: |unexpected fault address |\[signal |goroutine \d+ )`)

// startupPrefix starts the line in which every node prints its data directory, so that line is not a diagnosis.
const startupPrefix = "data in "

// CorruptFiles checks how a node reacts to a corrupt file. The node must either start, because the corruption is
// harmless or the file is dispensable, or exit with an error that names the file. The other checkers verify that it
// serves no wrong data and loses none.
func CorruptFiles(faults []Fault) Verdict {
	v := newVerdict(CorruptionDetected)
	served, refused := 0, 0
	for _, f := range faults {
		if f.Damage == nil {
			continue
		}
		d, node := *f.Damage, strings.Join(f.Nodes, ", ")
		switch {
		case d.Started:
			served++
		case d.Output == "":
			v.addTimeout(Span{f.Start, f.Held.Start}, "%s neither served nor exited after %s was corrupted", node, d.What)
		case panicTrace.MatchString(d.Output):
			v.addViolation("%s panicked after %s was corrupted: %s", node, d.What, d.Output)
		case !namesFile(d.Output, d.What):
			v.addViolation("%s exited without naming the file after %s was corrupted: %s", node, d.What, d.Output)
		default:
			refused++
		}
	}
	v.summarize(served+refused, "%d files corrupted: %d nodes started, %d exited and named the file",
		served+refused+v.Total, served, refused)
	return *v
}

// namesFile reports whether a node's output mentions the file in a [Damage]'s What, or its directory.
func namesFile(output, what string) bool {
	_, path, _ := strings.Cut(what, " of ")
	for line := range strings.Lines(output) {
		if !strings.HasPrefix(line, startupPrefix) && (strings.Contains(line, filepath.Base(path)) ||
			strings.Contains(line, filepath.Dir(path))) {
			return true
		}
	}
	return false
}
