package check_test

import (
	"strings"
	"testing"
	"time"

	"floe/scripts/suite/check"
	"floe/scripts/suite/history"
)

func at(seconds float64) int64 { return int64(seconds * float64(time.Second)) }

func heldFault(kind string, from, to float64, nodes ...string) check.Fault {
	return defined(check.Fault{Kind: kind, Nodes: nodes, Start: at(from), End: at(to),
		Held: check.Span{Start: at(from + .1), End: at(to - .1)}})
}

func opAt(function, node string, seconds float64, outcome history.Type) history.Op {
	return history.Op{Func: function, Node: node, Outcome: outcome, Start: at(seconds), End: at(seconds) + 1,
		Ended: at(seconds) + 1, In: &history.Value{}, Out: &history.Value{Owner: "n1"}}
}

func processNote(event history.ProcessEvent, seconds float64, output string) history.Event {
	return history.Event{Type: history.Note, Func: string(event), Node: "n2", Time: at(seconds), Error: output}
}

// The suite corrupts n2's log from 10 to 14 s and cannot replace the node. At 60 s, three other voters are down and a
// stale read on n2 is refused. Seed 771203 found this: the read was judged by the schedule, and counted as a violation.
func TestStaleReadOnNodeThatTheSuiteLeftDownIsNoViolation(t *testing.T) {
	const (
		file    = "byte 7 of /lab/n2/data/raft.db"
		refusal = "error: /lab/n2/data/raft.db: wrong checksum"
	)
	for name, c := range map[string]struct {
		damage *check.Damage
		notes  []history.Event
		// back is when n2 responds again.
		back   float64
		broken bool
	}{
		"refused to start, replaced late": {damage: &check.Damage{What: file, Output: refusal}, back: 80},
		"refused to start, replaced soon": {damage: &check.Damage{What: file, Output: refusal}, back: 20, broken: true},
		"started, and later found the corruption": {damage: &check.Damage{What: file, Started: true}, back: 80,
			notes: []history.Event{processNote(history.ProcessExited, 35, refusal)}},
		"started, and later exited for another reason": {damage: &check.Damage{What: file, Started: true}, back: 80,
			notes: []history.Event{processNote(history.ProcessExited, 35, "error: oops")}, broken: true},
		"started, and later crashed": {damage: &check.Damage{What: file, Started: true}, back: 80,
			notes: []history.Event{processNote(history.ProcessExited, 35, "panic: "+refusal)}, broken: true},
		"started and kept running": {damage: &check.Damage{What: file, Started: true}, back: 80, broken: true},
		"stopped by the suite outside a fault": {back: 80, notes: []history.Event{
			processNote(history.ProcessStopped, 35, ""), processNote(history.ProcessStarted, 79, "")}},
	} {
		t.Run(name, func(t *testing.T) {
			damage := heldFault("damage", 10, 14, "n2")
			damage.Damage = c.damage
			recorded := []check.Fault{damage, heldFault("kill", 55, 70, "n3", "n4", "n5")}
			ops := []history.Op{opAt("digest", "n2", 9, history.OK), opAt("stale", "n2", 60, history.Fail),
				opAt("digest", "n2", c.back, history.OK), opAt("final", "n1", 150, history.OK)}
			voters := []string{"n1", "n2", "n3", "n4", "n5"}
			wantBroken(t, check.NoQuorum(ops, recorded, voters, 5*time.Second).Verdict, true)

			actual := check.ReconstructNodes(recorded, ops, c.notes).Faults
			wantBroken(t, check.NoQuorum(ops, actual, voters, 5*time.Second).Verdict, c.broken)
		})
	}
}

func TestSkippedFaultExcusesNothing(t *testing.T) {
	burst := &check.Burst{Span: check.Span{Start: at(11), End: at(12)}, Node: "n2", Events: 1, Accepted: true,
		Counts: []check.BurstCounts{{}}}
	complete := &check.Burst{Node: "n1", Accepted: true}
	for skipped, broken := range map[string]bool{"": false, "another fault was active": true} {
		f := heldFault("churn", 10, 14, "n2")
		f.Skipped = skipped
		actual := check.ReconstructNodes([]check.Fault{f}, nil, nil).Faults
		wantBroken(t, check.Bursts([]*check.Burst{burst, complete}, actual), broken)
	}
}

func TestFaultWithoutItsSymptomExcusesLossesOnlyWhereItHit(t *testing.T) {
	burst := &check.Burst{Span: millis(11_000, 12_000), Node: "n2", Events: 1, Accepted: true, Counts: []check.BurstCounts{{}}}
	for hit, broken := range map[string]bool{"": true, "n3": true, "n2 n3": false} {
		f := heldFault("kill", 10, 50, "n1", "n2", "n3")
		f.Sighting = check.Sighting{Symptom: check.Absent, Hit: strings.Fields(hit)}
		actual := check.ReconstructNodes([]check.Fault{f}, nil, nil).Faults
		wantBroken(t, check.Bursts([]*check.Burst{burst, {Accepted: true}}, actual), broken)
		change := []history.Op{opAt("create", "n1", 20, history.OK)}
		wantBroken(t, check.NoQuorum(change, actual, f.Nodes, 5*time.Second).Verdict, false)
	}
	whole, partial := heldFault("partition", 1, 2, "n1"), heldFault("partition", 3, 4, "n2")
	whole.Symptom, partial.Symptom, partial.Hit = check.Absent, check.Absent, []string{"n3"}
	if got := check.ReconstructNodes([]check.Fault{whole, partial}, nil, nil).Faults; len(got) != 1 || got[0].Nodes[0] != "n2" {
		t.Errorf("got %+v, want only the partition of n2", got)
	}
}

func TestExitNeedsAFaultThatExplainsIt(t *testing.T) {
	for name, c := range map[string]struct {
		fault  check.Fault
		output string
		broken bool
	}{
		"hung disk":             {heldFault("diskhang", 10, 30, "n2"), "error: the disk hangs", false},
		"left the cluster":      {heldFault("churn", 10, 30, "n2"), "left", false},
		"partition":             {heldFault("partition", 10, 30, "n2"), "error: no leader", true},
		"fault of another node": {heldFault("diskhang", 10, 30, "n3"), "error: the disk hangs", true},
		"fault long before":     {heldFault("diskhang", 1, 2, "n2"), "error: the disk hangs", true},
		"panic":                 {heldFault("diskhang", 10, 30, "n2"), "log\npanic: nil map\n\ngoroutine 1", true},
	} {
		t.Run(name, func(t *testing.T) {
			notes := []history.Event{processNote(history.ProcessStarted, 0, ""),
				processNote(history.ProcessExited, 20, c.output), processNote(history.ProcessStarted, 29, "")}
			nodes := check.ReconstructNodes([]check.Fault{c.fault}, nil, notes)
			wantBroken(t, nodes.Exits, c.broken)
			if len(nodes.Faults) != 1 {
				t.Errorf("faults = %+v, want only the recorded one", nodes.Faults)
			}
		})
	}
}
