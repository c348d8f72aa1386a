package check_test

import (
	"strings"
	"testing"
	"time"

	"floe/scripts/suite/check"
	"floe/scripts/suite/history"
)

func TestSteeringRequiresExactlyTheAcknowledgedReceivers(t *testing.T) {
	const second = int64(time.Second)
	type event = check.SteeredEvent
	kill := func(node string, from, to int64) []check.Fault {
		return []check.Fault{defined(check.Fault{Kind: "kill", Nodes: []string{node}, Start: from * second, End: to * second})}
	}
	for name, c := range map[string]struct {
		edit          func(*event)
		got           string
		faults        []check.Fault
		unsubscribeAt int64
		broken        bool
	}{
		"both ends":                 {got: "a.1 b.2"},
		"a new link is ignored":     {got: "a.1", broken: true},
		"twice":                     {got: "a.1 b.2 b.2", broken: true},
		"a destroyed topic":         {edit: func(e *event) { e.Pair.IDs[1] = 3 }, got: "a.1 b.2 b.3", broken: true},
		"a removed link":            {edit: func(e *event) { e.Pair.Linked = false }, got: "a.1 b.2", broken: true},
		"a lower cost is obeyed":    {edit: func(e *event) { e.Pair.Cost = 3 }, got: "a.1"},
		"a lower cost is ignored":   {edit: func(e *event) { e.Pair.Cost = 3 }, got: "a.1 b.2", broken: true},
		"no cost":                   {edit: func(e *event) { e.Pair.Cost = 0 }, got: "a.1 b.2"},
		"a removed subscriber":      {edit: func(e *event) { e.Pair.Subscribed[0] = false }, got: "a.1 b.2", broken: true},
		"against the link":          {edit: func(e *event) { e.On = 1 }, got: "a.1 b.2", broken: true},
		"an unknown topic":          {edit: func(e *event) { e.NoTopic = true }, faults: kill("n1", 11, 12), broken: true},
		"lost in a crash":           {faults: kill("n1", 11, 12)},
		"lost after a restart":      {faults: kill("n1", 5, 9), broken: true},
		"lost at a healthy node":    {faults: kill("n2", 9, 12), broken: true},
		"dropped by unsubscribing":  {got: "a.1", unsubscribeAt: 11},
		"lost before unsubscribing": {got: "a.1", unsubscribeAt: 16, broken: true},
	} {
		t.Run(name, func(t *testing.T) {
			pair := check.PairState{Topics: [2]string{"a", "b"}, IDs: [2]uint64{1, 2}, Subscribed: [2]bool{true, true},
				Linked: true, Cost: 6, Change: 1}
			records := []event{{ID: "1", Node: "n1", Pair: &pair, Cost: 6, Span: check.Span{Start: 10 * second, End: 10 * second}}}
			if c.edit != nil {
				c.edit(&records[0])
			}
			for subscriber := range strings.FieldsSeq(c.got) {
				records = append(records, event{ID: "1", Subscriber: subscriber})
			}
			ops := []history.Op{{ID: 1, Func: "link", Key: "a>b", Node: "n3"},
				{ID: 2, Func: "unsubscribe", Key: "b", Start: c.unsubscribeAt * second, End: c.unsubscribeAt * second}}

			v := check.Steering(records, ops, c.faults)
			wantBroken(t, v, c.broken)
			if c.faults == nil && !strings.HasPrefix(v.Checked, "1 events under 1 states") {
				t.Errorf("checked %q, want the event to count", v.Checked)
			}
			if c.broken {
				wantNamed(t, v, "after operation 1 ", "through n1 at 10.0 s")
			}
		})
	}
}
