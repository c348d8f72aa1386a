package check_test

import (
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"floe/scripts/suite/check"
)

// The status is held to the time and the names of a harm.
func TestHarmSaysWhenAndToWhom(t *testing.T) {
	sent, stream := eventAccepted(1, 1, "n1", "durable.a"), []string{"reader", "durable.a", "n1"}
	record := func(kind check.RecordKind, item, name string, at int64, number uint64) check.ProgramRecord {
		return check.ProgramRecord{Kind: kind, Site: "east", Item: item, Name: name, Number: number, Span: secondsSpan(at, at)}
	}
	for name, c := range map[string]struct {
		records programRecords
		want    check.Harm
	}{
		"loss":  {programRecords{sent}, check.Harm{Span: secondsSpan(1, 1), Names: stream, Permanent: true}},
		"delay": {programRecords{sent, eventReceived(40, 1, "reader")}, check.Harm{Span: secondsSpan(1, 40), Names: stream}},
		"exception": {
			programRecords{sent, {Kind: check.EventRefused, Subscriber: "reader", Number: 1}},
			check.Harm{Span: secondsSpan(1, 1), Names: stream, Permanent: true},
		},
		"misdelivery": {
			programRecords{sent, eventReceived(2, 1, "reader"), eventReceived(3, 1, "other")},
			check.Harm{Span: secondsSpan(3, 3), Names: []string{"durable.a", "other"}, Permanent: true},
		},
		"lost topic": {
			programRecords{record(check.ItemMade, check.TopicItem, "a", 1, 7), record(check.ItemFound, check.TopicItem, "a", 6, 0)},
			check.Harm{Span: secondsSpan(6, 6), Names: []string{"a"}, Permanent: true},
		},
		"older table": {
			programRecords{
				record(check.ItemMade, check.TableItem, "east", 1, 2),
				record(check.TableHeld, "", "app", 2, 2), record(check.TableHeld, "", "app", 9, 1),
			},
			check.Harm{Span: secondsSpan(2, 9), Names: []string{"app"}},
		},
	} {
		_, harms := judgePrograms(c.records)
		if diff := cmp.Diff([]check.Harm{c.want}, harms, cmpopts.IgnoreFields(check.Harm{}, "What")); diff != "" {
			t.Errorf("%s: want (-) got (+):\n%s", name, diff)
		}
	}
}

func TestLostDiskOfAnotherNodeExcusesOnlyHandedOverEvents(t *testing.T) {
	records := programRecords{eventAccepted(1, 1, "n1", "durable.a"), {Kind: check.DiskLost, Node: "n2", Span: secondsSpan(5, 5)}}
	for kind, excused := range map[string]bool{"shrink": true, "hangup": false} {
		broken, _ := judgePrograms(records, defined(check.Fault{Kind: kind, Nodes: []string{"n1"}, End: secondsSpan(0, 2).End}))
		if (broken == nil) != excused {
			t.Errorf("%s: broken = %q, want excused = %t", kind, broken, excused)
		}
	}
}
