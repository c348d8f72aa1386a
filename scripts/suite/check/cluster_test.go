package check_test

import (
	"testing"
	"time"

	"floe/scripts/suite/check"
	"floe/scripts/suite/history"
)

func (s *builder) reportsLeader(node, leader string, term uint64) {
	s.add(history.Op{Func: "digest", Node: node, Outcome: history.OK, Out: &history.Value{Term: term, Owner: leader}})
}

func TestTermsDetectsTwoLeadersAndDecreasingTerms(t *testing.T) {
	for name, c := range map[string]struct {
		broken, replaced bool
		faults           []check.Fault
		build            func(*builder)
	}{
		"kept": {build: func(s *builder) {
			s.reportsLeader("n1", "n1", 2)
			s.reportsLeader("n2", "n1", 2)
			s.reportsLeader("n1", "n3", 4)
		}},
		"two leaders": {broken: true, build: func(s *builder) {
			for _, n := range []string{"n1", "n2"} {
				s.reportsLeader(n, n, 2)
				s.reportsLeader(n, n, 2)
			}
		}},
		"a leader of the term before": {broken: true, build: func(s *builder) {
			s.reportsLeader("n1", "n1", 2)
			s.reportsLeader("n3", "n1", 3)
			s.reportsLeader("n3", "n2", 3)
		}},
		"falling term": {broken: true, build: func(s *builder) { s.reportsLeader("n1", "n1", 5); s.reportsLeader("n1", "", 1) }},
		"restarted leader keeps its term": {broken: true, faults: []check.Fault{defined(check.Fault{Kind: "kill", Nodes: []string{"n1"}, Start: 55, Held: check.Span{Start: 56}})}, build: func(s *builder) {
			for range 5 {
				s.reportsLeader("n1", "n1", 2)
			}
		}},
		"leader keeps its term when a follower restarts": {faults: []check.Fault{defined(check.Fault{Kind: "kill", Nodes: []string{"n2"}, Start: 55, Held: check.Span{Start: 56}})}, build: func(s *builder) {
			for range 5 {
				s.reportsLeader("n1", "n1", 2)
			}
		}},
		"emptied node": {replaced: true, build: func(s *builder) { s.reportsLeader("n1", "n2", 5); s.reportsLeader("n1", "", 1) }},
	} {
		t.Run(name, func(t *testing.T) {
			s := &builder{}
			c.build(s)
			wantBroken(t, check.Terms(s.ops, c.faults, c.replaced), c.broken)
		})
	}
}

