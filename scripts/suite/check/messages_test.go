package check_test

import (
	"testing"

	"floe/scripts/suite/check"
	"floe/scripts/suite/history"
)

// reportsIndex adds a status response in which n1 reports its applied index.
func (s *builder) reportsIndex(index uint64) {
	s.add(history.Op{Func: "digest", Outcome: history.OK, Out: &history.Value{Index: index}})
}

func TestMessagesDetectsMixedDuplicateAndMisroutedMessages(t *testing.T) {
	type run struct {
		builder
		check.MessageRun
	}
	// send adds a message that n1 forwards to the given places, each of the form "SIDE SINK".
	send := func(r *run, meid string, places ...string) {
		m := check.Message{Number: uint64(len(r.Messages) + 1), Sent: true, Via: check.ByNode, Node: "n1", MEID: meid, Time: r.now}
		r.Messages = append(r.Messages, m)
		for _, p := range places {
			got := m
			got.Sent, got.SentAt, got.Time, got.Side, got.Sink = false, m.Time, m.Time+5, p[:1], p[2:]
			r.Messages = append(r.Messages, got)
		}
		r.now += 20
	}
	for name, c := range map[string]struct {
		notAtomic, misrouted bool
		build                func(*run)
	}{
		"kept": {build: func(r *run) {
			r.own("m", "x:1", 3)
			r.load(2, 4)
			r.reportsIndex(5)
			send(r, "m", "M n1")
			send(r, "", "A n1", "A n2", "A n3")
		}},
		"two sides":    {notAtomic: true, build: func(r *run) { send(r, "", "A n1", "B n2") }},
		"twice":        {notAtomic: true, build: func(r *run) { send(r, "", "A n1", "A n1") }},
		"never sent":   {notAtomic: true, build: func(r *run) { send(r, "", "A n1"); r.Messages = r.Messages[1:] }},
		"none arrived": {notAtomic: true, build: func(r *run) { send(r, "") }},
		"a former owner": {misrouted: true, build: func(r *run) {
			r.own("m", "x:1", 3)
			r.own("m", "y:1", 4)
			r.reportsIndex(5)
			send(r, "m", "M n1")
		}},
		"a former owner, through a lagging node": {build: func(r *run) {
			r.own("m", "x:1", 3)
			r.own("m", "y:1", 4)
			r.reportsIndex(3)
			send(r, "m", "M n1")
		}},
		"a former owner, through a restarted node": {build: func(r *run) {
			r.own("m", "x:1", 3)
			r.own("m", "y:1", 4)
			r.reportsIndex(5)
			r.Faults = []check.Fault{defined(check.Fault{Kind: "kill", Nodes: []string{"n1"}, Start: r.now, End: r.now + 1})}
			r.now += 2
			send(r, "m", "M n1")
		}},
		"a later owner": {build: func(r *run) {
			r.own("m", "x:1", 3)
			r.reportsIndex(5)
			r.add(history.Op{Func: "own", Key: "m", Outcome: history.Info, In: &history.Value{Owner: "y:1"}})
			send(r, "m", "M n2")
		}},
		"an owner that it never had": {misrouted: true, build: func(r *run) {
			r.own("m", "x:1", 3)
			r.reportsIndex(5)
			send(r, "m", "M n3")
		}},
		"a former table": {misrouted: true, build: func(r *run) {
			r.load(1, 3)
			r.load(2, 4)
			r.reportsIndex(5)
			send(r, "", "B n1")
		}},
	} {
		t.Run(name, func(t *testing.T) {
			r := &run{MessageRun: check.MessageRun{Sinks: map[string]string{"x:1": "n1", "y:1": "n2"}}}
			c.build(r)
			r.Ops = r.ops
			atomic, current := check.Messages(r.MessageRun)
			wantBroken(t, atomic, c.notAtomic)
			wantBroken(t, current, c.misrouted)
		})
	}
}
