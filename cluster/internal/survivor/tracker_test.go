package survivor

import (
	"testing"

	"github.com/hashicorp/go-hclog"

	"floe/cluster/internal/raftnet"
)

var members = []Member{{"n1", "a:1"}, {"n2", "b:1"}, {"n3", "c:1"}}

func track(t *testing.T, id string, last raftnet.Position) *Tracker {
	record := NewRecord("c#1", id, members, last)
	return NewTracker(t.TempDir(), id, &record, hclog.NewNullLogger())
}

func TestSurvivorsAreComparedByTermAndThenByIndex(t *testing.T) {
	kept := raftnet.Position{Term: 4, Index: 100}
	for name, test := range map[string]struct {
		last  raftnet.Position
		ahead bool
	}{
		"equal":                      {last: kept},
		"shorter":                    {last: raftnet.Position{Term: 4, Index: 99}},
		"longer, of an earlier term": {last: raftnet.Position{Term: 3, Index: 200}},
		"longer":                     {last: raftnet.Position{Term: 4, Index: 101}, ahead: true},
		"shorter, of a later term":   {last: raftnet.Position{Term: 5, Index: 50}, ahead: true},
	} {
		t.Run(name, func(t *testing.T) {
			first, second := track(t, "n1", kept), track(t, "n2", test.last)
			first.Learn("c#1", "n2", second.Report("c#1"))
			second.Learn("c#1", "n1", first.Report("c#1"))

			refusal, problem := second.Refusal("c#1"), first.Problem("c#1", func(string) bool { return true })
			if (refusal != nil) != test.ahead || (problem != "") != test.ahead {
				t.Errorf("refusal %v and problem %q, want them: %t", refusal, problem, test.ahead)
			}
			stored, err := Read(second.dir, "c#1")
			if settled := stored != nil && stored.Settled; err != nil || settled == test.ahead {
				t.Errorf("stored %+v, %v", stored, err)
			}
		})
	}
}

func TestSurvivorDoesNotSettleByANodeThatCannotKnow(t *testing.T) {
	last := raftnet.Position{Term: 4, Index: 100}
	second := track(t, "n2", last)
	second.Learn("c#1", "n3", track(t, "n3", last).Report("c#1"))
	second.Learn("c#1", "new", nil)
	second.Learn("c#2", "n1", track(t, "n1", last).Report("c#1"))
	if second.Record("c#1").Settled {
		t.Error("the survivor has settled")
	}
}
