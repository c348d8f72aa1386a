package check_test

import (
	"slices"
	"testing"
	"time"

	"floe/scripts/suite/check"
)

type programRecords = []check.ProgramRecord

func secondsSpan(from, to int64) check.Span {
	return check.Span{Start: from * int64(time.Second), End: to * int64(time.Second)}
}

func eventAccepted(at int64, number uint64, node, topic string) check.ProgramRecord {
	return check.ProgramRecord{Kind: check.EventAccepted, Number: number, Node: node, Name: topic, Site: "east",
		Subscriber: "reader", Span: secondsSpan(at, at)}
}

func eventReceived(at int64, number uint64, subscriber string) check.ProgramRecord {
	return check.ProgramRecord{Kind: check.EventReceived, Number: number, Subscriber: subscriber, Span: secondsSpan(at, at)}
}

func judgePrograms(records programRecords, faults ...check.Fault) (broken []check.ID, harms []check.Harm) {
	sites := map[string][]string{"east": {"n1", "n2"}, "west": {"w1"}}
	for _, v := range check.Procedures(check.ProcedureRun{Records: records, Faults: faults, Sites: sites}).Verdicts {
		harms = append(harms, v.Harms...)
		if v.IsBroken() {
			broken = append(broken, v.Check)
		}
	}
	return broken, harms
}

func TestProceduresMayLoseOnlyWhatTheManualSays(t *testing.T) {
	record := func(kind check.RecordKind, item, name string) func(int64, uint64) check.ProgramRecord {
		return func(at int64, number uint64) check.ProgramRecord {
			return check.ProgramRecord{Kind: kind, Site: "east", Item: item, Name: name, Number: number, Span: secondsSpan(at, at)}
		}
	}
	made, found := record(check.ItemMade, check.TopicItem, "a"), record(check.ItemFound, check.TopicItem, "a")
	loaded, read := record(check.ItemMade, check.TableItem, "east"), record(check.ItemFound, check.TableItem, "east")
	held := record(check.TableHeld, "", "app")
	restored := check.ProgramRecord{Kind: check.ChangesLost, Site: "east", Span: secondsSpan(2, 5)}
	westRestored := check.ProgramRecord{Kind: check.ChangesLost, Site: "west", Span: secondsSpan(2, 5)}
	disk := check.ProgramRecord{Kind: check.DiskLost, Node: "n1", Span: secondsSpan(5, 5)}
	sent := func(at int64, node string) check.ProgramRecord {
		return eventAccepted(at, uint64(at), node, "durable.a")
	}
	for want, cases := range map[check.ID]map[string]programRecords{
		"": {
			"delivered":                {sent(1, "n1"), eventReceived(1, 1, "reader")},
			"on a lost disk":           {sent(4, "n1"), disk},
			"linked to a lost disk":    {sent(4, "w1"), disk},
			"made after the backup":    {made(3, 7), restored, found(6, 0), made(7, 8), found(8, 8)},
			"back to a restored table": {loaded(1, 1), loaded(3, 2), held(4, 2), restored, read(6, 1), held(7, 1), held(20, 1)},
			"older table for a moment": {loaded(1, 2), held(2, 2), held(3, 1), held(4, 2)},
		},
		check.ProceduresNoLoss: {
			"on another disk":         {sent(4, "n2"), disk},
			"accepted after the loss": {disk, sent(6, "n1")},
			"gone before the loss":    {sent(1, "n1"), sent(2, "n1"), eventReceived(2, 2, "reader"), disk},
		},
		check.NoMisdelivery: {
			"at another subscriber": {sent(4, "w1"), disk, eventReceived(6, 4, "other")},
			"never sent":            {eventReceived(1, 1, "reader")},
		},
		check.ProceduresKeepState: {
			"made before the backup":      {made(1, 7), restored, found(6, 0)},
			"lost by the other site":      {made(3, 7), westRestored, found(6, 0)},
			"gone after it was restored":  {made(3, 7), restored, found(6, 7), found(8, 0)},
			"table older than the backup": {loaded(0, 1), loaded(1, 2), restored, read(6, 1), held(7, 1)},
		},
		check.StableIdentities: {"id of a lost topic": {made(3, 7), restored, found(6, 0), made(7, 7)}},
		check.RMRApplications: {
			"older table for long": {loaded(1, 2), held(2, 2), held(3, 1), held(9, 1), held(10, 2)},
			"never the new table":  {loaded(1, 1), held(2, 1), loaded(3, 2), held(9, 1)},
		},
	} {
		for name, records := range cases {
			broken, _ := judgePrograms(records)
			if broken == nil {
				broken = []check.ID{""}
			}
			if !slices.Equal(broken, []check.ID{want}) {
				t.Errorf("%s: broken = %q, want %q", name, broken, want)
			}
		}
	}
}

func TestOnlyAnOutageOfItsNodeExcusesAnOrdinaryEvent(t *testing.T) {
	for _, c := range []struct {
		kind, node, topic string
		excused           bool
	}{
		{"kill", "n1", "a", true}, {"kill", "n2", "a", false}, {"hangup", "n1", "a", false},
		{"kill", "n1", "durable.a", false}, {"shrink", "n1", "durable.a", false},
	} {
		fault := defined(check.Fault{Kind: c.kind, Nodes: []string{c.node}, End: int64(2 * time.Second)})
		broken, _ := judgePrograms(programRecords{eventAccepted(1, 1, "n1", c.topic)}, fault)
		if (broken == nil) != c.excused {
			t.Errorf("%+v: broken = %q", c, broken)
		}
	}
}

func TestDelaysAreHarmButNoViolation(t *testing.T) {
	away := func(until int64) check.ProgramRecord {
		return check.ProgramRecord{Kind: check.SubscriberAway, Subscriber: "reader", Span: secondsSpan(0, until)}
	}
	refused := check.ProgramRecord{Kind: check.EventRefused, Subscriber: "reader", Number: 1}
	for name, c := range map[string]struct {
		records       programRecords
		harm, warning bool
	}{
		"short delay":           {programRecords{eventReceived(30, 1, "reader")}, false, false},
		"long delay":            {programRecords{eventReceived(32, 1, "reader")}, true, false},
		"long absence":          {programRecords{away(40), eventReceived(41, 1, "reader")}, true, true},
		"long after the return": {programRecords{away(40), eventReceived(80, 1, "reader")}, true, false},
		"replayed late":         {programRecords{refused, eventReceived(50, 1, "reader")}, true, false},
		"replayed":              {programRecords{refused, eventReceived(2, 1, "reader")}, false, false},
	} {
		broken, harms := judgePrograms(append(c.records, eventAccepted(1, 1, "n1", "durable.a")))
		warning := len(harms) > 0 && harms[0].Warning
		if broken != nil || len(harms) > 0 != c.harm || warning != c.warning {
			t.Errorf("%s: broken = %q, harms = %+v", name, broken, harms)
		}
	}
}

func TestEventThatASubscriberThrewOnMustStillArrive(t *testing.T) {
	refused := check.ProgramRecord{Kind: check.EventRefused, Subscriber: "reader", Number: 1}
	if broken, _ := judgePrograms(programRecords{eventAccepted(1, 1, "n1", "durable.a"), refused}); broken == nil {
		t.Error("its loss is excused")
	}
}
