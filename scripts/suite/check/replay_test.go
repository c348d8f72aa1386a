package check_test

import (
	"testing"

	"floe/fsm"
	"floe/routing"
	"floe/scripts/suite/check"
	"floe/scripts/suite/history"
	"floe/scripts/suite/model"
	"floe/scripts/suite/replay"
)

// committed returns a log that holds ops, starting at index 1.
func committed(t *testing.T, ops ...fsm.Op) *replay.Log {
	t.Helper()
	l := &replay.Log{Node: "n1", Applied: uint64(len(ops))}
	for i, op := range ops {
		data, err := fsm.Command{Op: op}.Encode()
		if err != nil {
			t.Fatal(err)
		}
		l.Entries = append(l.Entries, replay.Entry{Index: uint64(i + 1), Term: 1, Data: data})
	}
	return l
}

// table returns a change that loads a table with one route.
func table(endpoint string) fsm.ChangeRoutes {
	return fsm.ChangeRoutes{Blocks: []fsm.RouteBlock{{Kind: routing.FullTable, Records: []fsm.RouteRecord{
		{Verb: routing.Route, MType: 7, SubID: -1, Groups: [][]string{{endpoint}}},
	}}}}
}

func TestReplayComparesHistoryWithLog(t *testing.T) {
	atX := check.HashRoutes([]string{"mse|7|-1|x:1"}, nil)
	final := func(s *builder, topics ids, text string) {
		s.add(history.Op{Func: "final", Outcome: history.OK, Out: &history.Value{Topics: topics, Text: text}})
	}
	stale := func(s *builder, key, text string, index, version, session uint64) {
		s.add(history.Op{Func: "stale", Key: key, Process: "p", Outcome: history.OK,
			Out: &history.Value{Text: text, Index: index, Version: version, Session: session}})
	}
	for name, c := range map[string]struct {
		log, stale bool // which verdicts should be broken
		faults     []check.Fault
		lost       int
		build      func(*builder, *replay.Log)
	}{
		"kept": {build: func(s *builder, _ *replay.Log) {
			s.created("a", 1)
			s.load(1, 2)
			stale(s, "topics", check.HashTopics(ids{"a": 1}), 1, 0, 1)
			stale(s, "routes", atX, 2, 2, 1)
			final(s, ids{"a": 1}, atX)
		}},
		"acknowledged and not in the log": {log: true, lost: 1, build: func(s *builder, _ *replay.Log) {
			s.created("b", 2)
			final(s, ids{"a": 1}, atX)
		}},
		"a table that is not in the log": {log: true, lost: 1, build: func(s *builder, _ *replay.Log) {
			s.load(2, 3)
			final(s, ids{"a": 1}, atX)
		}},
		"another id":                {log: true, build: func(s *builder, _ *replay.Log) { final(s, ids{"a": 2}, atX) }},
		"other routes":              {log: true, build: func(s *builder, _ *replay.Log) { final(s, ids{"a": 1}, "other") }},
		"a link appears":            {log: true, build: func(s *builder, _ *replay.Log) { s.final("n1", ids{"a": 1}, costs{"a>a": 1}) }},
		"logs differ between nodes": {log: true, build: func(_ *builder, l *replay.Log) { l.Differ = []string{"index 1"} }},
		"cut short":                 {log: true, build: func(_ *builder, l *replay.Log) { l.Applied = 9 }},
		"unreadable":                {log: true, build: func(_ *builder, l *replay.Log) { l.Entries[0].Data = []byte{9} }},
		"a stale read of another index": {stale: true, build: func(s *builder, _ *replay.Log) {
			stale(s, "topics", check.HashTopics(nil), 1, 0, 1)
		}},
		"a stale read of another version": {stale: true, build: func(s *builder, _ *replay.Log) {
			stale(s, "routes", atX, 2, 1, 1)
		}},
		"index decreases": {stale: true, build: func(s *builder, _ *replay.Log) {
			stale(s, "topics", check.HashTopics(ids{"a": 1}), 2, 0, 1)
			stale(s, "topics", check.HashTopics(ids{"a": 1}), 1, 0, 1)
		}},
		"index decreases after the node lost its data": {faults: []check.Fault{defined(check.Fault{Kind: "churn", Nodes: []string{"n1"}, Start: 5, End: 6})}, build: func(s *builder, _ *replay.Log) {
			stale(s, "topics", check.HashTopics(ids{"a": 1}), 2, 0, 1)
			stale(s, "topics", check.HashTopics(ids{"a": 1}), 1, 0, 1)
		}},
		"index decreases across sessions": {build: func(s *builder, _ *replay.Log) {
			stale(s, "topics", check.HashTopics(ids{"a": 1}), 2, 0, 1)
			stale(s, "topics", check.HashTopics(ids{"a": 1}), 1, 0, 2)
		}},
		"index not in the log": {stale: true, build: func(s *builder, _ *replay.Log) { stale(s, "topics", "", 77, 0, 1) }},
	} {
		t.Run(name, func(t *testing.T) {
			s, l := &builder{}, committed(t, fsm.CreateTopic{Name: "a"}, table("x:1"))
			c.build(s, l)
			r := check.Replay(s.ops, c.faults, l)
			wantBroken(t, r.Log, c.log)
			wantBroken(t, r.Stale, c.stale)
			if r.Lost != c.lost {
				t.Errorf("lost = %d, want %d", r.Lost, c.lost)
			}
		})
	}
}

// If a log starts from a snapshot, Replay checks only what follows the snapshot, and its summary counts the rest.
func TestReplayFromSnapshotSkipsEarlierOperations(t *testing.T) {
	for name, c := range map[string]struct {
		broken bool
		id     uint64 // acknowledged id of the last topic
	}{"kept": {id: 3}, "acknowledged and not in the log": {broken: true, id: 4}} {
		t.Run(name, func(t *testing.T) {
			s, l := &builder{}, committed(t, fsm.Barrier{}, fsm.Barrier{}, fsm.CreateTopic{Name: "c"})
			l.Base = model.New()
			l.Base.Index, l.Base.Serial, l.Base.Topics = 2, 2, ids{"a": 1, "b": 2}
			l.Entries = l.Entries[2:]
			s.created("a", 1)
			s.created("b", 2)
			s.created("c", c.id)
			for _, index := range []uint64{1, 3} {
				s.add(history.Op{Func: "stale", Key: "topics", Process: "p", Outcome: history.OK,
					Out: &history.Value{Index: index, Session: 1, Text: check.HashTopics(ids{"a": 1, "b": 2, "c": 3})}})
			}
			s.final("n1", ids{"a": 1, "b": 2, "c": 3}, nil)
			s.ops[len(s.ops)-1].Out.Text = check.HashRoutes(nil, nil)
			r := check.Replay(s.ops, nil, l)
			wantBroken(t, r.Log, c.broken)
			wantBroken(t, r.Stale, false)
			for v, want := range map[*check.Verdict]string{
				&r.Log:   "1 entries and 1 acknowledged changes, log of n1 from index 2 to index 3; 0 compared between nodes; skipped because the log was compacted: 2 entries, 2 acknowledged changes",
				&r.Stale: "2 reads on 1 connections, 1 compared with the log; skipped because the log was compacted up to index 2: 1 reads",
			} {
				if v.Checked != want {
					t.Errorf("Checked = %q,\nwant %q", v.Checked, want)
				}
			}
		})
	}
}