func TestNoQuorumRequiresPromptFailuresAndWorkingStaleReads(t *testing.T) {
	const timeout = 5 * time.Second
	down := defined(check.Fault{Kind: "kill", Nodes: []string{"n2", "n3"}, Start: 90, End: int64(time.Minute), Held: check.Span{Start: 100, End: int64(50 * time.Second)}})
	apart := defined(check.Fault{Kind: "partition", Apart: true, Nodes: []string{"n1", "n2", "n3"}, Held: down.Held})
	op := func(node string, outcome history.Type, took time.Duration) history.Op {
		o := history.Op{Func: "create", Node: node, Outcome: outcome, In: &history.Value{}, Out: &history.Value{}, Start: 200, End: 200 + int64(took), Ended: 200 + int64(took)}
		if outcome == history.Info {
			o.End = history.Never
		}
		return o
	}
	later := func(function string, o history.Op) history.Op { // moves o past the window for late acknowledgements
		o.Func, o.Start, o.Ended = function, o.Start+int64(20*time.Second), o.Ended+int64(20*time.Second)
		if o.End != history.Never {
			o.End += int64(20 * time.Second)
		}
		return o
	}
	byAdmin := func(took time.Duration) history.Op {
		o := op("n1", history.Info, took)
		o.Process = check.AdminPrefix + "n1"
		return o
	}
	early := op("n1", history.OK, time.Millisecond)
	early.Func = "exists"
	recent := defined(check.Fault{Kind: "diskfull", Nodes: []string{"n1"}, Start: 90, End: int64(10 * time.Second), Held: check.Span{Start: 95, End: int64(10 * time.Second)}})
	old := recent
	old.End, old.Held.End = int64(time.Second), int64(time.Second)
	paused := func(from time.Duration) check.Fault {
		return defined(check.Fault{Kind: "pause", Nodes: []string{"n1"}, Start: int64(from), End: int64(from + 2*time.Second), Held: check.Span{Start: int64(from), End: int64(from + 2*time.Second)}})
	}
	for name, c := range map[string]struct {
		broken             bool
		asked, read, stale int
		fault              check.Fault
		more               []check.Fault
		op                 history.Op
	}{
		"a read that fails":                   {read: 1, fault: down, op: later("exists", op("n1", history.Fail, 2*time.Second))},
		"a read that succeeds":                {broken: true, read: 1, fault: down, op: later("exists", op("n1", history.OK, time.Second))},
		"a list that succeeds, partitioned":   {broken: true, read: 1, fault: apart, op: later("topics", op("n1", history.OK, time.Second))},
		"a read that hangs":                   {broken: true, read: 1, fault: apart, op: later("cost", op("n2", history.Fail, timeout))},
		"a read at the very beginning":        {fault: down, op: early},
		"a stale read":                        {stale: 1, fault: down, op: later("stale", op("n1", history.OK, time.Second))},
		"a stale read, partitioned":           {stale: 1, fault: apart, op: later("stale", op("n2", history.OK, time.Second))},
		"a stale read that fails":             {broken: true, stale: 1, fault: apart, op: later("stale", op("n2", history.Fail, time.Second))},
		"a stale read that hangs":             {broken: true, stale: 1, fault: down, op: later("stale", op("n1", history.OK, timeout))},
		"a stale read of a dead node":         {fault: down, op: later("stale", op("n2", history.Fail, time.Second))},
		"a stale read during a restart":       {more: []check.Fault{recent}, fault: down, op: later("stale", op("n1", history.Fail, time.Second))},
		"a stale read long after a restart":   {broken: true, stale: 1, more: []check.Fault{old}, fault: down, op: later("stale", op("n1", history.Fail, time.Second))},
		"refused just before the timeout":     {asked: 1, fault: apart, op: op("n1", history.Fail, 4750*time.Millisecond)},
		"icestormadmin waits longer":          {asked: 1, fault: apart, op: byAdmin(6800 * time.Millisecond)},
		"icestormadmin hangs":                 {broken: true, asked: 1, fault: apart, op: byAdmin(check.AdminLimit)},
		"refused in time":                     {asked: 1, fault: down, op: op("n1", history.Fail, 2*time.Second)},
		"unknown in time":                     {asked: 1, fault: apart, op: op("n2", history.Info, 2*time.Second)},
		"acknowledged":                        {broken: true, asked: 1, fault: down, op: op("n1", history.OK, time.Second)},
		"acknowledged, partitioned":           {broken: true, asked: 1, fault: apart, op: op("n1", history.OK, time.Second)},
		"hangs":                               {broken: true, asked: 1, fault: down, op: op("n1", history.Info, 5*time.Second)},
		"never ended":                         {broken: true, asked: 1, fault: down, op: op("n1", history.Info, time.Duration(history.Never-200))},
		"hangs, as it was paused meanwhile":   {more: []check.Fault{paused(4 * time.Second)}, fault: down, op: op("n1", history.Info, 5*time.Second)},
		"hangs, and was paused afterwards":    {broken: true, asked: 1, more: []check.Fault{paused(6 * time.Second)}, fault: down, op: op("n1", history.Info, time.Duration(history.Never-200))},
		"acknowledged, and paused afterwards": {broken: true, more: []check.Fault{paused(500 * time.Millisecond)}, fault: down, op: op("n1", history.OK, time.Second)},
		"a change sent to a dead node":        {fault: down, op: op("n2", history.Info, 5*time.Second)},
		"with a majority":                     {fault: defined(check.Fault{Kind: "kill", Nodes: []string{"n3"}, Held: down.Held}), op: op("n1", history.OK, time.Second)},
	} {
		t.Run(name, func(t *testing.T) {
			r := check.NoQuorum([]history.Op{c.op}, append(c.more, c.fault), []string{"n1", "n2", "n3"}, timeout)
			wantBroken(t, r.Verdict, c.broken)
			if tested := r.Result != check.NotTested; tested != (c.broken || c.asked+c.read > 0) {
				t.Errorf("tested = %v, want %v: %s", tested, !tested, r.Verdict)
			}
			if r.Changes != c.asked || r.Reads != c.read || r.Stale != c.stale {
				t.Errorf("changes, reads, stale reads = %d, %d, %d, want %d, %d, %d", r.Changes, r.Reads, r.Stale, c.asked, c.read, c.stale)
			}
		})
	}
}

func TestMembersComparesVotersWithAcknowledgedChanges(t *testing.T) {
	stay := []string{"n1", "n2", "n3"}
	member := func(s *builder, function string, outcome history.Type) {
		s.add(history.Op{Func: function, Key: "n4", Outcome: outcome})
	}
	final := func(s *builder, voters ...string) {
		s.add(history.Op{Func: "final", Outcome: history.OK, Out: &history.Value{Voters: voters}})
	}
	for name, c := range map[string]struct {
		broken bool
		build  func(*builder)
		log    []check.Configuration
	}{
		"kept": {build: func(s *builder) { member(s, "join", history.OK); final(s, "n1", "n2", "n3", "n4") }},
		"gone": {build: func(s *builder) { member(s, "leave", history.OK); final(s, stay...) }},
		"refused": {build: func(s *builder) {
			member(s, "join", history.OK)
			member(s, "leave", history.Fail)
			final(s, "n1", "n2", "n3", "n4")
		}},
		"unknown":          {build: func(s *builder) { member(s, "remove", history.Info); final(s, "n1", "n2", "n3", "n4") }},
		"join is lost":     {broken: true, build: func(s *builder) { member(s, "join", history.OK); final(s, stay...) }},
		"removal is lost":  {broken: true, build: func(s *builder) { member(s, "remove", history.OK); final(s, "n1", "n2", "n3", "n4") }},
		"a voter is gone":  {broken: true, build: func(s *builder) { final(s, "n1", "n2") }},
		"unexpected voter": {broken: true, build: func(s *builder) { final(s, "n1", "n2", "n3", "n9") }},
		"service stops": {broken: true, build: func(s *builder) {
			member(s, "remove", history.OK)
			s.op("create", "a", history.Info)
			final(s, stay...)
		}},
		"two at a time": {broken: true, build: func(s *builder) { final(s, stay...) },
			log: []check.Configuration{{Index: 1, Voters: []string{"n1"}}, {Index: 2, Voters: stay}}},
	} {
		t.Run(name, func(t *testing.T) {
			s := &builder{}
			c.build(s)
			wantBroken(t, check.Members(check.MembersRun{Ops: s.ops, Stay: stay, Configurations: c.log}), c.broken)
		})
	}
}
