package cluster

import (
	"strings"
	"testing"

	"floe/fsm"
	"floe/topics"
)

// panics is an op that panics when it is applied.
type panics struct{ fsm.Op }

func (panics) Kind() fsm.Kind { return 60_000 }

func TestTryFindsAPanicAnywhereInAConvoy(t *testing.T) {
	a, b := fsm.CreateTopic{Name: "a"}, fsm.CreateTopic{Name: "b"}
	for name, tt := range map[string]struct {
		ops    []fsm.Op
		panics bool
	}{
		"alone":                  {[]fsm.Op{panics{}}, true},
		"first":                  {[]fsm.Op{panics{}, a}, true},
		"after a success":        {[]fsm.Op{a, b, panics{}}, true},
		"after a refusal":        {[]fsm.Op{a, a, panics{}}, true},
		"after a part of a load": {[]fsm.Op{fsm.CommitRoutes{}, panics{}}, true},
		"only successes":         {[]fsm.Op{a, b, fsm.Link{From: "a", To: "b"}}, false},
		"a refusal":              {[]fsm.Op{a, a, b}, false},
	} {
		var g convoy
		for _, op := range tt.ops {
			g = append(g, entry{op: op})
		}
		v := &fsm.View{ClusterID: "c", Version: fsm.ProgramVersion, Graph: topics.New("IceStorm")}
		if err := g.try(v); (err != nil) != tt.panics || err != nil && !strings.Contains(err.Error(), "panic") {
			t.Errorf("%s: error %v, want a panic: %t", name, err, tt.panics)
		}
		if v.Graph.Len() != 0 {
			t.Errorf("%s: the view has changed", name)
		}
	}
}
